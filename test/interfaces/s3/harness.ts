// Real peers in this process with an S3 server each, and a client that sends exactly the bytes that a test gives it.
import { once } from 'node:events'
import { request } from 'node:http'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { signedHeaders } from '../../../src/lab/bench/s3-client.ts'
import { clusterOf } from '../../twins/cluster.ts'

export class Client {
  constructor(endpoint) {
    this.endpoint = endpoint
  }

  /** The request is not ended. `unsigned` headers are added after signing. */
  open(method, target, headers = {}, unsigned = {}) {
    const { hostname, port } = new URL(this.endpoint.address)
    const all = { ...signedHeaders(this.endpoint, method, target, headers), ...unsigned }
    return request({ hostname, port, method, path: target, headers: all, agent: false })
  }

  send(method, target, body, headers, unsigned) {
    const sending = this.open(method, target, headers, unsigned)
    sending.end(body === undefined ? undefined : Buffer.from(body))
    return replyTo(sending)
  }

  /** `200`, or `404 NoSuchKey`. */
  async outcome(...args) {
    return (await this.send(...args)).outcome
  }
}

export async function replyTo(sending) {
  const [reply] = await once(sending, 'response')
  const body = Buffer.concat(await reply.toArray())
  const all = (name) => Array.from(`${body}`.matchAll(new RegExp(`<${name}>(.*?)</${name}>`, 'g')), ([, text]) => text)
  const outcome = [reply.statusCode, ...(reply.statusCode >= 400 ? all('Code') : [])].join(' ')
  return { outcome, headers: reply.headers, body, all }
}

/** The machines get `client` and `serve`, which starts their server again after a restart. */
export async function servedCluster(settings, options = {}) {
  const machines = await clusterOf(settings)
  const { id, secret } = await machines[0].peer.keys.create('test')
  const scope = new AsyncDisposableStack()
  scope.use(machines)
  for (const machine of machines) {
    machine.serve = async () => {
      const { address } = scope.use(await openS3(machine.peer, { address: '127.0.0.1:0', ...options }))
      machine.client = new Client({ address, id, secret })
    }
    await machine.serve()
  }
  return Object.assign(machines, { [Symbol.asyncDispose]: () => scope.disposeAsync() })
}

export function completion(etags) {
  const parts = etags.map((etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`)
  return `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`
}
