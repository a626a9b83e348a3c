// When the lifecycle rules of a bucket delete a version or abort an upload.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dayMs } from '../../../src/base/quantities.ts'
import { expiryOf, uploadExpiryOf } from '../../../src/folders/bucket/lifecycle.ts'

const tag = (name, value) => ({ name, value })
const rule = (changes) => ({ id: 'rule', isEnabled: true, tags: [], ...changes })
const object = { key: 'logs/a', sizeBytes: 2, tags: [tag('a', '1'), tag('b', '2')], writtenMs: 1, rank: 0 }
const expiry = (action, changes = {}) => expiryOf([rule(action)], { ...object, ...changes })

test('days end at the next midnight, and of several rules the first with the earliest end applies', () => {
  const rules = [5, 2, 2, 9].map((expireDays, at) => rule({ id: `rule ${at}`, expireDays }))
  assert.deepEqual(expiryOf(rules, object), { sinceMs: 1, untilMs: 3 * dayMs, ruleId: 'rule 1' })
})

test('a rule deletes nothing unless it is enabled and every part of its filter matches', () => {
  assert.ok(expiry({ expireDays: 1, prefix: 'logs/', sizeAbove: 1, sizeBelow: 3, tags: [tag('a', '1')] }))

  const mismatches = [
    { isEnabled: false },
    { prefix: 'photos/' },
    { sizeAbove: 2 },
    { sizeBelow: 2 },
    { tags: [tag('a', '1'), tag('a', '2')] },
  ]
  for (const mismatch of mismatches) assert.equal(expiry({ expireDays: 1, ...mismatch }), undefined)
})

test('a rule with a date ends on that date, also for an object that is written later', () => {
  assert.partialDeepStrictEqual(expiry({ expireAtMs: 50 }), { sinceMs: 1, untilMs: 50 })
  assert.partialDeepStrictEqual(expiry({ expireAtMs: 50 }, { writtenMs: 60 }), { sinceMs: 50, untilMs: 50 })
})

test('older versions expire only by their own rule, which keeps the newest of them', () => {
  const older = (rank) => ({ rank, noncurrentMs: 10 * dayMs })
  const keepingOne = { noncurrentDays: 5, noncurrentKept: 1 }

  assert.equal(expiry(keepingOne, older(2)).untilMs, 15 * dayMs)
  assert.equal(expiry(keepingOne, older(1)), undefined)
  assert.equal(expiry(keepingOne), undefined)
  assert.equal(expiry({ expireDays: 1 }, older(2)), undefined)
})

test('a delete marker expires only if it hides no version, and a rule for markers deletes no object', () => {
  const forMarkers = { expiresLoneMarkers: true }

  assert.equal(expiry(forMarkers, { isMarker: true, isOnlyVersion: true }).untilMs, object.writtenMs)
  assert.equal(expiry(forMarkers, { isMarker: true, isOnlyVersion: false }), undefined)
  assert.equal(expiry(forMarkers, { isMarker: false, isOnlyVersion: true }), undefined)
})

test('an upload is aborted only under the prefix of the rule', () => {
  const rules = [rule({ prefix: 'logs/', abortUploadDays: 1 })]

  assert.equal(uploadExpiryOf(rules, { key: 'logs/a', createdMs: 1 }).untilMs, 2 * dayMs)
  assert.equal(uploadExpiryOf(rules, { key: 'photos/a', createdMs: 1 }), undefined)
})
