// In a cluster, provider records go in batches to a few members and to every hub, without lookups.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { Scope } from '../../../src/base/scope.ts'
import { runWorkers } from '../../../src/base/worker.ts'
import { openAnnouncer } from '../../../src/network/routing/announcer.ts'
import { hubProtocol } from '../../../src/network/routing/hub-port.ts'
import { routingTimes } from '../../../src/network/routing/limits.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId, SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

test('each root reaches its three nearest servers and the hub: the first at once, later ones in batches', async (t) => {
  const random = seededRandom(1)
  const clock = new VirtualClock()
  const world = new SimulatedDht(clock)
  world.addServers(18, random)
  const self = newPeerId(random)
  const dht = world.portOf(self)
  const lookups = t.mock.method(dht, 'closest').mock
  const streams = t.mock.method(dht, 'addProviders').mock

  const [hub, ...members] = world.nearest(random.bytes(32))
  const cluster = {
    membership: { self, members: () => members.map((one) => ({ ...one, state: 'joined', liveness: 'alive' })) },
    network: { connected: () => [{ ...hub, protocols: [hubProtocol] }] },
  }
  const log = silentLog
  const announcer = await openAnnouncer({ dht, cluster, table: new MemoryTable(), clock, random, log, self })
  await using scope = new Scope()
  runWorkers(scope, { clock, log }, [announcer.worker, announcer.newRoots])

  const hashes = Array.from({ length: 200 }, () => Digest.create(0x12, random.bytes(32)))
  const startMs = clock.nowMs()
  for (const hash of hashes) {
    await announcer.announce(CID.createV1(0x55, hash))
    await clock.advance(100)
  }
  await clock.advance(routingTimes.batchPause.mostMs)

  for (const { bytes } of hashes) {
    const servers = world.nearest(bytes).map(({ peer }) => peer)
    const told = servers.filter((peer) => world.toldMs(peer, bytes, self) !== undefined)
    assert.deepEqual(new Set(told), new Set([...servers.slice(0, 3), hub.peer]))
  }
  assert.equal(world.toldMs(hub.peer, hashes[0].bytes, self), startMs)
  assert.equal(lookups.callCount(), 0)
  assert.ok(streams.callCount() < hashes.length, `${streams.callCount()} streams`)
})

test('a member that is alone writes its roots together, and announces those that it still has to its first server', async (t) => {
  const random = seededRandom(1)
  const clock = new VirtualClock()
  const world = new SimulatedDht(clock)
  const self = newPeerId(random)
  const table = new MemoryTable()
  const writes = t.mock.method(table, 'write').mock

  const log = silentLog
  const cluster = { membership: { self, members: () => [] }, network: { connected: () => [] } }
  const announcer = await openAnnouncer({ dht: world.portOf(self), cluster, table, clock, random, log, self })
  await using scope = new Scope()
  runWorkers(scope, { clock, log }, [announcer.worker, announcer.newRoots])

  const cids = Array.from({ length: 100 }, () => CID.createV1(0x55, Digest.create(0x12, random.bytes(32))))
  for (const cid of cids) {
    await announcer.announce(cid)
    await clock.advance(10)
  }
  await announcer.announce(cids[0])
  await announcer.withdraw(cids.at(-1))
  assert.equal(announcer.size(), 99)
  assert.ok(writes.callCount() < 10, `${writes.callCount()} writes`)

  const [server] = world.addServers(1, random)
  await clock.advance(60_000)
  const told = cids.filter((cid) => world.toldMs(server.peer, cid.multihash.bytes, self) !== undefined)
  assert.deepEqual(told, cids.slice(0, -1))
})
