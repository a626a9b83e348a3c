// Exactly which versions of a frequently changed file are kept. past.test.ts checks what a restore makes of them.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { mapLimits } from '../../src/folders/map/limits.ts'
import { mayBeThinned, thinned } from '../../src/folders/map/thinning.ts'

const { versionsLast, versionsMax } = mapLimits
const minuteMs = 60_000
const hourMs = 60 * minuteMs

/** Versions that one writer saved in a row, newest first. None was current at the start of a minute. */
function saves(writer, length, { first = 1, step = 1 } = {}) {
  const counts = Array.from({ length }, (_, at) => first + at * step).reverse()
  return counts.map((count) => ({ dot: { writer, count }, by: { writer, count: count + 1 }, atMs: 1, untilMs: 2 }))
}

/** Versions that have the latest times, so that they fill the places of the last versions. */
const latest = Array.from({ length: versionsLast }, (_, count) => ({
  dot: { writer: 'x', count },
  atMs: 1,
  untilMs: 2,
}))
const keptAfterLatest = (older, live = []) => thinned([...latest, ...older], live).slice(versionsLast)
const span = (atMs, untilMs) => ({ dot: { writer: 'a', count: atMs }, atMs, untilMs })

test('an older version is kept if it was current at the start of a minute', () => {
  const current = span(minuteMs, minuteMs + 1)
  assert.deepEqual(keptAfterLatest([current, span(1, minuteMs)]), [current])
})

test('a row never exceeds its limit', () => {
  const hourly = Array.from({ length: versionsMax + 50 }, (_, hour) => span(hour * hourMs, (hour + 1) * hourMs))
  assert.equal(keptAfterLatest(hourly.reverse()).length, versionsMax)
})

test('the versions that were written last are kept, although a clock that was set back dates them earlier', () => {
  const written = saves('a', versionsLast + 5)
  const live = [{ dot: written[0].by }]
  assert.deepEqual(keptAfterLatest(written, live), written.slice(0, versionsLast))
})

test('the versions that were written last are kept if the file is deleted before each save', () => {
  const written = saves('a', versionsLast + 5, { step: 2 })

  assert.deepEqual(keptAfterLatest(written), written.slice(0, versionsLast))
  assert.deepEqual(keptAfterLatest(written.toReversed()), written.slice(0, versionsLast).reverse())
})

test('of the files that several writers have deleted, the first with the longest history is kept', () => {
  const [short, long, equallyLong] = [saves('a', 2, { first: 50 }), saves('b', 3), saves('c', 3)]
  assert.deepEqual(keptAfterLatest([...short, ...long, ...equallyLong]), long)
})

test('a time may have been thinned only once enough versions have ended after it', () => {
  assert.ok(mayBeThinned(latest, 1))
  assert.ok(!mayBeThinned(latest, 2))
  assert.ok(!mayBeThinned(latest.slice(1), 1))
})
