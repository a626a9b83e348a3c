// The shared state of a folder on one machine, over a store in memory.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { silentLog } from '../../src/base/log.ts'
import { linksOf } from '../../src/content/files/unixfs/links.ts'
import { openMemoryStore } from '../../src/content/store/memory.ts'
import { MemoryDisk } from '../../src/content/store/memory-disk.ts'
import type { Store } from '../../src/content/store/open.ts'
import { Block, codecs } from '../../src/core/block.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { SharedState } from '../../src/folders/state/state.ts'
import { VirtualClock } from '../twins/clock.ts'
import { fileOf } from './machines.ts'

/** A folder with one file, whose disk is always done. */
async function withNote(
  work: (parts: {
    store: Store
    state: SharedState
    save: (text: string) => Promise<void>
    writeOut: () => Promise<void>
    /** Closes it, as joining another cluster does, and opens it anew. */
    reopened: () => Promise<SharedState>
  }) => Promise<void>,
): Promise<void> {
  const clock = new VirtualClock()
  const userFile = (path: string) => Buffer.from(path)
  await using store = await openMemoryStore({ disk: new MemoryDisk(), linksOf, clock, userFile })
  const alone = { session: () => assert.fail('nothing is fetched') }
  const deps = { store, fetcher: alone, sources: () => [], isSafe: async () => true, clock, log: silentLog }
  const open = () => SharedState.open(deps, { id: 'folder', writer: 'anna~1' })
  const state = await open()
  const reopened = async () => {
    await state.close()
    return await open()
  }
  const writeOut = async () => {
    const { root, wanted } = state.changes()
    await Array.fromAsync(wanted)
    await state.written(root)
  }
  let before: string | undefined
  const save = async (text: string) => {
    using lease = store.lease('test')
    await using writer = store.writer(lease)
    const { cid } = textBlock(text)
    // In a clone if it is to be one.
    const clone = text.startsWith('/') ? await writer.clone!(text) : undefined
    if (clone) await writer.putCloned!(cid, { clone, offset: 0, length: text.length })
    else await writer.put(textBlock(text))
    await writer.flush()
    ;[before] = await state.edit([{ path: 'note', before, now: fileOf(text) }])
    await writeOut()
  }
  await work({ store, state, save, writeOut, reopened })
  await state.close()
}

const textBlock = (text: string) => Block.of(codecs.raw, Buffer.from(text))

test('purged content is collected as soon as the disk has applied that state', () =>
  withNote(async ({ store, state, save, writeOut }) => {
    await save('the secret is 1234')
    await save('it is blue')
    const { cid } = textBlock('the secret is 1234')
    await store.gc()
    assert.ok(store.has(cid))
    assert.equal((await state.purge(['note'])).purged, 1)
    await writeOut()
    await store.gc()
    assert.equal(store.has(cid), false)
  }))

test('the state reports how much space a folder takes besides its files', () =>
  withNote(async ({ state, save }) => {
    await save('1234')
    assert.deepEqual(await state.cost(), { sharedBytes: 0, copiedBytes: 4, referencedBytes: 0, versionsBytes: 0 })
    await save('/shared')
    assert.deepEqual(await state.cost(), { sharedBytes: 7, copiedBytes: 0, referencedBytes: 0, versionsBytes: 4 })
    await save('1234')
    assert.deepEqual(await state.cost(), { sharedBytes: 0, copiedBytes: 4, referencedBytes: 0, versionsBytes: 7 })
  }))

test('a change after a folder was closed is refused, instead of being lost with the next change', () =>
  withNote(async ({ state, save, reopened }) => {
    await save('one')
    const again = await reopened()
    const add = (state: SharedState, path: string) => state.edit([{ path, before: undefined, now: fileOf(path) }])
    await assert.rejects(add(state, 'two'), { code: 'FOLDER_PAUSED', retryable: true })
    await add(again, 'three')
    assert.equal((await reopened()).root, again.root)
  }))

test('after very many edits all paths are compared with the disk, and after a few only the edited ones', () =>
  withNote(async ({ state, save, writeOut }) => {
    await save('first')
    const edit = (at: number) => ({ path: `${at % 100} ${at}`, before: undefined, now: fileOf('first') })
    await state.edit(Array.from({ length: folderLimits.changedPathsMax + 1 }, (_, at) => edit(at)))
    const { isAll, wanted } = state.changes()
    assert.ok(isAll)
    assert.equal((await Array.fromAsync(wanted)).length, folderLimits.changedPathsMax + 2)
    await writeOut()
    await state.edit([edit(-1)])
    assert.equal(state.changes().isAll, false)
  }))

test('a change during a pass does not make the next pass list the same paths again', () =>
  withNote(async ({ state, save, writeOut }) => {
    await save('first')
    await writeOut()
    const { root, wanted } = state.changes({ isAll: true })
    assert.equal((await Array.fromAsync(wanted)).length, 1)
    await state.edit([{ path: 'other', before: undefined, now: fileOf('first') }])
    await state.written(root)
    assert.deepEqual(new Set(await Array.fromAsync(state.changes().wanted, ({ path }) => path)), new Set(['other']))
  }))
