// Automatic collections spare unpinned writes and unfinished fetches, until their time is up or their space is needed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dayMs, hourMs } from '../../../src/base/quantities.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { missing, node, putAll, raw } from './stores.ts'

const large = (fill) => raw(Buffer.alloc(600_000, fill))

async function opened(disk = new MemoryDisk(), clock = new VirtualClock()) {
  return Object.assign(await openMemoryStore({ disk, linksOf, clock }), { disk, clock })
}

async function putUnpinned(store, blocks) {
  using lease = store.lease('test', { isUnpinned: true })
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
}

async function survivors(store, blocks, options = {}) {
  await store.gc(options)
  return blocks.map(({ cid }) => store.has(cid))
}

/** A disk of this size, without a reserve, that has only the store's blocks. */
function limit(store, totalBytes) {
  store.room.space = async () => ({ totalBytes, freeBytes: totalBytes - store.usage().bytes, reserveBytes: 0 })
}

test('a removed item stays for a week, and yields its room before an unpinned write does', async () => {
  await using store = await opened()
  const blocks = [large(1), large(2), large(3)]
  const spare = async (block) => {
    await putAll(store, [block])
    await store.spareRemoved([block.cid], 600_000)
  }

  await spare(blocks[0])
  await store.clock.advance(7 * dayMs - 1)
  assert.deepEqual(await survivors(store, blocks), [true, false, false])
  await store.clock.advance(hourMs + 2)
  await spare(blocks[1])
  await putUnpinned(store, [blocks[2]])
  assert.deepEqual(await survivors(store, blocks), [false, true, true])

  limit(store, 1_300_000)
  await store.room.make(500_000)
  assert.deepEqual(await survivors(store, blocks), [false, false, true])
})

test('an unpinned write stays for a day, also if its block was stored already, and across a restart', async () => {
  const first = await opened()
  const blocks = [raw('new'), large(1), raw('garbage')]
  await putAll(first, blocks.slice(1))
  await putUnpinned(first, blocks.slice(0, 2))
  await first[Symbol.asyncDispose]()

  await using store = await opened(first.disk, first.clock)
  await store.clock.advance(dayMs - 1)
  assert.deepEqual(await survivors(store, blocks), [true, true, false])
  assert.equal(store.garbage().bytes, 0)

  await store.clock.advance(hourMs + 2)
  assert.equal(store.garbage().bytes, 600_003)
  assert.deepEqual(await survivors(store, blocks), [false, false, false])
})

for (const [outcome, stays] of [
  ['interrupted', true],
  ['crashed', true],
  ['canceled', false],
  ['finished', false],
])
  test(`the blocks of a fetch that has ${outcome} ${stays ? 'stay for a week' : 'are garbage'}`, async () => {
    const first = await opened()
    const leaf = large(1)
    const blocks = [node([leaf.cid, missing]), leaf]
    const fetch = first.beginFetch('pin add', blocks[0].cid)
    await putAll(first, blocks)
    if (outcome === 'crashed') first.disk.crash()
    else await fetch.end(outcome, 600_000).then(() => first[Symbol.asyncDispose]())

    await using store = await opened(first.disk, first.clock)
    await store.clock.advance(7 * dayMs - 1)
    assert.deepEqual(await survivors(store, blocks), [stays, stays])
    await store.clock.advance(1)
    assert.deepEqual(await survivors(store, blocks), [false, false])
  })

test('only the success of the same purpose ends the grace period of an interrupted fetch', async () => {
  await using store = await opened()
  const root = node([missing])
  await putAll(store, [root])
  await store.beginFetch('pin add', root.cid).end('interrupted', 1)

  await store.beginFetch('get', root.cid).end('finished', 0)
  await store.beginFetch('pin add', root.cid).end('canceled', 0)
  assert.deepEqual(await survivors(store, [root]), [true])

  await store.beginFetch('pin add', root.cid).end('finished', 0)
  assert.deepEqual(await survivors(store, [root]), [false])
})

test('a requested collection ends all grace periods', async () => {
  await using store = await opened()
  const blocks = [raw('written'), node([missing])]
  await putUnpinned(store, blocks.slice(0, 1))
  await putAll(store, blocks.slice(1))
  await store.beginFetch('get', blocks[1].cid).end('interrupted', 1)

  assert.deepEqual(await survivors(store, blocks, { isRequested: true }), [false, false])
})

test('blocks yield their space only if it is needed, other garbage does not suffice, and it helps', async () => {
  await using store = await opened()
  limit(store, 2_000_000)
  const [written, garbage] = [large(1), large(2)]
  await putAll(store, [garbage])
  await putUnpinned(store, [written])

  const after = (neededBytes) =>
    store.room.make(neededBytes).then(() => [written, garbage].map(({ cid }) => store.has(cid)))
  assert.deepEqual(await after(800_000), [true, true])
  assert.deepEqual(await after(5_000_000), [true, true])
  assert.deepEqual(await after(1_400_000), [true, false])
  assert.equal(store.room.yieldingBytes, 600_000)
  assert.deepEqual(await after(1_400_001), [false, false])
  assert.equal(store.room.yieldingBytes, 0)
})

test('a running write displaces them before the disk is full, although its lease is open', async () => {
  await using store = await opened()
  limit(store, 6_000_000)
  const earlier = Array.from({ length: 7 }, (_, at) => large(at))
  await putUnpinned(store, earlier)

  using lease = store.lease('a pin')
  await using writer = store.writer(lease)
  for (let at = 10; at < 17; at++) {
    await writer.put(large(at))
    await writer.flush()
    assert.ok(store.usage().bytes <= 6_000_000)
  }
  assert.equal(store.usage().blocks, 7)
})

test('what a write has left on a full disk is collected before the next write', async () => {
  let isFull = false
  const commit = async () => {
    if (isFull) throw Object.assign(new Error('full'), { code: 'ENOSPC' })
  }
  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, commit })
  const leftovers = [large(1), large(2)]
  await putAll(store, leftovers)

  isFull = true
  await assert.rejects(putAll(store, [large(3)]), { code: 'STORE_FULL' })
  isFull = false

  await putAll(store, [large(4)])
  assert.deepEqual(
    [...leftovers, large(4)].map(({ cid }) => store.has(cid)),
    [false, false, true],
  )
})
