// Garbage collection against a simple oracle: in any order of puts, pins, leases and collections, the blocks that a pin
// or lease needs stay, and all others are deleted.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { copyFile, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { CID } from 'multiformats/cid'
import { CID as CIDs } from 'multiformats/cid'
import { type Block, codecs } from '../../../src/core/block.ts'
import { both, node, putAll, raw, withStore } from './stores.ts'

const text = (cid: CID) => cid.toString()

/** Resolves when a collection is under way. Calling `gc` does not begin one at once: it first looks at the disk. */
async function beginCollection(store) {
  const begun = Promise.withResolvers()
  const ended = store.gc({ onProgress: begun.resolve })
  await Promise.race([begun.promise, ended])
  return { ended }
}

both('two pinned roots share blocks: unpinning one keeps the other whole', ({ withStore }) =>
  withStore(async (store) => {
    const [shared, own, other] = [raw(randomBytes(100_000)), raw('own'), raw('other')]
    const [a, b] = [node([shared.cid, own.cid], 'a'), node([shared.cid, other.cid], 'b')]
    await putAll(store, [shared, own, other, a, b])
    await store.pins.add(a.cid, { recursive: true })
    await store.pins.add(b.cid, { recursive: true })
    assert.equal((await store.gc()).blocks, 0)
    assert.equal(await store.pins.remove(a.cid, { kind: 'withdrawn' }), true)
    const collected = await store.gc()
    assert.equal(collected.blocks, 2)
    for (const { cid } of [b, shared, other]) await store.get(cid)
    assert.equal(store.has(a.cid) || store.has(own.cid), false)
  }),
)

both('a block that is a leaf to one pin and a node to another keeps what is below it', ({ withStore }) =>
  withStore(async (store) => {
    const below = raw('below')
    const top = node([below.cid], 'top')
    const asLeaf = CIDs.createV1(codecs.raw, top.cid.multihash)
    const holder = node([asLeaf, top.cid], 'holder')
    await putAll(store, [below, top, holder])
    await store.pins.add(holder.cid, { recursive: true })
    await store.gc()
    assert.ok(store.has(below.cid))
  }),
)

both('pinning the bytes of a node as a leaf does not release its children', ({ withStore }) =>
  withStore(async (store) => {
    const below = raw('below')
    const top = node([below.cid], 'top')
    await putAll(store, [below, top])
    await store.pins.add(top.cid, { recursive: true })
    const asLeaf = CIDs.createV1(codecs.raw, top.cid.multihash)
    await store.pins.add(asLeaf, { recursive: true })
    await store.gc()
    assert.ok(store.has(below.cid))
    assert.ok(await store.pins.remove(asLeaf, { kind: 'withdrawn' }))
    assert.ok(store.pins.get(top.cid))
  }),
)

both('a named root is kept until it is replaced, and is not a pin', ({ withStore }) =>
  withStore(async (store) => {
    const [first, second] = [raw('first'), raw('second')]
    const [one, other] = [node([first.cid], 'one'), node([second.cid], 'other')]
    await putAll(store, [first, second, one, other])
    await store.pins.add(other.cid, { recursive: true })
    await store.pins.keep('folder', one.cid)
    assert.equal((await store.gc()).blocks, 0)
    assert.deepEqual(
      Array.from(store.pins.list(), ({ cid }) => text(cid)),
      [text(other.cid)],
    )
    assert.equal(store.pins.count, 1)
    await store.pins.keep('folder', other.cid)
    assert.equal((await store.gc()).blocks, 2)
    await store.pins.remove(other.cid, { kind: 'withdrawn' })
    assert.equal((await store.gc()).blocks, 0)
    assert.equal(text(store.pins.kept('folder')!), text(other.cid))
    await store.pins.release(['folder'], { kind: 'cache' })
    assert.equal((await store.gc()).blocks, 2)
    assert.equal(store.pins.kept('folder'), undefined)
  }),
)

test('a file that a crash left behind is removed', () =>
  withStore(async (store, directory) => {
    const block = raw(randomBytes(1 << 20))
    await putAll(store, [block])
    await store.pins.add(block.cid, { recursive: true })
    const [own = ''] = await blockFiles(directory)
    await copyFile(own, own.replace(/-[0-9a-f]{12}$/, '-0123456789ab'))
    await store.gc()
    assert.deepEqual(await blockFiles(directory), [own])
    await store.get(block.cid)
  }))

async function blockFiles(directory: string): Promise<string[]> {
  const entries = await readdir(join(directory, 'blocks'), { recursive: true, withFileTypes: true })
  return entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name))
}

both('a pin with a missing node is reported, and keeps what may be below that node', ({ withStore }) =>
  withStore(async (store) => {
    const hidden = raw('hidden')
    const middle = node([hidden.cid], 'middle')
    const root = node([middle.cid], 'root')
    await putAll(store, [hidden, root])
    await store.pins.add(root.cid, { recursive: true })
    const collected = await store.gc()
    assert.deepEqual(collected.incomplete.map(text), [text(root.cid)])
    assert.equal(collected.blocks, 0)
    await putAll(store, [raw('written later')])
    assert.equal((await store.gc()).blocks, 1)
    assert.ok(store.has(hidden.cid))
  }),
)

both('a direct pin keeps one block', ({ withStore }) =>
  withStore(async (store) => {
    const leaf = raw('leaf')
    const root = node([leaf.cid])
    await putAll(store, [leaf, root])
    await store.pins.add(root.cid, { recursive: false })
    await store.gc()
    assert.deepEqual([store.has(root.cid), store.has(leaf.cid)], [true, false])
  }),
)

both('a lease that ends during a collection has its late pin respected', ({ withStore }) =>
  withStore(async (store) => {
    const blocks = Array.from({ length: 3_000 }, (_, index) => raw(`block ${index}`))
    const first = node(
      blocks.slice(0, 1000).map(({ cid }) => cid),
      'first',
    )
    await putAll(store, [...blocks, first])
    await store.pins.add(first.cid, { recursive: true })
    const lease = store.lease('adding')
    const writer = store.writer(lease)
    const late = raw('late')
    const root = node([late.cid], 'late root')
    await writer.put(late)
    await writer.put(root)
    await writer.flush()
    const collection = await beginCollection(store)
    await store.pins.add(root.cid, { recursive: true })
    lease[Symbol.dispose]()
    await collection.ended
    assert.ok(store.has(late.cid) && store.has(root.cid))
    // What was written in the generation of the lease waits for a collection that begins after it.
    assert.equal((await store.gc()).blocks, 2_000)
    assert.ok(store.has(late.cid) && store.has(root.cid))
  }),
)

both('a block that is added again just before a collection would delete it stays', ({ withStore }) =>
  withStore(async (store) => {
    const blocks = Array.from({ length: 2_000 }, (_, index) => raw(`again ${index}`))
    await putAll(store, blocks)
    const collection = await beginCollection(store)
    const lease = store.lease('adding')
    const writer = store.writer(lease)
    for (const block of blocks) await writer.put(block)
    await writer.flush()
    await collection.ended
    for (const { cid } of blocks) assert.ok(store.has(cid))
    lease[Symbol.dispose]()
    assert.equal((await store.gc()).blocks, 2_000)
  }),
)

both('a root that gets another name while a collection runs stays', ({ withStore }) =>
  withStore(async (store) => {
    const [first, moved] = [node([], 'first'), node([raw('below').cid], 'moved')]
    await putAll(store, [first, moved, raw('below')])
    await store.pins.keep('b', first.cid)
    await store.pins.keep('c', moved.cid)
    const get = store.get.bind(store)
    store.get = async (cid, options) => {
      // It goes from where the collection has not been yet to where it will not look again.
      if (cid.equals(first.cid)) await store.pins.keep('a', moved.cid, { drops: 'c' })
      return await get(cid, options)
    }
    assert.equal((await store.gc()).blocks, 0)
    assert.ok(store.has(moved.cid) && store.has(raw('below').cid))
  }),
)

// A small world: six leaves, and nodes above them and above each other.
const leaves = Array.from({ length: 6 }, (_, index) => raw(index % 2 ? randomBytes(40_000) : `leaf ${index}`))
const nodes: Block[] = []
for (let index = 0; index < 6; index++) {
  const below = [leaves[index]!, leaves[(index * 3) % 6]!, ...nodes.slice(-2)]
  nodes.push(
    node(
      below.map(({ cid }) => cid),
      `node ${index}`,
    ),
  )
}
const world = [...leaves, ...nodes]

function reachable(root: Block): Block[] {
  const index = nodes.indexOf(root)
  if (index < 0) return [root]
  const below = [leaves[index]!, leaves[(index * 3) % 6]!, ...nodes.slice(0, index).slice(-2)]
  return [root, ...below.flatMap(reachable)]
}

both('any order of puts, pins, unpins and collections agrees with the oracle', async ({ withStore }) => {
  const step = fc.record({
    what: fc.constantFrom('put', 'pin', 'unpin', 'gc', 'lease', 'release'),
    which: fc.nat(world.length - 1),
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), (steps) =>
      withStore(async (store) => {
        const pinned = new Set<Block>()
        let leased = new Set<Block>()
        let lease = store.lease('first')
        for (const { what, which } of steps) {
          const block = world[which]!
          const all = reachable(block)
          if (what === 'put' || what === 'pin') {
            const writer = store.writer(lease)
            for (const one of all) await writer.put(one)
            await writer.flush()
            for (const one of all) leased.add(one)
            if (what === 'pin') await store.pins.add(block.cid, { recursive: true })
            if (what === 'pin') pinned.add(block)
          } else if (what === 'unpin') {
            assert.equal(await store.pins.remove(block.cid, { kind: 'withdrawn' }), pinned.delete(block))
          } else if (what === 'gc') {
            await store.gc()
            const needed = new Set([...leased, ...[...pinned].flatMap(reachable)])
            for (const one of world) if (needed.has(one)) assert.ok(store.has(one.cid), `${text(one.cid)} is needed`)
          } else {
            lease[Symbol.dispose]()
            lease = store.lease(what)
            leased = new Set()
          }
        }
        lease[Symbol.dispose]()
        await store.gc()
        const needed = new Set([...pinned].flatMap(reachable))
        for (const one of world) assert.equal(store.has(one.cid), needed.has(one))
      }),
    ),
    { numRuns: 40 },
  )
})
