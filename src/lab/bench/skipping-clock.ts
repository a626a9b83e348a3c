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

  // Capture the peer's scheduler when it runs a step, so that `tick` can run further steps on demand.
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

    // Undo the skip on the wall clock, and repeat it in small steps with a scheduler tick after each. After one large
    // jump, the scheduler would conclude that the machine had been suspended.
    clock.jump(-byMs)
    const steps = Math.ceil(byMs / times.idleCheckMs)
    for (let done = 0; done < steps; done++) {
      clock.jump(byMs / steps)
      await tick?.()
    }
  }
}
