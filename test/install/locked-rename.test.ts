// The installation outlasts a virus scanner that briefly locks the new directory.
import assert from 'node:assert/strict'
import fs from 'node:fs'
import { test } from 'node:test'
import { renameWithRetry } from '../../tools/install-copy.js'
import { systemError } from '../twins/platform.ts'

test('a locked directory is renamed once it is free, with a limited number of attempts', (t) => {
  let locks = 5
  t.mock.method(Atomics, 'wait', () => {})
  t.mock.method(fs, 'renameSync', () => {
    if (locks-- > 0) throw systemError('EPERM')
  })
  assert.throws(() => renameWithRetry('a', 'b', 2), { code: 'EPERM' })
  renameWithRetry('a', 'b', 2)
})
