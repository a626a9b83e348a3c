// The rename of a directory is one state of the folder, and one call on the other disks.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { FileIndex } from '../../../src/folders/disk/index/file-index.ts'
import { diskLimits } from '../../../src/folders/disk/limits.ts'
import { folderLimits } from '../../../src/folders/limits.ts'
import { mapLimits } from '../../../src/folders/map/limits.ts'
import { LossWindow } from '../../../src/folders/snapshots/loss-window.ts'
import { endedBetween, measureLoss } from '../../../src/folders/snapshots/losses.ts'
import { pair } from './pair.ts'
import { root, started } from './world.ts'

const filesIn = (directory, count) =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`${directory}/${at % 7}/${at}`, `text ${at}`]))

test('no state has a part of a large rename, and the receiver keeps its directory', async (t) => {
  const count = folderLimits.editsAtOnce + 20
  const { anna, ben, files, sync } = await pair(t, filesIn('old', count))
  const [counts, { inode }] = [new Set(), files.statAt('/ben/old/3')]
  anna.state.onChange(() => counts.add(anna.state.state.top.files))
  anna.rename('old', 'new')
  await sync()
  assert.deepEqual([[...counts], ben.tree], [[count], filesIn('new', count)])
  assert.equal(files.statAt('/ben/new/3').inode, inode)
})

for (const heard of ['all parts at once', 'the first part alone'])
  test(`a rename above the limit is a series of renames, also for a receiver that gets ${heard}`, async (t) => {
    t.mock.property(folderLimits, 'editsAtOnce', 10)
    t.mock.property(diskLimits, 'originsKept', 40)
    t.mock.property(diskLimits, 'renamePartPaths', 20)
    const { anna, ben, files, rest, sync } = await pair(t, filesIn('old', 70))
    const inodesIn = (top) => new Set([0, 1, 2, 3, 4, 5, 6].map((at) => files.statAt(`/ben/${top}/${at}`).inode))
    const [states, before] = [[], inodesIn('old')]
    anna.state.onChange(() => states.push({ cid: anna.state.cid, files: anna.state.state.top.files }))
    anna.rename('old', 'new')
    await rest()
    assert.deepEqual(
      states.map(({ files }) => files),
      [70, 70, 70, 70],
    )
    if (heard === 'the first part alone') await ben.hear({ state: states[0] }).then(rest)
    await sync()
    assert.deepEqual([ben.tree, files.statAt('/ben/old')], [filesIn('new', 70), undefined])
    assert.equal(inodesIn('new').intersection(before).size, heard === 'all parts at once' ? 7 : 6)
    for (let at = 0; at < 70; at++)
      assert.ok((await anna.versions(`new/${at % 7}/${at}`)).includes(`old/${at % 7}/${at}: text ${at}`))
  })

test('concurrent edits and new files follow a rename above the limit', async (t) => {
  t.mock.property(folderLimits, 'editsAtOnce', 10)
  t.mock.property(diskLimits, 'originsKept', 40)
  t.mock.property(diskLimits, 'renamePartPaths', 20)
  const { anna, ben, sync } = await pair(t, filesIn('old', 70))
  const saved = ['added', ...[0, 1, 2, 3, 4, 5, 6].flatMap((at) => [`${at}/${at}`, `${at}/added`])]
  for (const path of saved) ben.save(`old/${path}`, 'by ben')
  anna.rename('old', 'new')
  await sync()
  const expected = { ...filesIn('new', 70), ...Object.fromEntries(saved.map((path) => [`new/${path}`, 'by ben'])) }
  assert.deepEqual([anna.tree, ben.tree], [expected, expected])
})

test('the check for a mass change reads only the directories of a move', async (t) => {
  const { anna, clock, random, rest } = await pair(t, { ...filesIn('old', 3), ...filesIn('other', 3) })
  const { nodes, state: before } = anna.state
  anna.rename('old', 'new')
  await rest()
  const { below } = await nodes.row(before.top.names, 'other')
  const reads = t.mock.method(nodes, 'node')
  const both = { before: before.top, now: anna.state.state.top }
  const { moved, deleted } = await measureLoss({ nodes, clock, random }, both, { copiedSinceMs: 0 })
  assert.deepEqual([moved, deleted], [3, 0])
  assert.ok(reads.mock.calls.every(({ arguments: [cid] }) => !cid.equals(below.names)))
})

test('files that the receiver ignores or has just edited move with their directory', async (t) => {
  const { anna, ben, rest, sync } = await pair(t, { ...filesIn('old', 3), '.potluckignore': '.env' })
  ben.save('old/.env', 'secret')
  anna.rename('old', 'new')
  await rest()
  await ben.stop()
  ben.save('old/0/0', 'edited')
  await ben.hear(anna).then(() => ben.start())
  await sync()
  const expected = { ...filesIn('new', 3), 'new/0/0': 'edited', '.potluckignore': '.env' }
  assert.deepEqual([anna.tree, ben.tree], [expected, { ...expected, 'new/.env': 'secret' }])
})

test('a rule that applies under only one of the names keeps its file from being shared', async (t) => {
  const { anna, ben, sync } = await pair(t, { ...filesIn('old', 3), '.potluckignore': '/old/key' })
  ben.save('old/key', 'secret')
  anna.rename('old', 'new')
  await sync()
  assert.deepEqual([anna.tree['new/key'], ben.tree['old/key'], ben.tree['new/0/0']], [undefined, 'secret', 'text 0'])
})

test('a crash at any write of a followed rename loses nothing, and makes no edit', async (t) => {
  for (let [writes, hasCrashed] = [0, true]; hasCrashed; writes++) {
    const world = await started(t)
    for (const [path, text] of Object.entries(filesIn('old', 3))) await world.saveElsewhere(path, text)
    await world.rest()
    const { inode } = world.files.statAt(`${root}/old`)
    world.writesLeft = writes
    for (const [path, { item }] of [...world.state.live]) world.state.elsewhereDone(path.replace('old', 'new'), item)
    world.state.elsewhereDone('old', undefined)
    const renamed = world.state.root
    await world.clock.advance(5_000)
    hasCrashed = world.writesLeft < 0
    world.writesLeft = Number.POSITIVE_INFINITY
    await world.reopen({})
    await world.rest()
    assert.deepEqual(Object.keys(world.onDisk), Object.keys(filesIn('new', 3)), `after ${writes} writes`)
    assert.deepEqual([world.isInStep, world.state.root], [true, renamed], `after ${writes} writes`)
    if (!hasCrashed) assert.equal(world.files.statAt(`${root}/new`).inode, inode)
  }
})

test('a large directory that has moved whole is no loss, and excuses only one of two equal ones', async (t) => {
  const { anna, files, rest } = await pair(t, {
    ...filesIn('a', 120),
    ...filesIn('b', 120),
    ...filesIn('small', 3),
    'other/file': 'text',
  })
  const endedBy = async (act) => {
    const before = anna.state.state.top
    act()
    await rest()
    return (await endedBetween(anna.state.nodes, { before, now: anna.state.state.top })).length
  }
  assert.equal(await endedBy(() => anna.rename('a', 'other/a')), 0)
  assert.equal(await endedBy(() => anna.rename('small', 'moved')), 3)
  const moveOneOfTwo = () => {
    anna.rename('b', 'c')
    files.delete('/anna/other/a')
  }
  assert.equal(await endedBy(moveOneOfTwo), 120)
  assert.equal(await endedBy(() => files.delete('/anna/c')), 120)
})

test('a rename in batches is shared only together with all of its rows', async (t) => {
  t.mock.property(folderLimits, 'smallEditsAtOnce', 10)
  t.mock.property(mapLimits, 'batchRows', 4)
  const { anna, ben, rest, sync } = await pair(t, filesIn('old', 20))
  let states = 0
  anna.state.onChange(() => states++)

  anna.table.failWrites = new Error('no power')
  anna.rename('old', 'new')
  await rest()
  await anna.stop().catch(() => {})
  assert.equal(states, 0)

  anna.table.failWrites = undefined
  const writes = t.mock.method(FileIndex.prototype, 'write')
  await anna.start()
  await sync()
  const withState = writes.mock.calls.filter(({ arguments: [, options] }) => options?.commitWith)
  const rows = withState.flatMap(({ arguments: [changes] }) => changes).filter(({ entry, forget }) => entry || forget)
  assert.deepEqual([states, rows.length, anna.tree, ben.tree], [1, 56, filesIn('new', 20), filesIn('new', 20)])
})

test('a file that keeps changing does not hide the deletion of a renamed directory', () => {
  const window = new LossWindow()
  const dots = (from, length) => Array.from({ length }, (_, at) => ({ writer: 'anna', count: from + at }))
  const [first, renamed] = [301, 902].map((count) => ({ vector: new Map([['anna', count]]), top: { files: 301 } }))
  window.add({ state: first }, dots(301, 1), 0)
  window.add({ state: renamed }, dots(603, 300), 1_000)
  assert.equal(window.start?.state, renamed)
})
