// Added disks on real directories: where blocks go, what a marker protects, and what is refused.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { cp, mkdir, readdir, readFile, realpath, rename, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { openStore } from '../../../src/content/store/open.ts'
import { deps, node, putAll, raw, withFolder } from './stores.ts'

const some = (count, sizeBytes) => Array.from({ length: count }, () => raw(randomBytes(sizeBytes)))
const filesIn = async (path) =>
  (await readdir(path, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile())
const statusOf = async (store, path) => (await store.disks.statuses()).find((disk) => disk.path === path)

function withDisks(work) {
  return withFolder(async (given) => {
    const top = await realpath(given)
    const [home, a, b] = ['home', 'a', 'b'].map((name) => join(top, name))
    for (const path of [a, b]) await mkdir(path)
    await work({ top, home, a, b, reopen: (directory = home) => openStore(deps, { directory }) })
  })
}

async function pinned(store, blocks) {
  const root = node(blocks.map(({ cid }) => cid))
  await putAll(store, [...blocks, root])
  await store.pins.add(root.cid, { recursive: true })
  return root
}

async function assertReadable(store, blocks) {
  for (const { cid, bytes } of blocks) assert.equal(Buffer.compare((await store.get(cid)).bytes, bytes), 0)
}

/** Leaves an empty mount point. */
async function unmount(path) {
  await rename(path, `${path}.away`)
  await mkdir(path)
  return () => rename(`${path}.away`, path)
}

test('large and small blocks are spread over the disks by free space, and only nodes stay in the home', () =>
  withDisks(async ({ home, a, b, reopen }) => {
    const [earlier, blocks] = [some(2, 50_000), [...some(40, 100_000), ...some(300, 2_000)]]
    {
      await using store = await reopen()
      await pinned(store, earlier)
    }
    {
      await using store = await reopen()
      await store.diskChanges.add(a, 30e6)
      await store.diskChanges.add(b, 90e6)
      const before = store.stats().inlineBytes
      const root = await pinned(store, blocks)
      assert.equal(store.stats().inlineBytes - before, root.bytes.byteLength)
    }
    assert.equal((await filesIn(join(home, 'blocks'))).length, 2)
    await using store = await reopen()
    const [onA, onB] = [(await statusOf(store, a)).usedBytes, (await statusOf(store, b)).usedBytes]
    assert.equal(onA + onB, 4_600_000)
    assert.ok(onB > 1.5 * onA && onA > 500_000, `${onA} and ${onB}`)
    assert.equal(store.disks.offeredBytes, 120e6)
    assert.equal((await store.diskChanges.remove(home)).movedBytes, 100_000)
    assert.deepEqual(await filesIn(join(home, 'blocks')), [])
    await assertReadable(store, [...earlier, ...blocks])
  }))

test('an empty mount point is never written to, and its disk loses nothing by being away', () =>
  withDisks(async ({ a, b, reopen }) => {
    await using store = await reopen()
    await store.diskChanges.add(a)
    const blocks = [...some(3, 50_000), ...some(5, 100)]
    await pinned(store, blocks)
    let losses = 0
    store.onLost(() => losses++)
    const mount = await unmount(a)
    await assert.rejects(putAll(store, some(1, 50_000)), { code: 'STORE_FULL', message: /is missing/ })
    assert.equal(losses, 1)
    assert.ok(blocks.every(({ cid }) => !store.has(cid)))
    await assert.rejects(store.diskChanges.add(a), { code: 'DISK_REFUSED', message: /--lost/ })
    await assert.rejects(store.diskChanges.remove(a), { code: 'DISK_REFUSED', message: /--lost/ })
    await store.diskChanges.add(b)
    await putAll(store, [...some(4, 50_000), ...some(4, 100)])
    assert.equal((await store.gc()).incomplete.length, 1)
    assert.equal((await store.verify()).problems.length, 1)
    assert.deepEqual(await readdir(a), [])
    await mount()
    assert.equal((await statusOf(store, a)).state, 'ok')
    await assertReadable(store, blocks)
  }))

test('a disk is found at another path, in the place of another, and after it was given up', () =>
  withDisks(async ({ top, a, b, reopen }) => {
    const [blocks, c] = [[...some(6, 50_000), ...some(5, 100)], join(top, 'c')]
    {
      await using store = await reopen()
      for (const path of [a, b]) await store.diskChanges.add(path)
      await pinned(store, blocks)
    }
    await rename(a, c)
    await rename(b, a)
    await rename(c, b)
    await using store = await reopen()
    await assertReadable(store, blocks)
    await rename(a, c)
    await rm(join(c, 'potluck-disk.json'))
    assert.equal((await store.diskChanges.add(c)).arrival, 'known')
    await assertReadable(store, blocks)
    for (const path of [b, c]) {
      const mount = await unmount(path)
      assert.ok((await store.diskChanges.remove(path, { lost: true })).lostBytes > 0)
      await store.gc()
      await mount()
      assert.equal((await store.diskChanges.add(path)).arrival, 'former')
    }
    await assertReadable(store, blocks)
  }))

test('a removal is refused without enough space, and otherwise leaves nothing behind', () =>
  withDisks(async ({ a, b, reopen }) => {
    await using store = await reopen()
    await store.diskChanges.add(a)
    const blocks = [...some(12, 100_000), ...some(50, 1_000)]
    await pinned(store, blocks)
    await store.diskChanges.add(b, 1e6)
    await assert.rejects(store.diskChanges.remove(a, { lost: true }), { code: 'STORE_FULL' })
    assert.equal((await statusOf(store, a)).usedBytes, 1_250_000)
    await store.diskChanges.add(b, 0)
    for (const path of [a, b]) {
      assert.deepEqual(await store.diskChanges.remove(path), { path, movedBytes: 1_250_000, lostBytes: 0 })
      assert.deepEqual(await readdir(path), [])
    }
    assert.equal(store.disks.areUsed, false)
    await assertReadable(store, blocks)
  }))

test('a collected small block leaves no bytes in its pack', () =>
  withDisks(async ({ a, reopen }) => {
    await using store = await reopen()
    await store.diskChanges.add(a)
    const [kept, secret] = [some(20, 1_000), raw('a secret that is purged')]
    await putAll(store, [...kept, secret])
    await pinned(store, kept)
    await store.gc()
    for (const { parentPath, name } of await filesIn(a))
      assert.equal((await readFile(join(parentPath, name))).includes('a secret'), false)
    await assertReadable(store, kept)
  }))

test('nested paths, disks of other homes and copies of the home are refused; a moved home keeps its disks', () =>
  withDisks(async ({ top, home, a, reopen }) => {
    const blocks = [...some(2, 50_000), ...some(2, 100)]
    {
      await using store = await reopen()
      await store.diskChanges.add(a)
      await pinned(store, blocks)
      await mkdir(join(a, 'below'))
      const refusals = [
        [join(a, 'below'), /inside the disk/],
        [top, /contains the disk/],
        [join(home, 'blocks'), /inside potluck's home directory/],
        [join(top, 'nowhere'), /not a directory/],
      ]
      for (const [path, message] of refusals) await assert.rejects(store.diskChanges.add(path), { message })
      await using other = await reopen(join(top, 'other'))
      await assert.rejects(other.diskChanges.add(a), { message: /disk of another potluck/ })
    }
    const copy = join(top, 'copy')
    await cp(home, copy, { recursive: true })
    {
      await using store = await reopen(copy)
      assert.match((await statusOf(store, a)).why, /uses the disk/)
    }
    await rm(home, { recursive: true })
    await rm(join(copy, 'catalog'), { recursive: true })
    await using store = await reopen(copy)
    await assertReadable(store, blocks)
  }))

test('the warning about a rebuilt catalog counts the blocks in packs, and not their files', () =>
  withDisks(async ({ home, a, reopen }) => {
    {
      await using store = await reopen()
      await store.diskChanges.add(a, 30e6)
      await putAll(store, some(300, 2_000))
    }
    await rm(join(home, 'catalog'), { recursive: true })

    const warnings = []
    const log = { ...deps.log, warn: (text) => warnings.push(text) }
    await using store = await openStore({ ...deps, log }, { directory: home })

    assert.equal(store.stats().blocks, 300)
    assert.match(warnings.join('\n'), /300 blocks were recovered/)
  }))
