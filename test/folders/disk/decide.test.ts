// How local changes are derived from a file's indexed and current stat.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { itemOf } from '../../../src/folders/disk/decide.ts'
import type { FileStat } from '../../../src/folders/disk/fs/user-files.ts'
import type { IndexEntry } from '../../../src/folders/disk/index/file-index.ts'
import { plainDisk } from '../../../src/lab/sim/folders/memory-files.ts'
import { fileOf } from '../machines.ts'

test('a file restored from an archive keeps its earlier time, but a changed or touched file does not', () => {
  const stat: FileStat = {
    kind: 'file',
    sizeBytes: 1,
    mode: 0o644,
    mtimeMs: 5_678,
    fingerprint: '',
    changedMs: 0,
    device: 1,
  }
  const entry: IndexEntry = { path: 'a', tag: 'a tag', item: fileOf('a', 5_678), stat, isMount: false }
  const timeOf = (text: string, mtimeMs: number) => {
    const item = itemOf(
      entry,
      { ...stat, mtimeMs },
      fileOf(text) as Extract<IndexEntry['item'], { type: 'file' }>,
      plainDisk,
    )
    return item.type === 'file' && item.mtimeMs
  }
  for (const restoredMs of [5_000, 4_000, 6_000]) assert.equal(timeOf('a', restoredMs), 5_678)
  assert.equal(timeOf('b', 5_000), 5_000)
  for (const touchedMs of [5_679, 8_000]) assert.equal(timeOf('a', touchedMs), touchedMs)
})
