// A set of event listeners. If one throws, the error is logged, the others are still called, and it stays registered.
import { sentenceOf } from './errors.ts'
import type { Log } from './log.ts'

export class Listeners<T> {
  readonly #log: Log
  readonly #what: string
  readonly #listeners = new Set<(event: T) => void>()

  /** `what` names the source of the events in log messages. */
  constructor(log: Log, what: string) {
    this.#log = log
    this.#what = what
  }

  get size(): number {
    return this.#listeners.size
  }

  /** Registers a listener, and returns a function that removes it. */
  add(listener: (event: T) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  emit(event: T): void {
    for (const listener of [...this.#listeners]) {
      try {
        listener(event)
      } catch (error) {
        this.#log.error(`a listener to ${this.#what} failed: ${sentenceOf(error)}`)
      }
    }
  }
}
