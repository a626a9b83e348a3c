// Every kind of outgoing connection gives a distant server enough time, and leaves the process's defaults alone.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { globSync, readFileSync } from 'node:fs'
import { type AddressInfo, createServer, getDefaultAutoSelectFamilyAttemptTimeout, Socket } from 'node:net'
import { join } from 'node:path'
import { test } from 'node:test'
import { sentenceOf } from '../../../src/base/errors.ts'
import { httpGet } from '../../../src/base/outgoing.ts'
import { publicHttps } from '../../../src/network/p2p/public-https.ts'
import { realAlertPorts } from '../../../src/peer/health/alerts/delivery.ts'
import { testHost } from './hosts.ts'

test('each kind of connection has its own time for the first address of a name', async (t) => {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo

  const defaultMs = getDefaultAutoSelectFamilyAttemptTimeout()
  await using host = await testHost()
  const connect = t.mock.method(Socket.prototype, 'connect')
  const { signal } = new AbortController()
  const ways = {
    hub: () => httpGet(`http://localhost:${port}`, { headers: {}, signal }),
    gateway: () => publicHttps(() => true)(`https://localhost:${port}`, { accept: '*/*', signal }),
    alert: () => realAlertPorts({ hasDesktop: false }).heartbeat(`http://localhost:${port}`, { signal }),
    tcp: () => host.network.connect(`/dns/localhost/tcp/${port}`),
    webSocket: () => host.network.connect(`/dns/localhost/tcp/${port}/ws`),
  }

  for (const [name, open] of Object.entries(ways)) {
    connect.mock.resetCalls()
    await assert.rejects(open())
    const [options] = connect.mock.calls[0]!.arguments.flat()
    assert.ok(options.autoSelectFamilyAttemptTimeout >= 2_000, name)
  }
  assert.equal(getDefaultAutoSelectFamilyAttemptTimeout(), defaultMs)
})

test('no module opens connections without those settings', () => {
  const opens = /\btcp\(\{|new WebSocket\(|\.Agent\(|\brequest\b.*'node:https?'|'node:https?'\)\.(request|get)\b/
  const source = join(import.meta.dirname, '../../../src')

  for (const path of globSync('**/*.ts', { cwd: source, exclude: ['lab/**', 'interfaces/page/**'] })) {
    const text = readFileSync(join(source, path), 'utf8')
    if (opens.test(text)) assert.match(text, /socketSettings\(/, path)
    assert.doesNotMatch(text, /globalThis\.fetch|typeof fetch\b/, path)
  }
})

test('a failure at all addresses of a name says why', () => {
  const error = new AggregateError([new Error('connect ETIMEDOUT'), new Error('connect ENETUNREACH')])
  assert.equal(sentenceOf(error), 'connect ETIMEDOUT, connect ENETUNREACH')
})
