// The sorted entries of the directories that links show. Each picture's page needs its neighbors, so listings are
// cached by CID.
import type { CID } from 'multiformats/cid'
import { Lru } from '../../../base/lru.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { type Entry, listDirectory } from '../../../content/files/read/list.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isHiddenPath } from '../../../peer/ground/local-paths/hidden.ts'
import { gatewayLimits } from '../limits.ts'

export type Listed = Pick<Entry, 'name' | 'type' | 'sizeBytes'>

interface ListingOptions {
  /** Include hidden names. */
  hidden: boolean | undefined
  signal: AbortSignal
}

export class LinkListingCache {
  /** By CID and `hidden`. A listing weighs as much as it has entries. */
  readonly #listings = new Lru<string, Listed[] | 'too many'>(
    2 * gatewayLimits.linkEntriesSorted,
    ({ length }) => length + 1,
  )
  readonly #turns = new TurnsByKey<string>()

  /**
   * Undefined for a directory that is too large to sort. The cache does not check access, so the caller must already
   * have read the block of `cid`.
   */
  async sorted(content: BlockReader, cid: CID, options: ListingOptions): Promise<Listed[] | undefined> {
    const key = `${cid} ${options.hidden === true}`
    const found = await this.#turns.run(key, async () => {
      const listing = this.#listings.get(key) ?? (await sortedEntries(entriesIn(content, cid, options)))
      this.#listings.set(key, listing)
      return listing
    })
    return found === 'too many' ? undefined : found
  }
}

export async function* entriesIn(
  content: BlockReader,
  cid: CID,
  { hidden, signal }: ListingOptions,
): AsyncGenerator<Listed> {
  signal.throwIfAborted()

  for await (const { name, type, sizeBytes } of listDirectory(content, cid, { signal })) {
    if (!hidden && isHiddenPath(name)) continue

    // In a URL, `.` and `..` would point to a different directory.
    if (name !== '.' && name !== '..') yield { name, type, sizeBytes }
  }
}

async function sortedEntries(entries: AsyncIterable<Listed>): Promise<Listed[] | 'too many'> {
  const all: Listed[] = []
  for await (const entry of entries) {
    all.push(entry)
    if (all.length > gatewayLimits.linkEntriesSorted) return 'too many'
  }

  const { compare } = new Intl.Collator(undefined, { numeric: true })
  return all.sort((a, b) => compare(a.name, b.name))
}
