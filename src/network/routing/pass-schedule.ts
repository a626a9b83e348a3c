// Decides when follower.ts begins its next pass over the DHT's regions. A pass begins only after a pause, which gathers
// further changes. The pause grows while passes find nothing to send.
import { backOffMs } from '../../base/backoff.ts'
import type { Clock } from '../../base/clock.ts'

const pause = { firstMs: 15_000, mostMs: 120_000 }

export class PassSchedule {
  readonly #clock: Clock
  readonly #wake: () => void
  /** Monotonic time of the next pass, if one is needed. */
  #dueMs: number | undefined
  /** The passes since the last one that sent a record. */
  #quietPasses = 0

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Schedules a pass, unless one is scheduled already. */
  request(): void {
    if (this.#dueMs !== undefined) return
    this.#dueMs = this.#clock.monotonicMs() + backOffMs(this.#quietPasses + 1, pause)
    this.#wake()
  }

  /** The time until the next pass is due. Infinite if none is scheduled. */
  waitMs(): number {
    return (this.#dueMs ?? Number.POSITIVE_INFINITY) - this.#clock.monotonicMs()
  }

  notePassBegun(): void {
    this.#dueMs = undefined
    this.#quietPasses++
  }

  noteRecordsSent(): void {
    this.#quietPasses = 0
  }
}
