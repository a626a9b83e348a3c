// A relay's rate limit: it holds in every second for any number of circuits, and none waits while the budget allows.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RelayRateLimit } from '../../../../src/network/p2p/relay/rate-limit.ts'
import { VirtualClock } from '../../../twins/clock.ts'

test('concurrent callers share the rate in order of arrival', async () => {
  const clock = new VirtualClock()
  const budget = new RelayRateLimit({ clock }, { bytesPerSecond: 1_000_000 })
  const done: number[] = []
  const all = Array.from({ length: 20 }, async (_, index) => {
    await budget.take(100_000)
    done.push(index)
  })
  await clock.advance(0)
  assert.deepEqual(done, [0], 'the first goes at once')
  await clock.advance(1_000)
  assert.equal(done.length, 11)
  await clock.until(Promise.all(all))
  assert.deepEqual(
    done,
    done.toSorted((a, b) => a - b),
  )
  assert.equal(Math.round(clock.monotonicMs()), 1_900)
  await clock.advance(10_000)
  const startMs = clock.monotonicMs()
  await budget.take(50_000)
  assert.equal(clock.monotonicMs(), startMs, 'after a pause there is room')
})

test('a rate of 0 is no limit, and a signal aborts a wait', async () => {
  const clock = new VirtualClock()
  await new RelayRateLimit({ clock }, { bytesPerSecond: 0 }).take(1e12)
  const budget = new RelayRateLimit({ clock }, { bytesPerSecond: 10 })
  const controller = new AbortController()
  const waiting = budget.take(1_000, { signal: controller.signal })
  controller.abort(new Error('enough'))
  await assert.rejects(waiting, /enough/)
  assert.equal(clock.pendingTimers, 0)
})

test('a new rate applies to the next caller, however long earlier ones still wait', async () => {
  const clock = new VirtualClock()
  const budget = new RelayRateLimit({ clock }, { bytesPerSecond: 10 })
  const before = budget.take(1_000)
  budget.bytesPerSecond = 1_000
  const startMs = clock.monotonicMs()
  await clock.until(budget.take(1_000))
  assert.equal(clock.monotonicMs() - startMs, 900)
  budget.bytesPerSecond = 0
  await budget.take(1e12)
  assert.equal(clock.monotonicMs() - startMs, 900)
  await clock.until(before)
})

test('twenty guests delay a member as one would', async () => {
  const clock = new VirtualClock()
  const limit = new RelayRateLimit({ clock }, { bytesPerSecond: 10_000 })

  const guests = Array.from({ length: 20 }, () => limit.forGuests.take(10_000))
  await clock.until(guests[0].then(() => limit.take(10_000)))
  assert.ok(clock.monotonicMs() <= 3_000)

  await clock.until(Promise.all(guests))
  assert.ok(clock.monotonicMs() >= 20_000)
})
