// Replaces the clock of this process, so that a benchmark can skip the hours in which an idle peer only waits. Such a
// peer runs its periodic checks together, in one batch every `times.batchEveryMs`.
import { type Clock, systemClock } from '../../base/clock.ts'
import { Activities, batchAt } from '../../core/activities.ts'
import { times } from '../../core/times.ts'
import { PeerClock } from '../sim/clock.ts'

/**
 * Installs the clock, and returns a function that skips to the next batch. Call this before the peer starts. `zeroMs`
 * is the real time that corresponds to midnight on the new clock.
 */
export function useSkippingClock(zeroMs: number): () => Promise<void> {
  const clock = replaceSystemClock(zeroMs)
  const runScheduler = captureScheduler()

  return async () => {
    const nextBatchNumber = batchAt(clock.nowMs()) + 1
    const byMs = nextBatchNumber * times.batchEveryMs - clock.nowMs()
    skipWithoutWallClock(clock, byMs)

    // Advance the wall clock in small steps. After one large jump, the scheduler would conclude that the machine had
    // been suspended.
    const steps = Math.ceil(byMs / times.idleCheckMs)
    for (let done = 0; done < steps; done++) {
      clock.jump(byMs / steps)
      await runScheduler()
    }
  }
}

/** Advances the monotonic clock and the long timers. `skip` also advances the wall clock, which `jump` sets back. */
function skipWithoutWallClock(clock: PeerClock, byMs: number): void {
  clock.skip(byMs)
  clock.jump(-byMs)
}

/** Makes `systemClock` read a simulator's clock that runs at the speed of real time. */
function replaceSystemClock(zeroMs: number): PeerClock {
  const real = { ...systemClock }
  // This stands in for simulated time, whose `nowMs` is monotonic.
  const time = {
    get nowMs(): number {
      return real.monotonicMs()
    },
    schedule: real.timer,
  }

  // A `PeerClock` shows midnight of the simulator's first day, plus `time.nowMs`, plus its skew. Choose the skew
  // so that it now shows `sinceMidnightMs` after that midnight.
  const sinceMidnightMs = real.nowMs() - zeroMs
  const clock = new PeerClock(time, { skewMs: sinceMidnightMs - time.nowMs })

  Object.assign(systemClock, {
    nowMs: () => Math.round(clock.nowMs()),
    monotonicMs: () => clock.monotonicMs(),
    timer: (delayMs, fire) => clock.timer(delayMs, fire),
  } satisfies Clock)
  return clock
}

/**
 * Returns a function that runs a step of the peer's scheduler. The scheduler does not exist yet, so this wraps the
 * class's `step` method to learn the instance. The function does nothing until the peer has run a step itself.
 */
function captureScheduler(): () => ReturnType<Activities['step']> | undefined {
  const { step } = Activities.prototype
  let boundStep: typeof step | undefined

  Activities.prototype.step = function (this: Activities) {
    boundStep = step.bind(this)
    return boundStep()
  }
  return () => boundStep?.()
}
