// The announcer on a simulated DHT, in virtual time: what is announced where and when, and what failures and restarts do.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { sleep } from '../../../src/base/clock.ts'
import { silentLog } from '../../../src/base/log.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { dhtKeys } from '../../../src/core/dht-key.ts'
import { openAnnouncer } from '../../../src/network/routing/announcer.ts'
import { positionOf } from '../../../src/network/routing/keyspace.ts'
import { routingLimits, routingTimes } from '../../../src/network/routing/limits.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { newPeerId, SimulatedDht } from '../../twins/dht.ts'
import { MemoryTable } from '../../twins/table.ts'

const hourMs = 3_600_000

async function setUp({ servers, seed = 1 }: { servers: number; seed?: number }) {
  const random = seededRandom(seed)
  const clock = new VirtualClock()
  const dht = new SimulatedDht(clock)
  dht.addServers(servers, random)
  const self = newPeerId(random)
  const table = new MemoryTable()
  const open = () => openAnnouncer({ dht: dht.portOf(self), table, clock, random, log: silentLog, self })
  const newRoot = () => CID.createV1(0x55, Digest.create(0x12, random.bytes(32)))
  /** When a root's true nearest servers were last told of it, the one told longest ago first; undefined if one never was. */
  const toldMs = (root: CID) => {
    const key = root.multihash.bytes
    const told = dht.nearest(key).map(({ peer }) => dht.toldMs(peer, key, self))
    return told.includes(undefined) ? undefined : Math.min(...(told as number[]))
  }
  const announcer = await open()
  return { random, clock, dht, self, table, open, newRoot, toldMs, announcer }
}

/** Runs the worker for a while, as its loop would; the steps take no time. */
async function run(clock: VirtualClock, announcer: Awaited<ReturnType<typeof openAnnouncer>>, forMs: number) {
  const loops = start(clock, announcer)
  await clock.advance(forMs)
  await Promise.all(loops.map((loop) => loop.stop()))
  return loops[0]!
}

function start(clock: VirtualClock, announcer: Awaited<ReturnType<typeof openAnnouncer>>): WorkerLoop[] {
  const loops = [announcer.worker, announcer.newRoots].map(
    (worker) => new WorkerLoop({ worker, clock, log: silentLog }),
  )
  for (const loop of loops) loop.start()
  return loops
}

test('every root is announced to its nearest servers in every cycle, at any network size', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 120 }),
      fc.integer({ min: 1, max: 60 }),
      fc.integer(),
      async (servers, count, seed) => {
        const { clock, announcer, newRoot, toldMs } = await setUp({ servers, seed })
        const roots = Array.from({ length: count }, newRoot)
        for (const root of roots) await announcer.announce(root)
        await run(clock, announcer, 1_000)
        for (let quarter = 0; quarter < 10; quarter++) {
          for (const root of roots) {
            const lastMs = toldMs(root)
            assert.ok(lastMs !== undefined, 'one of the nearest servers was never told')
            assert.ok(clock.nowMs() - lastMs <= routingTimes.announceEveryMs + routingTimes.announcePollMs)
          }
          await run(clock, announcer, routingTimes.announceEveryMs / 4)
        }
      },
    ),
    { numRuns: 12 },
  )
})

test('servers that become the nearest get the records within a cycle', async () => {
  const { clock, dht, random, announcer, newRoot, toldMs } = await setUp({ servers: 40 })
  const roots = Array.from({ length: 30 }, newRoot)
  for (const root of roots) await announcer.announce(root)
  await run(clock, announcer, hourMs)
  dht.addServers(100, random)
  const gone = [...dht.servers.keys()].slice(0, 20)
  for (const peer of gone) dht.servers.delete(peer)
  assert.ok(
    roots.some((root) => toldMs(root) === undefined),
    'the network has changed',
  )
  await run(clock, announcer, routingTimes.announceEveryMs + routingTimes.announcePollMs)
  for (const root of roots) assert.ok(toldMs(root))
})

test('the cost of announcing depends on the network size, not on the number of roots', async () => {
  const { clock, dht, random, announcer, newRoot } = await setUp({ servers: 0 })
  for (let count = 0; count < 3_000; count++) await announcer.announce(newRoot())
  dht.addServers(200, random)
  await run(clock, announcer, 1_000)
  assert.equal(announcer.worker.status().startsWith('announced 3000 of 3000 roots; next region in '), true)
  assert.ok(dht.lookups < 0.3 * 200, `${dht.lookups} lookups`)
  assert.ok(dht.streams < 3 * 200, `${dht.streams} streams`)
  const first = { lookups: dht.lookups, records: dht.records }
  assert.equal(first.records, 3_000 * 20)
  await run(clock, announcer, routingTimes.announceEveryMs)
  assert.ok(dht.lookups - first.lookups < 0.3 * 200, `${dht.lookups - first.lookups} lookups in a cycle`)
  assert.equal(dht.records - first.records, 3_000 * 20, 'once in a cycle is enough')
})

test('a cycle spreads the work', async () => {
  const { clock, dht, announcer, newRoot } = await setUp({ servers: 300 })
  for (let count = 0; count < 300; count++) await announcer.announce(newRoot())
  await run(clock, announcer, 1_000)
  const busy: boolean[] = []
  for (let hour = 0; hour < 22; hour++) {
    const before = dht.records
    await run(clock, announcer, hourMs)
    busy.push(dht.records - before > 0)
    assert.ok(dht.records - before < 300 * 20 * 0.3, 'no hour has a third of the work')
  }
  assert.ok(busy.filter(Boolean).length > 5, 'many hours have some')
})

test('a new root is announced at once, without announcing others', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 8 })
  for (let count = 0; count < 50; count++) await announcer.announce(newRoot())
  const loops = start(clock, announcer)
  await clock.advance(hourMs)
  const before = dht.records
  const root = newRoot()
  await announcer.announce(root)
  await clock.settle()
  assert.equal(toldMs(root), clock.nowMs())
  assert.equal(dht.records - before, 8)
  await Promise.all(loops.map((loop) => loop.stop()))
})

test('a new root does not wait for a slow region, and a burst of roots is left to the sweep', async () => {
  const { clock, dht, self, table, newRoot, toldMs, random } = await setUp({ servers: 0 })
  const port = dht.portOf(self)
  const addProviders: typeof port.addProviders = async (server, keys, options) => {
    if (keys.length > 1) await sleep(clock, 60_000, options?.signal)
    await port.addProviders(server, keys, options)
  }
  const announcer = await openAnnouncer({ dht: { ...port, addProviders }, table, clock, random, log: silentLog, self })
  for (let count = 0; count < 500; count++) await announcer.announce(newRoot())
  dht.addServers(30, random)
  const loops = start(clock, announcer)
  await clock.advance(30_000)
  assert.match(announcer.worker.status(), /^announced 0 of 500 roots; announcing /)
  const root = newRoot()
  await announcer.announce(root)
  await clock.settle()
  assert.equal(toldMs(root), clock.nowMs())
  const before = dht.lookups
  await Promise.all(Array.from({ length: 500 }, () => announcer.announce(newRoot())))
  await clock.advance(hourMs)
  assert.match(announcer.worker.status(), /^announced 1001 of 1001 roots/)
  assert.ok(dht.lookups - before < 30, `${dht.lookups - before} lookups`)
  await Promise.all(loops.map((loop) => loop.stop()))
})

test('adding a known root does not announce it again', async () => {
  const { clock, dht, table, announcer, newRoot } = await setUp({ servers: 5 })
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 1_000)
  const before = { records: dht.records, writes: table.writes }
  await announcer.announce(root)
  await announcer.announce(CID.createV1(0x71, root.multihash))
  await run(clock, announcer, 1_000)
  assert.deepEqual({ records: dht.records, writes: table.writes }, before)
})

test('the announcer waits for a server, and announces within a second of finding one', async () => {
  const { clock, dht, random, announcer, newRoot, toldMs } = await setUp({ servers: 0 })
  assert.equal(announcer.worker.status(), 'nothing to announce')
  const root = newRoot()
  await announcer.announce(root)
  const loops = start(clock, announcer)
  await clock.advance(hourMs)
  assert.equal(announcer.worker.status(), 'announced 0 of 1 root; waiting for a server of the DHT')
  assert.equal(loops[0]!.status().errors, 0, 'being alone is no failure')
  dht.addServers(1, random)
  await clock.advance(1_000)
  assert.ok(toldMs(root))
  await Promise.all(loops.map((loop) => loop.stop()))
})

test('after a restart overdue roots are announced at once, and others wait for their slot', async () => {
  const { clock, dht, table, open, announcer, newRoot, toldMs } = await setUp({ servers: 150 })
  const early = Array.from({ length: 10 }, newRoot)
  for (const root of early) await announcer.announce(root)
  await run(clock, announcer, 1_000)
  await clock.advance(routingTimes.announceEveryMs + hourMs)
  const late = newRoot()
  await announcer.announce(late)

  const again = await open()
  assert.equal(again.worker.status(), 'announced 10 of 11 roots; next region now')
  assert.ok(again.lateMs() > hourMs / 2)
  await run(clock, again, 1_000)
  for (const root of early) assert.ok(clock.nowMs() - toldMs(root)! < hourMs)
  await run(clock, again, 2 * routingTimes.newRootMs)
  assert.ok(toldMs(late), 'one that was about to be announced by itself is not forgotten')
  assert.equal(again.lateMs(), 0)

  const before = { records: dht.records, writes: table.writes }
  await run(clock, await open(), 60_000)
  assert.ok(dht.records - before.records < 11 * 20, 'a restart alone announces nothing')
})

test('a withdrawn root is not announced again, even if withdrawn during its announcement', async () => {
  const { clock, dht, random, self, open, table, newRoot } = await setUp({ servers: 0 })
  const port = dht.portOf(self)
  const gate = Promise.withResolvers<void>()
  const slow = {
    ...port,
    addProviders: async (...[server, keys]: Parameters<typeof port.addProviders>) => {
      await gate.promise
      await port.addProviders(server, keys)
    },
  }
  const announcer = await openAnnouncer({ dht: slow, table, clock, random, log: silentLog, self })
  const [kept, dropped] = [newRoot(), newRoot()]
  await announcer.announce(kept)
  await announcer.announce(dropped)
  dht.addServers(6, random)
  const { signal } = new AbortController()
  const step = announcer.worker.step(signal)
  await clock.settle()
  assert.equal(announcer.worker.status(), 'announced 0 of 2 roots; announcing 2 roots')
  await announcer.withdraw(dropped)
  gate.resolve()
  await step
  assert.match(announcer.worker.status(), /^announced 1 of 1 root; next region in /)
  const before = dht.records
  await run(clock, await open(), routingTimes.announceEveryMs + hourMs)
  assert.ok(dht.records > before)
  assert.equal((dht.records - before) % 6, 0)
  await announcer.withdraw(newRoot())
  assert.match((await open()).worker.status(), /^announced 1 of 1 root/)
})

test('a root of another hash is announced and withdrawn under both of its keys', async () => {
  const { clock, dht, self, random, announcer } = await setUp({ servers: 30 })
  const root = CID.createV1(0x55, Digest.create(0x13, random.bytes(64)))
  await announcer.announce(root)
  await run(clock, announcer, hourMs)
  for (const key of [root.multihash.bytes, dhtKeys(root.multihash)[1]!])
    for (const { peer } of dht.nearest(key)) assert.notEqual(dht.toldMs(peer, key, self), undefined)
  await announcer.withdraw(root)
  assert.equal(announcer.worker.status(), 'nothing to announce')
})

test('a server that refuses or hangs does not affect the others', async () => {
  const { clock, dht, self, announcer, newRoot } = await setUp({ servers: 10 })
  const [refusing, hanging] = [...dht.servers.values()]
  refusing!.refuses = true
  hanging!.hangs = true
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 2 * routingTimes.announceServerMs)
  const key = root.multihash.bytes
  const told = [...dht.servers.values()].filter(({ peer }) => dht.toldMs(peer, key, self) !== undefined)
  assert.equal(told.length, 8)
  assert.match(announcer.worker.status(), /^announced 1 of 1 root/)
})

test('a server that failed is passed over for the rest of its region: the next nearest take its place', async () => {
  const { clock, dht, random, announcer, newRoot, toldMs } = await setUp({ servers: 0 })
  const roots = Array.from({ length: routingLimits.sweepRootsMax + 100 }, newRoot)
  for (const root of roots) await announcer.announce(root)
  // Roots of one time are announced in the order of the keyspace: the last server is wanted by the last roots.
  const refusing = dht
    .addServers(21, random)
    .sort((a, b) => Buffer.compare(a.position, b.position))
    .at(-1)
  refusing!.refuses = true
  await run(clock, announcer, 1_000)
  dht.servers.delete(refusing!.peer)
  const inOrder = roots
    .map((root) => ({ root, position: positionOf(root.multihash.bytes) }))
    .sort((a, b) => Buffer.compare(a.position, b.position))
  const wasTold = inOrder.map(({ root }) => toldMs(root) !== undefined)
  assert.ok(wasTold.includes(false), 'it was missed by those that were on their way when it failed')
  assert.ok(!wasTold.slice(routingLimits.sweepRootsMax).includes(false))
})

test('when most servers of a region are gone, it is explored again', async () => {
  const { clock, dht, random, announcer, newRoot, toldMs } = await setUp({ servers: 10 })
  for (const root of [newRoot(), newRoot()]) await announcer.announce(root)
  await run(clock, announcer, 1_000)
  dht.servers.clear()
  dht.addServers(10, random)
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 60_000)
  assert.ok(toldMs(root))
})

test('a root that too few servers took is announced again, soon at first and then less often', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 10 })
  for (const server of dht.servers.values()) server.refuses = true
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 1_000)
  assert.match(announcer.worker.status(), /^announced 0 of 1 root; next region in (29|30)/)
  await run(clock, announcer, 24 * hourMs)
  assert.ok(dht.streams < 10 * 40, `${dht.streams} streams to servers that refuse`)
  for (const server of dht.servers.values()) server.refuses = false
  await run(clock, announcer, routingTimes.announceRetryMostMs)
  assert.ok(toldMs(root))
})

test('failed lookups are retried with backoff, and do not block other roots', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 10 })
  dht.failLookups = new Error('all connections are gone')
  const roots = [newRoot(), newRoot()]
  for (const root of roots) await announcer.announce(root)
  const loop = await run(clock, announcer, hourMs)
  assert.match(loop.status().lastError!, /all connections are gone/)
  assert.ok(dht.lookups < 100, `${dht.lookups} lookups`)
  assert.match(announcer.worker.status(), /^announced 0 of 2 roots/)
  dht.failLookups = undefined
  await run(clock, announcer, routingTimes.announceRetryMostMs)
  for (const root of roots) assert.ok(toldMs(root))
})

test('a clock that was set back does not stop announcing', async () => {
  const { clock, announcer, newRoot, toldMs } = await setUp({ servers: 10 })
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 1_000)
  clock.jump(-365 * 24 * hourMs)
  await run(clock, announcer, routingTimes.announcePollMs)
  assert.ok(toldMs(root)! <= clock.nowMs())
})

test('announcing is durable or it fails', async () => {
  const { table, announcer, open, newRoot } = await setUp({ servers: 1 })
  table.failWrites = new Error('the disk is full')
  await assert.rejects(announcer.announce(newRoot()), /the disk is full/)
  table.failWrites = undefined
  await announcer.announce(newRoot())
  assert.match((await open()).worker.status(), /^announced 0 of 1 root/)
})

test('concurrent changes apply in order, and concurrent additions share one write', async () => {
  const { table, announcer, open, newRoot } = await setUp({ servers: 1 })
  const roots = Array.from({ length: 500 }, newRoot)
  const [first, second] = [roots[0]!, roots[1]!]
  await Promise.all(roots.map((root) => announcer.announce(root)))
  assert.ok(table.writes <= 2, `${table.writes} writes`)
  await Promise.all([
    announcer.withdraw(first),
    announcer.announce(first),
    announcer.announce(first),
    announcer.announce(second),
    announcer.withdraw(second),
  ])
  assert.match(announcer.worker.status(), /^announced 0 of 499 roots/)
  assert.match((await open()).worker.status(), /^announced 0 of 499 roots/)
  assert.equal(table.size, 2 * 499 + 1)
  await announcer.announce(first)
  assert.match(announcer.worker.status(), /^announced 0 of 499 roots/, 'it was there')
})

test('content that is inside its CID is not announced; other hashes are, under a key that servers keep', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 3 })
  await announcer.announce(CID.createV1(0x55, Digest.create(0x00, Uint8Array.of(1, 2, 3))))
  assert.equal(announcer.worker.status(), 'nothing to announce')
  const sha512 = CID.createV1(0x55, Digest.create(0x13, new Uint8Array(64).fill(7)))
  await announcer.announce(sha512)
  await announcer.announce(newRoot())
  await run(clock, announcer, 1_000)
  assert.ok(toldMs(sha512))
  const found: string[] = []
  for await (const { peer } of dht.portOf(newPeerId(seededRandom(9))).findProviders(sha512)) found.push(peer)
  assert.equal(found.length, 1)
})

test('a stop ends a step that waits for servers', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 4 })
  for (const server of dht.servers.values()) server.hangs = true
  const root = newRoot()
  await announcer.announce(root)
  await run(clock, announcer, 1_000)
  assert.equal(clock.pendingTimers, 0)
  for (const server of dht.servers.values()) server.hangs = false
  await run(clock, announcer, 1_000)
  assert.ok(toldMs(root), 'a stop is no failure: the next run goes on at once')
})

test('a steady stream of new roots does not cost a lookup each, and all are announced', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 3 })
  const loops = start(clock, announcer)
  const roots = Array.from({ length: 300 }, newRoot)
  for (const root of roots) {
    await announcer.announce(root)
    await clock.advance(20)
  }
  await clock.advance(1_000)
  await Promise.all(loops.map((loop) => loop.stop()))
  assert.ok(roots.every((root) => toldMs(root) !== undefined))
  assert.ok(dht.lookups < 30, `${dht.lookups} lookups`)
})

test('roots that come in a stream share the streams to the servers, and are announced within seconds', async () => {
  const { clock, dht, announcer, newRoot, toldMs } = await setUp({ servers: 3 })
  const loops = start(clock, announcer)
  const roots = Array.from({ length: 1_000 }, newRoot)
  for (const [at, root] of roots.entries()) {
    await announcer.announce(root)
    await clock.advance(10)
    if (at >= 300) assert.ok(toldMs(roots[at - 300]), `root ${at - 300} is announced after three seconds`)
  }
  await Promise.all(loops.map((loop) => loop.stop()))
  assert.ok(dht.streams < roots.length / 2, `${dht.streams} streams`)
})
