// The catalog's marks of blocks without links: who makes them, that they last, and that none lets a collection delete
// what a pin needs.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdir, realpath, rename, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { mock, test } from 'node:test'
import * as dagCbor from '@ipld/dag-cbor'
import * as dagPb from '@ipld/dag-pb'
import * as fc from 'fast-check'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { decodeEntry, encodeEntry } from '../../../src/content/store/entry.ts'
import { leafCodecOf } from '../../../src/content/store/leaf-marks.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { openStore, type Store } from '../../../src/content/store/open.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { hasAllBlocks, walkBlocks } from '../../../src/core/walk.ts'
import { both, deps, node, putAll, raw, withFolder, withStore } from './stores.ts'

const pbLeaf = (sizeBytes: number) =>
  Block.of(codecs.dagPb, dagPb.encode({ Data: randomBytes(sizeBytes), Links: [] }), 0)
const withCodec = (codec: number, { bytes }: Block) => Block.of(codec, bytes)

async function pinned(store: Store, blocks: Block[]): Promise<Block> {
  const root = node(blocks.map(({ cid }) => cid))
  await putAll(store, [...blocks, root])
  await store.pins.add(root.cid, { recursive: true })
  return root
}

async function readsOf(store: Store, work: () => Promise<unknown>): Promise<string[]> {
  const get = mock.method(store, 'get')
  try {
    await work()
    return get.mock.calls.map(({ arguments: [cid] }) => `${cid}`)
  } finally {
    get.mock.restore()
  }
}

/** A disk as version 0.7.0 leaves it, with one pin of these blocks. */
async function diskWithoutMarks(blocks: Block[]): Promise<{ disk: MemoryDisk; root: Block }> {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ ...deps, disk })
  const root = await pinned(store, blocks)
  await store[Symbol.asyncDispose]()

  const index = disk.maps.get('index')
  for (const [key, value] of index) index.set(key, encodeEntry({ ...decodeEntry(value), leafCodec: undefined }))
  disk.maps.get('meta').delete('knowsLeaves')
  disk.maps.get('meta').set('version', 6)
  return { disk, root }
}

test('bytes count as a dag-pb leaf only if they decode without links', async () => {
  const link = dagPb.encode({ Links: [{ Hash: raw('child').cid }] })
  const tail = fc.oneof(fc.constant(new Uint8Array(0)), fc.constant(link), fc.uint8Array({ maxLength: 3 }))

  const isRight = (dataBytes: number, after: Uint8Array, cutBytes: number) => {
    const whole = Buffer.concat([pbLeaf(dataBytes).bytes, after])
    const block = Block.of(codecs.dagPb, whole.subarray(0, whole.byteLength - cutBytes))
    if (after.byteLength === cutBytes) assert.equal(leafCodecOf(block), codecs.dagPb)
    else assert.equal(leafCodecOf(block), undefined)
    if (leafCodecOf(block)) assert.deepEqual(linksOf(block), [])
  }
  await fc.assert(fc.property(fc.nat(20_000), tail, fc.nat(1), isRight))
})

both('after a restart, a collection and a walk read no dag-pb leaf', ({ withPlace }) =>
  withPlace(async ({ open }) => {
    const leaves = [pbLeaf(100), pbLeaf(100_000)]
    const first = await open()
    const root = await pinned(first, leaves)
    await first[Symbol.asyncDispose]()

    await using store = await open()
    assert.ok(store.knowsLeaves)
    assert.deepEqual(await readsOf(store, () => store.gc({ isRequested: true })), [`${root.cid}`])
    const walk = async () => assert.ok(await hasAllBlocks({ ...deps, readable: store.readable }, root.cid, {}))
    assert.deepEqual(await readsOf(store, walk), [`${root.cid}`])
    assert.equal((await readsOf(store, () => store.verify())).length, 3)
  }),
)

both('bytes that are a leaf under one codec keep their children under another', async ({ withStore }) => {
  // A line feed and a brace also begin a dag-pb data field of 123 bytes.
  const [jsonChild, pbChild, cborChild] = [raw('below json'), raw('below pb'), raw('below cbor')]
  const json = Block.of(codecs.dagJson, Buffer.from(`\n{${`"a":{"/":"${jsonChild.cid}"}`.padEnd(122)}}`))
  const pb = node([pbChild.cid], 'x'.repeat(40_000))
  const cbor = Block.of(codecs.dagCbor, dagCbor.encode([cborChild.cid, randomBytes(40_000)]))
  assert.equal(leafCodecOf(json), codecs.dagPb)

  const asLeaves = [
    withCodec(codecs.dagPb, json),
    withCodec(codecs.raw, pb),
    withCodec(codecs.dagCbor, pb),
    withCodec(codecs.cbor, cbor),
    withCodec(codecs.dagPb, cbor),
  ]
  const children = [jsonChild, pbChild, cborChild]

  // Whichever codec a collection meets first, it must follow the links of the other.
  for (const order of [(blocks: Block[]) => blocks, (blocks: Block[]) => blocks.toReversed()]) {
    await withStore(async (store) => {
      const earlier = await pinned(store, asLeaves)
      await store.gc()
      assert.ok(store.isKnownLeaf(asLeaves[0].cid) && store.isKnownLeaf(asLeaves[3].cid))
      await store.pins.remove(earlier.cid, { kind: 'withdrawn' })

      await putAll(store, children)
      const root = await pinned(store, order([...asLeaves, json, pb, cbor]))
      const walked = new Set()
      await walkBlocks({ ...deps, readable: store }, root.cid, (cid) => void walked.add(`${cid}`))
      for (const { cid } of children) assert.ok(walked.has(`${cid}`), `${cid}`)

      await store.gc({ isRequested: true })
      for (const { cid } of children) assert.ok(store.has(cid), `${cid}`)
      for (const { cid } of [json, pb, cbor]) assert.ok(!store.isKnownLeaf(cid))
    })
  }
})

both('a large value without links is read by one collection only', ({ withStore }) =>
  withStore(async (store) => {
    const root = await pinned(store, [Block.of(codecs.dagCbor, dagCbor.encode(randomBytes(40_000)))])
    await store.gc()
    assert.deepEqual(await readsOf(store, () => store.gc()), [`${root.cid}`])
  }),
)

both('a root that keeps only metadata does not mark a node whose links are all raw', ({ withStore }) =>
  withStore(async (store) => {
    const child = raw('child')
    const parent = node([child.cid], 'x'.repeat(40_000))
    await putAll(store, [parent])
    await store.pins.keep('lean', parent.cid, { metadataOnly: true })
    await store.gc()

    await putAll(store, [child])
    await store.pins.add(parent.cid, { recursive: true })
    await store.gc({ isRequested: true })
    assert.ok(store.has(child.cid))
  }),
)

test('a store of an earlier version marks its leaves once, and reading alone does not upgrade it', async () => {
  const leaves = [pbLeaf(100), pbLeaf(100_000)]
  const { disk, root } = await diskWithoutMarks([...leaves, raw(randomBytes(100_000))])
  {
    await using store = await openMemoryStore({ ...deps, disk })
    await store.get(leaves[0].cid)
    assert.ok(!store.knowsLeaves && !store.isKnownLeaf(leaves[0].cid))
    assert.equal((await readsOf(store, () => store.markLeaves())).length, 3)
  }

  await using store = await openMemoryStore({ ...deps, disk })
  assert.ok(store.knowsLeaves)
  assert.deepEqual(await readsOf(store, () => store.gc()), [`${root.cid}`])
})

test('a scrub marks a leaf that no root reaches as dag-pb', async () => {
  const leaf = pbLeaf(100_000)
  const { disk } = await diskWithoutMarks([withCodec(codecs.raw, leaf)])
  await using store = await openMemoryStore({ ...deps, disk })
  await store.markLeaves()
  assert.ok(!store.isKnownLeaf(leaf.cid))

  await store.examine(undefined)
  assert.ok(store.isKnownLeaf(leaf.cid))
})

test('a node that has rotted into the bytes of a leaf is not marked, and its children stay', async () => {
  const child = raw('child')
  const parent = node([child.cid], 'x'.repeat(40_000))
  const { disk } = await diskWithoutMarks([parent])
  const [[fileId, file]] = disk.files
  disk.files.set(fileId, { ...file, bytes: pbLeaf(parent.bytes.byteLength - 4).bytes })

  await using store = await openMemoryStore({ ...deps, disk })
  await putAll(store, [child])
  await store.markLeaves()
  await putAll(store, [parent])
  await store.gc({ isRequested: true })
  assert.ok(!store.isKnownLeaf(parent.cid) && store.has(child.cid))
})

test("a reference to a user's file has no mark until it is copied into the store", () =>
  withStore(async (store, directory) => {
    const leaf = pbLeaf(100_000)
    const path = join(directory, 'block')
    await writeFile(path, leaf.bytes)

    using lease = store.lease('test')
    await using writer = store.writer(lease)
    const { size, mtimeMs } = await stat(path)
    await writer.putReference(withCodec(codecs.raw, leaf), { path, offset: 0, length: size, mtimeMs })
    await writer.flush()
    await store.get(leaf.cid)
    assert.ok(!store.isKnownLeaf(leaf.cid))

    await putAll(store, [leaf])
    assert.ok(store.isKnownLeaf(leaf.cid))
  }))

test('marks move with their blocks to an added disk, and a collection can do without that disk', () =>
  withFolder(async (folder) => {
    const top = await realpath(folder)
    const [home, added] = [join(top, 'home'), join(top, 'added')]
    await mkdir(added)
    await using store = await openStore(deps, { directory: home })

    const moved = [pbLeaf(100), pbLeaf(100_000)]
    await pinned(store, moved)
    await store.diskChanges.add(added, 30e6)
    await store.diskChanges.remove(home)
    const later = [pbLeaf(100), pbLeaf(100_000)]
    const root = await pinned(store, later)
    for (const { cid } of [...moved, ...later]) assert.ok(store.isKnownLeaf(cid))

    const garbage = node([root.cid], 'unpinned')
    await putAll(store, [garbage])
    await rename(added, `${added}.away`)
    const { incomplete, blocks } = await store.gc({ isRequested: true })
    assert.deepEqual([incomplete.length, blocks, store.isKnownLeaf(later[1].cid)], [2, 1, false])
  }))
