// An open host among programs that behave as the specifications allow, but unlike potluck.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { identify, identifyPush } from '@libp2p/identify'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { lpStream } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { bytesField, fields, varintField } from '../../../src/base/protobuf.ts'
import { Block } from '../../../src/core/block.ts'
import { ipnsKeyOf } from '../../../src/core/ipns-name.ts'
import { peersIn, valueIn } from '../../../src/network/p2p/dht/messages.ts'
import { readablePeers } from '../../../src/network/p2p/dht/named-peers.ts'
import { lanDhtProtocol } from '../../../src/network/p2p/dht/open-dht.ts'
import { addressesForRecord } from '../../../src/network/p2p/dht/record-addresses.ts'
import { knock } from '../../../src/network/p2p/door/knock.ts'
import { newIdentity, peerIdOf } from '../../../src/network/p2p/identity.ts'
import { Neighborhood } from '../../../src/network/p2p/neighborhood.ts'
import { libp2pPeerId } from '../../../src/network/p2p/peer-id.ts'
import { Ipns } from '../../../src/network/routing/ipns.ts'
import { MemoryTable } from '../../twins/table.ts'
import { until } from '../../twins/until.ts'
import { addressOf, testHost } from './hosts.ts'

const open = { network: { kind: 'open' } } as const
const types = { putValue: 0, getValue: 1, addProvider: 2, getProviders: 3, findNode: 4 }
const { cid } = Block.of(0x55, Buffer.from('content'))
const address = '/ip4/127.0.0.1/tcp/1'
/** `/plaintextv2`, which js-multiaddr does not know. */
const unknownAddress = Uint8Array.of(...multiaddr(address).bytes, 0xb1, 0xd8, 0xc1, 0x03)
const newPeer = () => peerIdOf(newIdentity())
const idOf = (peer) => libp2pPeerId(peer).toMultihash().bytes

async function otherProgram(encrypters = [noise()]) {
  const node = await createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: encrypters,
    streamMuxers: [yamux()],
    services: { identify: identify(), identifyPush: identifyPush({ debounce: 1 }) },
  })
  return {
    node,
    peer: `${node.peerId}`,
    address: `${node.getMultiaddrs()[0]}`,
    [Symbol.asyncDispose]: () => node.stop(),
  }
}

/** A DHT server that the host knows. `answer` returns the response to a request, by default one that names nobody. */
async function serverOf(host, answer) {
  const server = await otherProgram()
  await server.node.handle(lanDhtProtocol, async (stream) => {
    const frames = lpStream(stream)
    for (;;) {
      const request = await frames.read().then(
        (frame) => frame.subarray(),
        () => undefined,
      )
      if (!request) return await stream.close()

      const type = fields(request).find(({ number }) => number === 1)?.value ?? 0
      const response = answer(type, request)
      if (response === 'hang up') return await stream.close()
      await frames.write(response ?? Buffer.concat(varintField(1, type)))
    }
  })

  const size = host.dht.size()
  await host.network.connect(server.address)
  await until('the host knows the server', () => host.dht.size() > size)
  return server
}

test('an open host connects to and from a program that speaks only TLS, and may reuse its buffers', async () => {
  for (const direction of ['out', 'in']) {
    await using host = await testHost(open)
    await using other = await otherProgram([tls()])
    const received = Promise.withResolvers()
    await other.node.handle('/test', async (stream) => {
      const pieces = await Array.fromAsync(stream, (piece) => Buffer.from(piece.subarray()))
      received.resolve(Buffer.concat(pieces))
      await stream.close()
    })

    if (direction === 'out') await host.network.connect(other.address)
    else await other.node.dial(multiaddr(addressOf(host)))
    await until('they are connected', () => host.network.connected().length === 1)

    const content = randomBytes(2_000_000)
    const channel = await host.network.open(other.peer, ['/test'])
    const buffer = Buffer.alloc(20_000)
    for (let at = 0; at < content.length; at += buffer.length) {
      content.copy(buffer, 0, at)
      await channel.write([buffer])
    }
    await channel.close()
    assert.ok(content.equals(await received.promise))
  }
})

test('Noise is preferred', async () => {
  await using host = await testHost(open)
  await using other = await otherProgram([tls(), noise()])
  await host.network.connect(other.address)
  assert.deepEqual(
    other.node.getConnections().map(({ encryption }) => encryption),
    ['/noise'],
  )
})

test('a private network neither accepts nor offers TLS, also at its door', async () => {
  await using host = await testHost()
  await using other = await otherProgram([tls()])

  await assert.rejects(other.node.dial(multiaddr(addressOf(host))), /could not negotiate/)
  host.door.handle('/test', async () => {}, { isForGuests: true })
  await assert.rejects(other.node.dial(multiaddr(addressOf(host))), /could not negotiate/)

  const visit = { identity: newIdentity(), address: other.address, service: '/test' }
  await assert.rejects(knock({ clock: systemClock, log: silentLog }, visit))
  await assert.rejects(host.network.connect(other.address), { code: 'OTHER_NETWORK' })
  assert.deepEqual([other.node.getConnections(), host.network.connected()], [[], []])
})

test('an unreadable or repeated peer or address does not cost the rest of a DHT answer', async () => {
  const [first, second] = [newPeer(), newPeer()]
  const entry = (field, id, ...addresses) =>
    bytesField(field, ...bytesField(1, id), ...addresses.flatMap((bytes) => bytesField(2, bytes)))
  const answer = Buffer.concat([
    ...varintField(1, types.getProviders),
    ...entry(8, idOf(newPeer()), unknownAddress),
    ...entry(9, Uint8Array.of(7), multiaddr(address).bytes),
    ...Array.from({ length: 30 }, () => entry(9, idOf(first), unknownAddress)).flat(),
    ...entry(9, idOf(first), multiaddr(address).bytes),
    ...entry(9, idOf(second), unknownAddress, multiaddr(address).bytes),
  ])
  await using host = await testHost(open)
  await using _server = await serverOf(host, (type) => (type === types.getProviders ? answer : undefined))

  const expected = [first, second].map((peer) => ({ peer, addresses: [address] }))
  assert.deepEqual(await Array.fromAsync(host.dht.findProviders(cid)), expected)
})

test('many addresses of other transports do not push out the one for TCP', () => {
  const quic = Array.from({ length: 50 }, (_, port) => multiaddr(`/ip4/127.0.0.1/udp/${port}/quic-v1`).bytes)
  const [peer] = readablePeers([{ id: idOf(newPeer()), multiaddrs: [...quic, multiaddr(address).bytes] }])
  assert.equal(`${multiaddr(peer.multiaddrs[0])}`, address)
})

test('a program that reports an unreadable address is identified, also when it pushes a change', async () => {
  await using host = await testHost(open)
  await using other = await otherProgram()
  const odd = { bytes: unknownAddress, decapsulateCode: () => odd }
  const addressManager = { getAddresses: () => [odd, multiaddr(other.address)] }
  // Only the reports get that address, because the rest of js-libp2p could not read it either.
  for (const service of Object.values(other.node.services)) {
    const get = (real, name) => (name === 'addressManager' ? addressManager : real[name])
    service.components = new Proxy(service.components, { get })
  }

  await host.network.connect(other.address)
  assert.ok(host.network.connected()[0].protocols.length > 0)
  await other.node.handle('/later', () => {})
  await until('the change is known', () => host.network.connected()[0].protocols.includes('/later'))
})

test('the echo of an announcement does not confirm it', async () => {
  await using host = await testHost(open)
  let hangsUp = false
  await using server = await serverOf(host, (type, request) => {
    if (type === types.addProvider) return request
    return hangsUp ? 'hang up' : undefined
  })

  const announce = () => host.dht.addProviders({ peer: server.peer, addresses: [] }, [cid.multihash.bytes])
  await announce()
  hangsUp = true
  await assert.rejects(announce(), /without confirming/)
})

test('a resolver updates the servers that have an old record, none or an unreadable one', async () => {
  await using publisher = await testHost(open)
  const { dht, signer } = publisher
  const ipns = new Ipns({ dht, signer, table: new MemoryTable(), clock: systemClock, log: silentLog })
  const old = (await ipns.publish(`/ipfs/${cid}`)).record.bytes
  const newest = (await ipns.publish('/ipfs/bafkqaaa')).record.bytes

  await using host = await testHost(open)
  const updates = []
  const holding = (name, record) =>
    serverOf(host, (type, request) => {
      if (type === types.putValue) updates.push([name, Buffer.from(valueIn(request)).equals(newest)])
      if (type === types.getValue && record)
        return Buffer.concat([...varintField(1, type), ...bytesField(3, ...record)])
    })
  await using _current = await holding('current', bytesField(2, newest))
  await using _outdated = await holding('outdated', bytesField(2, old))
  await using _empty = await holding('empty')
  await using _garbled = await holding('garbled', [Uint8Array.of(0xff)])

  assert.equal((await host.dht.getValues(ipnsKeyOf(signer.self))).length, 2)
  await until('three servers are updated', () => updates.length >= 3)
  assert.deepEqual(updates.sort(), [
    ['empty', true],
    ['garbled', true],
    ['outdated', true],
  ])
})

test('a server that disconnects stays in the routing table until it fails a request', async () => {
  await using host = await testHost(open)
  await using server = await serverOf(host, () => undefined)

  await server.node.hangUp(libp2pPeerId(host.network.self))
  await until('they are disconnected', () => host.network.connected().length === 0)
  assert.deepEqual(
    (await host.dht.closest(cid.bytes)).map(({ peer }) => peer),
    [server.peer],
  )

  await server.node.stop()
  await until('they are disconnected', () => host.network.connected().length === 0)
  await assert.rejects(host.dht.closest(cid.bytes), { code: 'NO_DHT_SERVERS' })
  await until('it is forgotten', () => host.dht.size() === 0)
})

test('records for the public DHT have no private address, unless that DHT is itself local', () => {
  const local = ['/ip4/127.0.0.1/tcp/1', '/ip4/192.168.1.7/tcp/1', '/ip6/fd00::1/tcp/1', '/ip4/100.64.0.9/tcp/1']
  const far = ['/ip4/11.1.0.2/tcp/1']
  const chosen = (own, protocol, isNeighbor) =>
    addressesForRecord(
      own.map((text) => multiaddr(text)),
      { protocol, isNeighbor },
    ).map(String)

  assert.deepEqual(chosen([...local, ...far], '/ipfs/kad/1.0.0', false), far)
  assert.deepEqual(chosen([...local, ...far], '/ipfs/kad/1.0.0', true), far)
  assert.deepEqual(chosen([...local, ...far], lanDhtProtocol, false), far)
  assert.deepEqual(chosen([...local, ...far], lanDhtProtocol, true), [...local, ...far])
  assert.deepEqual(chosen(local, '/ipfs/kad/1.0.0', true), local)
  assert.deepEqual(chosen(local, '/ipfs/kad/1.0.0', false), ['/p2p-circuit'])
})

test('a stranger gets no private address by identify, by a push or in a record', async (t) => {
  const far = '/dns4/peer.test/tcp/1'
  t.mock.method(Neighborhood.prototype, 'isLan', () => false)
  await using host = await testHost({ ...open, announce: [address, far] })
  await using other = await otherProgram()

  const told = []
  other.node.addEventListener('peer:identify', ({ detail }) => {
    told.push(detail.listenAddrs.map(String), detail.signedPeerRecord.addresses.map(String))
  })
  await other.node.handle('/ipfs/kad/1.0.0', async (stream) => {
    const frames = lpStream(stream)
    const { providers } = peersIn((await frames.read()).subarray())
    told.push(...providers.map(({ multiaddrs }) => multiaddrs.map((bytes) => `${multiaddr(bytes)}`)))
    await frames.write(Buffer.concat(varintField(1, types.findNode)))
    await stream.close()
  })

  await host.network.connect(other.address)
  await host.dht.addProviders({ peer: other.peer, addresses: [] }, [cid.multihash.bytes])
  await host.network.handle('/later', { streamsMax: 1 }, async () => {})
  await until('it has got a report, a record and a push', () => told.length >= 5)
  for (const addresses of told) assert.deepEqual(addresses, [far])
})

test("another person's record is not put over a newer one, even where the server would take it", async () => {
  await using publisher = await testHost(open)
  const { dht, signer } = publisher
  const ipns = new Ipns({ dht, signer, table: new MemoryTable(), clock: systemClock, log: silentLog })
  const old = (await ipns.publish(`/ipfs/${cid}`)).record.bytes
  const newest = (await ipns.publish('/ipfs/bafkqaaa')).record.bytes

  await using host = await testHost(open)
  const written = []
  const holding = (name, answer) =>
    serverOf(host, (type) => {
      if (type === types.putValue) written.push(name)
      return type === types.getValue ? answer : undefined
    })
  const answerWith = (record) =>
    Buffer.concat([...varintField(1, types.getValue), ...bytesField(3, ...bytesField(2, record))])
  await using _newer = await holding('newer', answerWith(newest))
  await using _silent = await holding('silent', 'hang up')
  await using _same = await holding('same', answerWith(old))
  await using _empty = await holding('empty')

  const key = ipnsKeyOf(signer.self)
  assert.equal(await host.dht.putValue(key, old, { sparesNewer: true }), 2)
  assert.deepEqual(written.sort(), ['empty', 'same'])

  await dht.putValue(key, old, { sparesNewer: true })
  assert.ok((await dht.getValues(key)).every((value) => Buffer.from(value).equals(newest)))
})
