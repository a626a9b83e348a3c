// Remembers the large blocks that an add has just hashed and synced, so that this machine need not read them back
// before it counts its own copy. Other holders do not read back what they receive either.
//
// A block is vouched for once, and only as the very file that the add wrote. Any damage in the store ends all vouching.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { storeLimits, storeTimes } from './limits.ts'

interface Written {
  fileId: string
  /** On the monotonic clock. */
  atMs: number
}

export class FreshBlocks {
  readonly #clock: Clock
  /** By the text of each block's multihash. */
  #written = new Lru<string, Written>(storeLimits.freshBlocksMax)
  #cancelExpiry: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call when the block's file is durable and listed in the catalog. */
  note(name: string, fileId: string): void {
    this.#written.set(name, { fileId, atMs: this.#clock.monotonicMs() })

    // A machine that is not chosen as a holder never takes its entries.
    this.#cancelExpiry?.()
    this.#cancelExpiry = this.#clock.timer(storeTimes.freshForMs, () => this.forget())
  }

  /** True if this file of the block was written recently. A second call for the block returns false. */
  take(name: string, fileId: string): boolean {
    const written = this.#written.peek(name)
    if (!written) return false

    this.#written.delete(name)
    if (this.#written.size === 0) this.forget()

    const ageMs = this.#clock.monotonicMs() - written.atMs
    return written.fileId === fileId && ageMs < storeTimes.freshForMs
  }

  forget(): void {
    this.#cancelExpiry?.()
    this.#written = new Lru(storeLimits.freshBlocksMax)
  }
}
