// Lets the peer of a benchmark leave out the hours until its next batch of checks. It replaces the clock of this process.
import { type Clock, systemClock } from '../../base/clock.ts'
import { Activities, batchAt } from '../../core/activities.ts'
import { times } from '../../core/times.ts'
import { PeerClock } from '../sim/clock.ts'

/** Call it before the peer starts. The clock showed midnight at the real time `zeroMs`. Returns the function that skips. */
export function useSkippingClock(zeroMs: number): () => Promise<void> {
  const real = { ...systemClock }
  const time = {
    get nowMs(): number {
      return real.monotonicMs()
    },
    schedule: real.timer,
  }
  const clock = new PeerClock(time, { skewMs: real.nowMs() - zeroMs - time.nowMs })
  Object.assign(systemClock, {
    nowMs: () => Math.round(clock.nowMs()),
    monotonicMs: () => clock.monotonicMs(),
    timer: (delayMs, fire) => clock.timer(delayMs, fire),
  } satisfies Clock)
  const { step } = Activities.prototype
  let tick: typeof step | undefined
  Activities.prototype.step = function (this: Activities) {
    tick = step.bind(this)
    return tick()
  }
  return async () => {
    const batchMs = (batchAt(clock.nowMs()) + 1) * times.batchEveryMs
    const byMs = batchMs - clock.nowMs()
    clock.skip(byMs)
    // The scheduler sees the time pass in small steps, or it would take it for sleep.
    clock.jump(-byMs)
    const steps = Math.ceil(byMs / times.idleLookMs)
    for (let done = 0; done < steps; done++) {
      clock.jump(byMs / steps)
      await tick?.()
    }
  }
}
