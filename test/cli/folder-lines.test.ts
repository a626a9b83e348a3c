// File names in the text output of folder commands.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { copyLines } from '../../src/cli/commands/folder-copies.ts'
import { changeLine } from '../../src/cli/commands/folder-versions.ts'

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
