// Maps keys to the ring, which assigns keys to members. A key's position, 0 .. 2^64-1, is the first 8 bytes of its
// SHA-256. That range is divided into equal *partitions*: members own, compare and hand off whole partitions. All peers
// compute the same result.
import { sha256Text } from './block.ts'
import { partitionCount } from './limits.ts'

/** First 8 bytes of SHA-256, as a number in 0 .. 2^64-1. A text is hashed as UTF-8. */
export function positionOf(key: Uint8Array | string): bigint {
  return BigInt(`0x${sha256Text(key, 'hex').slice(0, 16)}`)
}

/** Caches the partitions of recent keys, since every step of a read or write needs the partition of its key. */
const partitionCache = new Map<string, number>()
const cacheSizeMax = 1_024

/** The partition of a key, 0 .. partitionCount-1: the leading bits of its position. */
export function partitionOf(key: Uint8Array | string): number {
  if (typeof key !== 'string') return computePartition(key)

  let partition = partitionCache.get(key)
  if (partition === undefined) {
    partition = computePartition(key)
    if (partitionCache.size === cacheSizeMax) partitionCache.clear()
    partitionCache.set(key, partition)
  }

  return partition
}

function computePartition(key: Uint8Array | string): number {
  const leadingBits = Number.parseInt(sha256Text(key, 'hex').slice(0, 8), 16)
  return Math.floor((leadingBits / 2 ** 32) * partitionCount)
}
