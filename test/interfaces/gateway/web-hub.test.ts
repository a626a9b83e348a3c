// A hub's end of web links, with an owner whose replies the test writes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WebLinkHub } from '../../../src/interfaces/gateway/links/web-hub.ts'
import { openRoutingServer } from '../../../src/interfaces/http/routing-server.ts'
import { Proxies } from '../../../src/network/p2p/proxies.ts'
import {
  headerList,
  readHead,
  replyHeads,
  requestHeads,
  webLimits,
  writeHead,
} from '../../../src/peer/sharing/links/web-protocol.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { channelPair } from '../../twins/memory-network.ts'
import { until } from '../../twins/until.ts'

const owner = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'

/** Without `reply`, the owner stays silent. */
async function hubWith(t, { reply, proxies = [], connected = [{ peer: owner }] }) {
  const clock = new VirtualClock()
  const seen = { heads: [], pacedBytes: 0 }

  const answer = async (channel) => {
    seen.heads.push((await readHead(channel, requestHeads, {})).head)
    if (!reply) return

    await writeHead(channel, replyHeads, { status: reply.status ?? 200, headers: headerList(reply.headers ?? {}) })
    await channel.write([Buffer.alloc(1_000)])
    await channel.close()
  }
  const open = async () => {
    const ends = channelPair('hub', owner, 'visit')
    answer(ends.find(({ peer }) => peer !== owner)).catch(() => {})
    return ends.find(({ peer }) => peer === owner)
  }
  const take = async (bytes) => {
    seen.pacedBytes += bytes
  }

  const network = { open, connected: () => connected, onPeer: () => () => {} }
  const hub = new WebLinkHub({ host: () => ({ network, relayRate: { take } }), serves: () => true, clock })
  const server = await openRoutingServer(
    { index: {}, clock, forwardVisit: (visit) => hub.forward(visit) },
    { host: '127.0.0.1', port: 0, proxies: new Proxies(proxies) },
  )
  t.after(() => server[Symbol.asyncDispose]())

  return { clock, seen, visit: (headers) => fetch(`${server.address}/at/${owner}/link/secret`, { headers }) }
}

test('an owner gets no foreign credentials, and sends no header that reaches beyond its path', async (t) => {
  const headers = {
    'set-cookie': 'potluck-link=a; HttpOnly; SameSite=Lax; Path=/',
    'service-worker-allowed': '/',
    'access-control-allow-origin': '*',
    location: '//localhost/',
  }
  const { visit, seen } = await hubWith(t, { reply: { status: 401, headers } })
  const response = await visit({ cookie: 'a=foreign', authorization: 'Bearer foreign', 'x-forwarded-for': '192.0.2.1' })
  await response.arrayBuffer()

  for (const name of Object.keys(headers)) assert.equal(response.headers.get(name), null, name)
  assert.ok(response.headers.get('www-authenticate').includes(owner))
  assert.doesNotMatch(JSON.stringify(seen.heads), /foreign|192\.0\.2\.1/)
  assert.ok(seen.pacedBytes >= 1_000)
  assert.equal((await visit({ 'service-worker': 'script' })).status, 404)
})

for (const length of [0, 10, 2_000])
  test(`a body of 1000 bytes that claims ${length} breaks the connection`, async (t) => {
    const { visit } = await hubWith(t, { reply: { headers: { 'content-length': length } } })
    await assert.rejects(visit().then((response) => response.arrayBuffer()))
  })

test('an owner that is not connected is not dialed', async (t) => {
  const { visit, seen } = await hubWith(t, { connected: [] })
  assert.deepEqual([(await visit()).status, seen.heads], [503, []])
})

test('each visitor behind a proxy has its own limit, and idle requests free their slots', async (t) => {
  const { visit, seen, clock } = await hubWith(t, { proxies: ['127.0.0.1'] })
  const from = (ip) => visit({ 'x-forwarded-for': ip })

  for (let round = 0; round < 2; round++) {
    seen.heads.length = 0
    const waiting = Array.from({ length: webLimits.requestsPerVisitor }, () => from('192.0.2.1'))
    await until('all are passed on', () => seen.heads.length === waiting.length)
    assert.equal((await from('192.0.2.1')).status, 429)

    waiting.push(from('192.0.2.2'))
    await until('another visitor is passed on', () => seen.heads.at(-1).address === '192.0.2.2')

    await clock.advance(webLimits.idleMs)
    for (const { status } of await Promise.all(waiting)) assert.equal(status, 502)
  }
})
