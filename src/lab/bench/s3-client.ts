// A minimal S3 client, cheap enough that a benchmark measures the server. It shares no code with potluck's S3 server.
import { createHmac, hash } from 'node:crypto'
import { Agent, request } from 'node:http'
import { systemClock } from '../../base/clock.ts'

export interface S3Endpoint {
  /** The server's URL, such as `http://127.0.0.1:9000`. */
  address: string
  id: string
  secret: string
}

export const benchRegion = 'us-east-1'

/**
 * Returns a request's headers, signed with AWS Signature Version 4. `target` is a path and query in canonical form,
 * with sorted parameters and `=` after each name. The header names in `given` must be lowercase.
 */
export function signedHeaders(
  { address, id, secret }: S3Endpoint,
  method: string,
  target: string,
  given: Record<string, string> = {},
): Record<string, string> {
  // The date has the form 20300101T000000Z.
  const date = given['x-amz-date'] ?? new Date(systemClock.nowMs()).toISOString().replace(/[-:]|\.\d+/g, '')
  const scope = `${date.slice(0, 8)}/${benchRegion}/s3/aws4_request`
  const host = address.slice(address.indexOf('//') + 2)
  const headers = { host, 'x-amz-date': date, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...given }

  const sortedHeaders = Object.entries(headers).sort(([a], [b]) => (a < b ? -1 : 1))
  const signedNames = sortedHeaders.map(([name]) => name).join(';')
  const headerLines = sortedHeaders.map(([name, value]) => `${name}:${value}`)

  const [path, query = ''] = target.split('?')
  const payloadHash = headers['x-amz-content-sha256']
  const canonicalRequest = [method, path, query, ...headerLines, '', signedNames, payloadHash].join('\n')
  const signature = signatureOf(canonicalRequest, { secret, date, scope })

  const authorization = `AWS4-HMAC-SHA256 Credential=${id}/${scope},SignedHeaders=${signedNames},Signature=${signature}`
  return { ...headers, authorization }
}

function signatureOf(canonicalRequest: string, { secret, date, scope }: Record<'secret' | 'date' | 'scope', string>) {
  // The signing key derives from the secret through each part of the scope in turn: day, region, service and suffix.
  let key = Buffer.from(`AWS4${secret}`)
  for (const part of scope.split('/')) key = createHmac('sha256', key).update(part).digest()

  const requestHash = hash('sha256', Buffer.from(canonicalRequest, 'latin1'))
  const stringToSign = `AWS4-HMAC-SHA256\n${date}\n${scope}\n${requestHash}`
  return createHmac('sha256', key).update(stringToSign).digest('hex')
}

export class BenchClient implements Disposable {
  readonly #endpoint: S3Endpoint
  readonly #signal: AbortSignal
  readonly #agent = new Agent({ keepAlive: true })

  constructor(endpoint: S3Endpoint, signal: AbortSignal) {
    this.#endpoint = endpoint
    this.#signal = signal
  }

  /** Resolves with the size of the reply's body. Throws unless the status is 200. */
  send(method: string, target: string, body?: Uint8Array): Promise<number> {
    this.#signal.throwIfAborted()
    const options = { method, agent: this.#agent, headers: signedHeaders(this.#endpoint, method, target) }

    return new Promise((resolve, reject) => {
      const sending = request(this.#endpoint.address + target, options, (reply) => {
        let sizeBytes = 0
        let problem = ''
        reply.on('error', reject).on('data', (piece: Buffer) => {
          sizeBytes += piece.byteLength
          if (reply.statusCode !== 200) problem += piece
        })
        reply.on('end', () => {
          if (reply.statusCode === 200) resolve(sizeBytes)
          else reject(new Error(`${method} ${target}: ${problem}`))
        })
      })
      sending.on('error', reject).end(body)
    })
  }

  [Symbol.dispose](): void {
    this.#agent.destroy()
  }
}
