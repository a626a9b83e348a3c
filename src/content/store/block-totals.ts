// The catalog's running totals: how many blocks and bytes the store has, by kind and by disk. They are kept in memory,
// and the catalog writes them to its `meta` table with each change.

import type { Entry } from './entry.ts'
import { diskTags, homeTag, tagOf } from './file-ids.ts'
import type { OrderedMap } from './ordered-map.ts'

export interface Counts {
  blocks: number
  inlineBytes: number
  fileBytes: number
  referencedBytes: number
  /** The part of the bytes above that is held for the cluster. */
  heldBytes: number
  /** The running total of bytes that were lost while held for the cluster. */
  lostBytes: number
  /** Bytes stored since the last collection, plus those that survived it only because of a lease. */
  uncollectedBytes: number
  /** Bytes that only a grace period (grace.ts) kept at the last collection, plus those that have entered one since. */
  graceBytes: number
  /** The running total of new blocks and recorded locations. It never falls, so it shows whether any was added. */
  additions: number
}

export interface Totals {
  counts: Counts
  /** The total size of the blocks on each added disk, by the disk's tag. */
  diskBytes: Map<string, number>
}

const counterByKind = {
  inline: 'inlineBytes',
  file: 'fileBytes',
  cloned: 'fileBytes',
  reference: 'referencedBytes',
} as const
const countNames = [
  'blocks',
  'inlineBytes',
  'fileBytes',
  'referencedBytes',
  'heldBytes',
  'lostBytes',
  'uncollectedBytes',
  'graceBytes',
  'additions',
] as const
const diskPrefix = 'disk:'

function countsOf(count: (name: keyof Counts) => number): Counts {
  return Object.fromEntries(countNames.map((name) => [name, count(name)])) as Record<keyof Counts, number>
}

export class BlockTotals {
  readonly counts: Counts
  readonly #diskBytes = new Map<string, number>()

  constructor(meta: OrderedMap<number, string>) {
    this.counts = countsOf((name) => meta.get(name) ?? 0)

    for (const tag of diskTags) {
      const bytes = meta.get(diskPrefix + tag)
      if (bytes) this.#diskBytes.set(tag, bytes)
    }
  }

  /** The bytes of the blocks in the files of a disk. The home directory's disk has all that no added disk has. */
  bytesOn(tag: string): number {
    if (tag !== homeTag) return this.#diskBytes.get(tag) ?? 0
    return this.#diskBytes.values().reduce((rest, bytes) => rest - bytes, this.counts.fileBytes)
  }

  /** Counts a block that is added (`by` is 1) or removed (-1). */
  count(entry: Entry, by: 1 | -1): void {
    this.counts.blocks += by
    this.counts[counterByKind[entry.kind]] += by * entry.sizeBytes

    const tag = 'fileId' in entry ? tagOf(entry.fileId) : homeTag
    if (tag !== homeTag) this.#diskBytes.set(tag, this.bytesOn(tag) + by * entry.sizeBytes)
  }

  /** Adds the totals of the disks to the rows for the `meta` table. */
  addDiskRows(rows: Record<string, number>): void {
    for (const [tag, bytes] of this.#diskBytes) rows[diskPrefix + tag] = bytes
  }

  copy(): Totals {
    return { counts: { ...this.counts }, diskBytes: new Map(this.#diskBytes) }
  }

  changesSince(before: Totals): Totals {
    const counts = countsOf((name) => this.counts[name] - before.counts[name])
    const diskBytes = new Map<string, number>()
    for (const [tag, bytes] of this.#diskBytes) diskBytes.set(tag, bytes - (before.diskBytes.get(tag) ?? 0))
    return { counts, diskBytes }
  }

  subtract(changes: Totals): void {
    for (const name of countNames) this.counts[name] -= changes.counts[name]
    for (const [tag, bytes] of changes.diskBytes) this.#diskBytes.set(tag, this.bytesOn(tag) - bytes)
  }
}
