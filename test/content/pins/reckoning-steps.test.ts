// Single steps of the count of passed time, at their limits. reckoning.test.ts runs whole histories.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pinLimits, pinTimes } from '../../../src/content/pins/limits.ts'
import {
  advanced,
  compared,
  expiredBeforeMs,
  startReckoning,
  unprovenMs,
} from '../../../src/content/pins/time/reckoning.ts'

const { clockDriftMs, clocksAgreeMs, clockEarliestMs } = pinTimes
const hourMs = 3_600_000
const zeroMs = 2e12

/** A count of 10 hours, on which the clocks of this machine and of the member `b` agree. */
const running = { elapsedMs: 10 * hourMs, zeroMs, setBackMs: 0, members: [['b', zeroMs]], lows: [] }
const nowMs = zeroMs + running.elapsedMs

const afterGaps = (ownMs, theirMs, before = running) => compared(before, nowMs + ownMs, [['b', nowMs + theirMs]])
const countedMs = (...args) => afterGaps(...args).elapsedMs - running.elapsedMs

test('a count that starts under an impossibly early clock knows that the clock was set back', () => {
  assert.equal(startReckoning(clockEarliestMs - 5).setBackMs, 5)
  assert.equal(startReckoning(zeroMs).setBackMs, 0)
})

test('drift is neither a gap nor a clock that was set back', () => {
  assert.equal(unprovenMs(running, nowMs + clockDriftMs), 0)
  assert.equal(unprovenMs(running, nowMs + clockDriftMs + 1), clockDriftMs + 1)
  assert.deepEqual(advanced(running, 0, nowMs - clockDriftMs, nowMs - clockDriftMs), running)
  assert.deepEqual(afterGaps(clockDriftMs, 0), running)
})

test('a clock that is set back moves the zero, and not the count', () => {
  const after = advanced({ ...running, setBackMs: 5 }, 0, nowMs - hourMs, nowMs - hourMs)
  assert.deepEqual(after, { ...running, zeroMs: zeroMs - hourMs, setBackMs: hourMs + 5 })
})

test('a removal that is stamped with a cluster time behind this clock does not expire early', () => {
  const stampMs = nowMs - 5 * hourMs
  const stamped = advanced(running, 0, nowMs, stampMs)
  const cutoffAfter = (ms) => expiredBeforeMs(advanced(stamped, ms, nowMs + ms, nowMs + ms), hourMs, nowMs + ms)

  assert.equal(cutoffAfter(hourMs - 1), stampMs - 1)
  assert.equal(cutoffAfter(hourMs), nowMs)
})

test('only the shortest of the gaps counts, and only if the clocks agree', () => {
  assert.equal(countedMs(hourMs, hourMs + clocksAgreeMs), hourMs)
  assert.equal(countedMs(hourMs + clocksAgreeMs, hourMs), hourMs)
  assert.equal(countedMs(hourMs, hourMs + clocksAgreeMs + 1), 0)
})

test('a gap of at least half of what the clock was set back is a correction, and does not count', () => {
  const setBack = { ...running, setBackMs: 2 * hourMs }

  assert.equal(countedMs(hourMs - 1, hourMs - 1, setBack), hourMs - 1)
  assert.equal(countedMs(hourMs, hourMs, setBack), 0)
  assert.equal(afterGaps(hourMs, hourMs, setBack).setBackMs, hourMs)
})

test('a new reading of a clock replaces the old one, and the readings of absent members are kept', () => {
  const remembered = (readings) => compared(running, nowMs, readings).members.map(([peer]) => peer)

  assert.deepEqual(remembered([]), ['b'])
  assert.deepEqual(
    remembered([
      ['b', nowMs],
      ['c', nowMs],
    ]),
    ['b', 'c'],
  )
})

test('past zeros that differ only by drift are remembered as the lower one', () => {
  const lowsAfterJump = (lowMs) => afterGaps(hourMs, 0, { ...running, lows: [[1, lowMs]] }).lows

  assert.deepEqual(lowsAfterJump(zeroMs - clockDriftMs), [[running.elapsedMs, zeroMs - clockDriftMs]])
  assert.equal(lowsAfterJump(zeroMs - clockDriftMs - 1).length, 2)
})

test('beyond the limit, the two past zeros that span the least time for their age are merged into the lower one', () => {
  const { clockJumpsRemembered } = pinLimits
  const lows = Array.from({ length: clockJumpsRemembered }, (_, at) => [(at + 1) * 1_000, at])
  const lowsAfterJump = (before) => afterGaps(hourMs, 0, { ...running, lows: before }).lows
  const latest = [running.elapsedMs, zeroMs]

  assert.deepEqual(lowsAfterJump(lows.slice(1)), [...lows.slice(1), latest])
  assert.deepEqual(lowsAfterJump(lows), [[2_000, 0], ...lows.slice(2), latest])
})
