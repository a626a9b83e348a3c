// A member may report wrong metadata, by mistake or on purpose. That must not destroy copies, exhaust memory or grant privileges.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { openMemoryStore } from '../../../src/content/store/memory.ts'
import { MemoryDisk } from '../../../src/content/store/memory-disk.ts'
import { limits } from '../../../src/core/limits.ts'
import { placeAndClone } from '../../../src/folders/disk/apply/clones.ts'
import { pullSmallFiles, type SmallFilesDeps } from '../../../src/folders/disk/apply/small-files.ts'
import type { Item } from '../../../src/folders/types.ts'
import { deps, putAll, raw } from '../../content/store/stores.ts'
import { root, World } from './world.ts'

function fileOf({ cid }: ReturnType<typeof raw>, sizeBytes: number, mode = 0o644): Extract<Item, { type: 'file' }> {
  return { type: 'file', cid, sizeBytes, dagBytes: sizeBytes, mode, mtimeMs: 0 }
}

test('a received file stays in the store even if its reported size is wrong', async () => {
  const block = raw(Buffer.alloc(4 * limits.inlineBytesMax, 'a'))
  const store = await openMemoryStore({ ...deps, disk: new MemoryDisk(), userFile: () => block.bytes })
  await putAll(store, [block])
  await placeAndClone(
    { store, log: silentLog },
    { cid: block.cid, sizeBytes: 2 * limits.inlineBytesMax, path: '/a' },
    async () => true,
  )
  assert.ok(store.sharesBytes(block.cid))
  assert.deepEqual((await store.get(block.cid)).bytes, block.bytes)
})

test('files that are falsely reported as small are not read into memory together', async () => {
  const block = raw(Buffer.alloc(limits.inlineBytesMax + 1))
  const store = await openMemoryStore({ ...deps, disk: new MemoryDisk() })
  await putAll(store, [block])
  const state = { fetchAll: async () => {} }
  const others = { store, state, storage: { isLean: false }, needFolder: async () => {} } as unknown as SmallFilesDeps
  const all = [{ path: 'a', item: fileOf(block, 1), tag: 'tag' }]
  await assert.rejects(pullSmallFiles(others, all, {}), { code: 'DAG_INVALID' })
})

test('a received program does not get the privileges of the user who runs the peer', async () => {
  const world = await World.open()
  await world.start()
  const block = raw('a program')
  await world.state.elsewhere.put(block)
  world.state.elsewhereDone('a', fileOf(block, block.bytes.byteLength, 0o4755))
  await world.rest()
  assert.equal((await world.files.process().stat(`${root}/a`))?.mode, 0o755)
  await world.kill()
})
