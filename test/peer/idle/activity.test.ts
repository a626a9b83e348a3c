// When a worker runs while its peer is idle, and which parts of a peer are resumed by an event or a batch.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Activity } from '../../../src/base/activity.ts'
import { silentLog } from '../../../src/base/log.ts'
import { WorkerLoop, whileActive } from '../../../src/base/worker.ts'
import { Activities } from '../../../src/core/activities.ts'
import { VirtualClock } from '../../twins/clock.ts'

const quietMs = 100

function started(result) {
  const clock = new VirtualClock()
  const activity = new Activity(clock, quietMs)
  const steps = []
  const step = async () => steps.push(clock.monotonicMs()) && result
  const loop = new WorkerLoop({ worker: { name: 'poll', status: () => '', step }, clock, log: silentLog, activity })
  loop.start()
  return { clock, activity, steps, loop }
}

test('a poll follows every event within its period, is never early, and has no timer while idle', async () => {
  const gaps = fc.array(fc.integer({ min: 1, max: 4 * quietMs }), { maxLength: 12 })
  await fc.assert(
    fc.property(fc.integer({ min: 5, max: quietMs - 2 }), gaps, async (delayMs, gapsMs) => {
      const { clock, activity, steps, loop } = started(whileActive(delayMs))
      const events = [0]
      for (const gapMs of gapsMs) {
        await clock.advance(gapMs)
        events.push(clock.monotonicMs())
        activity.note()
      }
      await clock.advance(3 * quietMs)
      assert.equal(clock.pendingTimers, 0)
      for (const atMs of events) assert.ok(steps.some((ms) => ms >= atMs && ms <= atMs + delayMs))
      for (const ms of steps) assert.ok(events.some((atMs) => ms >= atMs && ms < atMs + quietMs))
      assert.ok(steps.every((ms, at) => at === 0 || ms - steps[at - 1] >= delayMs))
      await loop.stop()
    }),
  )
})

test('an idle worker steps at multiples of its idle period, and whenever it is woken', async () => {
  const { clock, steps, loop } = started({ next: 'later', delayMs: 70, idleMs: 1_000 })
  await clock.advance(2_300)
  loop.wake()
  await clock.advance(1_000)
  assert.deepEqual(steps, [0, 70, 1_000, 2_000, 2_300, 3_000])
})

test('unfinished work does not pause', async () => {
  const { clock, steps } = started(whileActive(100, { unless: true }))
  await clock.advance(350)
  assert.deepEqual(steps, [0, 100, 200, 300])
})

const all = ['machine', 'disks', 'store', 'members', 'cluster']
for (const [what, hour, jumpMs, expected] of [
  ['an ordinary hour', 5, 0, []],
  ['a batch', 6, 0, ['disks', 'store', 'cluster']],
  ['the first batch of a day', 24, 0, all],
  ['sleep', 5, 60_000, all],
  ['a clock that is set back', 5, -60_000, all],
])
  test(`${what} resumes ${expected.join(', ') || 'nothing'}`, async () => {
    const clock = new VirtualClock({ nowMs: Date.UTC(2030, 0, 1, hour, -2) })
    const activities = new Activities(clock)
    new WorkerLoop({ worker: activities, clock, log: silentLog }).start()
    await clock.advance(119_000)
    clock.jump(jumpMs)
    await clock.advance(4_000)
    assert.deepEqual(
      all.filter((part) => !activities[part].isIdle),
      expected,
    )
  })
