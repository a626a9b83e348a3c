// What somebody is taken to have done to a file, from how it looked before and looks now.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { itemOf } from '../../../src/folders/disk/decide.ts'
import type { Known } from '../../../src/folders/disk/index/file-index.ts'
import { plainDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import type { Seen } from '../../../src/folders/disk/fs/user-files.ts'
import { fileOf } from '../machines.ts'

test('a file that was restored from an archive has the time that it had, and one that was changed or touched has not', () => {
  const seen: Seen = { kind: 'file', sizeBytes: 1, mode: 0o644, mtimeMs: 5_678, mark: '', changedMs: 0, device: 1 }
  const known: Known = { path: 'a', tag: 'a tag', item: fileOf('a', 5_678), seen, isMount: false }
  const timeOf = (text: string, mtimeMs: number) => {
    const item = itemOf(
      known,
      { ...seen, mtimeMs },
      fileOf(text) as Extract<Known['item'], { type: 'file' }>,
      plainDisk,
    )
    return item.type === 'file' && item.mtimeMs
  }
  for (const restoredMs of [5_000, 4_000, 6_000]) assert.equal(timeOf('a', restoredMs), 5_678)
  assert.equal(timeOf('b', 5_000), 5_000)
  for (const touchedMs of [5_679, 8_000]) assert.equal(timeOf('a', touchedMs), touchedMs)
})
