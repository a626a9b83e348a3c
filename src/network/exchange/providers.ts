// Decides which providers (peers that may have the content) a fetch dials next. A connected provider is a "supplier".
// Untried providers queue in the order in which they were found, and are dialed as soon as too few suppliers are
// delivering. After `clearFailures`, a failed provider that is found again joins the end of the queue, so useless
// providers cannot keep a good one from being tried.

import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { Lru } from '../../base/lru.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { exchangeLimits } from './limits.ts'

export interface ProvidersDeps {
  clock: Clock
  log: Log
  /** Dials a provider and adds it to the suppliers. */
  connect: (provider: PeerInfo) => Promise<void>
  /** The connected providers. A supplier that has lacked a block or is silent does not count toward `fetchPeersMax`. */
  suppliers: () => { lacks: boolean; isSilent: boolean }[]
  /** A dial has ended, with or without success. */
  onDialed: () => void
}

interface SupplierCounts {
  all: number
  /** Those that have never lacked a block. */
  withoutMisses: number
  /** Those that have never lacked a block, and are not silent. */
  useful: number
}

/** The addresses that are remembered for one provider. Those of an outdated record must leave room for others. */
const addressesMax = 3 * limits.addressesPerPeerMax

export class Providers {
  readonly #deps: ProvidersDeps
  readonly #waiting = new Map<PeerId, PeerInfo>()
  /** The start time of each dial in progress. */
  readonly #dialing = new Map<PeerId, number>()
  /** The providers that must not be queued, each with the reason: a dial has failed, or the fetch has refused them. */
  readonly #failed = new Map<PeerId, string>()
  /**
   * The providers that were dialed and have not connected, each with the reason. Unlike `#failed`, this blocks nothing,
   * and `clearFailures` does not affect it.
   */
  readonly #unreached = new Map<PeerId, string>()
  /** The addresses that were named for each provider, the latest first. */
  readonly #addresses = new Lru<PeerId, string[]>(limits.membersMax)
  #isClosed = false

  constructor(deps: ProvidersDeps) {
    this.#deps = deps
  }

  get isDialing(): boolean {
    return this.#dialing.size > 0
  }

  /** True when no provider waits to be dialed, and no dial is expected to succeed soon. */
  get isSettled(): boolean {
    return this.#waiting.size === 0 && this.#recentDialCount() === 0
  }

  /** How many suppliers must be dropped before the waiting providers can be dialed. */
  get excess(): number {
    const placesInUse = this.#deps.suppliers().length + this.#dialing.size
    const nextDials = Math.min(this.#waiting.size, limits.fetchPeersMax)
    const placesNeeded = placesInUse + nextDials
    return Math.max(0, placesNeeded - exchangeLimits.suppliersMax)
  }

  /** The providers that have failed, each with the reason. */
  get failed(): ReadonlyMap<PeerId, string> {
    return this.#failed
  }

  get unreached(): ReadonlyMap<PeerId, string> {
    return this.#unreached
  }

  isWaiting(peer: PeerId): boolean {
    return this.#waiting.has(peer)
  }

  /** A provider that could not be reached is dialed again as soon as another address is named for it. */
  found({ peer, addresses: namedAddresses }: PeerInfo): void {
    const { addresses, hasNew } = this.#addAddresses(peer, namedAddresses)
    const mayNowBeReached = hasNew && this.#unreached.has(peer)
    if (mayNowBeReached) this.#failed.delete(peer)

    if (this.#dialing.has(peer) || this.#failed.has(peer)) return
    if (this.#waiting.size < limits.membersMax) this.#waiting.set(peer, { peer, addresses })
    this.dialMore()
  }

  refuse(peer: PeerId, reason: string): void {
    this.#failed.set(peer, reason)
    this.dialMore()
  }

  /** Allows failed providers to be queued again. */
  clearFailures(): void {
    this.#failed.clear()
  }

  /**
   * Dials queued providers while there are too few suppliers. A dial in progress counts as a useful supplier only
   * during its first `firstAnswerMs`.
   */
  dialMore(): void {
    if (this.#waiting.size === 0) return

    const suppliers = this.#deps.suppliers()
    const counts: SupplierCounts = {
      all: suppliers.length,
      withoutMisses: suppliers.filter(({ lacks }) => !lacks).length,
      useful: suppliers.filter(({ lacks, isSilent }) => !lacks && !isSilent).length,
    }

    for (const provider of this.#waiting.values()) {
      if (this.#hasEnough(counts) || this.#isClosed) return

      this.#waiting.delete(provider.peer)
      this.#dialing.set(provider.peer, this.#deps.clock.monotonicMs())
      void this.#dial(provider)
    }
  }

  close(): void {
    this.#isClosed = true
  }

  /** Three limits apply, each to its kind of supplier together with the dials that may add to them. */
  #hasEnough({ all, withoutMisses, useful }: SupplierCounts): boolean {
    // More suppliers that deliver would add no speed.
    if (useful + this.#recentDialCount() >= limits.fetchPeersMax) return true

    // Silent suppliers and slow dials are replaced by further dials, but only up to this limit.
    if (withoutMisses + this.#dialing.size >= exchangeLimits.fetchPeersTriedMax) return true

    // Suppliers that have only part of the content count only toward the overall limit.
    return all + this.#dialing.size >= exchangeLimits.suppliersMax
  }

  async #dial(provider: PeerInfo): Promise<void> {
    const { peer } = provider
    if (!this.#unreached.has(peer)) this.#unreached.set(peer, 'it has not answered yet')

    try {
      await this.#deps.connect(provider)
      this.#unreached.delete(peer)
      this.#dialing.delete(peer)
    } catch (error) {
      this.#dialing.delete(peer)
      if (this.#isClosed) return

      this.#deps.log.debug(`cannot fetch blocks from ${peer}: ${sentenceOf(error)}`)
      this.#unreached.set(peer, sentenceOf(error))

      // If more addresses were named during the dial, queue the provider again.
      const knownAddresses = this.#addresses.peek(peer) ?? []
      if (knownAddresses.length > provider.addresses.length) this.found(provider)
      else this.refuse(peer, sentenceOf(error))
    }

    this.#deps.onDialed()
  }

  /** Remembers the new addresses that there is room for, and returns all that are known. */
  #addAddresses(peer: PeerId, namedAddresses: readonly string[]): { addresses: string[]; hasNew: boolean } {
    const knownAddresses = this.#addresses.get(peer) ?? []
    const room = addressesMax - knownAddresses.length
    const newAddresses = namedAddresses.filter((address) => !knownAddresses.includes(address)).slice(0, room)

    const addresses = [...newAddresses, ...knownAddresses]
    this.#addresses.set(peer, addresses)
    return { addresses, hasNew: newAddresses.length > 0 }
  }

  #recentDialCount(): number {
    const nowMs = this.#deps.clock.monotonicMs()
    const recent = [...this.#dialing.values()].filter((sinceMs) => nowMs - sinceMs < exchangeLimits.firstAnswerMs)
    return recent.length
  }
}
