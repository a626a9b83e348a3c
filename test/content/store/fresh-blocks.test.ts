// The store vouches for a block that an add has just written: once, for a short time, and never after damage.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { FreshBlocks } from '../../../src/content/store/fresh-blocks.ts'
import { storeTimes } from '../../../src/content/store/limits.ts'
import type { Store } from '../../../src/content/store/open.ts'
import type { Block } from '../../../src/core/block.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { both, putAll, raw, withStore } from './stores.ts'

const large = () => raw(randomBytes(100_000))

async function add(store: Store, blocks: Block[]) {
  using lease = store.lease('add', { isHeldNext: true })
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
}

both('a block is fresh once, when it is durable, and only if its add pins it', ({ withStore }) =>
  withStore(async (store) => {
    const pinned = large()
    using lease = store.lease('add', { isHeldNext: true })
    await using writer = store.writer(lease)
    await writer.put(pinned)
    assert.equal(store.takeFresh(pinned.cid), false)

    await writer.flush()
    assert.equal(store.takeFresh(pinned.cid), true)
    assert.equal(store.takeFresh(pinned.cid), false)

    const unpinned = large()
    await putAll(store, [unpinned])
    assert.equal(store.takeFresh(unpinned.cid), false)

    await add(store, [unpinned])
    assert.equal(store.takeFresh(unpinned.cid), false, 'this add did not write the file')
  }),
)

test('one damaged block ends the trust in all others', () =>
  withStore(async (store, directory) => {
    const damaged = large()
    await add(store, [damaged])
    const entries = await readdir(join(directory, 'blocks'), { recursive: true, withFileTypes: true })
    const file = entries.find((entry) => entry.isFile())!
    await writeFile(join(file.parentPath, file.name), Buffer.alloc(100_000))

    const intact = large()
    await add(store, [intact])
    await assert.rejects(store.get(damaged.cid), { code: 'CORRUPT' })
    assert.equal(store.takeFresh(intact.cid), false)
  }))

test('another file of the block, or an old one, is not fresh', async () => {
  const clock = new VirtualClock()
  const fresh = new FreshBlocks(clock)
  fresh.note('moved', 'first file')
  fresh.note('old', 'file')
  assert.equal(fresh.take('moved', 'second file'), false)

  await clock.advance(storeTimes.freshForMs - 1)
  fresh.note('new', 'file')
  await clock.advance(1)
  assert.equal(fresh.take('old', 'file'), false)
  assert.equal(fresh.take('new', 'file'), true)
})
