// File names in the text output of folder commands.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { folderNotes } from '../../src/cli/commands/count-notes.ts'
import { copyLines } from '../../src/cli/commands/folder-copies.ts'
import { changeLine } from '../../src/cli/commands/folder-versions.ts'
import { sizeText } from '../../src/interfaces/page/words.js'

test('a line break in a file name does not start another line of history', () => {
  const change = { at: '2026-12-24T18:00:00Z', machine: 'ben', change: 'deleted', path: 'a\nphotos  in step' }
  assert.match(changeLine(change), /^.* a\\u000aphotos {2}in step$/)
})

test('status prints proven copies and names lost files', () => {
  const lost = { files: 3, versions: 1, paths: ['a', 'b'], away: ['ben'] }
  const replication = { state: 'unavailable', wanted: 3, copies: 0, copiesWithAway: 1, holders: [], groups: 2, lost }
  assert.deepEqual(copyLines({ replication }), [
    '  copies: 0 of 3 proven, 1 more on machines that are offline; unavailable',
    '  unreadable: 3 files and 1 earlier version; 1 offline machine may still have them',
    '  unavailable: a',
    '  unavailable: b',
    '  unavailable: and 1 more',
  ])
})

test('notes explain the numbers that seem to disagree with status or the page', () => {
  const replication = { state: 'safe', wanted: 3, copies: 3, copiesWithAway: 3, holders: [], groups: 1 }
  const notes = (copies: number, size = 10) =>
    folderNotes({ size, machines: 2, replication: { ...replication, copies, copiesWithAway: copies } }).join('\n')

  assert.equal(notes(3), '')
  assert.match(notes(3, 3_145_728), /^ {2}size: 3\.0 MiB \(3\.1 MB\)/)
  assert.match(notes(2), /^ {2}2 copies are enough while no other machine can store one; 3 are wanted$/)
  assert.match(notes(1), /^ {2}the folder is open on 2 machines, but a machine counts as a copy only if .*folder$/)
})

test('the decimal size of a folder is the one that the page shows', () => {
  for (const size of [1_000, 9_960, 999_499, 999_500, 3_145_728, 12_500_000, 2 ** 40, 2 ** 52])
    assert.ok(folderNotes({ size, machines: 1 })[0]?.includes(`(${sizeText(size)})`), String(size))
})
