// Holds back the first scan of a newly opened folder until its shared state has arrived. The scan needs that state to know what
// to ignore, and which existing files are merely out of date.
import type { Clock } from '../base/clock.ts'
import type { Worker } from '../base/worker.ts'
import { times } from '../core/times.ts'

export class Arrival {
  readonly #clock: Clock
  readonly #sinceMs: number
  readonly #waiting: (() => void)[] = []
  #isComplete: boolean

  constructor(clock: Clock, isComplete: boolean) {
    this.#clock = clock
    this.#sinceMs = clock.monotonicMs()
    this.#isComplete = isComplete
  }

  get isComplete(): boolean {
    return this.#isComplete
  }

  complete(): void {
    this.#isComplete = true
    for (const wake of this.#waiting.splice(0)) wake()
  }

  /** Called after each attempt to merge all announced states; `isExpected` if there are any. True if the wait is over. */
  afterRound({ hasState, isExpected }: { hasState: boolean; isExpected: boolean }): boolean {
    if (hasState || (!isExpected && this.#waitedMs >= times.folderFirstStateMs)) this.complete()
    return this.#isComplete
  }

  /** Keeps a worker of the disk idle during a normal wait. After that it runs, finds no rules and pauses the folder. */
  delaying(worker: Worker): Worker {
    return {
      name: worker.name,
      status: () => worker.status(),
      onWork: (wake) => {
        this.#waiting.push(wake)
        worker.onWork?.(wake)
      },
      step: async (signal) => {
        const delayMs = times.folderArrivalMs - this.#waitedMs
        return this.#isComplete || delayMs <= 0 ? await worker.step(signal) : { next: 'later', delayMs }
      },
    }
  }

  get #waitedMs(): number {
    return this.#clock.monotonicMs() - this.#sinceMs
  }
}
