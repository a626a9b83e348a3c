// What a machine of the cluster tells of its files may be wrong, by mistake or on purpose. It costs others neither their copies nor their
// memory, and gives nobody rights.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { limits } from '../../../src/core/limits.ts'
import { placeOnce } from '../../../src/folders/disk/apply/clones.ts'
import { bringTogether, type TogetherDeps } from '../../../src/folders/disk/apply/small-files.ts'
import type { Item } from '../../../src/folders/types.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { deps, putAll, raw } from '../../content/store/stores.ts'
import { root, World } from './world.ts'

function fileOf({ cid }: ReturnType<typeof raw>, sizeBytes: number, mode = 0o644): Extract<Item, { type: 'file' }> {
  return { type: 'file', cid, sizeBytes, dagBytes: sizeBytes, mode, mtimeMs: 0 }
}

test('what was written out is still in the store, whatever its size was said to be', async () => {
  const block = raw(Buffer.alloc(4 * limits.inlineBytesMax, 'a'))
  const store = await openMemoryStore({ ...deps, disk: new MemoryDisk(), userFile: () => block.bytes })
  await putAll(store, [block])
  await placeOnce(store, { cid: block.cid, sizeBytes: 2 * limits.inlineBytesMax, path: '/a' }, async () => true)
  assert.ok(store.sharesBytes(block.cid))
  assert.deepEqual((await store.get(block.cid)).bytes, block.bytes)
})

test('files that were said to be small are not read into memory together', async () => {
  const block = raw(Buffer.alloc(limits.inlineBytesMax + 1))
  const store = await openMemoryStore({ ...deps, disk: new MemoryDisk() })
  await putAll(store, [block])
  const state = { bringAll: async () => {} }
  const others = { store, state, storage: { isLean: false }, needFolder: async () => {} } as unknown as TogetherDeps
  const all = [{ path: 'a', item: fileOf(block, 1), tag: 'tag' }]
  await assert.rejects(bringTogether(others, all, {}), { code: 'DAG_INVALID' })
})

test('no program gets the rights of whoever runs the peer', async () => {
  const world = await World.open()
  await world.start()
  const block = raw('a program')
  await world.state.elsewhere.put(block)
  world.state.elsewhereDone('a', fileOf(block, block.bytes.byteLength, 0o4755))
  await world.rest()
  assert.equal((await world.files.process().look(`${root}/a`))?.mode, 0o755)
  await world.kill()
})
