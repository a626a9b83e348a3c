// Keeps the streams of finished fetches for a moment, for the next fetch from the same peer. When many small DAGs are fetched
// one by one, opening, negotiating and resetting a stream costs both sides more than the block. A fetch that is not one of
// a series leaves nothing open.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import type { PeerId } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'
import type { MovingSupplier } from './moving-supplier.ts'
import type { Supplier, SupplierEvents } from './supplier.ts'

export class IdleSuppliers implements Disposable {
  readonly #clock: Clock
  /** Each with the function that cancels its timer. */
  readonly #idle = new Map<MovingSupplier, () => void>()
  /** How many fetches from a peer have ended shortly after each other, and when the last one did. */
  readonly #series = new Lru<PeerId, { length: number; atMs: number }>(exchangeLimits.idleStreamsMax)
  #isClosed = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  take(peer: PeerId, events: SupplierEvents): Supplier | undefined {
    const supplier = [...this.#idle.keys()].findLast((idle) => idle.peer === peer)
    if (!supplier) return undefined
    this.#remove(supplier)
    supplier.handTo(events)
    return this.lend(supplier)
  }

  /** The supplier as one fetch sees it. After `close`, that fetch can no longer reach the stream. */
  lend(supplier: MovingSupplier): Supplier {
    let lent: MovingSupplier | undefined = supplier
    return {
      peer: supplier.peer,
      ask: (cids) => lent?.ask(cids),
      query: (cids) => lent?.query(cids),
      close: () => {
        if (lent) this.#keep(lent)
        lent = undefined
      },
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true
    for (const supplier of this.#idle.keys()) this.#close(supplier)
  }

  #keep(supplier: MovingSupplier): void {
    const close = (): void => this.#close(supplier)
    const isWorthIt = supplier.isIdle && this.#extendSeries(supplier.peer) >= exchangeLimits.seriesFetchesMin
    if (this.#isClosed || !isWorthIt || this.#idle.size >= exchangeLimits.idleStreamsMax) close()
    else {
      supplier.handTo({ onAnswer: close, onGone: close })
      this.#idle.set(supplier, this.#clock.timer(exchangeLimits.idleStreamMs, close))
    }
  }

  #extendSeries(peer: PeerId): number {
    const [last, atMs] = [this.#series.get(peer), this.#clock.monotonicMs()]
    const length = last && atMs - last.atMs < exchangeLimits.idleStreamMs ? last.length + 1 : 1
    this.#series.set(peer, { length, atMs })
    return length
  }

  #close(supplier: MovingSupplier): void {
    this.#remove(supplier)
    supplier.close()
  }

  #remove(supplier: MovingSupplier): void {
    this.#idle.get(supplier)?.()
    this.#idle.delete(supplier)
  }
}
