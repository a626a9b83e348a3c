// IdleCloser with fake connections in virtual time: which connections it closes, when, and which it always keeps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Scope } from '../../../../src/base/scope.ts'
import { WorkerLoop } from '../../../../src/base/worker.ts'
import { sha256 } from '../../../../src/core/block.ts'
import { times } from '../../../../src/core/times.ts'
import {
  type ConnectionView,
  closeIdleConnections,
  IdleCloser,
} from '../../../../src/network/p2p/connections/close-idle.ts'
import { newIdentity, peerIdOf } from '../../../../src/network/p2p/identity.ts'
import { TableDatastore } from '../../../../src/network/p2p/libp2p/datastore.ts'
import { createNode } from '../../../../src/network/p2p/libp2p/node.ts'
import { networkLimits, networkTimes } from '../../../../src/network/p2p/limits.ts'
import { Libp2pNetwork } from '../../../../src/network/p2p/network.ts'
import { libp2pPeerId } from '../../../../src/network/p2p/peer-id.ts'
import { keepReachable } from '../../../../src/network/p2p/reach/keep-reachable.ts'
import { Ed25519Signer } from '../../../../src/network/p2p/signer.ts'
import { VirtualClock } from '../../../twins/clock.ts'
import { MemoryTable } from '../../../twins/table.ts'
import { until } from '../../../twins/until.ts'

type MadeUp = { -readonly [Key in keyof ConnectionView]: ConnectionView[Key] }

function world() {
  const clock = new VirtualClock()
  const connections: MadeUp[] = []
  const needed = new Set<string>()
  const closed: string[] = []
  const close = async (way: MadeUp) => {
    closed.push(way.id)
    way.status = 'closed'
    connections.splice(connections.indexOf(way), 1)
  }
  const loop = new WorkerLoop({
    worker: new IdleCloser({ connections: () => [...connections], needed: () => needed, close, clock }),
    clock,
    log: silentLog,
  })
  loop.start()
  const add = (count: number, prefix: string, some: Partial<MadeUp> = {}) => {
    for (let at = 0; at < count; at++) {
      const id = `${prefix}${at}`
      const streams = [{ protocol: '/meshsub/1.2.0' }]
      connections.push({ id, status: 'open', direction: 'outbound', direct: true, remotePeer: id, streams, ...some })
    }
  }
  return { clock, connections, needed, closed, add, [Symbol.asyncDispose]: () => loop.stop() }
}

test('idle connections above the limit are closed, the longest idle first', async () => {
  await using it = world()
  it.add(networkLimits.connectionsKept, 'old')
  await it.clock.advance(2 * networkTimes.connectionIdleMs)
  assert.deepEqual(it.closed, [])
  it.add(3, 'new')
  await it.clock.advance(networkTimes.idleConnectionsPollMs)
  assert.deepEqual(it.closed, ['old0', 'old1', 'old2'])
  await it.clock.advance(2 * networkTimes.connectionIdleMs)
  assert.equal(it.connections.length, networkLimits.connectionsKept)
})

test('a busy connection stays open, and counts as idle only after a delay', async () => {
  await using it = world()
  const streams = [{ protocol: '/potluck/kad/1.0.0' }]
  it.add(1, 'busy', { streams })
  it.add(networkLimits.connectionsKept, 'kept', { direction: 'inbound' })
  await it.clock.advance(3 * networkTimes.connectionIdleMs)
  assert.deepEqual(it.closed, [])
  it.connections[0]!.streams = []
  await it.clock.advance(networkTimes.connectionIdleMs - networkTimes.idleConnectionsPollMs)
  assert.deepEqual(it.closed, [])
  await it.clock.advance(2 * networkTimes.idleConnectionsPollMs)
  assert.deepEqual(it.closed, ['busy0'])
})

test('inbound, relayed and needed connections stay open however many there are', async () => {
  await using it = world()
  it.add(networkLimits.connectionsKept, 'theirs', { direction: 'inbound' })
  it.add(5, 'relayed', { direct: false })
  it.add(5, 'needed')
  for (let at = 0; at < 5; at++) it.needed.add(`needed${at}`)
  it.add(1, 'idle')
  await it.clock.advance(3 * networkTimes.connectionIdleMs)
  assert.deepEqual(it.closed, ['idle0'])
})

test('bootstrap peers, the gossip mesh, relays and DHT servers are kept, and a hanging close times out', async () => {
  await using scope = new Scope()
  const clock = new VirtualClock()
  const peer = () => libp2pPeerId(peerIdOf(newIdentity()))
  const [bootstrap, meshed, relay, server, idle] = [peer(), peer(), peer(), peer(), peer()]
  const closed: unknown[] = []
  const connections = [bootstrap, meshed, relay, server, idle].map((remotePeer) => ({
    ...{ id: `${remotePeer}`, status: 'open', direction: 'outbound', direct: true, streams: [], remotePeer },
    close: () => new Promise(() => {}),
    abort: () => void closed.push(remotePeer),
  }))
  const others = Array.from({ length: networkLimits.connectionsKept }, (_, at) => ({ ...connections[0]!, id: `${at}` }))
  const contact = { peerId: server, kadId: sha256(server.toMultihash().bytes) }
  const deps = {
    node: { peerId: peer(), getConnections: () => [...connections, ...others] },
    gossip: { getTopics: () => ['news'], getMeshPeers: () => [`${meshed}`] },
    dhts: [{ kad: { routingTable: { kb: { toIterable: () => [contact] } } } }],
    autoDialer: { bootstrapPeers: () => [`${bootstrap}`] },
    reachable: { relayPeers: () => [`${relay}`] },
    clock,
    log: silentLog,
  }
  closeIdleConnections(deps as unknown as Parameters<typeof closeIdleConnections>[0], scope)
  await clock.advance(networkTimes.connectionIdleMs + times.stopMs + networkTimes.idleConnectionsPollMs)
  assert.deepEqual(closed, [idle])
})

test('both ends of a reservation report their connection as needed', async () => {
  await using scope = new Scope()
  const started = async (listen: string[], alwaysRelay: boolean) => {
    const deps = { clock: systemClock, random: systemRandom, log: silentLog }
    const identity = newIdentity()
    const datastore = TableDatastore.open({ table: new MemoryTable(), ...deps })
    const options = { identity, listen, keyring: undefined, mdns: false }
    const made = await createNode({ ...deps, datastore, signer: new Ed25519Signer(identity) }, options)
    const network = new Libp2pNetwork({ ...made, ...deps })
    scope.defer(() => made.node.stop())
    await made.node.start()
    const relaying = { alwaysRelay, relayRate: 0, private: true }
    return {
      network,
      relayPeers: (await keepReachable({ ...made, ...deps, network, isChosen: () => false }, relaying, scope))
        .relayPeers,
    }
  }
  const relay = await started(['/ip4/127.0.0.1/tcp/0'], true)
  const hidden = await started([], false)
  assert.deepEqual([hidden.relayPeers(), relay.relayPeers()], [[], []])
  await hidden.network.connect(`${relay.network.addresses()[0]}`)
  await until('it has a place', () => hidden.relayPeers().length > 0)
  assert.deepEqual([hidden.relayPeers(), relay.relayPeers()], [[relay.network.self], [hidden.network.self]])
})
