// Upgrading relayed connections to direct ones, over real sockets on loopback: ports, roles, closing the relayed
// connection, and requests that must be refused. The NAT lab covers the behavior of real NATs.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerIdFromString } from '@libp2p/peer-id'
import { streamPair } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { TableDatastore } from '../../../../src/network/p2p/libp2p/datastore.ts'
import { createNode } from '../../../../src/network/p2p/libp2p/node.ts'
import { networkLimits } from '../../../../src/network/p2p/limits.ts'
import { Libp2pNetwork } from '../../../../src/network/p2p/network.ts'
import { punchProtocol } from '../../../../src/network/p2p/punch/dcutr.ts'
import { encodePunch } from '../../../../src/network/p2p/punch/messages.ts'
import { Puncher, startPunching } from '../../../../src/network/p2p/punch/puncher.ts'
import { keepReachable } from '../../../../src/network/p2p/reach/keep-reachable.ts'
import { Ed25519Signer } from '../../../../src/network/p2p/signer.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { actAs } from '../../../twins/platform.ts'
import { MemoryTable } from '../../../twins/table.ts'
import { until } from '../../../twins/until.ts'
import { addressOf, testHost } from '../hosts.ts'

/** A peer of the open network that nobody can dial; with `loopback`, that is a network like any other to it. */
async function hidden(scope: Scope, relay: string, { loopback, log = silentLog }) {
  const deps = { clock: systemClock, random: systemRandom, log }
  const identity = newIdentity()
  const datastore = TableDatastore.open({ table: new MemoryTable(), ...deps })
  const options = { identity, listen: [], keyring: undefined, mdns: false }
  const made = await createNode({ ...deps, datastore, signer: new Ed25519Signer(identity) }, options)
  const network = new Libp2pNetwork({ ...made, ...deps })
  scope.defer(() => made.node.stop())
  const interfaces = loopback ? () => ['127.0.0.1/8'] : undefined
  await startPunching({ ...made, ...deps, ...(interfaces && { interfaces }) }, scope)
  await made.node.start()
  await keepReachable(
    { ...made, ...deps, network, isChosen: () => false },
    { alwaysRelay: false, relayRate: 0, private: false },
    scope,
  )
  await network.connect(relay)
  const place = () => network.addresses().find((address) => address.includes('/p2p-circuit'))
  await until('it has a place at the relay', () => place() !== undefined)
  return { ...made, network, address: () => place()! }
}

const relaying = { network: { kind: 'open' }, relay: { alwaysRelay: true, relayRate: 0 } } as const

test('a relayed connection is replaced by a direct one with agreed roles', async () => {
  await using scope = new Scope()
  const relay = scope.use(await testHost(relaying))
  const caller = await hidden(scope, addressOf(relay), { loopback: true })
  const called = await hidden(scope, addressOf(relay), { loopback: true })
  const peer = await caller.network.connect(called.address())
  const connections = () => [
    ...caller.node.getConnections().filter(({ remotePeer }) => remotePeer.toString() === peer),
    ...called.node.getConnections(caller.node.peerId),
  ]
  await until('both are connected directly', () => connections().filter(({ direct }) => direct).length === 2)
  const [ours, theirs] = connections().filter(({ direct }) => direct)
  assert.deepEqual([ours?.direction, theirs?.direction], ['outbound', 'inbound'])
  // Each dials from the port of its connection to the relay, where the relay sees it.
  const portAt = (node: typeof caller) => `/tcp/${node.tcp.portOf(node.node.getConnections(relayId(relay))[0]!)}/`
  assert.ok(theirs?.remoteAddr.toString().includes(portAt(caller)))
  assert.ok(ours?.remoteAddr.toString().includes(portAt(called)))
  await until('no relayed connection is left', () => connections().every(({ direct }) => direct))
  await called.network.handle('/test/echo', { streamsMax: 8 }, async (channel) => {
    await channel.write((await channel.read()) ?? [])
    await channel.close()
  })
  const channel = await caller.network.open(peer, ['/test/echo'])
  await channel.write([Uint8Array.of(1, 2, 3)])
  assert.deepEqual(Buffer.concat((await channel.read()) ?? []), Buffer.of(1, 2, 3))
  assert.equal(caller.network.connected().find((each) => each.peer === peer)?.relayed, false)
})

test('a relayed connection with a Bitswap stream stays open beside the direct one', async () => {
  await using scope = new Scope()
  const relay = scope.use(await testHost(relaying))
  const [called, fetcher, idle] = await Promise.all(
    [1, 2, 3].map(() => hidden(scope, addressOf(relay), { loopback: true })),
  )
  const bitswap = '/ipfs/bitswap/1.2.0'
  await called.node.handle(bitswap, () => {}, { runOnLimitedConnection: true })
  const kindsOf = ({ node }) => node.getConnections(called.node.peerId).map(({ direct }) => direct)

  const connection = await fetcher.node.dial(multiaddr(called.address()))
  await connection.newStream([bitswap], { runOnLimitedConnection: true })
  await until('it is connected directly too', () => kindsOf(fetcher).includes(true))

  await idle.network.connect(called.address())
  await until('the later relayed connection is closed', () => !kindsOf(idle).includes(false))
  assert.equal(connection.status, 'open')
})

test('where ports cannot be shared, the relay is kept and the log says why', async (t) => {
  actAs(t, 'win32')
  await using scope = new Scope()
  const [info, debug] = [[], []]
  const log = { ...silentLog, info: (line) => info.push(line), debug: (line) => debug.push(line) }
  const relay = scope.use(await testHost(relaying))
  const caller = await hidden(scope, addressOf(relay), { loopback: true })
  const called = await hidden(scope, addressOf(relay), { loopback: true, log })
  const peer = await caller.network.connect(called.address())
  await until('it gives up', () => debug.some((line) => /stays behind a relay: hole punching is not/.test(line)))
  assert.equal(info.filter((line) => /connections stay on the relay/.test(line)).length, 1)
  assert.equal(caller.network.connected().find((each) => each.peer === peer)?.relayed, true)
})

function relayId(relay: Awaited<ReturnType<typeof testHost>>) {
  return multiaddr(addressOf(relay))
    .getComponents()
    .findLast(({ name }) => name === 'p2p')!.value as never
}

test('hole-punch requests are refused from the dialing side, when too frequent, and for loopback ports', async () => {
  await using scope = new Scope()
  const relay = scope.use(await testHost(relaying))
  const caller = await hidden(scope, addressOf(relay), { loopback: false })
  const called = await hidden(scope, addressOf(relay), { loopback: false })
  const peer = await caller.network.connect(called.address())
  const there = caller.node.getConnections().find(({ remotePeer }) => remotePeer.toString() === peer)!
  const ask = async (connection: typeof there, host = '203.0.113.1') => {
    const stream = await connection.newStream([punchProtocol], { runOnLimitedConnection: true })
    return await new Promise<string>((resolve) => {
      stream.addEventListener('close', () => resolve('dropped'))
      stream.addEventListener('message', () => resolve('answered'))
      if (stream.status !== 'open') return resolve('dropped')
      stream.send(encodePunch({ type: 'connect', addresses: [multiaddr(`/ip4/${host}/tcp/1`)] }))
    })
  }
  assert.equal(await ask(there), 'dropped')
  const [back] = called.node.getConnections(caller.node.peerId)
  assert.equal(await ask(back!, '127.0.0.1'), 'dropped')
  const answers: string[] = []
  for (let asked = 0; asked <= networkLimits.punchAnswersMax; asked++) answers.push(await ask(back!))
  assert.ok(answers.includes('answered'))
  assert.equal(answers.at(-1), 'dropped')
})

test('two peers that connect to each other simultaneously agree on which one leads', async () => {
  await using scope = new Scope()
  const relay = scope.use(await testHost(relaying))
  const one = await hidden(scope, addressOf(relay), { loopback: true })
  const other = await hidden(scope, addressOf(relay), { loopback: true })
  await Promise.all([one.network.connect(other.address()), other.network.connect(one.address())])
  const isDirect = (from: typeof one, to: typeof one) =>
    from.node.getConnections(to.node.peerId).some(({ direct }) => direct)
  await until('both are connected directly', () => isDirect(one, other) && isDirect(other, one))
})

test('failed attempts leave no listener open', async () => {
  const clock = new VirtualClock()
  const newPeer = () => peerIdFromString(peerIdOf(newIdentity()))
  const [relay, other, self] = [newPeer(), newPeer(), newPeer()]
  let listeners = 0
  let accepts = 0
  const near = { remotePeer: relay, direct: true, status: 'open' }
  const relayed = {
    remotePeer: other,
    remoteAddr: multiaddr(`/ip4/203.0.113.9/tcp/1/p2p/${relay}/p2p-circuit/p2p/${other}`),
    direct: false,
    direction: 'inbound',
    status: 'open',
    addEventListener: () => {},
    removeEventListener: () => {},
    newStream: async () => {
      const [ours, theirs] = await streamPair()
      theirs.addEventListener('message', () => {
        if (theirs.status === 'open')
          theirs.send(encodePunch({ type: 'connect', addresses: [multiaddr('/ip4/203.0.113.2/tcp/2')] }))
      })
      return ours
    },
  }
  const events = new EventTarget()
  const node = {
    peerId: self,
    handle: async () => {},
    peerStore: { get: async () => Promise.reject(new Error('unknown')) },
    getConnections: (peer?: typeof relay) => [near, relayed].filter((each) => !peer || each.remotePeer.equals(peer)),
    addEventListener: (type: string, listen: () => void) => {
      listeners++
      events.addEventListener(type, listen)
    },
    removeEventListener: (type: string, listen: () => void) => {
      listeners--
      events.removeEventListener(type, listen)
    },
  }
  const tcp = {
    portOf: () => 50_000,
    dialFrom: async () => Promise.reject(Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })),
    acceptAt: async () => {
      accepts++
      throw Object.assign(new Error('taken'), { code: 'EADDRINUSE' })
    },
  }
  const puncher = new Puncher({ node, tcp, clock, log: silentLog } as never)
  await puncher.start()
  for (const [connection, observedAddr] of [[near, multiaddr('/ip4/203.0.113.1/tcp/50000')], [relayed]])
    events.dispatchEvent(new CustomEvent('peer:identify', { detail: { connection, observedAddr } }))
  for (let seconds = 0; seconds < 120 && accepts < networkLimits.punchTries; seconds++) {
    await new Promise(setImmediate)
    await clock.advance(1_000)
  }
  assert.ok(accepts >= networkLimits.punchTries)
  puncher.stop()
  await new Promise(setImmediate)
  assert.equal(listeners, 0)
})
