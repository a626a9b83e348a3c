// Limits the provider records that this peer stores as a DHT server, per providing peer and in total. The datastore
// (libp2p/datastore.ts) asks the quota before it stores a new record.
//
// Counting all stored records can take long, so the count advances in slices, in key order. A record that is added or
// deleted meanwhile changes the counts only if counting has passed its key. Otherwise counting will see the change.
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { rowAfter } from '../../../core/rows.ts'

export const providerRecordLimits = {
  /** Provider records stored for one peer, so that a single peer cannot fill our disk. */
  perPeerMax: 200_000,
  /** Provider records that this peer stores for all peers. At some 150 bytes each, that is about 150 MB of disk. */
  totalMax: 1_000_000,
  /** Multiplies both limits in a private network, where a hub indexes every root of every member. */
  privateFactor: 10,
  /** How many stored records a peer of a private network counts at its start. Each takes about 10 µs. */
  countedAtStart: 8_192,
} as const

/** The datastore keys of provider records start with one of these. In ascending order. */
export const providerRecordPrefixes = ['/dht/provider/', '/lan-dht/provider/']

/** Stands for the provider of a record whose key names none. */
export const unnamedProvider = 'anybody'

/** The provider named in a provider record's key, or `unnamedProvider`. Undefined for other keys. */
export function providerOf(key: string): string | undefined {
  // A key is `/dht/provider/CONTENT/PROVIDER`, or the same under `/lan-dht`. The last part may be missing.
  const match = /^\/(?:lan-)?dht\/provider\/[^/]+(?:\/([^/]+))?$/.exec(key)
  if (!match) return undefined

  return match[1] ?? unnamedProvider
}

export class ProviderRecordQuota {
  readonly #table: Table
  readonly #isPrivate: boolean
  readonly #countByProvider = new Map<string, number>()
  #total = 0
  /** The key at which counting continues. Undefined once all stored records are counted. */
  #firstUncounted: string | undefined = providerRecordPrefixes[0]

  constructor(table: Table, { isPrivate }: { isPrivate: boolean }) {
    this.#table = table
    this.#isPrivate = isPrivate
  }

  /** Counts the stored records. In a private network it counts only the first ones, and `admit` continues the count. */
  load(): void {
    this.#countMore(providerRecordLimits.countedAtStart)
    if (this.#isPrivate) return

    // Strangers must not get past the limits while the count is incomplete.
    while (this.#firstUncounted !== undefined) this.#countMore(providerRecordLimits.countedAtStart)
  }

  /** Counts a record that is about to be added. Throws if a limit is reached. */
  admit(key: string, provider: string): void {
    this.#countMore(limits.rowsPerSlice)

    if (!this.#hasRoomFor(provider))
      throw new Error(`no more records are taken from ${provider}: the limit on DHT provider records is reached`)

    if (this.#isCounted(key)) this.#adjustCount(provider, 1)
  }

  /** Frees the place of a stored record that is about to be deleted. */
  release(key: string, provider: string): void {
    if (this.#isCounted(key)) this.#adjustCount(provider, -1)
  }

  #hasRoomFor(provider: string): boolean {
    const { perPeerMax, totalMax, privateFactor } = providerRecordLimits
    const factor = this.#isPrivate ? privateFactor : 1
    const count = this.#countByProvider.get(provider) ?? 0

    return this.#total < factor * totalMax && count < factor * perPeerMax
  }

  /** Whether counting, which runs in key order, has passed this key. A later key is counted when it gets there. */
  #isCounted(key: string): boolean {
    return this.#firstUncounted === undefined || key < this.#firstUncounted
  }

  /** Continues the count with up to `limit` records per prefix. */
  #countMore(limit: number): void {
    for (const prefix of providerRecordPrefixes) {
      // Skip a prefix whose keys have all been counted.
      const to = `${prefix}\uffff`
      if (this.#firstUncounted === undefined || this.#firstUncounted > to) continue

      const from = this.#firstUncounted.startsWith(prefix) ? this.#firstUncounted : prefix
      const keys = Array.from(this.#table.range({ from, to, limit }), ([key]) => key)
      for (const key of keys) this.#adjustCount(providerOf(key) ?? unnamedProvider, 1)

      if (keys.length >= limit) {
        this.#firstUncounted = rowAfter(keys.at(-1)!)
        return
      }
    }

    this.#firstUncounted = undefined
  }

  #adjustCount(provider: string, by: 1 | -1): void {
    const count = (this.#countByProvider.get(provider) ?? 0) + by
    if (count > 0) this.#countByProvider.set(provider, count)
    else this.#countByProvider.delete(provider)

    this.#total += by
  }
}
