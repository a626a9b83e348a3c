// Reads from the RPC of a running Kubo. Every call is made with `offline`, so that Kubo fetches and stores nothing.
import { Agent, type IncomingMessage, request } from 'node:http'
import { Agent as SecureAgent } from 'node:https'
import type { CID } from 'multiformats/cid'
import { option } from '../../../advice/option.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { socketSettings } from '../../../base/outgoing.ts'
import { advise, type Sentence } from '../../../base/suggestions.ts'
import { CoreError } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import { NodeError } from '../../home/errors.ts'
import { importLimits } from './limits.ts'

type Query = Record<string, string | readonly string[]>

/** The import works without these, so a login that may not call them does not end it. */
const optionalCommands = new Set(['name/get', 'routing/get', 'repo/stat', 'refs', 'refs/local'])

/** An address as Kubo's own configuration has it, such as `/ip4/127.0.0.1/tcp/5001`. */
const multiaddr = /^\/(ip4|ip6|dns[46]?)\/([^/]+)\/tcp\/(\d+)(?:\/http)?$/

/** Throws REQUEST_INVALID. The error does not quote the text, which may have a password. */
export function parseRpcUrl(text: string): URL {
  const [, kind, host, port] = multiaddr.exec(text.trim()) ?? []
  const address = kind === undefined ? text.trim() : `http://${kind === 'ip6' ? `[${host}]` : host}:${port}`

  const url = URL.parse(address)
  if (url && /^https?:$/.test(url.protocol)) return url
  throw new NodeError('REQUEST_INVALID', "give the URL of Kubo's RPC, such as http://127.0.0.1:5001")
}

/**
 * The header for a login in the form of Kubo's `--api-auth`: `bearer:TOKEN`, `basic:USER:PASSWORD`, `basic:BASE64`, or
 * a bare token. Throws REQUEST_INVALID, without quoting the secret.
 */
export function authorizationOf(secret: string): string {
  const [, scheme = 'bearer', value = ''] = /^(?:(bearer|basic):)?(.*)$/is.exec(secret.trim())!
  const isBasic = scheme.toLowerCase() === 'basic'
  const credentials = isBasic && value.includes(':') ? Buffer.from(value).toString('base64') : value

  if (/^[\x20-\x7e]+$/.test(credentials)) return `${isBasic ? 'Basic' : 'Bearer'} ${credentials}`
  throw new NodeError('REQUEST_INVALID', advise`${option('auth')} takes bearer:TOKEN or basic:USER:PASSWORD`)
}

/** Kubo has answered, with an error. */
export function isRefusal(error: unknown): boolean {
  return codeOf(error) === 'KUBO_REFUSED'
}

/** All methods throw KUBO_UNREACHED and KUBO_REFUSED. */
export class KuboClient implements Disposable {
  readonly url: URL
  readonly #agent: Agent
  readonly #headers: Record<string, string>

  /** `auth` is as for `authorizationOf`. */
  constructor(url: URL, auth?: string) {
    const options = { ...socketSettings(), keepAlive: true, maxSockets: importLimits.connectionsMax }
    this.url = url
    this.#headers = auth === undefined ? {} : { authorization: authorizationOf(auth) }
    this.#agent = url.protocol === 'https:' ? new SecureAgent(options) : new Agent(options)
  }

  async *bytes(command: string, query: Query, { signal }: Abortable): AsyncGenerator<Uint8Array> {
    const response = await this.#send(command, query, signal)

    try {
      if (response.statusCode !== 200) throw await this.#failureOf(command, response)
      yield* response
    } catch (error) {
      signal?.throwIfAborted()
      throw error instanceof NodeError ? error : this.#broken(error)
    } finally {
      // A response that was read to its end leaves its connection open for the next call.
      response.destroy()
    }

    const lateError = response.trailers['x-stream-error']
    if (lateError) throw refusal(lateError)
  }

  /** The answer of a command that sends a JSON object on each line. */
  async *lines(command: string, query: Query, options: Abortable): AsyncGenerator<Record<string, unknown>> {
    const decoder = new TextDecoder()
    let rest = ''

    for await (const piece of this.bytes(command, query, options)) {
      const lines = (rest + decoder.decode(piece, { stream: true })).split('\n')
      rest = lines.pop()!
      if (rest.length > importLimits.answerBytesMax) throw this.#notKubo()

      for (const line of lines) yield this.#parse(line)
    }
    if (rest !== '') yield this.#parse(rest)
  }

  async one(command: string, query: Query, options: Abortable): Promise<Record<string, unknown>> {
    return this.#parse(Buffer.from(await this.whole(command, query, options)).toString())
  }

  whole(command: string, query: Query, options: Abortable): Promise<Uint8Array> {
    return this.#readAll(this.bytes(command, query, options))
  }

  /** The bytes are not verified. Throws BLOCK_TOO_LARGE too. */
  block(cid: CID, options: Abortable): Promise<Uint8Array> {
    const tooLarge = (): Error =>
      new CoreError('BLOCK_TOO_LARGE', `its block ${cid} has over ${limits.blockBytesMax} bytes`)
    return this.#readAll(this.bytes('block/get', { arg: cid.toString() }, options), limits.blockBytesMax, tooLarge)
  }

  [Symbol.dispose](): void {
    this.#agent.destroy()
  }

  async #send(command: string, query: Query, signal: AbortSignal | undefined): Promise<IncomingMessage> {
    const url = new URL(this.url)
    url.pathname = `${url.pathname.replace(/(\/api\/v0)?\/?$/, '')}/api/v0/${command}`
    for (const [name, values] of Object.entries({ ...query, offline: 'true' })) {
      for (const value of [values].flat()) url.searchParams.append(name, value)
    }

    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
    let response: IncomingMessage | undefined
    const options = {
      method: 'POST',
      agent: this.#agent,
      headers: this.#headers,
      timeout: importLimits.silenceMs,
      signal,
    }
    const sent = request(url, options, (answer) => {
      response = answer
      resolve(answer)
    })

    sent.on('error', reject)
    sent.on('timeout', () => {
      // The connection is also silent while this side does not read.
      if (!response?.readableLength) sent.destroy(new Error('it has stopped answering'))
    })
    sent.end()

    return await promise.catch((error: unknown) => {
      signal?.throwIfAborted()
      throw this.#broken(error)
    })
  }

  async #failureOf(command: string, response: IncomingMessage): Promise<NodeError> {
    const { statusCode } = response
    if (statusCode === 401 || statusCode === 403) {
      if (optionalCommands.has(command)) return refusal(`this login may not call ${command}`)

      const advice = advise`give a login that may call it with ${option('auth')}, as bearer:TOKEN or basic:USER:PASSWORD`
      return this.#unreached(advise`it refuses access to ${command}; ${advice}`)
    }
    if (statusCode === 404) return refusal('it does not know a command that potluck needs')

    const { Message: message } = this.#parse(Buffer.from(await this.#readAll(response)).toString())
    return typeof message === 'string' ? refusal(message) : this.#notKubo()
  }

  async #readAll(
    pieces: AsyncIterable<Uint8Array>,
    bytesMax: number = importLimits.answerBytesMax,
    tooLarge = (): Error => this.#notKubo(),
  ): Promise<Uint8Array> {
    const all: Uint8Array[] = []
    let sizeBytes = 0

    for await (const piece of pieces) {
      sizeBytes += piece.byteLength
      if (sizeBytes > bytesMax) throw tooLarge()
      all.push(piece)
    }
    return Buffer.concat(all)
  }

  #parse(text: string): Record<string, unknown> {
    try {
      const value: unknown = JSON.parse(text)
      if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
    } catch {
      // Text that is not JSON gets the same error as JSON of another form.
    }
    throw this.#notKubo()
  }

  #notKubo(): NodeError {
    return this.#unreached("its answer is not that of Kubo's RPC, which is usually at port 5001")
  }

  #broken(cause: unknown): NodeError {
    return this.#unreached(`${sentenceOf(cause)}; is 'ipfs daemon' running?`, cause)
  }

  #unreached(why: Sentence, cause?: unknown): NodeError {
    return new NodeError('KUBO_UNREACHED', advise`cannot read from Kubo at ${this.url.origin}: ${why}`, { cause })
  }
}

function refusal(message: string): NodeError {
  return new NodeError('KUBO_REFUSED', `Kubo says: ${message.slice(0, importLimits.whyCharactersMax)}`)
}
