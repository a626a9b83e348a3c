// Where keys lie. The hash space is 0 .. 2^64-1 and a key's position in it is the first 8 bytes of its SHA-256; the space is
// cut into equal partitions, which are the unit of ownership, comparison and hand-off. Pure arithmetic, the same everywhere.
import { sha256Text } from './block.ts'
import { partitionCount } from './limits.ts'

/** First 8 bytes of SHA-256, as a number in 0 .. 2^64-1. A text is hashed as UTF-8. */
export function positionOf(key: Uint8Array | string): bigint {
  return BigInt(`0x${sha256Text(key, 'hex').slice(0, 16)}`)
}

/** Partitions of the last keys: every step of a read or a write asks for that of its key. */
const known = new Map<string, number>()
const knownMost = 1_024

/** The partition, 0 .. partitionCount-1, in which a key lies: the leading bits of its position. */
export function partitionOf(key: Uint8Array | string): number {
  if (typeof key !== 'string') return partitionHashed(key)
  let partition = known.get(key)
  if (partition === undefined) {
    partition = partitionHashed(key)
    if (known.size === knownMost) known.clear()
    known.set(key, partition)
  }
  return partition
}

function partitionHashed(key: Uint8Array | string): number {
  return Math.floor((Number.parseInt(sha256Text(key, 'hex').slice(0, 8), 16) / 2 ** 32) * partitionCount)
}
