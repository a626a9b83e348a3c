// Which scheduled snapshots are due, and which automatic ones have expired.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { massLimits, snapshotLimits } from '../../../src/folders/snapshots/limits.ts'
import { duePeriods, expired, scheduleOf } from '../../../src/folders/snapshots/schedule.ts'

const { monthMs, yearMs, futureMs, scheduledMax } = snapshotLimits
const nowMs = Date.UTC(2030, 4, 15)
const both = { monthly: 1, yearly: 1 }

const listed = (label, { kind = label.split('-')[0], atMs = nowMs, ageMs = 0 } = {}) => ({
  snapshot: { kind, label, atMs },
  ageMs,
})
const expiredOf = (all, schedule) => expired(all, schedule, ({ ageMs }) => ageMs).map(({ snapshot }) => snapshot.label)

test('the highest counts of all schedule entries apply', () => {
  const named = { kind: 'named' }
  const schedules = [
    { kind: 'schedule', monthly: 12, yearly: 1 },
    { kind: 'schedule', monthly: 3, yearly: 5 },
  ]

  assert.deepEqual(scheduleOf({ snapshots: [named, ...schedules] }), { monthly: 12, yearly: 5 })
  assert.equal(scheduleOf({ snapshots: [named] }), undefined)
})

test('a snapshot is due for each scheduled period that has none yet', () => {
  assert.deepEqual(duePeriods([listed('monthly-2030-04'), listed('yearly-2030')], both, nowMs), ['monthly'])
  assert.deepEqual(duePeriods([], { monthly: 0, yearly: 1 }, nowMs), ['yearly'])
  assert.deepEqual(duePeriods([], undefined, nowMs), [])
})

test('neither a named snapshot nor one from a clock far ahead replaces the snapshot that is due', () => {
  const isDueWith = (changes) => duePeriods([listed('monthly-2030-05', changes)], both, nowMs).includes('monthly')

  assert.ok(!isDueWith({ atMs: nowMs + futureMs }))
  assert.ok(isDueWith({ atMs: nowMs + futureMs + 1 }))
  assert.ok(isDueWith({ kind: 'named' }))
})

test('no snapshot is due once the limit is reached', () => {
  assert.deepEqual(duePeriods(Array(scheduledMax).fill(listed('monthly-2000-01')), both, nowMs), [])
})

test('a scheduled snapshot expires once it is old enough and enough newer ones exist', () => {
  for (const [period, periodMs] of Object.entries({ monthly: monthMs, yearly: yearMs })) {
    const aged = (name, ageMs) => listed(name, { kind: period, ageMs })

    assert.deepEqual(expiredOf([aged('old', periodMs), aged('young', periodMs - 1), aged('new', 0)], both), ['old'])
    assert.deepEqual(expiredOf([aged('older', 9 * periodMs), aged('old', 8 * periodMs)], both), ['older'])
    assert.deepEqual(expiredOf([aged('older', 9 * periodMs), aged('old', 8 * periodMs)], undefined), [])
  }
})

test('of snapshots that this machine has known equally long, the one with the later date stays', () => {
  const all = [1, 3, 2].map((atMs) => listed(`monthly-${atMs}`, { atMs, ageMs: monthMs }))
  assert.deepEqual(expiredOf(all, both).sort(), ['monthly-1', 'monthly-2'])
})

test('the snapshot of a mass change expires by its age alone, and a named one never', () => {
  const all = [
    listed('old', { kind: 'massChange', ageMs: massLimits.keptMs }),
    listed('young', { kind: 'massChange', ageMs: massLimits.keptMs - 1 }),
    listed('named', { ageMs: 100 * yearMs }),
  ]
  assert.deepEqual(expiredOf(all, undefined), ['old'])
})
