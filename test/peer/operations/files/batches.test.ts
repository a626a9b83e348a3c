// Batches and paged listings through the library of a real peer.

import assert from 'node:assert/strict'
import { renameSync } from 'node:fs'
import test from 'node:test'
import { DeletionPace } from '../../../../src/folders/disk/scan/deletion-pace.ts'
import { SharedState } from '../../../../src/folders/state/state.ts'
import { Cluster } from '../../../twins/cluster.ts'
import { until } from '../../../twins/until.ts'
import { cidOf, namesIn, streamOf, upload } from './content.ts'

const codes = ({ failed }) => failed.map(({ file, code }) => `${file} ${code}`)

test('1,000 files are added, moved, deleted and restored in one change each, and listed in pages', async (t) => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  await folders.put('f', 'first', streamOf('x'))
  const names = Array.from({ length: 1_000 }, (_, index) => `photo ${index}`)
  const moved = names.map((name) => `to/${name}`)
  const changes = t.mock.method(SharedState.prototype, 'put')
  const cid = await cidOf('x')
  await folders.uploadFinish(
    'f',
    names.map((file) => ({ file, cid, size: 1 })),
  )
  assert.deepEqual((await folders.moveMany('f', names, 'to')).done, names)
  const first = await folders.browse('f', 'to')
  assert.deepEqual([first.total, first.entries.map(({ name }) => name)], [1_000, names.slice(0, 500)])
  const rest = { offset: 500, limit: 2, version: first.version }
  assert.deepEqual(
    (await folders.browse('f', 'to', rest)).entries.map(({ name }) => name),
    names.slice(500, 502),
  )
  const { atMs } = await folders.deleteMany('f', moved.slice(1))
  const changed = await folders.browse('f', 'to', rest)
  assert.deepEqual([changed.offset, changed.entries.length], [0, 1])
  await folders.undelete('f', moved.slice(1), { sinceMs: atMs })
  assert.deepEqual((await folders.browse('f', 'to')).entries, first.entries)
  assert.equal(changes.mock.callCount(), 4)
})

test('a batch overwrites nothing and reports each path that fails', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  for (const file of ['a', 'b', 'x/a', 'y/a', 'y/old', 'y/z/c']) await folders.put('f', file, streamOf(file))
  await folders.makeDirectory('f', 'y/empty')
  await assert.rejects(folders.makeDirectory('f', 'a'), { code: 'TARGET_EXISTS' })
  const moved = await folders.moveMany('f', ['a', 'b', 'none', 'x', ''], 'x')
  assert.deepEqual(moved.done, ['b'])
  assert.deepEqual(codes(moved), ['a TARGET_EXISTS', 'none FOLDER_PATH_UNKNOWN', 'x OPTION_CONFLICT', ' NAME_INVALID'])
  assert.deepEqual(codes(await folders.moveMany('f', ['x/a', 'y/a'], 'new')), ['y/a TARGET_EXISTS'])
  const both = await folders.moveMany('f', ['a'], 'new', { keepBoth: true })
  assert.deepEqual(both.renamed, [{ file: 'a', storedAs: 'new/a (2)' }])

  await folders.deleteMany('f', ['y/old'])
  await folders.put('f', 'y/a', streamOf('edited'))
  const before = await folders.browse('f', 'y')
  const { atMs, done } = await folders.deleteMany('f', ['y/a', 'y', 'x/b'])
  assert.deepEqual([done, await namesIn(folders, 'f')], [['y', 'x/b'], ['new']])
  await folders.put('f', 'x/b', streamOf('another'))
  assert.deepEqual(codes(await folders.undelete('f', [...done, 'never'], { sinceMs: atMs })), [
    'x/b TARGET_EXISTS',
    'never FOLDER_PATH_UNKNOWN',
  ])
  const contents = ({ entries }) => entries.map(({ name, cid }) => [name, cid])
  assert.deepEqual(contents(await folders.browse('f', 'y')), contents(before))
  assert.deepEqual((await folders.undelete('f', ['y/old'])).done, ['y/old'])
  await assert.rejects(folders.deleteMany('f', Array(5_001).fill('a')), { code: 'REQUEST_INVALID' })
})

test('undelete undoes one deletion at a time, and counts the files that stay deleted', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  for (const file of ['a', 'b', 'c', 'd']) await folders.put('f', `trip/${file}`, streamOf(file))
  for (const files of [['trip/a', 'trip/b'], ['trip']]) {
    await folders.deleteMany('f', files)
    const atMs = Date.now()
    await until('the clock has moved', () => Date.now() > atMs)
  }
  await folders.put('f', 'trip/new', streamOf('new'))
  await folders.undelete('f', ['trip/d'])
  const undelete = async () => [(await folders.undelete('f', ['trip'])).remaining, await namesIn(folders, 'f', 'trip')]
  assert.deepEqual(await undelete(), [[{ file: 'trip', files: 2 }], ['c', 'd', 'new']])
  await folders.put('f', 'trip/c', streamOf('edited'))
  assert.deepEqual(await undelete(), [[], ['a', 'b', 'c', 'd', 'new']])
})

test('names that differ only in case or Unicode form are one name, except for put', async () => {
  await using machines = new Cluster()
  const { folders } = (await machines.start('nas')).peer
  await folders.create('f')
  const [composed, decomposed] = ['caf\u00e9', 'cafe\u0301']
  for (const file of [`trip/${composed}`, 'x', 'X', decomposed]) await folders.put('f', file, streamOf('old'))
  const send = (content, options) => upload(folders, 'f', `Trip/${decomposed}`, content, options)
  assert.deepEqual(await send('old'), ['skipped', `trip/${composed}`, 0])
  assert.deepEqual(await send('new'), ['renamed', `trip/${decomposed} (2)`, 3])
  assert.deepEqual(await send('new', { replace: true }), ['replaced', `trip/${composed}`, 0])
  await assert.rejects(folders.makeDirectory('f', 'TRIP'), { code: 'TARGET_EXISTS', message: /'trip'/ })
  await assert.rejects(folders.move('f', 'x', 'Trip'), { code: 'TARGET_EXISTS' })
  const moved = await folders.moveMany('f', [decomposed, 'x', 'X'], 'TRIP')
  assert.deepEqual(codes(moved), [`${decomposed} TARGET_EXISTS`, 'X TARGET_EXISTS'])
  await folders.move('f', 'trip', 'Trip')
  assert.deepEqual(await namesIn(folders, 'f'), ['Trip', decomposed, 'X'])
})

test('undelete restores a directory whose deletion is still settling', async (t) => {
  await using machines = new Cluster()
  const nas = await machines.start('nas')
  const { folders } = nas.peer
  const files = { kept: 'kept', 'trip/a': 'a', 'trip/b': 'b' }
  nas.writeAll('f', files)
  await folders.share(nas.at('f'))
  await nas.peer.wait({ folder: 'f' })
  const note = t.mock.method(DeletionPace.prototype, 'note')
  renameSync(nas.at('f/trip'), nas.at('trash'))
  await until('the deletion is noticed', () => note.mock.callCount() > 0)
  assert.deepEqual((await folders.undelete('f', ['trip'])).done, ['trip'])
  await nas.peer.wait({ folder: 'f' })
  assert.deepEqual(nas.readAll('f'), files)
})
