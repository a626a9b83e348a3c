// Times the steps of the monitor. A step runs at a deadline, or after an event. Frequent events, such as the changes of
// a busy folder, must let the monitor rest between two steps. All times are monotonic.
import type { Clock } from '../../../base/clock.ts'
import { problemLimits } from './limits.ts'

export class StepTimer {
  /** When the last step finished listing the problems. */
  listedMs = Number.NEGATIVE_INFINITY
  /** When the next step is due. */
  dueMs = Number.POSITIVE_INFINITY
  readonly #clock: Clock
  #restMs = 0
  #cancelTimer: (() => void) | undefined
  #wakeWorker = (): void => {}

  constructor(clock: Clock) {
    this.#clock = clock
  }

  onWork(wake: () => void): void {
    this.#wakeWorker = wake
  }

  stepNow(): void {
    this.#wakeWorker()
  }

  /** The time until the rest after the last step is over. It is negative afterwards. */
  restLeftMs(): number {
    return this.listedMs + this.#restMs - this.#clock.monotonicMs()
  }

  /** Does nothing if an earlier call is still waiting. */
  stepIn(delayMs: number): void {
    this.#cancelTimer ??= this.#clock.timer(delayMs, () => {
      this.#cancelTimer = undefined
      this.stepNow()
    })
  }

  /** Begins the rest. The longer the listing took, the longer is the rest. */
  noteListing(beganMs: number): void {
    this.listedMs = this.#clock.monotonicMs()
    const tookMs = this.listedMs - beganMs
    this.#restMs = Math.max(problemLimits.folderLookMs, tookMs * problemLimits.folderLookFactor)
  }

  stop(): void {
    this.#cancelTimer?.()
    this.#wakeWorker = () => {}
  }
}
