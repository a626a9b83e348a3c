// A first-in, first-out counting semaphore for resources such as open files or bytes of memory. `take` needs no abort
// signal: cancelled operations release their slots, which ends the wait.
import { runningStep } from './step-progress.ts'

export class Slots {
  readonly #capacity: number
  #free: number
  #waiting: { amount: number; wake: () => void }[] = []

  constructor(most: number) {
    this.#capacity = most
    this.#free = most
  }

  /** Waits until `amount`, capped at the capacity, is free. Call the returned function exactly once to release it. */
  async take(amount: number): Promise<() => void> {
    const taken = Math.min(amount, this.#capacity)
    if (this.#waiting.length > 0 || this.#free < taken) {
      const { promise, resolve } = Promise.withResolvers<void>()
      // `#give` subtracts the amount before it wakes this call.
      this.#waiting.push({ amount: taken, wake: resolve })
      const endQueuing = runningStep()?.beginQueuing()
      await promise
      endQueuing?.()
    } else {
      this.#free -= taken
    }

    return () => this.#give(taken)
  }

  #give(amount: number): void {
    this.#free += amount
    while (this.#waiting.length > 0 && this.#waiting[0]!.amount <= this.#free) {
      const { amount: next, wake } = this.#waiting.shift()!
      this.#free -= next
      wake()
    }
  }
}
