// Lets a long loop yield to the event loop. A loop without I/O blocks all other tasks, including the one that would
// cancel it, so it awaits `due` in each iteration.

import type { Abortable } from './abort.ts'
import { type Clock, sleep } from './clock.ts'
import { runningStep } from './step-progress.ts'

const workMostMs = 25

export class Breaks {
  readonly #clock: Clock
  #sinceMs: number

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
  }

  /** Yields if the loop has run for `workMostMs`, and otherwise returns undefined. Throws if the signal has aborted. */
  due({ signal }: Abortable = {}): Promise<void> | undefined {
    signal?.throwIfAborted()
    if (this.#clock.monotonicMs() - this.#sinceMs < workMostMs) return undefined

    runningStep()?.note()
    return sleep(this.#clock, 0, signal).then(() => {
      this.#sinceMs = this.#clock.monotonicMs()
    })
  }
}
