// Measures how long a fetch has gone without receiving a block, a substantial part of a block, or any byte. The session
// decides which suppliers to blame.

import type { Clock } from '../../base/clock.ts'
import { runningStep } from '../../base/step-progress.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'

export class StallTracker {
  readonly #clock: Clock
  /** The background step that has started the fetch, if one has. */
  readonly #step = runningStep()
  #lastBlockMs: number
  /** When each supplier last sent a substantial part of a block that is still incomplete. */
  readonly #parts = new Map<PeerId, number>()
  #lastByteMs: number
  #bytesSinceBlock = 0
  #pauseEndMs = Number.NEGATIVE_INFINITY

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
    this.#lastBlockMs = clock.monotonicMs()
    this.#lastByteMs = this.#lastBlockMs
  }

  /** Resets all timers. Called when a block arrives or none is awaited. */
  reset(): void {
    this.#lastBlockMs = this.#clock.monotonicMs()
    this.#lastByteMs = this.#lastBlockMs
    this.#parts.clear()
    this.#bytesSinceBlock = 0
  }

  /**
   * Counts received bytes. Returns false if more have arrived since the last block than can be outstanding, in which
   * case they do not count as progress.
   */
  countBytes(bytes: number, suppliers: number): boolean {
    this.#step?.note()
    this.#lastByteMs = this.#clock.monotonicMs()
    this.#bytesSinceBlock += bytes
    const outstandingBytesMax = Math.max(exchangeLimits.fetchBytesMax, suppliers * limits.blockBytesMax)
    return this.#bytesSinceBlock <= outstandingBytesMax
  }

  /** Records that a supplier has sent a substantial part of a block. */
  notePartialBlock(from: PeerId): void {
    this.#parts.set(from, this.#clock.monotonicMs())
  }

  /** Discards a supplier's partial progress, because its bytes turned out not to be a valid block. */
  discardPartialBlock(from: PeerId): void {
    this.#parts.delete(from)
  }

  /** Records that a busy provider or router has asked for a pause. Ignores one that ends too late to wait for. */
  notePause(pauseMs: number): void {
    if (this.withoutBlockMs + pauseMs > exchangeLimits.pausesMs) return
    this.#pauseEndMs = Math.max(this.#pauseEndMs, this.#clock.monotonicMs() + pauseMs)
  }

  /** The time since the last pause ended. Negative while it lasts. */
  get sincePauseMs(): number {
    return this.#clock.monotonicMs() - this.#pauseEndMs
  }

  get withoutBlockMs(): number {
    return this.#clock.monotonicMs() - this.#lastBlockMs
  }

  /** True if no supplier has sent a byte for `askMoreMs`. */
  get isTotal(): boolean {
    return this.#clock.monotonicMs() - this.#lastByteMs >= exchangeLimits.askMoreMs
  }

  /**
   * How many more suppliers than usual may be asked for one block, since the first ones may all be stalled or slow. It
   * grows only slowly while bytes arrive: our own link may be the bottleneck, and must not be filled with duplicates.
   */
  get moreAskers(): number {
    const withoutByteMs = this.#clock.monotonicMs() - this.#lastByteMs
    const doublings = Math.floor(withoutByteMs / exchangeLimits.askMoreMs)
    const takeOvers = Math.floor(this.withoutBlockMs / exchangeLimits.takeOverMs)
    return Math.max(2 ** doublings - 1, takeOvers)
  }

  get withoutProgressMs(): number {
    return this.#clock.monotonicMs() - Math.max(this.#lastBlockMs, ...this.#parts.values())
  }
}
