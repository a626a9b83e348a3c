// The loop that runs background work: when it steps, how it backs off, and how it stops.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Activity } from '../../src/base/activity.ts'
import { sleep, systemClock } from '../../src/base/clock.ts'
import { onDisk } from '../../src/base/disk-calls.ts'
import { countingLog } from '../../src/base/failures.ts'
import { lineLog, silentLog } from '../../src/base/log.ts'
import { eachOf } from '../../src/base/parallel.ts'
import { stallTimes } from '../../src/base/step-progress.ts'
import { Turns } from '../../src/base/turns.ts'
import { type StepResult, type Worker, WorkerLoop } from '../../src/base/worker.ts'
import { VirtualClock } from '../twins/clock.ts'

type Step = (count: number, signal: AbortSignal) => Promise<StepResult> | StepResult

function setUp(step: Step) {
  const clock = new VirtualClock()
  const steppedMs: number[] = []
  let wake = () => {}
  const worker: Worker = {
    name: 'digging',
    status: () => `step ${steppedMs.length}`,
    async step(signal) {
      steppedMs.push(clock.monotonicMs())
      return await step(steppedMs.length, signal)
    },
    onWork(given) {
      wake = given
    },
  }
  const lines: string[] = []
  const log = lineLog('warn', (line) => lines.push(line))
  const loop = new WorkerLoop({ worker, clock, log })
  return { clock, loop, steppedMs, lines, wake: () => wake() }
}

test('the result of each step decides when the next one runs, or ends the loop', async () => {
  const script: StepResult[] = [{ next: 'now' }, { next: 'later', delayMs: 500 }, { next: 'now' }, { next: 'never' }]
  const { clock, loop, steppedMs } = setUp((count) => script[count - 1]!)
  loop.start()
  loop.start()
  await clock.advance(10_000)
  assert.deepEqual(steppedMs, [0, 0, 500, 500])
  assert.deepEqual(loop.status(), { name: 'digging', status: 'step 4', errors: 0, failuresInARow: 0 })
  await loop.stop()
})

test('a failing step is tried again after longer and longer waits, and starts over after a success', async () => {
  const { clock, loop, steppedMs, lines } = setUp((count) => {
    if (count === 10) return { next: 'later', delayMs: 5 }
    throw new Error('rock')
  })
  loop.start()
  await clock.advance(0)
  assert.deepEqual(lines, [], 'one failure is no news')
  await clock.advance(600_000)
  const waits = steppedMs.slice(1).map((atMs, index) => atMs - steppedMs[index]!)
  assert.deepEqual(waits.slice(0, 11), [1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000, 60_000, 5, 1_000])
  assert.equal(lines[0], 'warn: digging: rock')
  const { errors, failuresInARow, lastError } = loop.status()
  const failures = steppedMs.length - 1
  assert.deepEqual(
    { errors, failuresInARow, lastError },
    { errors: failures, failuresInARow: failures - 9, lastError: 'rock' },
  )
  await loop.stop()
})

test('waking ends a wait, from outside and from the worker, even if it comes during a step', async () => {
  const running = Promise.withResolvers<void>()
  const { clock, loop, steppedMs, wake } = setUp(async (count) => {
    if (count === 3) await running.promise
    return { next: 'later', delayMs: 60_000 }
  })
  loop.start()
  await clock.advance(10)
  loop.wake()
  await clock.advance(10)
  wake()
  await clock.settle()
  assert.deepEqual(steppedMs, [0, 10, 20])
  wake()
  running.resolve()
  await clock.settle()
  assert.deepEqual(steppedMs, [0, 10, 20, 20], 'work that came during a step is not forgotten')
  await loop.stop()
  assert.equal(clock.pendingTimers, 0)
})

test('stopping ends a wait at once, aborts a running step, and waits for it', async () => {
  const waiting = setUp(() => ({ next: 'later', delayMs: 60_000 }))
  waiting.loop.start()
  await waiting.clock.settle()
  await waiting.loop.stop()
  assert.equal(waiting.clock.pendingTimers, 0)

  let cleanedUp = false
  const busy = setUp(async (_, signal) => {
    await new Promise((resolve) => signal.addEventListener('abort', resolve))
    await Promise.resolve()
    cleanedUp = true
    throw signal.reason
  })
  busy.loop.start()
  await busy.clock.settle()
  await busy.loop.stop()
  assert.equal(cleanedUp, true)
  assert.deepEqual([busy.loop.status().errors, busy.lines], [0, []], 'being stopped is no failure')
})

test('a loop that never started can be stopped', async () => {
  const { loop, steppedMs } = setUp(() => ({ next: 'never' }))
  await loop.stop()
  assert.deepEqual(steppedMs, [])
})

test('a worker need not implement onWork', () => {
  const worker: Worker = { name: 'plain', status: () => '', step: async () => ({ next: 'never' }) }
  new WorkerLoop({ worker, clock: new VirtualClock(), log: silentLog }).wake()
})

test('a failure that lasts for a day is logged three times', async () => {
  const { clock, loop, lines } = setUp((count) => Promise.reject(new Error(`offline ${count}`)))
  loop.start()
  await clock.advance(86_400_000)
  await loop.stop()
  assert.equal(lines.length, 3)
})

test('a rest delays even a woken worker, and does not delay stopping', async () => {
  const clock = new VirtualClock()
  const activity = Object.assign(new Activity(clock, 60_000), { restMs: () => 1_000 })
  const steppedMs = []
  const step = async () => {
    steppedMs.push(clock.monotonicMs())
    return { next: 'later', delayMs: 60_000 }
  }
  const loop = new WorkerLoop({ worker: { name: 'digging', step }, clock, activity, log: silentLog })

  loop.start()
  for (let count = 0; count < 25; count++) await clock.advance(100).then(() => loop.wake())
  await loop.stop()

  assert.deepEqual(steppedMs, [0, 1_000, 2_000])
  assert.equal(clock.pendingTimers, 0)
})

function watched(step: (clock: VirtualClock) => Promise<unknown>) {
  const clock = new VirtualClock()
  const log = countingLog(silentLog, clock)
  const run = async (): Promise<StepResult> => step(clock).then(() => ({ next: 'never' }))
  new WorkerLoop({ worker: { name: 'digging', status: () => 'a hole', step: run }, clock, log }).start()

  return { clock, summaries: () => log.setbacks!.all().map(({ cause, summary }) => `${cause}: ${summary}`) }
}

test('a step without progress is a setback until it ends', async () => {
  const end = Promise.withResolvers<void>()
  const { clock, summaries } = watched(() => end.promise)
  await clock.advance(stallTimes.otherMs - 1)
  assert.deepEqual(summaries(), [])
  await clock.advance(1)
  assert.deepEqual(summaries(), ['network: a background task makes no progress'])

  end.resolve()
  await clock.advance(1)
  assert.deepEqual(summaries(), [])
})

test('a long step is not stalled while it makes progress or waits for its turn', async () => {
  const turns = new Turns()
  const items = Array.from({ length: 60 })
  const busy = watched((clock) => turns.run(() => eachOf(items, 1, () => sleep(clock, 60_000))))
  const queued = watched(() => turns.run(async () => {}))

  for (const { clock, summaries } of [queued, busy]) {
    await clock.advance(3 * stallTimes.otherMs)
    assert.deepEqual(summaries(), [])
  }
})

test('a step whose disk does not answer is a local setback', (t) => {
  const now = t.mock.method(systemClock, 'monotonicMs', () => 0)
  const { summaries } = watched(() => onDisk('/share/file', () => new Promise(() => {})))
  assert.deepEqual(summaries(), [])

  now.mock.mockImplementation(() => stallTimes.diskMs)
  assert.deepEqual(summaries(), ['local: a background task waits for a disk that does not answer'])
})
