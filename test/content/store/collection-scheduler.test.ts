// Automatic garbage collection, in virtual time on the store in memory. It starts when space is short or pins were
// removed, does not repeat uselessly, never deletes what a pin or a running operation needs, and can be stopped.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { silentLog } from '../../../src/base/log.ts'
import { WorkerLoop } from '../../../src/base/worker.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { CollectionScheduler } from '../../../src/content/store/collection-scheduler.ts'
import { nextCollectionMs, pressure } from '../../../src/content/store/collection-timing.ts'
import { diskSpace } from '../../../src/content/store/disk-space.ts'
import { storeTimes } from '../../../src/content/store/limits.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import type { Store } from '../../../src/content/store/open.ts'
import type { Block } from '../../../src/core/block.ts'
import type { DiskSpace } from '../../../src/core/reserves.ts'
import { times } from '../../../src/core/times.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { node, putAll, raw, withFolder } from './stores.ts'

const hour = 3_600_000
const day = 24 * hour
const roomy: DiskSpace = { freeBytes: 50e9, totalBytes: 100e9 }

let made = 0
function blockOf(sizeBytes: number): Block {
  const bytes = Buffer.alloc(sizeBytes)
  bytes.writeUInt32BE(++made)
  return raw(bytes)
}

/** A store of 1,000,000 bytes at most that collects by itself, and how often it does. */
async function collectingStore(work: (world: CollectingWorld) => Promise<void>): Promise<void> {
  const clock = new VirtualClock()
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock })
  const world: CollectingWorld = { clock, store, space: roomy, startedMs: [], collecting: undefined as never }
  const counted = {
    cache: store.cache,
    room: store.room,
    usage: () => store.usage(),
    finishDeletions: (options) => store.finishDeletions(options),
    garbage: () => store.garbage(),
    gc: (options: Parameters<Store['gc']>[0]) => {
      world.startedMs.push(clock.monotonicMs())
      return store.gc(options)
    },
  }
  const deps = { store: counted, space: async () => world.space, clock, log: silentLog }
  world.collecting = new CollectionScheduler(deps, { capacity: 1_000_000 })
  const loop = new WorkerLoop({ worker: world.collecting, clock, log: silentLog })
  loop.start()
  await work(world)
  await loop.stop()
  assert.equal(clock.pendingTimers, 0)
}

interface CollectingWorld {
  clock: VirtualClock
  store: Store
  space: DiskSpace
  /** When collections began. */
  startedMs: number[]
  collecting: CollectionScheduler
}

async function pinned(store: Store, blocks: Block[]): Promise<Block> {
  const root = node(
    blocks.map(({ cid }) => cid),
    `root ${++made}`,
  )
  using lease = store.lease('adding')
  await using writer = store.writer(lease)
  for (const block of [...blocks, root]) await writer.put(block)
  await writer.flush()
  await store.pins.add(root.cid, { recursive: true })
  return root
}

test('garbage is collected when the store is nearly full, and not before; pins stay', () =>
  collectingStore(async ({ clock, store, startedMs, collecting }) => {
    const kept = Array.from({ length: 5 }, () => blockOf(100_000))
    await pinned(store, kept)
    await putAll(store, [blockOf(300_000)])
    await clock.advance(hour)
    assert.equal(startedMs.length, 0)
    assert.match(collecting.status(), /not needed: the store has 781 KiB of 977 KiB/)
    await putAll(store, [blockOf(150_000)])
    await clock.advance(storeTimes.collectPollMs)
    assert.equal(startedMs.length, 1)
    assert.match(collecting.status(), /^2 blocks \(439 KiB\) were deleted$/)
    for (const { cid } of kept) assert.ok(store.has(cid))
  }))

test('garbage is collected when the disk is nearly full, even if other programs fill it', () =>
  collectingStore(async (world) => {
    const { clock, store, startedMs } = world
    await putAll(store, [blockOf(60_000)])
    await clock.advance(hour)
    assert.equal(startedMs.length, 0)
    world.space = { freeBytes: 4, totalBytes: 100 }
    await clock.advance(storeTimes.collectPollMs)
    assert.equal(store.stats().blocks, 0)
  }))

test('a store full of pinned content is not collected repeatedly', () =>
  collectingStore(async ({ clock, store, startedMs, collecting }) => {
    const root = await pinned(
      store,
      Array.from({ length: 10 }, () => blockOf(100_000)),
    )
    await clock.advance(30 * day)
    assert.equal(startedMs.length, 1)
    assert.match(collecting.status(), /nothing more can be collected for now/)
    // Operations that bring nothing come and go.
    for (let minute = 0; minute < 7 * 24 * 60; minute++) {
      store.lease('reading')[Symbol.dispose]()
      await clock.advance(60_000)
    }
    assert.equal(startedMs.length, 1)
    const before = startedMs.length
    await store.pins.remove(root.cid, { kind: 'withdrawn' })
    await clock.advance(storeTimes.collectPollMs)
    assert.deepEqual([startedMs.length, store.stats().blocks], [before + 1, 0])
  }))

test('collections keep their minimum interval under any workload', () =>
  collectingStore(async ({ clock, store, startedMs, collecting }) => {
    for (let round = 0; round < 100; round++) {
      await putAll(store, [blockOf(950_000)])
      collecting.soon()
      await clock.advance(20_000)
    }
    const gaps = startedMs.slice(1).map((atMs, index) => atMs - startedMs[index]!)
    assert.ok(gaps.length >= 5 && gaps.every((gap) => gap >= times.collectSoonMs), gaps.join(' '))
  }))

test('unpinned content is collected soon, however much space is free', () =>
  collectingStore(async ({ clock, store, startedMs, collecting }) => {
    const [first, second] = [await pinned(store, [blockOf(1_000)]), await pinned(store, [blockOf(1_000)])]
    await clock.advance(hour)
    await store.pins.remove(first.cid, { kind: 'withdrawn' })
    collecting.soon()
    await clock.advance(times.collectSoonMs - 1)
    assert.equal(startedMs.length, 0)
    assert.match(collecting.status(), /in a moment/)
    await store.pins.remove(second.cid, { kind: 'withdrawn' })
    collecting.soon()
    await clock.advance(1)
    assert.deepEqual([startedMs.length, store.stats().blocks], [1, 0])
    await clock.advance(day)
    assert.equal(startedMs.length, 1)
  }))

test('the blocks of a running operation stay, and are collected once it ends without a pin', () =>
  collectingStore(async ({ clock, store, startedMs, collecting }) => {
    const lease = store.lease('fetching')
    const writer = store.writer(lease)
    const blocks = Array.from({ length: 10 }, () => blockOf(100_000))
    for (const block of blocks.slice(0, 5)) await writer.put(block)
    await writer.flush()
    collecting.soon()
    await clock.advance(times.collectSoonMs)
    for (const block of blocks.slice(5)) await writer.put(block)
    await writer.flush()
    await clock.advance(hour)
    assert.ok(startedMs.length >= 1)
    for (const { cid } of blocks) assert.ok(store.has(cid))
    lease[Symbol.dispose]()
    await clock.advance(hour)
    assert.equal(store.stats().blocks, 0)
  }))

test('a collection can be stopped midway without harming pinned content', async () => {
  const clock = new VirtualClock()
  const waits: (() => void)[] = []
  let slow = false
  const commit = () => (slow ? new Promise<void>((resolve) => waits.push(resolve)) : Promise.resolve())
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ disk, linksOf, clock, commit })
  const leaves = Array.from({ length: 10 }, () => blockOf(100_000))
  await pinned(store, leaves)
  const collecting = new CollectionScheduler(
    { store, space: async () => roomy, clock, log: silentLog },
    { capacity: 1_000_000 },
  )
  const loop = new WorkerLoop({ worker: collecting, clock, log: silentLog })
  slow = true
  loop.start()
  await clock.settle()
  assert.match(collecting.status(), /^collecting, because the store has/)
  const stopped = loop.stop()
  slow = false
  for (const release of waits) release()
  await clock.until(stopped)
  for (const { cid } of leaves) assert.ok(store.has(cid))
  assert.equal(loop.status().errors, 0)
  assert.equal(clock.pendingTimers, 0)
})

test('edits in a folder start no collection, even if the store and the disk are nearly full', () =>
  collectingStore(async (world) => {
    const { clock, store, startedMs } = world
    await pinned(store, [blockOf(950_000)])
    world.space = { freeBytes: 1, totalBytes: 100 }
    await clock.advance(hour)
    const edit = async () => {
      const block = blockOf(400)
      await putAll(store, [block])
      await store.pins.keep('folder', block.cid)
      await store.pins.keep('unproven', block.cid)
      await store.pins.release(['unproven'], { kind: 'cache' })
      await clock.advance(10 * 60_000)
    }
    for (let edits = 0; edits < 60; edits++) await edit()
    assert.equal(startedMs.length, 1)
    await clock.advance(day)
    assert.deepEqual([startedMs.length, store.stats().blocks], [2, 3], 'the periodic collection')
    await clock.advance(7 * day)
    assert.equal(startedMs.length, 2)
  }))

test('without pressure, collections scan at most twice what was written, and garbage stays bounded', async () => {
  const MiB = 1 << 20
  const write = fc.record({ bytes: fc.integer({ min: 1, max: 200 * MiB }), isLive: fc.boolean() })
  const property = fc.property(fc.array(write, { minLength: 200, maxLength: 400 }), (writes) => {
    const garbage = { bytes: 0, pinsRemoved: 0, rootsReplaced: 0 }
    const last = { endedMs: 0, tookMs: 1, garbage: { ...garbage } }
    let [live, dead, written, scanned] = [0, 0, 0, 0]
    for (const { bytes, isLive } of writes) {
      if (isLive) live += bytes
      else dead += bytes
      written += bytes
      garbage.bytes += bytes
      garbage.rootsReplaced++
      const usage = { ownBytes: live + dead, capacity: Number.POSITIVE_INFINITY, isUnderPressure: false, garbage }
      if (Number.isFinite(nextCollectionMs(last, usage, undefined))) {
        scanned += live + dead
        dead = garbage.bytes = 0
      }
      assert.ok(dead <= Math.max(256 * MiB, live))
    }
    assert.ok(scanned <= 2 * written)
  })
  await fc.assert(property, { seed: 1 })
})

test('pressure comes from the capacity of the store or the free space of the disk', () => {
  const unbounded = Number.POSITIVE_INFINITY
  assert.equal(pressure(900, 1_000, roomy), undefined)
  assert.match(pressure(901, 1_000, roomy) ?? '', /901 B of 1000 B/)
  assert.equal(pressure(2 ** 50, unbounded, roomy), undefined)
  assert.match(pressure(0, unbounded, { freeBytes: 49, totalBytes: 1_000 }) ?? '', /the disk has only 49 B left/)
})

test('one long read keeps the store within the bound of the cache, whatever other leases are open', () =>
  collectingStore(async ({ clock, store }) => {
    using _other = store.lease('adding')
    using lease = store.lease('cat', { isCache: true })
    await using writer = store.writer(lease)
    let cached = 0
    for (let read = 0; read < 200; read++) {
      const block = blockOf(40_000)
      await clock.until(writer.put(block))
      await writer.flush()
      if (store.has(block.cid)) cached++
      assert.ok(store.stats().bytes <= 100_000)
      await clock.advance(10_000)
    }
    assert.ok(cached > 100, 'newer blocks displace older ones')
  }))

test('the cache takes a quarter of the free space at most', () =>
  collectingStore(async (world) => {
    world.space = { freeBytes: 40_000, totalBytes: 100_000 }
    await world.clock.advance(storeTimes.collectPollMs)
    assert.equal(world.store.cache.fetched.bytesMax, 10_000)
  }))

test('a cached block stays once a lease or a root needs it, and the cache is still counted after a restart', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ disk, linksOf })
  const [touched, rooted, other] = [blockOf(1_000), blockOf(1_000), blockOf(1_000)]
  const reading = store.writer(store.lease('cat', { isCache: true }))
  for (const block of [touched, rooted, other]) await reading.put(block)
  await reading.flush()
  assert.ok((await openMemoryStore({ disk, linksOf })).cache.fetched.bytes >= 3_000)
  const keeping = store.writer(store.lease('pin add'))
  assert.ok(keeping.touch(touched.cid))
  await keeping.flush()
  await store.pins.keep('folder', rooted.cid)
  assert.deepEqual([(await store.gc()).blocks, store.has(other.cid), store.cache.fetched.bytes], [1, false, 0])
})

test('a full disk does not fail a read', async () => {
  const commit = () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' }))
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, commit })
  await using writer = store.writer(store.lease('cat', { isCache: true }))
  for (const block of [blockOf(100_000), blockOf(100)]) {
    await writer.put(block)
    await writer.flush()
    assert.equal(writer.touch(block.cid), false)
  }
})

test('the space of a real disk', () =>
  withFolder(async (directory) => {
    const { freeBytes, totalBytes } = await diskSpace(directory)
    assert.ok(freeBytes > 0 && freeBytes <= totalBytes)
  }))

async function readThroughMount(store: Store, blocks: ReturnType<typeof blockOf>[]): Promise<void> {
  using lease = store.lease('mount', { isCache: true, isLasting: true })
  await using writer = store.writer(lease)
  for (const block of blocks) {
    await writer.put(block)
    await writer.flush()
    assert.ok(store.stats().bytes <= store.cache.recent.bytesMax)
  }
}

test('what a mount has read outlasts restarts and collections, until newer reads displace it', async () => {
  const disk = new MemoryDisk()
  const [rooted, favorite, oldest, ...rest] = Array.from({ length: 30 }, () => blockOf(100_000))
  await readThroughMount(await openMemoryStore({ disk, linksOf }), [rooted, favorite, oldest])
  await using store = await openMemoryStore({ disk, linksOf, clock: new VirtualClock() })
  store.cache.recent.sizeBytes = 1_000_000
  assert.equal((await store.gc()).blocks, 0)
  await store.pins.keep('group', rooted.cid)
  for (const block of rest) {
    assert.ok(store.has(favorite.cid))
    await readThroughMount(store, [favorite, block])
  }
  assert.deepEqual(
    [rooted, oldest, rest.at(-1)].map(({ cid }) => store.has(cid)),
    [true, false, true],
  )
  assert.equal((await store.gc({ isRequested: true })).kept, 1)
})

test('a long read stays within the bound although its reader never flushes', async () => {
  const disk = new MemoryDisk()
  await using store = await openMemoryStore({ disk, linksOf, clock: new VirtualClock() })
  store.cache.recent.sizeBytes = 1_000_000
  using lease = store.lease('mount', { isCache: true, isLasting: true })
  await using writer = store.writer(lease)
  for (let at = 0; at < 40; at++) await writer.put(blockOf(100_000))
  assert.ok(disk.files.size > 0 && disk.files.size <= 10, `${disk.files.size} files`)
})

test('a mount caches nothing in the reserve of the disk', async () => {
  const store = await openMemoryStore({ disk: new MemoryDisk(), linksOf })
  store.cache.recent.space = async () => ({ freeBytes: 5_000_000, totalBytes: 100_000_000 })
  await readThroughMount(store, [blockOf(100_000)])
  assert.equal(store.stats().blocks, 0)
})

test('a deletion from the blockstore is collected soon, without other garbage', () =>
  collectingStore(async ({ clock, store, collecting }) => {
    const blocks = [blockOf(100), blockOf(100)]
    await clock.until(putAll(store, blocks))
    await clock.until(store.loose.delete(blocks[0].cid))

    collecting.finishDeletionsSoon()
    await clock.advance(2 * times.collectSoonMs)
    assert.deepEqual(
      blocks.map(({ cid }) => store.has(cid)),
      [false, true],
    )
  }))

/** Reads as the gateway does: from the store if it has the block, and otherwise through the cache. */
async function read(store: Store, block: Block): Promise<void> {
  if (store.has(block.cid)) return void (await store.readable.get(block.cid))

  using lease = store.lease('gateway', { isCache: true })
  await using writer = store.writer(lease)
  await writer.put(block)
  await writer.flush()
}

test('the cache of fetched content holds the most recently read blocks, within its size', async () => {
  const reads = fc.array(fc.nat(19), { minLength: 30, maxLength: 60 })
  const property = fc.asyncProperty(reads, async (indexes) => {
    await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock: new VirtualClock() })
    store.cache.fetched.sizeBytes = 100_000
    const blocks = Array.from({ length: 20 }, () => blockOf(10_000))

    for (const index of indexes) {
      await read(store, blocks[index])
      assert.ok(store.stats().bytes <= 100_000)
    }

    const latest = [...new Set(indexes.toReversed())].slice(0, 6)
    assert.ok(latest.every((index) => store.has(blocks[index].cid)))
  })
  await fc.assert(property, { seed: 1, numRuns: 20 })
})

test('an eviction spares grace periods, and the order of reads outlasts a restart', async () => {
  const disk = new MemoryDisk()
  const [favorite, oldest, unpinned, ...rest] = Array.from({ length: 12 }, () => blockOf(10_000))
  {
    await using before = await openMemoryStore({ disk, linksOf, clock: new VirtualClock() })
    for (const block of [unpinned, favorite, oldest, ...rest.slice(0, 5), favorite]) await read(before, block)

    using lease = before.lease('add', { isUnpinned: true })
    await using writer = before.writer(lease)
    await writer.put(unpinned)
    await writer.flush()
  }

  await using store = await openMemoryStore({ disk, linksOf, clock: new VirtualClock() })
  store.cache.fetched.sizeBytes = 100_000
  for (const block of rest.slice(5)) await read(store, block)
  assert.deepEqual(
    [favorite, oldest, unpinned].map(({ cid }) => store.has(cid)),
    [true, false, true],
  )
})

test('content that was cached and then pinned goes with its pin', async () => {
  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf })
  const [once, other] = [blockOf(1_000), blockOf(1_000)]
  for (const block of [once, other]) await read(store, block)

  await store.pins.remove((await pinned(store, [once])).cid, { kind: 'withdrawn' })
  await store.gc({ keepsFetched: true })
  assert.deepEqual([store.has(once.cid), store.has(other.cid)], [false, true])
})

test('a release in a cluster empties the cache, and so does a size of 0', () =>
  collectingStore(async ({ clock, store, collecting }) => {
    const block = blockOf(1_000)
    for (const empty of [() => collecting.soon(), () => (collecting.fetchedBytes = 0)]) {
      await read(store, block)
      assert.ok(store.has(block.cid))
      empty()
      await clock.advance(hour)
      assert.ok(!store.has(block.cid))
    }
  }))
