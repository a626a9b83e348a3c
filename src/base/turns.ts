// Runs async tasks one at a time. Each starts when all earlier ones have succeeded or failed.

import { handledElsewhere } from './failures.ts'
import { runningStep } from './step-progress.ts'

function after<T>(earlier: Promise<unknown>, work: () => Promise<T>): Promise<T> {
  const endQueuing = runningStep()?.beginQueuing()

  return earlier.then(() => {
    endQueuing?.()
    return work()
  })
}

export class Turns {
  #last: Promise<unknown> = Promise.resolve()

  run<T>(work: () => Promise<T>): Promise<T> {
    const turn = after(this.#last, work)
    // The caller receives the failure, and the next task still runs.
    this.#last = turn.catch(handledElsewhere)
    return turn
  }
}

/** One queue per key: tasks with different keys run concurrently. A key is dropped when its last task ends. */
export class TurnsByKey<K> {
  readonly #last = new Map<K, Promise<unknown>>()

  /** Keys on which work is running. */
  keys(): IteratorObject<K> {
    return this.#last.keys()
  }

  has(key: K): boolean {
    return this.#last.has(key)
  }

  run<T>(key: K, work: () => Promise<T>): Promise<T> {
    const before = this.#last.get(key)
    const turn = before ? after(before, work) : work()
    const ended = turn.catch(handledElsewhere).then(() => {
      if (this.#last.get(key) === ended) this.#last.delete(key)
    })
    this.#last.set(key, ended)
    return turn
  }
}
