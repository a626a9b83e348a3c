// File names in the text output of folder commands.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { line } from '../../src/cli/commands/folder-versions.ts'

test('a line break in a file name does not start another line of history', () => {
  const change = { at: '2026-12-24T18:00:00Z', machine: 'ben', change: 'deleted', path: 'a\nphotos  in step' }
  assert.match(line(change), /^.* a\\u000aphotos {2}in step$/)
})
