// A holder's decisions about a lock: when it runs out, which release ends it, and what merging costs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { closestPair, isCapped, isReleased, joinKept, remainingMs } from '../../../src/content/pins/locks/rules.ts'

// A lock gets a sixteenth of its period as slack, which is 100 ms here.
const lock = ({ sinceMs = 0, extraMs = 0, isHeld = false, ...notice } = {}) => ({
  notice: { mode: 'governance', forMs: 1_600, untilMs: 0, serial: 5, revision: 1, ...notice },
  sinceMs,
  extraMs,
  isHeld,
})

test('a lock lasts until both its period and its date have passed, but no longer than this machine allows', () => {
  const seen = lock({ sinceMs: 1_000, untilMs: 9_000 })
  const remainingAt = (now) => remainingMs(seen, { elapsedMs: 1_600, wallMs: 9_000, maxMs: 16_000, ...now })

  assert.equal(remainingAt({}), 1_100)
  assert.equal(remainingAt({ wallMs: 5_000 }), 4_100)
  assert.equal(remainingAt({ elapsedMs: 0 }), 1_700)
  assert.equal(remainingAt({ maxMs: 800 }), 250)
})

test('a lock is reported as capped if it exceeds the limit and its slack, unless it is a legal hold', () => {
  assert.ok(isCapped(lock({ forMs: 1_701 }), 1_600))
  assert.ok(!isCapped(lock({ forMs: 1_700 }), 1_600))
  assert.ok(!isCapped(lock({ forMs: 1_701, mode: 'hold' }), 1_600))
})

test('a release ends the releasable locks up to its serial number', () => {
  const ends = (kept) => isReleased({ serial: 5, isReplaced: false }, kept, { seen: [kept] }, true)

  assert.ok(ends(lock()))
  assert.ok(!ends(lock({ serial: 6 })))
  assert.ok(!ends(lock({ mode: 'compliance' })))
})

test('a holder keeps a replaced lock until its replacement has arrived', () => {
  const ends = (more, isHolder) =>
    isReleased({ serial: 5, isReplaced: true }, lock(), { seen: [lock(), ...more] }, isHolder)

  assert.ok(!ends([], true))
  assert.ok(!ends([lock({ serial: 6, mode: 'compliance' })], true))
  assert.ok(ends([lock({ serial: 6 })], true))
  assert.ok(ends([], false))
})

test('merged entries last as long as both, and record by how much that extends either', () => {
  const early = lock({ sinceMs: 100, untilMs: 1_000, extraMs: 7, isHeld: true })

  assert.partialDeepStrictEqual(joinKept(early, lock({ sinceMs: 400, untilMs: 1_010 })), {
    sinceMs: 400,
    extraMs: 307,
    isHeld: true,
  })
  assert.equal(joinKept(early, lock({ sinceMs: 400, untilMs: 1_500 })).extraMs, 507)
})

test('the neighbors of one mode that are closest in time are merged first', () => {
  const kept = [0, 500, 600, 900].map((sinceMs) => lock({ sinceMs }))

  assert.deepEqual(closestPair(kept), [kept[1], kept[2]])
  assert.equal(closestPair([lock(), lock({ mode: 'hold' })]), undefined)
})
