// Garbage collection with metadata-only, sparse and damaged roots; what it writes; the mark sets and the catalog version.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { textOf } from '../../../src/base/bytes.ts'
import { FingerprintSet, FlagMap, seededHash } from '../../../src/content/store/mark-sets.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import type { Block } from '../../../src/core/block.ts'
import { both, deps, node, putAll, raw } from './stores.ts'

const parent = (...children: Block[]) => node(children.map(({ cid }) => cid))

function rot(disk: MemoryDisk, { cid }: Block): void {
  const bytes = disk.maps.get('inline')!.get(textOf(cid.multihash.bytes)) as Uint8Array
  bytes[0]! ^= 0xff
}

for (const [metadata, full] of ['ab', 'ba'])
  both(`a metadata-only root keeps leaves only where a full root shares them (${metadata}${full})`, ({ withStore }) =>
    withStore(async (store) => {
      const [dropped, shared] = [raw('dropped'), raw('shared')]
      const [one, other] = [parent(dropped), parent(shared)]
      const root = parent(one, other)
      await putAll(store, [dropped, shared, one, other, root])
      await store.pins.keep(metadata!, root.cid, { metadataOnly: true })
      await store.pins.keep(full!, other.cid)
      assert.deepEqual(await store.gc(), { blocks: 1, bytes: 7, kept: 4, incomplete: [] })
      assert.equal(store.has(dropped.cid), false)
    }),
  )

both('a held metadata-only root does not make the leaves of a local pin count as held', ({ withStore }) =>
  withStore(async (store) => {
    const leaf = raw('leaf')
    const file = parent(leaf)
    const root = parent(file)
    await putAll(store, [leaf, file, root])
    await store.pins.keep('folder', root.cid, { metadataOnly: true })
    await store.pins.add(file.cid, { recursive: true })
    store.countHeld(() => ({ isHeld: (cid) => cid.equals(root.cid), done: () => {} }))
    assert.equal((await store.gc()).blocks, 0)
    assert.equal(store.heldBytes, file.bytes.length + root.bytes.length)
  }),
)

both('a node that was never fetched stops no collection', ({ withStore }) =>
  withStore(async (store) => {
    const root = parent(parent(raw('elsewhere')), raw('also elsewhere'))
    await putAll(store, [raw('garbage'), root])
    await store.pins.keep('folder', root.cid)
    assert.deepEqual(await store.gc(), { blocks: 1, bytes: 7, kept: 1, incomplete: [] })
  }),
)

test('the children of a lost node survive restarts and touches, while later garbage is collected', async () => {
  const disk = new MemoryDisk()
  const leaf = raw('the only copy')
  const inner = parent(leaf)
  const outer = parent(inner)
  const root = parent(outer)
  const first = await openMemoryStore({ ...deps, disk })
  await putAll(first, [raw('old garbage'), leaf, inner, outer, root])
  await first.pins.keep('folder', root.cid)
  for (const block of [inner, outer]) rot(disk, block)
  assert.equal((await first.verify()).problems.length, 2)
  const store = await openMemoryStore({ ...deps, disk })
  for (const back of [outer, inner]) {
    await putAll(store, [leaf, raw('later garbage')])
    const { blocks, incomplete } = await store.gc()
    assert.deepEqual([blocks, incomplete.map(String)], [1, [root.cid.toString()]])
    assert.ok(store.has(leaf.cid))
    await putAll(store, [back])
  }
  assert.deepEqual(await store.gc(), { blocks: 1, bytes: 11, kept: 4, incomplete: [] })
  assert.equal(disk.maps.get('losses')!.size, 0)
})

test('a node that the collection itself finds corrupt protects its children', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ ...deps, disk })
  const leaf = raw('the only copy')
  const root = parent(leaf)
  await putAll(store, [leaf, root])
  await store.pins.keep('folder', root.cid)
  rot(disk, root)
  for (let twice = 0; twice < 2; twice++) assert.equal((await store.gc()).blocks, 0)
  await store.pins.release(['folder'], { kind: 'cache' })
  assert.equal((await store.gc()).blocks, 1)
})

test('a collection writes no live entry', async () => {
  const disk = new MemoryDisk()
  const store = await openMemoryStore({ ...deps, disk })
  const leaves = Array.from({ length: 2_500 }, (_, index) => raw(`leaf ${index}`))
  const [held, local] = [parent(...leaves.slice(0, 1_500)), parent(...leaves.slice(1_000))]
  await putAll(store, [...leaves, held, local])
  await store.pins.keep('group', held.cid)
  await store.pins.add(local.cid, { recursive: true })
  store.countHeld(() => ({ isHeld: (cid) => cid.equals(held.cid), done: () => {} }))
  await store.gc()
  await putAll(store, [raw('garbage')])
  const before = disk.changes
  assert.equal((await store.gc()).blocks, 1)
  assert.ok(disk.changes - before < 12, `${disk.changes - before} rows were written`)
})

test('the estimate of garbage survives a restart, and waits for the leases that kept it', async () => {
  const disk = new MemoryDisk()
  await putAll(await openMemoryStore({ ...deps, disk }), [raw('12345')])
  const store = await openMemoryStore({ ...deps, disk })
  assert.equal(store.garbage().bytes, 5)
  const lease = store.lease('test')
  await putAll(store, [raw('678')])
  await store.gc()
  assert.equal(store.garbage().bytes, 0)
  lease[Symbol.dispose]()
  assert.equal(store.garbage().bytes, 8)
  await store.gc()
  assert.equal(store.garbage().bytes, 0)
})

test('the first write of any kind raises the catalog version, and opening does not', async () => {
  for (const version of [1, 2, 7]) {
    const disk = new MemoryDisk()
    disk.maps.set('meta', new Map([['version', version]]))
    const store = await openMemoryStore({ ...deps, disk })
    assert.equal(disk.maps.get('meta')!.get('version'), version)
    if (version === 1) await store.table('test').write([{ put: 'key', value: Uint8Array.of(1) }])
    else await store.pins.keep('folder', raw('root').cid, { metadataOnly: true })
    assert.equal(disk.maps.get('meta')!.get('version'), 8)
  }
})

test('whatever the hash, the fingerprint set has all its keys and the flag map is exact', async () => {
  const hashes = fc.constantFrom(seededHash(1), (key: Uint8Array) => key[0]! % 3)
  const steps = fc.array(fc.tuple(fc.nat(3_000), fc.nat(255)), { minLength: 1_500, maxLength: 2_000 })
  const property = fc.property(hashes, steps, (hash, steps) => {
    const [set, map, model] = [new FingerprintSet(hash), new FlagMap(hash), new Map<number, number>()]
    for (const [key, flags] of steps) {
      set.add(Buffer.from(`${key}`))
      assert.equal(map.set(Buffer.from(`${key}`), flags), model.get(key) ?? 0)
      model.set(key, (model.get(key) ?? 0) | flags)
    }
    for (const key of model.keys()) assert.ok(set.has(Buffer.from(`${key}`)))
  })
  await fc.assert(property, { seed: 1, numRuns: 6 })
})
