// The pure decisions about locks: merging notices never shortens one, and no clock ends a lock early.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { lockLimits } from '../../../src/content/pins/locks/limits.ts'
import { inherited, mergeNotices, outlasts, suffices } from '../../../src/content/pins/locks/notices.ts'
import { isReleased, remainingMs } from '../../../src/content/pins/locks/rules.ts'
import { lockModes } from '../../../src/content/pins/retention.ts'

const small = fc.nat(1_000)
const notice = fc
  .record({ mode: fc.constantFrom(...lockModes), forMs: small, untilMs: small, serial: small, revision: small })
  .map((one) => ({ ...one, isOver: false }))
const notices = fc.array(notice, { maxLength: 60, size: 'max' })
const check = (...args) => fc.assert(fc.property(...args), { seed: 1 })

test('merged notices are bounded, independent of order, and outlast all that were given', () =>
  check(notices, notices, (a, b) => {
    const merged = mergeNotices(a, b)
    assert.ok(merged.length <= lockModes.length * lockLimits.noticesMax)
    assert.deepEqual([mergeNotices(b, a), mergeNotices(merged, a)], [merged, merged])
    for (const one of [...a, ...b]) assert.ok(merged.some((other) => outlasts(other, one)))
  }))

test('a notice that suffices for a later lock keeps it for its period at any wall time', () =>
  check(notice, fc.nat(80), fc.nat(1e12), small, (given, ageMs, wallMs, forMs) => {
    fc.pre(suffices(given, ageMs, { ...given, forMs }))
    assert.ok(remainingMs({ notice: given, sinceMs: 0 }, { elapsedMs: ageMs, wallMs, maxMs: forMs }) >= forMs)
  }))

test('a release ends no compliance lock, and no later one', () =>
  check(notice, small, (one, serial) => {
    const isEnded = isReleased({ serial, isReplaced: false }, { notice: one }, { seen: [] }, true)
    assert.equal(isEnded, one.mode !== 'compliance' && one.serial <= serial)
  }))

test('a notice is inherited only once', () =>
  check(notices, small, (all, nowMs) => assert.deepEqual(inherited(inherited(all, nowMs), nowMs), [])))
