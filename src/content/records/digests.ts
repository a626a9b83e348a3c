// One hash per partition over the records that this peer stores as an owner, so that two peers can compare them without
// listing them. A partition's hash is the XOR of its records' hashes, so it can be updated incrementally and does not
// depend on order. The hashes are kept in memory and recomputed when the table is opened.
import { sha256 } from '../../core/block.ts'
import { recordLimits } from './limits.ts'

export const hashBytes = 16

export type Digest = Uint8Array

const nothing: Digest = new Uint8Array(hashBytes)
/** At index n, the hash of n empty partitions. Most of the small ranges in a comparison are empty. */
const emptyHashes: Digest[] = []

export class PartitionDigests {
  changes = 0
  readonly #partitions = new Map<number, Uint8Array>()
  readonly #counts = new Map<number, number>()
  /** Cached results of `over`. Any change clears them. */
  #known: WeakMap<readonly number[], Uint8Array> | undefined

  /** Updates the hash for a changed record. `from` is undefined for a new record, `to` for a deleted one. */
  replace(partition: number, key: string, from: Uint8Array | undefined, to: Uint8Array | undefined): void {
    this.#known = undefined
    this.changes++
    const hash = this.#partitions.get(partition) ?? new Uint8Array(hashBytes)
    for (const bytes of [from, to]) if (bytes) mix(hash, hashOfRecord(key, bytes))
    const count = (this.#counts.get(partition) ?? 0) + (to ? 1 : 0) - (from ? 1 : 0)
    if (count === 0) {
      this.#partitions.delete(partition)
      this.#counts.delete(partition)
    } else {
      this.#partitions.set(partition, hash)
      this.#counts.set(partition, count)
    }
  }

  /** The hash of a partition: all zeros if it holds nothing. */
  of(partition: number): Digest {
    return this.#partitions.get(partition)?.slice() ?? nothing
  }

  /** Partitions that hold anything, ascending. */
  held(): number[] {
    return [...this.#partitions.keys()].sort((a, b) => a - b)
  }

  holds(partition: number): boolean {
    return this.#partitions.has(partition)
  }

  get records(): number {
    let sum = 0
    for (const count of this.#counts.values()) sum += count
    return sum
  }

  /** One hash over many partitions, in the order given. */
  over(partitions: readonly number[]): Uint8Array {
    const known = this.#known?.get(partitions)
    if (known) return known
    const { length } = partitions
    if (length <= recordLimits.rangesMax && !partitions.some((partition) => this.holds(partition))) {
      emptyHashes[length] ??= sha256(new Uint8Array(length * hashBytes)).slice(0, hashBytes)
      return emptyHashes[length]
    }
    const joined = new Uint8Array(partitions.length * hashBytes)
    partitions.forEach((partition, index) => {
      const hash = this.#partitions.get(partition)
      if (hash) joined.set(hash, index * hashBytes)
    })
    const hash = sha256(joined).slice(0, hashBytes)
    this.#known ??= new WeakMap()
    this.#known.set(partitions, hash)
    return hash
  }
}

/** The hash of one record as a replica stores it. */
export function hashOfRecord(key: string, bytes: Uint8Array): Uint8Array {
  return sha256(Buffer.concat([Buffer.from(key), zero, bytes])).slice(0, hashBytes)
}

const zero = Uint8Array.of(0)

function mix(hash: Uint8Array, other: Uint8Array): void {
  for (let index = 0; index < hashBytes; index++) hash[index]! ^= other[index]!
}
