// A burst of new connections to a listener, over real sockets.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, get } from 'node:http'
import { test } from 'node:test'
import { Admission } from '../../../src/interfaces/http/admission.ts'

/** Its clock advances only by `acceptMs` for each connection. */
async function listener(t, { connectionsMax, handle, acceptMs = 0 }) {
  const server = Object.assign(createServer(), { maxConnections: connectionsMax })
  let accepted = 0
  server.on('connection', () => accepted++)
  const admission = new Admission(server, { monotonicMs: () => accepted * acceptMs })
  server.on('request', (request, response) => admission.admit(request, response, () => handle(response)))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())

  const send = async (path) => {
    const [response] = await once(
      get({ host: '127.0.0.1', port: server.address().port, path, agent: false }),
      'response',
    )
    return response.resume()
  }
  return { server, send }
}

test('queued connections are accepted before their requests are worked on', async (t) => {
  const clients = 40
  let accepted = 0
  let begunEarly = 0
  const handle = (response) => {
    if (accepted < clients) begunEarly++
    response.end()
  }
  const { server, send } = await listener(t, { connectionsMax: 100, handle })
  server.on('connection', () => accepted++)

  const responses = await Promise.all(Array.from({ length: clients }, send))

  assert.ok(responses.every(({ statusCode }) => statusCode === 200))
  assert.ok(begunEarly <= 4, `${begunEarly}`)
})

test('a connection beyond the limit gets a status that clients retry', async (t) => {
  const { send } = await listener(t, { connectionsMax: 2, handle: (response) => response.flushHeaders() })
  for (let at = 0; at < 2; at++) assert.equal((await send()).statusCode, 200)

  const { statusCode, headers } = await send()
  assert.deepEqual([statusCode, headers['retry-after']], [503, '2'])
  assert.equal((await send('/health')).statusCode, 200)
  assert.equal((await send('/ready?from=balancer')).statusCode, 200)
})

test('a long queue is refused only if it drains slowly, and only while it lasts', {
  skip: process.platform !== 'linux' && 'needs a queue of over 128 sockets',
}, async (t) => {
  for (const [acceptMs, expected] of [
    [0, [200]],
    [10, [200, 503]],
  ]) {
    const { send } = await listener(t, { connectionsMax: 1_000, acceptMs, handle: (response) => response.end() })
    const responses = await Promise.all(Array.from({ length: 150 }, send))

    assert.deepEqual([...new Set(responses.map(({ statusCode }) => statusCode))].sort(), expected)
    assert.equal((await send()).statusCode, 200)
  }
})
