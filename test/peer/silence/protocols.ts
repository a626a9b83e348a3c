// The HTTP protocols of one peer, on loopback. Each client resolves to the body, or rejects with the status.
import { systemClock } from '../../../src/base/clock.ts'
import { openGateway } from '../../../src/interfaces/gateway/server.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { Client } from '../../interfaces/s3/harness.ts'
import { serve } from '../../interfaces/webdav/served.ts'

function bodyOrError(status, body) {
  if (status < 300) return body
  throw Object.assign(new Error(`${status} ${body}`), { status })
}

async function fetched(url, options) {
  const cutOff = () => Promise.reject(Object.assign(new Error('the response was cut off'), { status: 'cut off' }))
  const response = await fetch(url, options).catch(cutOff)
  return bodyOrError(response.status, await response.text().catch(cutOff))
}

export async function protocolsOf({ peer }, key) {
  const scope = new AsyncDisposableStack()
  const listening = { host: '127.0.0.1', port: 0, token: 'token' }
  const { reading, routing, links, thumbnails, rpc } = peer
  const parts = { reading, routing, links, thumbnails, clock: systemClock }

  const gateway = scope.use(await openGateway(parts, { ...listening, network: 'private' }))
  const api = scope.use(await openApiServer(peer, { ...listening, version: '0', index: routing, rpc }))
  const dav = scope.use(await serve({ peer }, { key }))
  const { address } = scope.use(await openS3(peer, { address: '127.0.0.1:0' }))
  const s3 = new Client({ address, id: key.id, secret: key.secret })

  const headers = { authorization: 'Bearer token' }
  return {
    gateway: (path) => fetched(gateway.address + path, { headers }),
    kubo: (command) => fetched(`${api.address}/api/v0/${command}`, { method: 'POST', headers }),
    async webdav(method, path) {
      const { status, text } = await dav.send(method, path, { depth: '1' })
      return bodyOrError(status, text)
    },
    async s3(method, path) {
      const { outcome, body } = await s3.send(method, path)
      return bodyOrError(Number.parseInt(outcome, 10), body.toString())
    },
    [Symbol.asyncDispose]: () => scope.disposeAsync(),
  }
}
