// One hash per partition over the records that this peer stores as an owner, so that two peers can compare them without
// listing them. A partition's hash is the XOR of its records' hashes, so it does not depend on their order. The hashes
// are kept in the summary of the records' table (`Tally`). Another component can add its own `RecordFacts` to that
// summary, as pins do.
import { sha256 } from '../../core/block.ts'
import type { RowFacts, SummaryRules } from '../../core/summary/summarized-table.ts'
import { digestBytes, digestOf, type Tally } from '../../core/summary/tally.ts'
import { decodeSet } from './encoding.ts'
import { recordLimits } from './limits.ts'
import { kinds, partsOfRow } from './rows.ts'
import type { RecordFacts } from './types.ts'

export const hashBytes = digestBytes

export type Digest = Uint8Array

const kind = 'record'
/** At index n, the hash of n empty partitions. Most of the small ranges in a comparison are empty. */
const emptyHashes: Digest[] = []

export function summaryRules(facts: RecordFacts | undefined): SummaryRules {
  const describe = (row: string, bytes: Uint8Array): RowFacts => {
    const { key } = partsOfRow(row)
    const share = { kind, digest: hashOfRecord(key, bytes) }
    if (!facts || !key.startsWith(facts.prefix)) return { shares: [share] }

    const siblings = decodeSet(key, bytes).siblings.map(({ write }) => write)
    const { shares, dueMs } = facts.of({ key, siblings })
    return { shares: [share, ...shares], dueMs }
  }

  return {
    subject: 'records',
    prefixes: [`${kinds.owned}/`],
    partitionOf: (row) => partsOfRow(row).partition,
    describe,
  }
}

export class PartitionDigests {
  readonly #tally: Tally
  /** Cached results of `over`, which hold until the next change. */
  #cache = { changes: -1, hashes: new WeakMap<readonly number[], Uint8Array>() }

  constructor(tally: Tally) {
    this.#tally = tally
  }

  get changes(): number {
    return this.#tally.changes
  }

  /** The hash of a partition: all zeros if it holds nothing. */
  of(partition: number): Digest {
    return new Uint8Array(this.#tally.digestsOf([kind], [partition]))
  }

  /** Partitions that hold anything, ascending. */
  held(): number[] {
    const ascending = Uint16Array.from(this.#tally.partitionsOf(kind)).sort()
    return Array.from(ascending)
  }

  holds(partition: number): boolean {
    return this.#tally.countOf(kind, partition) > 0
  }

  get records(): number {
    return this.#tally.totalOf(kind).count
  }

  /** One hash over many partitions, in the order given. */
  over(partitions: readonly number[]): Uint8Array {
    if (this.#cache.changes !== this.changes) this.#cache = { changes: this.changes, hashes: new WeakMap() }
    const cached = this.#cache.hashes.get(partitions)
    if (cached) return cached

    const { length } = partitions
    if (length <= recordLimits.rangesMax && !partitions.some((partition) => this.holds(partition))) {
      emptyHashes[length] ??= sha256(new Uint8Array(length * hashBytes)).slice(0, hashBytes)
      return emptyHashes[length]
    }

    const hash = sha256(this.#tally.digestsOf([kind], partitions)).slice(0, hashBytes)
    this.#cache.hashes.set(partitions, hash)
    return hash
  }
}

const zero = Uint8Array.of(0)

/** The hash of one record as a replica stores it. */
export function hashOfRecord(key: string, bytes: Uint8Array): Uint8Array {
  return digestOf(Buffer.concat([Buffer.from(key), zero, bytes]))
}
