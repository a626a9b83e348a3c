// How long a fetch has gone without a block, without any good part of one, and without a byte. Whom it is held against
// is for the fetch to say.
import type { Clock } from '../../base/clock.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'

export class Silence {
  readonly #clock: Clock
  #lastBlockMs: number
  /** When each supplier sent a good part of a block that has not come yet. */
  readonly #parts = new Map<PeerId, number>()
  #lastByteMs: number
  #bytesSinceBlock = 0

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
    this.#lastBlockMs = clock.monotonicMs()
    this.#lastByteMs = this.#lastBlockMs
  }

  /** A block has come, or none is waited for. */
  end(): void {
    this.#lastBlockMs = this.#clock.monotonicMs()
    this.#lastByteMs = this.#lastBlockMs
    this.#parts.clear()
    this.#bytesSinceBlock = 0
  }

  /** Counts bytes. False if more have come than can be on their way, and still no block: that is noise. */
  hear(bytes: number, suppliers: number): boolean {
    this.#lastByteMs = this.#clock.monotonicMs()
    this.#bytesSinceBlock += bytes
    return this.#bytesSinceBlock <= Math.max(limits.fetchBytesMax, suppliers * limits.blockBytesMax)
  }

  /** A good part of a block has come. */
  endForNow(from: PeerId): void {
    this.#parts.set(from, this.#clock.monotonicMs())
  }

  /** What seemed to be part of a block was none. */
  wasNoise(from: PeerId): void {
    this.#parts.delete(from)
  }

  get withoutBlockMs(): number {
    return this.#clock.monotonicMs() - this.#lastBlockMs
  }

  /** Nobody sends anything. */
  get isTotal(): boolean {
    return this.#clock.monotonicMs() - this.#lastByteMs >= times.askMoreMs
  }

  /**
   * How many more suppliers than usual may be asked for one block: those that were asked first may all stall or crawl. While
   * bytes come our own line may just be slow, and must not be filled with one block from many.
   */
  get moreAskers(): number {
    const doublings = Math.floor((this.#clock.monotonicMs() - this.#lastByteMs) / times.askMoreMs)
    return Math.max(2 ** doublings - 1, Math.floor(this.withoutBlockMs / times.takeOverMs))
  }

  get withoutProgressMs(): number {
    return this.#clock.monotonicMs() - Math.max(this.#lastBlockMs, ...this.#parts.values())
  }
}
