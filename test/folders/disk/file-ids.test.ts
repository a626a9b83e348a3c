// File IDs above 2^53, which `stat` rounds and the indexes of earlier releases store rounded.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { exactId, fileIdOf } from '../../../src/content/files/system/file-id.ts'
import { unverified } from '../../../src/folders/disk/holds/bit-rot.ts'
import { FileIndex } from '../../../src/folders/disk/index/file-index.ts'
import { MemoryFiles } from '../../../src/lab/sim/folders/memory-files.ts'
import { personalities } from '../../../src/lab/sim/folders/personalities.ts'
import { pair } from './pair.ts'

const quirks = { personality: personalities.NTFS }
const textsIn = (top) =>
  Object.fromEntries(
    [1, 2, 3, 4, 5, 6].flatMap((n) => [
      [`${top}/${n}.txt`, `text ${n}`],
      [`${top}/${n}/x`, `more ${n}`],
    ]),
  )

function roundIds(context) {
  const { statAt } = MemoryFiles.prototype
  return context.mock.method(MemoryFiles.prototype, 'statAt', function (path) {
    const stat = statAt.call(this, path)
    return stat && { ...stat, inode: Number(stat.inode) }
  }).mock
}

test('IDs are unsigned, and a second stat that finds another file is ignored', () => {
  assert.deepEqual([fileIdOf(7n), fileIdOf(-1n)], [7, 2n ** 64n - 1n])
  assert.deepEqual(
    [exactId(2 ** 60, { ino: 2n ** 60n + 1n }), exactId(2 ** 60, { ino: 5n })],
    [2n ** 60n + 1n, 2 ** 60],
  )
})

for (const ids of ['exact', 'rounded in the index', 'always rounded'])
  test(`files of one size and time keep their content in a renamed directory (IDs ${ids})`, async (context) => {
    const rounding = ids === 'exact' ? undefined : roundIds(context)
    const { anna, ben, sync } = await pair(context, textsIn('old'), { quirks })
    if (ids === 'rounded in the index') rounding.restore()
    anna.rename('old', 'new')
    ben.save('old/added', 'added')
    await sync()
    for (const { tree, disk } of [anna, ben])
      assert.deepEqual([tree, disk.status().held], [{ ...textsIn('new'), 'new/added': 'added' }, undefined])
  })

test('an index with rounded IDs shows no change', async (context) => {
  const rounding = roundIds(context)
  const { anna, clock } = await pair(context, textsIn('old'), { quirks })
  rounding.restore()
  const writes = context.mock.method(anna.table, 'write')
  await clock.until(anna.disk.scan())
  assert.deepEqual(
    writes.mock.calls.flatMap((call) => call.arguments[0]).filter(({ put }) => put?.includes('/known/')),
    [],
  )
})

test('swapped directories with neighboring IDs swap their contents', async (context) => {
  const { anna, ben, sync, clock } = await pair(context, { 'a/x': 'one', 'b/x': 'two', 'c/x': 'six' }, { quirks })
  for (const [from, to] of ['at', 'ba', 'cb', 'tc']) anna.rename(from, to)
  await clock.until(anna.disk.scan())
  await sync()
  assert.deepEqual(ben.tree, { 'a/x': 'two', 'b/x': 'six', 'c/x': 'one' })
})

for (const birthTimes of [true, false])
  test(`a new file with the ID, size and time of a deleted one keeps its content (${birthTimes ? 'due to be read again' : 'no birth times'})`, async (context) => {
    const { anna, ben, sync, files } = await pair(
      context,
      { old: 'one', other: '' },
      { quirks: { personality: personalities.ext4, birthTimes } },
    )
    const { inode, mtimeMs } = files.statAt('/ben/old')
    if (birthTimes) {
      await ben.stop()
      const index = new FileIndex(ben.table, 'ben')
      await index.write([{ entry: { ...index.get('old'), stat: unverified(index.get('old').stat) } }])
    }
    files.delete('/ben/old')
    ben.save('new', 'two')
    files.setAttributes('/ben/new', { mtimeMs })
    assert.equal(files.statAt('/ben/new').inode, inode)
    if (birthTimes) await ben.start()
    await sync()
    assert.deepEqual([anna.tree, ben.disk.status().held], [{ new: 'two', other: '' }, undefined])
  })
