// Merges the sources of one search for providers (find.ts) into a single queue. It drops duplicates, limits how many
// providers each source may add, and logs a source that fails.
import type { CID } from 'multiformats/cid'
import { sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { limits } from '../../core/limits.ts'
import type { FoundVia, PeerId, PeerInfo, Provider } from '../../core/peer.ts'
import type { Searching } from '../../core/ports.ts'

export class SearchResults {
  /** Providers that have not been yielded yet. */
  readonly queue: Provider[] = []
  openSources = 0
  hasFound = false
  #changed = Promise.withResolvers<void>()
  readonly #log: Log
  readonly #cid: CID
  readonly #signal: AbortSignal
  readonly #skips: Searching['skips']
  readonly #isNew: (provider: Provider) => boolean

  constructor({ self, log }: { self: PeerId; log: Log }, cid: CID, signal: AbortSignal, skips: Searching['skips']) {
    this.#log = log
    this.#cid = cid
    this.#signal = signal
    this.#skips = skips
    this.#isNew = newProviderFilter(self)
  }

  /** Resolves when a provider arrives or a source ends, and stays resolved until `resetChanged`. */
  get changed(): Promise<void> {
    return this.#changed.promise
  }

  resetChanged(): void {
    this.#changed = Promise.withResolvers()
  }

  wake(): void {
    this.#changed.resolve()
  }

  /** Queues the new providers of one source, which is started once `after` resolves. Never rejects. */
  async collect(via: FoundVia, source: () => AsyncIterable<PeerInfo>, after?: Promise<void>): Promise<void> {
    const countMax = via === 'ring' ? limits.membersMax : limits.providersMax
    const peers = new Set<PeerId>()
    this.openSources++

    try {
      if (after) await after
      for await (const { peer, addresses } of source()) {
        if (this.#signal.aborted || peers.size === countMax) break
        const provider: Provider = { peer, addresses: addresses.slice(0, limits.addressesPerPeerMax), via }
        if (this.#skips?.(peer) || !this.#isNew(provider)) continue

        peers.add(peer)
        this.queue.push(provider)
        this.hasFound = true
        this.wake()
      }
    } catch (error) {
      if (!this.#signal.aborted)
        this.#log.debug(`the search for providers of ${this.#cid} failed at the source '${via}': ${sentenceOf(error)}`)
    }

    this.openSources--
    this.wake()
  }
}

/**
 * A filter that passes each provider once per source, and again if it comes with further addresses: a router has a
 * record for each protocol of a provider.
 */
function newProviderFilter(self: PeerId): (provider: Provider) => boolean {
  // The addresses that have passed, by source and peer.
  const passed = new Map<string, Set<string>>()

  return ({ peer, addresses, via }) => {
    if (peer === self) return false

    const key = `${via} ${peer}`
    const earlier = passed.get(key)
    const all = new Set([...(earlier ?? []), ...addresses])
    const isNews = !earlier || (all.size > earlier.size && earlier.size < 2 * limits.addressesPerPeerMax)

    if (isNews) passed.set(key, all)
    return isNews
  }
}
