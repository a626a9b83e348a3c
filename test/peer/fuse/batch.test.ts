// Which renames in a mount are recorded as moves, so that versions and links go with the file.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { changesOf } from '../../../src/peer/fuse/batch.ts'

const origin = { path: 'scan', tag: 'w.1@scan', cid: 'old' }
const now = { type: 'file', mode: 0o644, mtimeMs: 0 }

for (const [path, isMove] of [
  ['offer', true],
  ['.Trash/scan', true],
  ['scan~', false],
  ['scan.bak', false],
])
  test(`a file that is renamed to ${path} and written again ${isMove ? 'has moved' : 'was saved'}`, () => {
    const renamed = { path, before: null, now, origin, stored: { cid: 'old' } }
    const written = { path: 'scan', before: origin.tag, now, origin: undefined, stored: { cid: 'new' } }

    assert.equal(changesOf([renamed, written])[0].from, isMove ? origin : undefined)
  })
