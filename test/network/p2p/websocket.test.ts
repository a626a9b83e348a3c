// The rules for TCP also apply to WebSocket: the secret, the door, the handshake limit, backpressure and the dial
// order.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { test } from 'node:test'
import { connect as connectTls, getCACertificates, setDefaultCACertificates } from 'node:tls'
import { multiaddr } from '@multiformats/multiaddr'
import { WebSocket } from 'ws'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'
import { claimedAddresses } from '../../../src/network/members/claimed-addresses.ts'
import { isLocalAddress, siteOf } from '../../../src/network/p2p/addresses.ts'
import { DialOrder } from '../../../src/network/p2p/connections/dial-order.ts'
import { HandshakeLimiter } from '../../../src/network/p2p/connections/limit.ts'
import { knock } from '../../../src/network/p2p/door/knock.ts'
import { newIdentity } from '../../../src/network/p2p/identity.ts'
import { networkLimits } from '../../../src/network/p2p/limits.ts'
import { Proxies } from '../../../src/network/p2p/proxies.ts'
import {
  circuitStatus,
  decodeCircuit,
  encodeCircuit,
  hopProtocol,
  hopTypes,
} from '../../../src/network/p2p/relay/messages.ts'
import { dialWebSocket } from '../../../src/network/p2p/websocket/connection.ts'
import { WebSocketListener } from '../../../src/network/p2p/websocket/listener.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { until } from '../../twins/until.ts'
import { addressOf, privateNetwork, testHost } from './hosts.ts'

const [tcp, ws, wss] = ['', '/ws', '/tls/ws'].map((scheme) => `/ip4/127.0.0.1/tcp/0${scheme}`)
const closed = (socket) => new Promise((resolve) => socket.on('error', () => {}).on('close', resolve))

async function echo(channel) {
  for (let pieces = await channel.read(); pieces; pieces = await channel.read()) await channel.write(pieces)
  await channel.close()
}

async function assertEchoes(channel, bytes = 6_000_000) {
  const [sent, back] = [randomBytes(bytes), []]
  const reading = (async () => {
    for (let pieces = await channel.read(); pieces; pieces = await channel.read()) back.push(Buffer.concat(pieces))
  })()
  await Promise.all([channel.write([Buffer.from(sent)]).then(() => channel.close()), reading])
  assert.ok(Buffer.concat(back).equals(sent))
}

for (const network of [privateNetwork(), { kind: 'open' }])
  test(`a client reaches a TCP peer through a hub of the ${network.kind} network, although that peer needs no relay`, async () => {
    const relay = { alwaysRelay: true, relayRate: 0, relayPeers: ['all'] }
    await using hub = await testHost({ network, listen: [ws, tcp], relay })
    await using server = await testHost({ network })
    await using client = await testHost({ network, listen: [] })
    const [overTcp, overWebSocket] = hub.network.addresses()
    server.stayConnected([{ peer: hub.network.self, addresses: [overTcp] }])
    await server.network.handle('/test/echo', { streamsMax: 1 }, echo)
    const address = `${overWebSocket}/p2p-circuit/p2p/${server.network.self}`
    await until('it announces the way for clients', () => server.network.addresses().includes(address))
    await assertEchoes(await client.network.open({ peer: server.network.self, addresses: [address] }, ['/test/echo']))
    assert.ok(hub.status().relaying.relayedBytes > 12_000_000)
  })

test('without the secret, only the door answers', async () => {
  await using host = await testHost({ listen: [ws] })
  await using stranger = await testHost({ network: privateNetwork(randomBytes(32)) })
  host.door.handle('/test/echo', echo)
  await assert.rejects(stranger.network.connect(addressOf(host)), { code: 'OTHER_NETWORK' })
  const visit = { identity: newIdentity(), address: addressOf(host), service: '/test/echo' }
  await assertEchoes(await knock({ clock: systemClock, log: silentLog }, visit), 500_000)
})

test('TLS needs a certificate, and one that the client trusts', async (t) => {
  for (const address of [wss, '/ip6/::1/tcp/0/wss', '/dns4/localhost/tcp/0/ws'])
    await assert.rejects(testHost({ listen: [tcp, address] }), { code: 'LISTEN_FAILED' })
  const pem = await selfSigned({ hosts: ['127.0.0.1'], serial: randomBytes(16), nowMs: Date.now() })
  await using host = await testHost({ listen: [wss], certificate: async () => ({ cert: pem, key: pem }) })
  await using client = await testHost()
  await assert.rejects(client.network.connect(addressOf(host)), /unknown authority/)
  const usual = getCACertificates()
  t.after(() => setDefaultCACertificates(usual))
  setDefaultCACertificates([pem])
  await assert.rejects(client.network.connect(addressOf(host).replace('/tls', '/tls/sni/other.test')), /altnames/)
  assert.equal(await client.network.connect(addressOf(host).replace('/tls/ws', '/wss')), host.network.self)
})

async function listening(t, proxies = [], certificate = undefined) {
  const [clock, accepted] = [new VirtualClock(), []]
  const deps = {
    clock,
    certificate,
    log: silentLog,
    handshakes: new HandshakeLimiter(2),
    proxies: new Proxies(proxies),
  }
  const listener = new WebSocketListener(deps, { upgradeInbound: async (connection) => accepted.push(connection) })
  await listener.listen(multiaddr(certificate ? wss : ws))
  t.after(() => listener.close())
  const [address] = listener.getAddrs()
  const port = Number(address.getComponents()[1].value)
  const open = async (headers) => {
    const socket = new WebSocket(`ws://127.0.0.1:${port}`, { headers })
    await once(socket, 'open')
    return { socket, seen: accepted.at(-1).remoteAddr }
  }
  return { clock, address, port, open, accepted }
}

test('forwarded addresses are believed only from a configured proxy, and are never local', async (t) => {
  const [behind, exposed] = [await listening(t, ['127.0.0.0/8']), await listening(t)]
  const seenAt = async ({ open }, from) => (await open(from && { 'x-forwarded-for': from })).seen
  assert.equal(siteOf(await seenAt(behind, '198.51.100.1, 203.0.113.9')), '203.0.113.9')
  assert.notEqual(siteOf(await seenAt(behind, '10.0.0.1')), siteOf(await seenAt(behind, '10.0.0.2')))
  assert.equal(siteOf(await seenAt(exposed, '203.0.113.9')), siteOf(await seenAt(exposed, '203.0.113.10')))
  for (const from of [undefined, '127.0.0.1', '::ffff:10.0.0.1', '::ffff:7f00:1', 'fe80::1%eth0', 'nonsense/'])
    assert.equal(isLocalAddress(await seenAt(behind, from)), false, from)
  assert.equal(isLocalAddress(await seenAt(exposed, '203.0.113.9')), false)
  assert.equal(isLocalAddress(await seenAt(exposed)), true)
})

test('a local proxy that is not configured is reported once', () => {
  const warnings = []
  const proxies = new Proxies(['10.0.0.1'], { warn: (text) => warnings.push(text) })
  for (const remoteAddress of ['10.0.0.1', '203.0.114.9', '10.0.0.2', '10.0.0.2'])
    proxies.clientOf({ socket: { remoteAddress }, headers: { via: 'proxy' } })
  assert.deepEqual(
    warnings.map((text) => text.split(' ')[0]),
    ['10.0.0.2'],
  )
})

test('a renewed certificate is served without a restart', async (t) => {
  const made = (serial) => selfSigned({ hosts: ['127.0.0.1'], serial: Buffer.alloc(16, serial), nowMs: Date.now() })
  let pem = await made(0x11)
  const { clock, port } = await listening(t, [], async () => ({ cert: pem, key: pem }))
  const served = async () => {
    const socket = connectTls({ host: '127.0.0.1', port, rejectUnauthorized: false })
    await once(socket, 'secureConnect')
    const { serialNumber } = socket.getPeerCertificate()
    socket.destroy()
    return serialNumber
  }
  assert.match(await served(), /1111$/)
  pem = await made(0x22)
  await clock.advance(60_000)
  await served()
  assert.match(await served(), /2222$/)
})

test("one client of a proxy gets only half of a relay's reservations", async (t) => {
  await using hosts = new AsyncDisposableStack()
  const [network, relay] = [{ kind: 'open' }, { alwaysRelay: true, relayRate: 0 }]
  const hub = hosts.use(await testHost({ network, relay, listen: [ws], proxies: ['127.0.0.1'] }))
  let clientIp = '203.0.114.9'
  const proxy = createServer((near) =>
    near.once('data', (request) => {
      const far = connect(Number(addressOf(hub).split('/')[4]), '127.0.0.1')
      far.write(String(request).replace('\r\n', `\r\nX-Forwarded-For: ${clientIp}\r\n`))
      for (const socket of [near, far]) socket.on('error', () => {})
      near.pipe(far).pipe(near)
    }),
  )
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.after(() => proxy.close())
  const isGranted = async () => {
    const client = hosts.use(await testHost({ network, listen: [] }))
    await client.network.connect(addressOf(hub).replace(/tcp\/\d+/, `tcp/${proxy.address().port}`))
    const channel = await client.network.open(hub.network.self, [hopProtocol])
    const request = encodeCircuit('hop', { type: hopTypes.reserve })
    await channel.write([Uint8Array.of(request.length), request])
    return decodeCircuit('hop', Buffer.concat(await channel.read()).subarray(1)).status === circuitStatus.ok
  }
  for (let count = 0; count < networkLimits.strangerReservationsMax / 2; count++) assert.ok(await isGranted())
  assert.equal(await isGranted(), false)
  clientIp = '203.0.115.9'
  assert.ok(await isGranted())
})

test('silent sockets are evicted or time out, and a large message ends its connection', async (t) => {
  const { clock, port, open } = await listening(t)
  const silent = [1, 2, 3].map(() => closed(connect(port, '127.0.0.1').resume()))
  await Promise.any(silent)
  const { socket } = await open()
  await clock.advance(60_000)
  await Promise.all(silent)
  socket.ping()
  await once(socket, 'pong')
  socket.send(Buffer.alloc(2_000_000))
  await closed(socket)
})

test('a paused connection stops reading, and loses nothing', async (t) => {
  const { address, accepted } = await listening(t)
  const sender = await dialWebSocket(address, t.signal)
  let received = 0
  accepted[0].addEventListener('message', ({ data }) => {
    received += data.byteLength
  })
  accepted[0].pause()
  assert.equal(sender.send(Buffer.alloc(64_000_000)), false)
  for (let turn = 0; turn < 500; turn++) await new Promise(setImmediate)
  assert.ok(accepted[0].readBufferLength < networkLimits.socketWriteBytesMax)
  accepted[0].resume()
  await until('all has arrived', () => received === 64_000_000)
})

test('TCP is dialed first, and addresses that have all failed take turns', async () => {
  const clock = new VirtualClock()
  const order = new DialOrder({ clock, interfaces: () => [], isConnected: () => false })
  const all = ['443/tls/ws', 1, 2, 3, 4, 5].map((end) => multiaddr(`/ip4/203.0.113.1/tcp/${end}`))
  const tried = []
  while (tried.length < 2 * all.length) {
    tried.push(all.toSorted((a, b) => order.compare(a, b))[0])
    order.failed(tried.at(-1))
    await clock.advance(4_000)
  }
  assert.deepEqual(
    tried.map((address) => all.indexOf(address)),
    [1, 2, 3, 4, 5, 0, 1, 2, 3, 4, 5, 0],
  )
})

test('a claim keeps its TCP addresses before spare WebSocket ones', () => {
  const plain = [1, 2, 3, 4, 5, 6].map((host) => `/ip4/203.0.113.${host}/tcp/4101`)
  const claimed = claimedAddresses(plain.flatMap((address) => [`${address}/ws`, address]))
  assert.deepEqual(new Set(claimed), new Set([...plain, `${plain[0]}/ws`]))
})

test('one dial reaches a live address behind more silent ones than it could try in sequence', async (t) => {
  await using host = await testHost({ listen: [ws] })
  await using client = await testHost()
  const silent = Array.from({ length: 6 }, () =>
    createServer((socket) => closed(socket.resume())).listen(0, '127.0.0.1'),
  )
  await Promise.all(silent.map((server) => once(server, 'listening')))
  t.after(() => silent.map((server) => server.close()))
  const addresses = [...silent.map((server) => `/ip4/127.0.0.1/tcp/${server.address().port}`), addressOf(host)]
  await host.network.handle('/test/echo', { streamsMax: 1 }, echo)
  await assertEchoes(await client.network.open({ peer: host.network.self, addresses }, ['/test/echo']), 100)
})

for (const listen of [tcp, ws])
  test(`an open peer dials a DNS name of a local host only if the user has given it: ${listen}`, async () => {
    await using server = await testHost({ network: { kind: 'open' }, listen: [listen] })
    await using client = await testHost({ network: { kind: 'open' }, listen: [] })
    const peer = server.network.self
    const address = addressOf(server).replace('/ip4/127.0.0.1', '/dns4/localhost')

    await assert.rejects(client.network.connect({ peer, addresses: [address] }), /private or local/)
    for (const literal of ['127.0.0.1', '0x7f.1']) {
      const addresses = [address.replace('localhost', literal)]
      await assert.rejects(client.network.connect({ peer, addresses }), /not a DNS name/)
    }
    assert.equal(await client.network.connect(address), peer)
  })
