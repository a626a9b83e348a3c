// Finds the peers that a fetch may ask. It starts with the hints (here, peers that the caller suggests) and the
// providers of the root, and repeats that search while the fetch needs more. These peers may have only part of the
// content: when all of them lack a block, that block is looked up too, and every running member becomes a candidate.

import type { CID } from 'multiformats/cid'
import { linkedController, withDeadline } from '../../base/abort.ts'
import { type Clock, sleep } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { logged, waitCancelled } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Dht, FindProviders, Searching } from '../../core/ports.ts'
import { exchangeLimits } from './limits.ts'
import type { Want, Wants } from './wants.ts'

export interface SearchContext {
  self: PeerId
  root: CID
  wants: Wants
  findProviders: FindProviders
  /** Given only in the open network, where the addresses in a provider record may be outdated. */
  findAddresses?: Dht['findAddresses']
  onPause?: Searching['onPause']
  members: () => readonly PeerInfo[]
  clock: Clock
  log: Log
  signal: AbortSignal
}

export interface DiscoveryDeps extends SearchContext {
  onFound: (peer: PeerInfo) => void
  /** A search for the root begins. */
  onSearch: () => void
  /** A search for the root has ended. */
  onSearched: () => void
  /** True if the search should be repeated. */
  needsMore: () => boolean
  /** Called before a repeated search. Returns the minimum time until the next one, in milliseconds. */
  onRepeat: () => number
}

const searchAgainFirstMs = 500
export const searchAgainMostMs = 5_000

export class Discovery {
  readonly #deps: DiscoveryDeps
  /** Peers that a hint or a search named, as opposed to members that are asked on the off chance. */
  readonly #providers = new Set<PeerId>()
  /**
   * The searches for single blocks. One that ends without locating its block stays here until the next search for the
   * root. It still counts toward `blockLookupsMax`, which limits the rate of lookups.
   */
  readonly #lookups = new Map<Want, { stop: AbortController; isOver: boolean }>()
  /** How many blocks have been picked for a lookup so far. It determines the next pick. */
  #pickCount = 0
  /** The providers whose addresses have been looked up. */
  readonly #relocated = new Set<PeerId>()
  #runningAddressLookups = 0
  readonly #endHeadStart = new AbortController()

  constructor(deps: DiscoveryDeps) {
    this.#deps = deps
  }

  isProvider(peer: PeerId): boolean {
    return this.#providers.has(peer)
  }

  /** Searches for the root's providers, and again with backoff whenever more are needed, until the signal aborts. */
  async run(hints: readonly PeerInfo[]): Promise<void> {
    const { clock, signal, onSearch, onSearched, needsMore, onRepeat } = this.#deps
    for (const hint of hints) this.#addProvider(hint)
    if (hints.some(({ peer }) => peer !== this.#deps.self)) await this.#waitForHints()

    let requestedPauseMs = 0
    let backoffMs = searchAgainFirstMs
    while (!signal.aborted) {
      onSearch()
      await this.#waitForSearch(this.#searchRoot())
      onSearched()

      // Pause at least once, and then for as long as the known providers are enough.
      const pauseMs = Math.max(backoffMs, requestedPauseMs)
      do {
        await sleep(clock, pauseMs, signal).catch(waitCancelled)
      } while (!signal.aborted && !needsMore())

      this.#forgetEndedLookups()
      requestedPauseMs = onRepeat()
      backoffMs = Math.min(backoffMs * 2, searchAgainMostMs)
    }
  }

  /** A router may search for as long as a fetch waits. Meanwhile, the other sources must be asked again. */
  async #waitForSearch(search: Promise<void>): Promise<void> {
    const { findAddresses, clock, signal } = this.#deps
    const isOpenNetwork = findAddresses !== undefined
    if (!isOpenNetwork) return await search

    await withDeadline(clock, exchangeLimits.searchOverlapMs, 'the search', () => search, { signal }).catch(
      waitCancelled,
    )
  }

  #forgetEndedLookups(): void {
    for (const [want, { isOver }] of this.#lookups) {
      if (isOver) this.#lookups.delete(want)
    }
  }

  /**
   * A search ends after `providersMax` providers, all of which may have left. So a repeated search in the open network
   * first skips the known providers. If that is not done, or finds nobody new, an ordinary search follows.
   */
  async #searchRoot(): Promise<void> {
    const { root, findAddresses, signal } = this.#deps
    const known = new Set(this.#providers)

    const isOpenNetwork = findAddresses !== undefined
    const mayBeMore = known.size >= limits.providersMax && known.size < exchangeLimits.providersTriedMax
    const skipsKnown = (peer: PeerId): boolean => known.has(peer)
    if (isOpenNetwork && mayBeMore) await this.#search(root, signal, skipsKnown)

    const foundNobodyNew = this.#providers.size === known.size
    if (foundNobodyNew) await this.#search(root, signal)
  }

  /** Looks up the current addresses of providers that could not be reached, once for each. */
  relocate(unreached: Iterable<PeerId>): void {
    const { findAddresses, log, signal } = this.#deps
    if (!findAddresses) return

    const lookUp = async (peer: PeerId): Promise<void> => {
      for await (const provider of findAddresses(peer, { signal })) this.#addProvider(provider)
    }

    for (const peer of unreached) {
      if (this.#runningAddressLookups === exchangeLimits.addressLookupsMax) return
      if (this.#relocated.has(peer)) continue

      this.#relocated.add(peer)
      this.#runningAddressLookups++
      void lookUp(peer)
        .catch(logged(log, 'look up the addresses of a provider', signal))
        .finally(() => this.#runningAddressLookups--)
    }
  }

  /** Gives the hinted peers a head start, and postpones the search further for as long as no block is wanted. */
  async #waitForHints(): Promise<void> {
    const { clock, wants, signal } = this.#deps
    const ended = AbortSignal.any([signal, this.#endHeadStart.signal])
    await sleep(clock, exchangeLimits.hintHeadStartMs, ended).catch(waitCancelled)
    while (!ended.aborted && wants.size === 0) await sleep(clock, searchAgainFirstMs, ended).catch(waitCancelled)
  }

  /** Ends the hinted peers' head start. Called when a peer fails or all suppliers lack a block. */
  hurry(): void {
    this.#endHeadStart.abort()
  }

  /**
   * Looks for peers that have the `lacked` blocks, which all current suppliers lack. Members become candidates, and a
   * few of the blocks are looked up. Also stops the lookups of blocks that have been located since.
   */
  widen(lacked: readonly Want[]): void {
    this.#stopNeedlessLookups()
    if (lacked.length === 0) return

    this.#proposeMembers(lacked)
    this.#lookUpSome(lacked)
  }

  #stopNeedlessLookups(): void {
    for (const [want, { stop }] of this.#lookups) {
      if (!this.#deps.wants.isLocated(want)) continue
      stop.abort(new Error('the block has been found'))
      this.#lookups.delete(want)
    }
  }

  #proposeMembers(lacked: readonly Want[]): void {
    const { self, wants, members, onFound } = this.#deps
    const isKnownToLackAll = wants.lacksAll(lacked)
    for (const member of members()) {
      if (member.peer !== self && !isKnownToLackAll(member.peer)) onFound(member)
    }
  }

  /** Picks one block for each free lookup, spread over the list. The root is left to `run`. */
  #lookUpSome(lacked: readonly Want[]): void {
    const freeLookups = exchangeLimits.blockLookupsMax - this.#lookups.size

    for (let picks = 0; picks < freeLookups; picks++) {
      const index = Math.floor(spreadFraction(this.#pickCount) * lacked.length)
      this.#pickCount++

      const want = lacked[index]!
      if (!this.#lookups.has(want) && !want.cid.equals(this.#deps.root)) void this.#lookUp(want)
    }
  }

  async #lookUp(want: Want): Promise<void> {
    const { controller, detach } = linkedController(this.#deps.signal)
    const lookup = { stop: controller, isOver: false }
    this.#lookups.set(want, lookup)

    await this.#search(want.cid, controller.signal)
    lookup.isOver = true
    detach()
  }

  async #search(cid: CID, signal: AbortSignal, skips?: Searching['skips']): Promise<void> {
    const { onPause } = this.#deps
    try {
      for await (const provider of this.#deps.findProviders(cid, { signal, skips, onPause }))
        this.#addProvider(provider)
    } catch (error) {
      if (!signal.aborted) this.#deps.log.debug(`the search for providers of ${cid} failed: ${sentenceOf(error)}`)
    }
  }

  #addProvider(provider: PeerInfo): void {
    if (provider.peer === this.#deps.self) return
    this.#providers.add(provider.peer)
    this.#deps.onFound(provider)
  }
}

/**
 * The fractional part of `index` times the golden ratio. Successive values cover [0, 1) evenly, so successive lookups
 * pick blocks that are far apart in the list.
 */
function spreadFraction(index: number): number {
  return (index * 0.618_033_988_75) % 1
}
