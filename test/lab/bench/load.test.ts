// Tests the closed-loop and open-loop load generators on virtual time. A stall must show in the latency of every
// operation that was scheduled during it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { closedLoop, openLoop, p99 } from '../../../src/lab/bench/load.ts'
import { VirtualClock } from '../../twins/clock.ts'

test('a closed loop keeps a fixed number of operations in flight and reports their rate', async () => {
  const clock = new VirtualClock()
  let inFlight = 0
  let most = 0
  const work = async () => {
    most = Math.max(most, ++inFlight)
    await sleep(clock, 10)
    inFlight--
  }
  assert.equal(await clock.until(closedLoop(clock, { inFlight: 4, durationMs: 1_000 }, work)), 400)
  assert.equal(most, 4)
  assert.equal(inFlight, 0)
})

test('an open loop starts operations on schedule, and measures latency from the scheduled time', async () => {
  const clock = new VirtualClock()
  // Nothing is done in the first half second.
  const work = async () => {
    if (clock.monotonicMs() < 500) await sleep(clock, 500 - clock.monotonicMs())
  }
  const tookMs = await clock.until(openLoop(clock, { perSecond: 100, durationMs: 1_000 }, work))
  assert.equal(tookMs.length, 100)
  assert.equal(Math.max(...tookMs), 500)
  assert.equal(tookMs.filter((took) => took > 0).length, 50)
})

test('an open loop fails if an operation fails, or if too many are outstanding', async () => {
  const clock = new VirtualClock()
  const failing = openLoop(clock, { perSecond: 100, durationMs: 100 }, () => Promise.reject(new Error('no')))
  await assert.rejects(clock.until(failing), /no/)
  const silent = openLoop(clock, { perSecond: 1_000_000, durationMs: 1_000 }, () => new Promise(() => {}))
  await assert.rejects(clock.until(silent), /too many/)
})

test('p99 is the value that 99 of 100 do not exceed', () => {
  assert.equal(p99(Array.from({ length: 100 }, (_, index) => 100 - index)), 99)
  assert.equal(p99([5]), 5)
  assert.equal(p99([1, 9]), 9)
})
