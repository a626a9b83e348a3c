// What Object Lock allows a request to do with a version, and with the settings of a bucket.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dayMs } from '../../../src/base/quantities.ts'
import {
  annotated,
  configured,
  protectionOf,
  unannotated,
  withDefault,
} from '../../../src/folders/bucket/lock-rules.ts'

const at = (nowMs, changes = {}) => ({
  nowMs,
  maxMs: 800 * dayMs,
  hasPassed: ({ untilMs }) => untilMs <= nowMs,
  isAdmin: false,
  bypasses: false,
  ...changes,
})
const bypassing = { isAdmin: true, bypasses: true }
const clockInDoubt = { hasPassed: () => false }

const lockedUntil100 = (mode) => ({ ...unannotated, retention: { mode, sinceMs: 0, untilMs: 100 } })
const compliance = lockedUntil100('COMPLIANCE')
const governance = lockedUntil100('GOVERNANCE')
const until = (untilMs, mode = 'COMPLIANCE') => ({ retention: { mode, untilMs } })

test('only governance mode can be bypassed, and only by an admin who asks for it', () => {
  assert.equal(protectionOf(governance, at(10, bypassing)), undefined)
  assert.match(protectionOf(governance, at(10, { isAdmin: true })), /only an admin's key can bypass/)
  assert.match(protectionOf(governance, at(10, { bypasses: true })), /only an admin's key can bypass/)
  assert.match(protectionOf(compliance, at(10, bypassing)), /nobody can bypass/)
})

test('a lock ends only when its time has demonstrably passed', () => {
  assert.equal(protectionOf(compliance, at(100)), undefined)
  assert.match(protectionOf(compliance, at(100, clockInDoubt)), /has not seen that much time pass/)
  assert.doesNotMatch(protectionOf(compliance, at(99)), /has not seen/)
})

test('a legal hold protects a version until an admin lifts it', () => {
  const held = annotated(unannotated, { hold: 'ON' }, at(0))

  assert.match(protectionOf(held, at(10, bypassing)), /legal hold/)
  assert.equal(annotated(held, { tags: [] }, at(10)).hold, 'ON')
  assert.throws(() => annotated(held, { hold: 'OFF' }, at(10)), { code: 'LOCKED' })
  assert.equal(annotated(held, { hold: 'OFF' }, at(10, { isAdmin: true })).hold, 'OFF')
})

test('a lock can be repeated or extended, but not shortened, removed or given another mode', () => {
  assert.deepEqual(annotated(compliance, {}, at(10)), compliance)
  assert.deepEqual(annotated(compliance, until(100), at(10)), compliance)
  assert.deepEqual(annotated(compliance, until(101), at(10)).retention, {
    mode: 'COMPLIANCE',
    sinceMs: 10,
    untilMs: 101,
  })

  for (const change of [until(99), { retention: null }, until(200, 'GOVERNANCE')])
    assert.throws(() => annotated(compliance, change, at(10)), { code: 'LOCKED' })
  assert.equal(annotated(governance, { retention: null }, at(10, bypassing)).retention, undefined)
})

test('extending a lock that only seems over keeps its start, so that a clock jump cannot end it', () => {
  const sinceMsAfter = (context) => annotated(compliance, until(200), context).retention.sinceMs

  assert.equal(sinceMsAfter(at(100, clockInDoubt)), 0)
  assert.equal(sinceMsAfter(at(100)), 100)
  assert.equal(annotated(governance, until(200), at(100, { ...clockInDoubt, ...bypassing })).retention.sinceMs, 100)
})

test('a lock must end in the future, and within the limit', () => {
  const lock = (untilMs) => annotated(unannotated, until(untilMs), at(10, { maxMs: 50 }))

  assert.equal(lock(60).retention.untilMs, 60)
  for (const untilMs of [10, 61, Number.NaN]) assert.throws(() => lock(untilMs), { code: 'LOCK_INVALID' })
})

test("a new version gets the bucket's default retention, unless it has its own", () => {
  const nowMs = Date.UTC(2030, 0, 1)
  const untilMsOf = (defaultRetention, given = {}) =>
    withDefault({ defaultRetention }, given, at(nowMs)).retention?.untilMs

  assert.equal(untilMsOf({ unit: 'Days', count: 2 }), Date.UTC(2030, 0, 3))
  assert.equal(untilMsOf({ unit: 'Years', count: 2 }), Date.UTC(2032, 0, 1))
  assert.equal(untilMsOf({ unit: 'Days', count: 2 }, until(nowMs + 1)), nowMs + 1)
  assert.equal(untilMsOf(undefined), undefined)
})

test('Object Lock needs versioning, cannot be turned off, and limits the default retention', () => {
  const plain = { hasLock: false, versioning: undefined }
  const configure = (before, change) => configured(before, change, at(1_000 * dayMs))
  const days = (count) => ({ defaultRetention: { mode: 'COMPLIANCE', unit: 'Days', count } })
  const locked = configure(plain, { hasLock: true, versioning: 'Enabled', ...days(800) })

  assert.equal(configure(plain, { versioning: 'Suspended' }).hasLock, false)
  assert.equal(configure(locked, { hasLock: false }).hasLock, true)
  assert.throws(() => configure(locked, { versioning: 'Suspended' }), { code: 'BUCKET_STATE' })
  assert.throws(() => configure(plain, days(1)), { code: 'BUCKET_STATE' })
  assert.throws(() => configure(locked, days(801)), { code: 'LOCK_INVALID' })
})
