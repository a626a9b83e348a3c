// When Home calls content safe, and a machine online.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isUnheard, safeTitle } from '../../../src/interfaces/page/assurance.js'

const folderWith = (state, copies, groups = 1) => ({ replication: { state, copies, copiesWithAway: copies, groups } })
const titleOf = (folders, findings = []) => safeTitle({ safety: { ok: true }, findings }, folders, { hasNotes: false })

test('files are safe only with two proven copies, whatever an earlier verdict says', () => {
  assert.equal(titleOf([folderWith('safe', 2), folderWith('safe', 0, 0)]), 'Your files are safe on 2 machines')
  assert.equal(titleOf([folderWith('safe', 2), folderWith('copying', 0)]), undefined)
  assert.equal(titleOf([folderWith('safe', 1)]), undefined)
  assert.equal(titleOf([], [{ cause: 'oneCopy' }]), undefined)
})

test('a member is not online before it has answered', () => {
  const member = { self: false, liveness: 'alive', used: null }
  assert.deepEqual([member, { ...member, used: 0 }, { ...member, latencyMs: 1 }].map(isUnheard), [true, false, false])
})
