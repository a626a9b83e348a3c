// Gathers new small pins (see `isSmall`), so that the coordinator handles them together. After each batch there is a
// pause, which is longer during a flood of pins. Times are monotonic.

import { smallPins } from '../small-pins.ts'

export class SmallPinBatches {
  /** The earliest time of the next batch. */
  nextAtMs = Number.NEGATIVE_INFINITY
  #lastAtMs = Number.NEGATIVE_INFINITY
  readonly #keys: string[] = []

  get waitingCount(): number {
    return this.#keys.length
  }

  add(key: string): void {
    this.#keys.push(key)
  }

  /** Shortens a flood's long pause to the ordinary one. Returns true if the next batch is now due earlier. */
  shortenPause(): boolean {
    const soonestMs = this.#lastAtMs + smallPins.gatherMs
    if (this.nextAtMs <= soonestMs) return false

    this.nextAtMs = soonestMs
    return true
  }

  /** Removes and returns the waiting keys if their batch is due. Otherwise returns none. */
  takeDue(nowMs: number): string[] {
    if (this.#keys.length === 0 || nowMs < this.nextAtMs) return []

    const isFlood = this.#keys.length >= smallPins.floodPins
    const pauseMs = isFlood ? smallPins.floodGatherMs : smallPins.gatherMs
    this.#lastAtMs = nowMs
    this.nextAtMs = nowMs + pauseMs
    return this.#keys.splice(0)
  }
}
