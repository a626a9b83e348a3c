// Writes that failed and wait for another attempt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Postponed } from '../../../src/folders/disk/apply/postponed.ts'

test('a write that fails after its path has left the list leaves no failure behind', () => {
  const postponed = new Postponed({ monotonicMs: () => 0 }, (path) => path === 'wanted')
  const full = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' })
  postponed.fail('deleted meanwhile', full)
  assert.equal(postponed.commonestReason, undefined)
  postponed.fail('wanted', full)
  assert.deepEqual([...postponed.keys()], ['wanted'])
})
