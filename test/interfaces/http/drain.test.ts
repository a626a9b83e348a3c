// A stop first fails `/ready`, and lets the running requests of every listener finish.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type ClientRequest, createServer, request, Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { Drain, drainTimes, markEndless } from '../../../src/interfaces/http/drain.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { temporary } from '../library/peers.ts'
import { Client, replyTo } from '../s3/harness.ts'

const free = '127.0.0.1:0'
const halfSent = { 'content-length': '10', expect: '100-continue' }

/** Resolves when the server waits for the body. */
async function begun(sending: ClientRequest): Promise<ClientRequest> {
  await once(sending, 'continue')
  sending.write('first')
  return sending
}

test('uploads finish after close, while /ready fails and every listener is drained', async (t) => {
  const listen = t.mock.method(Server.prototype, 'listen')
  const watch = t.mock.method(Drain.prototype, 'watch')
  const listeners = { api: free, 'api.remote': free, s3: free, webdav: free, gateway: free, 'links.home': free }
  await using peer = await temporary({ ...listeners, hub: true, devices: free })
  await peer.ui({ pair: true })

  const watched = watch.mock.calls.map((call) => call.arguments[0])
  assert.ok(listen.mock.calls.every((call) => watched.includes(call.this as Server)))
  assert.equal(watched.length, 8)

  // The test decides when the requests end, so the drain must not run out of time.
  for (const name of ['acceptMs', 'finishMs'] as const) t.mock.property(drainTimes, name, 600_000 as never)

  const { local } = partsOf(peer)
  const { s3, webdav, remoteApi } = local.page.protocols
  const api = JSON.parse(readFileSync(local.rpc.deps.home.at('api.json'), 'utf8'))
  const { id, secret } = await peer.keys.create('app', { api: true })
  await peer.folders.create('box')

  const upload = (method: string, url: string, authorization: string): ClientRequest =>
    request(url, { method, headers: { ...halfSent, authorization, 'content-type': 'application/octet-stream' } })
  const uploads = await Promise.all([
    begun(new Client({ address: s3, id, secret }).open('PUT', '/box/object', halfSent)),
    begun(upload('PUT', `${webdav}/box/file`, `Basic ${btoa(`${id}:${secret}`)}`)),
    begun(upload('POST', `${remoteApi}/api/v1/add`, `Bearer ${secret}`)),
    begun(upload('POST', `${api.address}/api/v1/add`, `Bearer ${api.token}`)),
  ])
  const events = await fetch(`${api.address}/api/v1/events`, { headers: { authorization: `Bearer ${api.token}` } })

  const closed = peer.close()
  for (const address of [api.address, remoteApi]) {
    const ready = await fetch(`${address}/ready`)
    assert.deepEqual([ready.status, await ready.json()], [503, { ready: false, reason: 'stopping' }])
  }

  const outcomes = []
  for (const sending of uploads) outcomes.push((await replyTo(sending.end('later'))).outcome)
  assert.deepEqual(outcomes, ['200', '201', '200', '200'])

  await closed
  await assert.rejects(events.text())
})

/** A server that leaves its requests unanswered. */
async function drainedServer(t: TestContext) {
  const clock = new VirtualClock()
  const drain = new Drain(clock)
  const server = createServer()
  drain.watch(server)
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())

  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const send = async (): Promise<{ sending: ClientRequest; response: ServerResponse }> => {
    // The requests that the test does not answer are cut off at its end.
    const sending = request(url).on('error', () => {})
    sending.end()
    const [, response] = await once(server, 'request')
    return { sending, response }
  }

  const state = { isFinished: false }
  const finish = async (): Promise<void> => {
    await drain.finish()
    state.isFinished = true
  }
  return { clock, drain, server, send, state, finish }
}

test('new requests are served at first, then the port closes, and a stalled request is given up', async (t) => {
  const { clock, server, send, state, finish } = await drainedServer(t)
  await send()
  void finish()

  await clock.advance(drainTimes.acceptMs - 1)
  const late = await send()
  await clock.advance(1)
  assert.equal(server.listening, false)

  late.response.end()
  const { outcome, headers } = await replyTo(late.sending)
  assert.deepEqual([outcome, headers.connection, state.isFinished], ['200', 'close', false])

  await clock.advance(drainTimes.finishMs - drainTimes.acceptMs)
  assert.equal(state.isFinished, true)
})

test('a stop waits neither for a watch nor for a client that has gone', async (t) => {
  const { clock, send, state, finish } = await drainedServer(t)
  markEndless((await send()).response)
  const { sending, response } = await send()
  sending.destroy()
  await once(response, 'close')

  void finish()
  await clock.settle()
  assert.equal(state.isFinished, true)
})

test('an idle member waits until its balancer can have noticed', async (t) => {
  const { clock, drain, state, finish } = await drainedServer(t)
  drain.noteProbe()
  void finish()

  await clock.advance(drainTimes.noticeMs - 1)
  assert.equal(state.isFinished, false)
  await clock.advance(1)
  assert.equal(state.isFinished, true)
})
