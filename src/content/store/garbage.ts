// Estimates the store's garbage without reading any blocks: the bytes written since the last collection, plus those
// that survived it only because of leases (which protect the blocks of running operations). Garbage that removed roots
// leave behind is not included.
import type { Catalog } from './catalog.ts'
import type { Leased, Spared } from './collect.ts'

/** What a collection might free. */
export interface Garbage {
  /** The estimated size of the garbage, not counting blocks that removed roots have left behind. */
  bytes: number
  /** Pins removed since the store was opened. */
  pinsRemoved: number
  /** Named roots replaced or removed since the store was opened. */
  rootsReplaced: number
}

export class GarbageEstimate {
  /** As the last collection has measured it. */
  evictableBytes = 0
  readonly #catalog: Catalog
  /** What leases protected from the last collection. */
  #leased: Leased | undefined

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  /** `oldestLease` is the generation of the oldest open lease. Blocks are not garbage while their lease may be open. */
  bytes(oldestLease: number | undefined): number {
    const leased = this.#leased
    const isStillLeased = leased && oldestLease !== undefined && oldestLease < leased.collection
    return this.#catalog.counts.uncollectedBytes - (isStillLeased ? leased.bytes : 0)
  }

  /** Runs a collection and resets the estimate. */
  async collect<T extends Spared>(collect: () => Promise<T>): Promise<T> {
    const catalog = this.#catalog
    const countsBefore = { ...catalog.counts }
    const collected = await collect()

    // Subtract the earlier counts instead of setting zero, because writes continued during the collection.
    await catalog.change(() => {
      catalog.counts.uncollectedBytes += collected.leased.bytes - countsBefore.uncollectedBytes
      catalog.counts.graceBytes += collected.graceBytes - countsBefore.graceBytes
    })
    this.#leased = collected.leased
    this.evictableBytes = collected.evictableBytes
    return collected
  }
}
