// Caches the folder's entries in the mount's process. The whole cache is dropped when the folder changes, and entries
// are requested from the peer again as needed.
import { withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { mountLimits } from './limits.ts'
import { nameOf, parentOf } from './paths.ts'
import type { Entry, PeerCalls } from './protocol.ts'

type Listing = ReadonlyMap<string, Entry>

// The weight is capped so that one huge listing fits in the cache together with the small listings of its parents.
const weightOf = ({ size }: Listing): number => Math.min(size + 1, 0.75 * mountLimits.entriesCached)
/** `entries` has single lookups in directories that are too large to list; null means that the path is absent. */
const emptyCache = (): { listings: Lru<string, Listing>; entries: Lru<string, Entry | null> } => ({
  listings: new Lru(mountLimits.entriesCached, weightOf),
  entries: new Lru(mountLimits.pageEntries),
})

export class EntryCache {
  readonly #peer: PeerCalls
  readonly #clock: Clock
  #cache = emptyCache()

  constructor({ peer, clock }: { peer: PeerCalls; clock: Clock }) {
    this.#peer = peer
    this.#clock = clock
  }

  /** Replaces the cache object, so that responses still in flight cannot add stale entries to the new one. */
  clear(): void {
    this.#cache = emptyCache()
  }

  /** Returns the entry only if its directory's listing is cached, as it is for each entry of `ls -l`. */
  listed(path: string): Entry | undefined {
    return this.#cache.listings.get(parentOf(path))?.get(nameOf(path))
  }

  async lookup(path: string): Promise<Entry | undefined> {
    const { listings, entries } = this.#cache
    const name = nameOf(path)

    const listing = listings.get(parentOf(path))
    const cached = listing?.get(name) ?? entries.get(path)
    if (cached !== undefined) return cached ?? undefined
    if (listing && !mayBeUnlisted(path)) return undefined

    const answer = await this.#ask(this.#peer.lookup(path))
    const found = new Map(answer.entries)
    if (answer.isAll) listings.set(parentOf(path), found)
    else entries.set(path, found.get(name) ?? null)
    return found.get(name)
  }

  async list(path: string): Promise<Listing> {
    const { listings } = this.#cache
    const cached = listings.get(path)
    if (cached) return cached

    const listing = new Map<string, Entry>()
    let cursor: number | undefined
    do {
      const page = await this.#ask(this.#peer.list({ path, cursor }))
      for (const [name, entry] of page.entries) listing.set(name, entry)
      cursor = page.cursor
    } while (cursor !== undefined)

    listings.set(path, listing)
    return listing
  }

  #ask<T>(answer: Promise<T>): Promise<T> {
    return withDeadline(this.#clock, mountLimits.answerMs, 'asking the peer', () => answer)
  }
}

/**
 * True for paths that can exist without being in a listing: the root and the history directory. The history has the
 * second name `.versions~` for folders with a `.versions` of their own.
 */
export const mayBeUnlisted = (path: string): boolean => path === '' || path === '.versions' || path === '.versions~'
