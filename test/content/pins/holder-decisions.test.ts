// A holder's decisions: which requests it accepts, what follows a failed fetch, and what it reports.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  admit,
  afterFailure,
  afterNoSpace,
  currentState,
  isAddedAgain,
  noRoom,
  progressOf,
} from '../../../src/content/pins/holder/decide.ts'
import { pinTimes } from '../../../src/content/pins/limits.ts'
import { times } from '../../../src/core/times.ts'

const space = { capacity: 100, usedBytes: 30, comingBytes: 20 }
const pinWith = (changes = {}) => ({ sizeBytes: 100, pinRequests: [{ id: 'a' }, { id: 'b' }], ...changes })
const groupWith = (placement = {}) => ({ group: { placement: { excluded: [], preferred: [], ...placement } } })

const fetching = { cid: 'root', sizeBytes: 100, pin: pinWith(), isHeld: false, wasHeld: false }
const held = { ...fetching, isHeld: true, wasHeld: true }
const fresh = currentState(fetching, undefined)

function admission(pin, { replica = undefined, others = 0, refusal = undefined } = {}) {
  return admit({ pin: pinWith(pin), others }, replica, { self: 'self', space, refusal })
}

test('only a new replica needs space, and a preferred machine needs none', () => {
  const preferred = groupWith({ preferred: ['self'] })

  assert.deepEqual(admission({}), { action: 'accept', isPreferred: false, needsSpace: true })
  assert.deepEqual(admission({}, { replica: held }), { action: 'accept', isPreferred: false, needsSpace: false })
  assert.deepEqual(admission(preferred), { action: 'accept', isPreferred: true, needsSpace: false })
})

test('removed content and a request that was refused before start no replica, and end none', () => {
  const trash = { pinRequests: [{ id: 'a.1' }] }

  assert.equal(admission(trash).action, 'refuse')
  assert.equal(admission(trash, { replica: held }).action, 'accept')
  assert.deepEqual(admission({}, { refusal: 'full' }), { action: 'refuse', why: 'full' })
  assert.equal(admission({}, { refusal: 'full', replica: held }).action, 'accept')
})

test('an excluded machine refuses, unless it takes a confirmed copy over or has held the group', () => {
  const excluded = groupWith({ excluded: ['self'] })

  assert.partialDeepStrictEqual(admission(excluded, { replica: fetching }), { action: 'refuse', releases: true })
  assert.equal(admission(excluded, { others: 1 }).action, 'accept')
  assert.equal(admission(excluded, { replica: held }).action, 'accept')
})

test('content beyond the capacity is refused, unless the machine is preferred or has held it', () => {
  assert.deepEqual(admission({ sizeBytes: 101 }), { action: 'refuse', why: noRoom(101, space) })
  assert.match(noRoom(101, space), /only 50 B of the machine's 100 B/)
  assert.equal(admission({ sizeBytes: 101 }, { replica: held }).action, 'accept')
  assert.equal(admission({ sizeBytes: 101, ...groupWith({ preferred: ['self'] }) }).action, 'accept')
})

test('a fetch without space gives up only if that releases no earlier revision and no partial copy', () => {
  const after = (replica, failure) => afterFailure(replica, fresh, { code: 'NO_ROOM', why: 'full', ...failure }, 7)
  const group = pinWith(groupWith())

  assert.deepEqual(after(fetching), {
    action: 'giveUp',
    state: { why: 'full', isFull: true, retryAtMs: 7 + pinTimes.holdRetryMostMs },
  })
  assert.equal(after({ ...fetching, pin: group }).action, 'giveUp')
  assert.equal(after({ ...held, pin: group }).action, 'retry')
  assert.equal(after(fetching, { hasPartial: true }).action, 'retry')
  assert.equal(after(fetching, { code: 'STORE_FULL' }).action, 'retry')
})

test('retries back off, and start at the longest delay after a lack of space or an invalid pin', () => {
  const after = (code, failures = 0) => afterFailure(fetching, { failures }, { code, hasPartial: true }, 7).state
  const latestMs = 7 + pinTimes.holdRetryMostMs

  assert.partialDeepStrictEqual(after('TIMEOUT', 2), { failures: 3, retryAtMs: 7 + 4 * pinTimes.holdRetryFirstMs })
  assert.partialDeepStrictEqual(after('PIN_INVALID'), { isFull: false, retryAtMs: latestMs })
  for (const code of ['NO_ROOM', 'STORE_FULL'])
    assert.partialDeepStrictEqual(after(code), { isFull: true, retryAtMs: latestMs })
})

test('a fetch waits a limited number of attempts for space that may become free', () => {
  const waitsMax = times.roomWaitMs / pinTimes.roomRetryMs

  assert.deepEqual(afterNoSpace({ waits: waitsMax - 1 }, 'later', 7), {
    hasFailed: false,
    state: { waits: waitsMax, retryAtMs: 7 + pinTimes.roomRetryMs },
  })
  assert.equal(afterNoSpace({ waits: waitsMax }, 'later', 7).hasFailed, true)
  assert.deepEqual(afterNoSpace({ waits: 1 }, 'full', 7), { hasFailed: true, state: { waits: 0 } })
})

test('a new revision is tried at once, and remembers only a lack of space', () => {
  const failed = { ...fresh, why: 'why', failures: 3, retryAtMs: 99, doneBytes: 80 }
  const revised = { ...fetching, cid: 'next', sizeBytes: 50 }

  assert.partialDeepStrictEqual(fresh, { isFull: false, isUndecided: false })
  assert.equal(currentState(fetching, failed), failed)
  assert.deepEqual(currentState(revised, failed), { ...fresh, cid: 'next', doneBytes: 50 })
  assert.equal(currentState(revised, { ...failed, isFull: true }).why, 'why')
})

test('a new request restarts a failing fetch, unless it lacks space', () => {
  const failing = { ...fresh, why: 'a block is missing' }
  const again = pinWith({ pinRequests: [{ id: 'a' }, { id: 'new' }] })

  assert.ok(isAddedAgain(fetching, failing, again))
  assert.ok(!isAddedAgain(fetching, failing, pinWith()))
  assert.ok(!isAddedAgain(fetching, { ...failing, isFull: true }, again))
  assert.ok(!isAddedAgain(fetching, fresh, again))
  assert.ok(!isAddedAgain(held, failing, again))
})

test('progress distinguishes a lack of space from a failure, and gives no reason while space is undecided', () => {
  const report = (replica, changes) => {
    const { state, why } = progressOf(replica, { ...fresh, ...changes })
    return [state, why]
  }

  assert.deepEqual(report(held, { why: 'old' }), ['held', undefined])
  assert.deepEqual(report(fetching, {}), ['fetching', undefined])
  assert.deepEqual(report(fetching, { why: 'why' }), ['failing', 'why'])
  assert.deepEqual(report(fetching, { why: 'why', isFull: true }), ['full', 'why'])
  assert.deepEqual(report(fetching, { why: 'why', isFull: true, isUndecided: true }), ['full', undefined])
  assert.equal(progressOf({ ...held, pin: pinWith(groupWith()) }, fresh).root, 'root')
})
