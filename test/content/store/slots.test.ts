// A catalog that grows large keeps its earlier small blocks and appends the new ones.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from 'lmdb'
import { storeLimits } from '../../../src/content/store/limits.ts'
import { node, putAll, raw, storeKinds } from './stores.ts'

const blocks = (name, length) => Array.from({ length }, (_, at) => raw(`${name} ${at}`))

async function inspect(directory) {
  const root = open({ path: join(directory, 'catalog'), maxDbs: 12 })
  const keys = [...root.openDB({ name: 'inline', encoding: 'binary', keyEncoding: 'binary' }).getKeys()]
  await root.close()
  return { rows: keys.length, slots: keys.filter(({ length }) => length === 7).length }
}

test('blocks from before and after the first slot survive restarts, holding and collection', () =>
  storeKinds[0].withPlace(async ({ open, directory }) => {
    const during = async (work) => {
      await using store = await open()
      await work(store)
    }
    const [early, late, later] = [blocks('early', storeLimits.slotsFromBlocks), blocks('late', 9), blocks('later', 9)]
    await during((store) => putAll(store, early))
    assert.deepEqual(await inspect(directory), { rows: early.length, slots: 0 })
    await during((store) => putAll(store, late))
    const kept = [early[0], late[0], late[8], later[0]]
    const root = node(kept.map(({ cid }) => cid))
    await during(async (store) => {
      using lease = store.lease('hold', { isHeld: true })
      await using writer = store.writer(lease)
      for (const block of [...later, ...kept, root]) await writer.put(block)
      await writer.flush()
      await store.pins.add(root.cid, { recursive: true })
    })
    await during(async (store) => {
      await store.gc()
      for (const { cid, bytes } of kept) assert.deepEqual(Buffer.from((await store.get(cid)).bytes), bytes)
    })
    assert.deepEqual(await inspect(directory), { rows: 5, slots: 4 })
  }))
