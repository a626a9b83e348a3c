// Keeps the streams of finished fetches open for a while, for the next fetch from the same peer. When many small DAGs
// are fetched one by one, opening, negotiating and resetting a stream costs both sides more than the transfer. A stream
// is kept only after a series of fetches from that peer in quick succession. A "supplier" is one such stream.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import type { PeerId } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'
import type { MovingSupplier } from './moving-supplier.ts'
import type { Seeder, SupplierEvents } from './supplier.ts'

export class IdleSuppliers implements Disposable {
  readonly #clock: Clock
  readonly #isAwaited: (peer: PeerId) => boolean
  /** The idle suppliers, each with the function that cancels its timeout. */
  readonly #idle = new Map<MovingSupplier, () => void>()
  /** How many fetches from a peer have ended shortly after each other, and when the last one did. */
  readonly #series = new Lru<PeerId, { length: number; atMs: number }>(exchangeLimits.idleStreamsMax)
  #isClosed = false

  /**
   * `isAwaited` tells whether a new stream to the peer is waiting because too many are open. While one is waiting, a
   * finished fetch's stream to that peer is closed instead of kept.
   */
  constructor(clock: Clock, isAwaited: (peer: PeerId) => boolean) {
    this.#clock = clock
    this.#isAwaited = isAwaited
  }

  closeOne(peer: PeerId): void {
    const supplier = this.#idle.keys().find((idle) => idle.peer === peer)
    if (supplier) this.#close(supplier)
  }

  /** Returns a function that hands an idle stream to a fetch. It must be called at once. */
  take(peer: PeerId): ((events: SupplierEvents) => Seeder) | undefined {
    const supplier = [...this.#idle.keys()].findLast((idle) => idle.peer === peer)
    if (!supplier) return undefined

    this.#remove(supplier)
    return (events) => {
      supplier.handTo(events)
      return this.lend(supplier)
    }
  }

  /** Wraps a supplier for one fetch. Its `close` detaches that fetch and may keep the stream for reuse. */
  lend(supplier: MovingSupplier): Seeder {
    // Cleared on close, so that a finished fetch cannot use a stream that now belongs to another.
    let lent: MovingSupplier | undefined = supplier
    return {
      peer: supplier.peer,
      ask: (cids, question) => lent?.ask(cids, question),
      refuse: (refusal) => lent?.refuse(refusal),
      query: (cids) => lent?.query(cids),
      close: () => {
        if (lent) this.#keepOrClose(lent)
        lent = undefined
      },
    }
  }

  [Symbol.dispose](): void {
    this.#isClosed = true
    for (const supplier of this.#idle.keys()) this.#close(supplier)
  }

  #keepOrClose(supplier: MovingSupplier): void {
    const close = (): void => this.#close(supplier)
    const isWorthIt = supplier.isIdle && this.#extendSeries(supplier.peer) >= exchangeLimits.seriesFetchesMin
    const hasRoom = this.#idle.size < exchangeLimits.idleStreamsMax && !this.#isAwaited(supplier.peer)
    if (this.#isClosed || !isWorthIt || !hasRoom) {
      close()
      return
    }

    // An idle stream expects no answer, so any event closes it.
    supplier.handTo({ onAnswer: close, onGone: close })
    this.#idle.set(supplier, this.#clock.timer(exchangeLimits.idleStreamMs, close))
  }

  /** Counts a finished fetch, and returns the length of the series that it belongs to. */
  #extendSeries(peer: PeerId): number {
    const last = this.#series.get(peer)
    const atMs = this.#clock.monotonicMs()
    const continues = last && atMs - last.atMs < exchangeLimits.idleStreamMs
    const length = continues ? last.length + 1 : 1
    this.#series.set(peer, { length, atMs })
    return length
  }

  #close(supplier: MovingSupplier): void {
    this.#remove(supplier)
    supplier.close()
  }

  #remove(supplier: MovingSupplier): void {
    const cancelTimeout = this.#idle.get(supplier)
    cancelTimeout?.()
    this.#idle.delete(supplier)
  }
}
