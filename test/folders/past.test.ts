// Thinning, and what a restore makes of gaps and wrong clocks in a file's history.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../src/base/random.ts'
import { addEntry, emptyRow, endEntries, entriesAt, forget, purge } from '../../src/folders/map/entries.ts'
import { beforeLastChange, pastAt } from '../../src/folders/map/past.ts'
import { thinned } from '../../src/folders/map/thinning.ts'
import { fileOf, textOf } from './machines.ts'

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]
const year = 365 * day
const start = 50 * year

/** `writes`: [time by the writer's clock, text or null for a deletion]. */
function rowOf(writes) {
  let row = emptyRow
  for (const [at, [atMs, text]] of writes.entries()) {
    const dot = { writer: 'a', count: at + 1 }
    row = endEntries(row, () => true, dot, atMs)
    if (text !== null) row = addEntry(row, { dot, item: fileOf(text), atMs, isCopy: false })
  }
  return row
}

function ask(row, atMs, asking = {}) {
  const { entries, gap } = pastAt(row, atMs, { nowMs: start + 20 * day, forgottenMs: 0, completeSinceMs: 0, ...asking })
  return [entries?.map(({ item }) => textOf(item)).join(), gap]
}

const burst = (fromMs, saves) => Array.from({ length: saves }, (_, at) => [fromMs + at * 100, `junk ${at}`])

test('a burst of saves keeps the version that stood before it, whether for days or for minutes', () => {
  const burstMs = start + 10 * day + 30 * minute + 1
  for (const goodMs of [start, burstMs - 5 * minute]) {
    const row = rowOf([[goodMs, 'good'], ...burst(burstMs, 300)])
    assert.deepEqual(ask(row, burstMs - 1), ['good', undefined])
    assert.ok(row.past.length < 105)
  }
})

test('the version at each full hour is kept, and any other time gives the right version or reports the gap', () => {
  for (let seed = 1; seed <= 10; seed++) {
    const random = seededRandom(seed)
    const pick = (most) => Math.floor(random.unit() * most)
    let atMs = start
    const writes = Array.from({ length: 400 }, (_, at) => {
      atMs += 1 + pick([100, 100, minute, 5 * hour][pick(4)])
      return [atMs, pick(10) === 0 ? null : `${at}`]
    })
    const row = rowOf(writes)
    const truthAt = (timeMs) => writes.findLast(([writtenMs]) => writtenMs <= timeMs)?.[1] ?? ''
    for (let timeMs = start; timeMs < atMs; timeMs += hour)
      assert.equal(
        entriesAt(row, timeMs)
          .map(({ item }) => textOf(item))
          .join(),
        truthAt(timeMs),
        `seed ${seed}`,
      )
    for (const [timeMs] of writes) {
      const [text, gap] = ask(row, timeMs, { nowMs: atMs })
      if (!gap) assert.equal(text, truthAt(timeMs), `seed ${seed}`)
      else assert.ok(text === undefined || (text !== '' && writes[text][0] < timeMs), `seed ${seed}`)
    }
  }
})

test('a row never outgrows what earlier releases can read, and keeps a version for each day', () => {
  const versions = Array.from({ length: 300 * 24 }, (_, at) => ({
    dot: { writer: 'a', count: at },
    atMs: start + at * hour + 1,
    untilMs: start + (at + 1) * hour + 1,
  }))
  const kept = thinned(versions.toReversed())
  assert.equal(kept.length, 820)
  for (let atMs = start + day; atMs < start + 300 * day; atMs += day)
    assert.equal(entriesAt({ live: [], past: kept }, atMs).length, 1)
})

test('a purged or forgotten version is a gap, not an absence', () => {
  const row = rowOf([
    [start, 'old'],
    [start + 5 * day, 'new'],
  ])
  assert.deepEqual(ask(row, start - 1), ['', undefined])
  assert.deepEqual(ask(purge(row, 2), start + day), [undefined, 'missing'])
  const forgottenMs = start + 6 * day
  assert.deepEqual(ask(forget(row, forgottenMs), start + day, { forgottenMs, completeSinceMs: forgottenMs }), [
    undefined,
    'missing',
  ])
})

test('a change by a clock that was ahead can be undone, and does not disturb later ones', () => {
  const writes = [
    [start, 'first'],
    [start + year, 'ahead'],
    [start + 5 * day, 'later'],
  ]
  assert.deepEqual(ask(rowOf(writes.slice(0, 2)), start + day), ['first', 'clock'])
  assert.deepEqual(ask(rowOf(writes), start + 6 * day), ['later', undefined])
  assert.deepEqual(ask(rowOf(writes.slice(1, 2)), start + day), [undefined, 'clock'])
  assert.deepEqual(
    beforeLastChange(rowOf(writes)).map(({ item }) => textOf(item)),
    ['ahead'],
  )
})

test('a change by a clock that was behind can be undone, but replaces a present file only on request', () => {
  const changed = rowOf([
    [start, 'good'],
    [0, 'bad'],
  ])
  assert.deepEqual(ask(changed, start + day), [undefined, 'clock'])
  assert.deepEqual(ask(changed, start + day, { isNamed: true }), ['good', 'clock'])
  const deleted = rowOf([
    [start, 'good'],
    [0, null],
  ])
  assert.deepEqual(ask(deleted, start + day), ['good', 'clock'])
  for (const row of [changed, deleted]) assert.equal(textOf(beforeLastChange(row)[0].item), 'good')
})

test('the last versions stay although the clock was set back during the burst, also after a deletion', () => {
  for (const backMs of [20_000, year])
    for (const end of [
      [],
      [[start - backMs + 9_000, null]],
      [
        [start - backMs + 9_000, null],
        [start - backMs + 9_001, 'again'],
      ],
    ]) {
      const writes = [
        ...burst(start + 1, 150),
        ...burst(start + 1 - backMs, 60).map(([ms, text]) => [ms, `later ${text}`]),
        ...end,
      ]
      const kept = new Set(rowOf(writes).past.map(({ item }) => textOf(item)))
      for (const [, text] of writes.filter(([, text]) => text).slice(-100, -1)) assert.ok(kept.has(text), text)
    }
})

test('the last versions stay under a clock that was set back if the program deletes the file before each save', () => {
  const saves = burst(start - year, 60).map(([ms, text]) => [ms, `later ${text}`])
  const writes = [...burst(start + 1, 150), ...saves.flatMap((save) => [[save[0] - 1, null], save])]
  const kept = new Set(rowOf(writes).past.map(({ item }) => textOf(item)))
  for (const [, text] of saves.slice(0, -1)) assert.ok(kept.has(text), text)
})

test('a file that was created by a clock that was ahead comes back after its deletion', () => {
  assert.deepEqual(
    ask(
      rowOf([
        [start + year, 'new'],
        [start + day, null],
      ]),
      start + day - 1,
    ),
    ['new', 'clock'],
  )
})

test('a write that was dated back is not taken for a conflict with the versions before it', () => {
  const row = rowOf([
    [start, 'first'],
    [start + day, 'second'],
    [0, 'behind'],
    [start + 3 * day, 'last'],
  ])
  assert.deepEqual(ask(row, start + hour), ['first', undefined])
})
