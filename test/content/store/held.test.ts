// Counting the bytes that a store holds for the cluster: each block counts once, however many roots need it, and only
// while it is stored.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { textOf } from '../../../src/base/bytes.ts'
import { decodeEntry, encodeEntry } from '../../../src/content/store/entry.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import type { Store } from '../../../src/content/store/open.ts'
import type { Block } from '../../../src/core/block.ts'
import { both, deps, node, putAll, raw } from './stores.ts'

const sizeOf = (...blocks: Block[]) => blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0)

/** Puts blocks that are to be held, and pins their root, the last of them. */
async function hold(store: Store, blocks: Block[]): Promise<void> {
  using lease = store.lease('hold', { isHeld: true })
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
  await store.pins.add(blocks.at(-1)!.cid, { recursive: true })
}

const counting = (store: Store, ...roots: Block[]) => {
  const held = new Set(roots.map(({ cid }) => cid.toString()))
  let counted = 0
  store.countHeld(() => ({ isHeld: (root: CID) => held.has(root.toString()), done: () => void counted++ }))
  return { held, counted: () => counted }
}

both('blocks shared by two held pins count once, and unshared ones stop counting with their pin', ({ withStore }) =>
  withStore(async (store) => {
    const [shared, own, other] = [raw(randomBytes(100_000)), raw('own'), raw('other')]
    const [a, b] = [node([shared.cid, own.cid], 'a'), node([shared.cid, other.cid], 'b')]
    const { held } = counting(store, a, b)
    assert.equal(store.heldBytes, 0)
    await hold(store, [shared, own, a])
    await hold(store, [shared, other, b])
    assert.equal(store.heldBytes, sizeOf(shared, own, other, a, b))
    await store.pins.remove(a.cid, { kind: 'withdrawn' })
    held.delete(a.cid.toString())
    assert.equal(store.heldBytes, sizeOf(shared, own, other, a, b), 'it is still there')
    await store.gc()
    assert.equal(store.heldBytes, sizeOf(shared, other, b))
  }),
)

both('blocks kept only by a local pin do not count, even if they were held before', ({ withStore }) =>
  withStore(async (store) => {
    const [shared, own] = [raw(randomBytes(100_000)), raw('own')]
    const [mine, theirs] = [node([shared.cid, own.cid], 'mine'), node([shared.cid], 'theirs')]
    const { held } = counting(store, theirs)
    await putAll(store, [shared, own, mine])
    await store.pins.add(mine.cid, { recursive: true })
    assert.equal(store.heldBytes, 0)
    await hold(store, [shared, theirs])
    assert.equal(store.heldBytes, sizeOf(shared, theirs))
    await store.gc()
    assert.equal(store.heldBytes, sizeOf(shared, theirs))
    held.clear()
    await store.pins.remove(theirs.cid, { kind: 'withdrawn' })
    await store.gc()
    assert.equal(store.heldBytes, 0)
    assert.ok(store.has(shared.cid))
  }),
)

both('leased blocks keep counting through a collection, and stop when they are abandoned', ({ withStore }) =>
  withStore(async (store) => {
    const [leaf, before] = [raw(randomBytes(50_000)), raw(randomBytes(40_000))]
    const old = node([before.cid], 'old')
    const { held } = counting(store, old)
    await hold(store, [before, old])
    await store.gc()
    {
      using lease = store.lease('hold', { isHeld: true })
      await using writer = store.writer(lease)
      await writer.put(leaf)
      assert.ok(writer.touch(before.cid))
      await writer.flush()
      held.clear()
      await store.pins.remove(old.cid, { kind: 'withdrawn' })
      await store.gc()
      assert.equal(store.heldBytes, sizeOf(leaf, before))
    }
    await store.gc()
    assert.equal(store.heldBytes, 0)
    assert.equal(store.stats().blocks, 0)
  }),
)

test('a lease reports its newly held bytes, and the store reports the held bytes that it lost', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ ...deps, disk })
  const [shared, own, kept] = [raw('shared'), raw('own'), raw('kept by its owner before')]
  await putAll(store, [kept])
  await hold(store, [shared])
  using lease = store.lease('hold', { isHeld: true })
  await using writer = store.writer(lease)
  for (const block of [shared, own, kept]) await writer.put(block)
  await writer.flush()
  assert.equal(lease.newBytes, sizeOf(own, kept))
  const bytes = disk.maps.get('inline')!.get(textOf(own.cid.multihash.bytes)) as Uint8Array
  bytes[0]! ^= 0xff
  await assert.rejects(store.get(own.cid), { code: 'CORRUPT' })
  assert.deepEqual([store.lostBytes, store.heldBytes], [sizeOf(own), sizeOf(shared, kept)])
})

test('a store that an older program has written to counts from its first collection on', async () => {
  const disk = new MemoryDisk()
  const [leaf, other] = [raw(randomBytes(50_000)), raw('other')]
  const [root, late] = [node([leaf.cid], 'root'), node([leaf.cid, other.cid], 'late')]
  await hold(await openMemoryStore({ ...deps, disk }), [leaf, root])
  writeAsBefore(disk)
  const store = await openMemoryStore({ ...deps, disk })
  counting(store, root, late)
  assert.equal(store.heldBytes, undefined)
  await hold(store, [leaf, other, late])
  await store.gc()
  assert.equal(store.heldBytes, sizeOf(leaf, root, other, late))
  const again = await openMemoryStore({ ...deps, disk })
  assert.equal(again.heldBytes, sizeOf(leaf, root, other, late))
})

/** One more block, written by a program that knows nothing of what is held. */
function writeAsBefore(disk: MemoryDisk): void {
  const [index, meta] = [
    disk.maps.get('index') as Map<string, Uint8Array>,
    disk.maps.get('meta') as Map<string, number>,
  ]
  for (const [name, bytes] of index) index.set(name, encodeEntry({ ...decodeEntry(bytes), held: undefined }))
  const { cid, bytes } = raw('of the older program')
  const entry = { kind: 'inline', sizeBytes: bytes.byteLength, generation: 1, since: 0 } as const
  index.set(textOf(cid.multihash.bytes), encodeEntry(entry))
  const inline = disk.maps.get('inline') as Map<string, Uint8Array>
  inline.set(textOf(cid.multihash.bytes), bytes)
  meta.set('blocks', index.size)
}

both(
  'after any order of holding, releasing and collecting, the held bytes equal the sum of the blocks',
  ({ withPlace }) =>
    withPlace(async ({ open }) => {
      const leaves = Array.from({ length: 6 }, (_, index) => raw(randomBytes(100 + 10_000 * index)))
      const step = fc.record({
        kind: fc.constantFrom('hold', 'keep', 'let go', 'collect', 'reopen'),
        of: fc.uniqueArray(fc.nat({ max: leaves.length - 1 }), { minLength: 1 }),
      })
      let run = 0
      let store = await open()
      const held = new Map<string, Block[]>()
      const count = () => store.countHeld(() => ({ isHeld: (root) => held.has(root.toString()), done: () => {} }))
      count()
      const property = fc.property(fc.array(step, { maxLength: 12 }), async (steps) => {
        for (const { kind, of } of steps) {
          const parts = of.map((index) => leaves[index]!)
          const root = node(
            parts.map(({ cid }) => cid),
            `${++run}`,
          )
          if (kind === 'hold') {
            held.set(root.cid.toString(), [...parts, root])
            await hold(store, [...parts, root])
          } else if (kind === 'keep') await putAll(store, [...parts, root])
          else if (kind === 'let go') {
            const [first] = held
            if (first) {
              held.delete(first[0])
              await store.pins.remove(first[1].at(-1)!.cid, { kind: 'withdrawn' })
            }
          } else if (kind === 'reopen') {
            await store[Symbol.asyncDispose]()
            store = await open()
            count()
          } else await store.gc()
          const blocks = new Map([...held.values()].flat().map((block) => [block.cid.toString(), block]))
          if (kind === 'collect') assert.equal(store.heldBytes, sizeOf(...blocks.values()))
          else assert.ok(store.heldBytes! >= sizeOf(...blocks.values()))
        }
      })
      await fc.assert(property, { numRuns: 30 })
      await store[Symbol.asyncDispose]()
    }),
)
