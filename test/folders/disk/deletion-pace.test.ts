// When deletions count as a mass deletion, and how long their sharing is delayed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DeletionPace, settleLimits } from '../../../src/folders/disk/scan/deletion-pace.ts'

const { massPaths, seriesMs, fastSeriesMs, fewMs, manyMs, msPerPath, gapFactor, pauseMostMs, delayMostMs } =
  settleLimits

/** The pace after `paths` have vanished at each time. */
function paceAfter(timesMs, { paths = 1, isBurst = false } = {}) {
  const pace = new DeletionPace()
  for (const atMs of timesMs) pace.note({ paths, isBurst }, atMs)
  return pace
}

test('single deletions are shared at once, until enough of them fall within one series', () => {
  const nearlyMass = Array(massPaths - 1).fill(100)

  assert.equal(paceAfter(nearlyMass).sinceMs, undefined)
  assert.equal(paceAfter([...nearlyMass, 101 + seriesMs]).sinceMs, undefined)

  const mass = paceAfter([...nearlyMass, 100 + seriesMs])
  assert.equal(mass.sinceMs, 100 + seriesMs)
  assert.equal(mass.settlesAtMs - mass.sinceMs, manyMs + massPaths * msPerPath)
})

test('the pause that ends a run grows with its paths and its longest gap, up to a limit', () => {
  const pauseAfter = (timesMs, paths) => paceAfter(timesMs, { paths, isBurst: true }).settlesAtMs - timesMs.at(-1)

  assert.equal(pauseAfter([100], 2), fewMs)
  assert.equal(pauseAfter([100, 101], 50), manyMs + 100 * msPerPath)
  assert.equal(pauseAfter([100, 1_100, 1_101], 1), gapFactor * 1_000)
  assert.equal(pauseAfter([100], 1_000_000), pauseMostMs)
})

test('activity prolongs a run, but not beyond the longest delay', () => {
  const pace = paceAfter([100], { isBurst: true })

  pace.prolong(1_000)
  assert.equal(pace.settlesAtMs, 1_000 + fewMs)

  pace.prolong(delayMostMs)
  assert.equal(pace.settlesAtMs, 100 + delayMostMs)
})

test('a deletion continues a run, or a recent deletion; many paths at once must follow sooner', () => {
  const pace = paceAfter([100])

  assert.ok(pace.continues(1, 100 + seriesMs))
  assert.ok(!pace.continues(1, 101 + seriesMs))
  assert.ok(pace.continues(massPaths, 100 + fastSeriesMs))
  assert.ok(!pace.continues(massPaths, 101 + fastSeriesMs))
  assert.ok(paceAfter([100], { isBurst: true }).continues(1, 101 + seriesMs))
})
