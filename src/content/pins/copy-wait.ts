// The state that `Pins.wait` keeps from one poll of a pin's status to the next. It decides when the wait has become
// hopeless and when a stall is reported, and it pauses between the polls. It asks no member itself.

import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { pinTimes } from './limits.ts'

export class CopyWait {
  readonly #clock: Clock
  /** When enough members could last hold the pin. Times are monotonic. */
  #possibleAtMs: number
  /** When bytes last arrived. */
  #advancedAtMs: number
  /** Starts below zero, so that the first poll counts as an advance. */
  #doneBytes = -1
  /** How long after the last advance a stall is reported next. */
  #patienceMs = 0
  #wakeUp = Promise.withResolvers<void>()

  constructor(clock: Clock) {
    this.#clock = clock
    this.#possibleAtMs = clock.monotonicMs()
    this.#advancedAtMs = this.#possibleAtMs
  }

  /** The time since bytes last arrived. */
  stalledMs(): number {
    return this.#clock.monotonicMs() - this.#advancedAtMs
  }

  /** Call when enough members could hold the pin. */
  notePossible(): void {
    this.#possibleAtMs = this.#clock.monotonicMs()
  }

  /** True if too few members could hold the pin for a while, and not just at one poll. */
  isHopeless(): boolean {
    return this.#clock.monotonicMs() - this.#possibleAtMs >= pinTimes.roomCheckMs
  }

  /** Returns true if more bytes have arrived than at any earlier poll. */
  noteBytes(doneBytes: number): boolean {
    if (doneBytes <= this.#doneBytes) return false

    this.#doneBytes = doneBytes
    this.#advancedAtMs = this.#clock.monotonicMs()
    this.#patienceMs = pinTimes.roomCheckMs
    return true
  }

  /** Returns true if a stall of this length is to be reported. The next report is then due after twice the time. */
  noteStall(stalledMs: number): boolean {
    if (stalledMs < this.#patienceMs) return false

    this.#patienceMs *= 2
    return true
  }

  /** Ends the current pause early, or else the next one. */
  wake(): void {
    this.#wakeUp.resolve()
  }

  async pause(durationMs: number, signal: AbortSignal | undefined): Promise<void> {
    const cancel = this.#clock.timer(durationMs, this.#wakeUp.resolve)
    await abortable(this.#wakeUp.promise, signal).finally(cancel)
    this.#wakeUp = Promise.withResolvers()
  }
}
