// What a fetch may leave out as complete really is there, through collections and losses.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { textOf } from '../../../src/base/bytes.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { encodeCbor } from '../../../src/core/cbor.ts'

const unpinned = { kind: 'withdrawn', isVoluntary: true }

/** A store with a pinned chain that a fetch has walked. */
async function withChain({ isHeld = false, commit = undefined } = {}) {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ disk, linksOf, commit })
  const blocks = []
  for (let at = 0; at < 50; at++) blocks.push(Block.of(codecs.dagCbor, encodeCbor([at, blocks.at(-1)?.cid ?? null])))
  const head = blocks.at(-1).cid

  using lease = store.lease('test')
  using shortcuts = store.whole.shortcuts({ isHeld })
  await using writer = store.writer(lease)
  for (const block of blocks.toReversed()) if (!shortcuts.skips(block.cid)) await writer.put(block)
  await writer.flush()
  shortcuts.done([head])
  await store.pins.add(head, { recursive: true })

  return { disk, store, blocks, head, hasAll: () => blocks.every(({ cid }) => store.has(cid)) }
}

test('marks survive a collection while their root is pinned, and not after', async () => {
  const { store, head } = await withChain()
  await store.gc()
  assert.ok(store.whole.has(head, { isHeld: false }))

  await store.pins.remove(head, unpinned)
  await store.gc()
  assert.ok(!store.whole.has(head, { isHeld: false }))
})

test('a DAG that a fetch has left out is kept, at whichever moment of a collection that happens', async () => {
  let wasRelied = false

  for (let turns = 0; turns < 400; turns += 3) {
    const { store, head, hasAll } = await withChain()
    await store.pins.remove(head, unpinned)
    using shortcuts = store.whole.shortcuts({ isHeld: false })

    const collecting = store.gc()
    for (let turn = 0; turn < turns; turn++) await null
    const isSkipped = shortcuts.skips(head)
    await collecting
    assert.equal(hasAll(), isSkipped, `after ${turns} turns`)

    await store.gc()
    assert.equal(hasAll(), isSkipped)
    wasRelied ||= isSkipped && turns > 9
  }
  assert.ok(wasRelied)
})

test('a node that stays without its children loses its mark', async () => {
  const { store, blocks, head } = await withChain()
  await store.pins.add(head, { recursive: false })
  await store.gc()

  assert.ok(store.has(head) && !store.has(blocks[0].cid))
  assert.ok(!store.whole.has(head, { isHeld: false }))
})

test('a holder relies only on what was verified and still counts as held', async () => {
  const plain = await withChain()
  assert.ok(!plain.store.whole.has(plain.head, { isHeld: true }))

  const { store, head } = await withChain({ isHeld: true })
  assert.ok(store.whole.has(head, { isHeld: true }))
  store.countHeld(() => ({ isHeld: () => false, done() {} }))
  await store.gc()
  assert.ok(!store.whole.has(head, { isHeld: true }))
})

test('a corrupt block ends all marks, also those of a fetch that was running', async () => {
  const { disk, store, blocks, head } = await withChain()
  using running = store.whole.shortcuts({ isHeld: false })
  const next = Block.of(codecs.dagCbor, encodeCbor([head])).cid
  assert.deepEqual([running.skips(next), running.skips(head)], [false, true])

  disk.maps.get('inline').get(textOf(blocks[3].cid.multihash.bytes))[0] ^= 0xff
  await assert.rejects(store.get(blocks[3].cid), { code: 'CORRUPT' })
  running.done([next])

  assert.ok([head, next].every((cid) => !store.whole.has(cid, { isHeld: false })))
})
