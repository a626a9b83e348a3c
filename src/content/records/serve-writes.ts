// Answers the requests that store or drop records on this peer. serve.ts has checked the sender and its ring.
// A *stand-in* stores a record for the owners that the sender could not reach, which a request lists as `missing`.
import { sameBytes } from '../../base/bytes.ts'
import { partitionOf } from '../../core/keyspace.ts'
import { hashOfRecord } from './digests.ts'
import { RecordsError } from './errors.ts'
import type { Answer, Carried, KeyHash, Request } from './messages.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import type { Registers } from './strict/registers.ts'

export interface ServeWritesDeps {
  rings: Rings
  replica: Replica
  registers: Registers
}

// Throws if this peer is leaving, which may have begun after it was chosen as a stand-in.
export function requireStay({ rings }: ServeWritesDeps): void {
  if (rings.stays) return

  const sentence = 'this peer is leaving the cluster and accepts no more records for other members'
  throw new RecordsError('RING_CHANGED', sentence, { retryable: true })
}

// Stores the records that this peer owns or stands in for. A former owner stores nothing new, even if it still holds
// the partition. It is sent the request only to make sure that it knows that the ring has changed.
export async function putHere(
  deps: ServeWritesDeps,
  { records, missing, tells: reportsMerged, known: onlyKnownKeys }: Request & { type: 'put' },
  copies: number,
): Promise<Answer> {
  const { replica, rings } = deps

  const isAskedAsStandIn = missing.length > 0

  // Also act as an owner if the sender's `copies` setting makes this peer one, because the sender then counts this
  // answer as a stored copy.
  const isOwned = records.map(([key]) => rings.isOwner(partitionOf(key)) || rings.isOwnerWith(partitionOf(key), copies))

  // Resolves to the merged set if the sender wants it and it differs from the one sent, and otherwise to null.
  const keep = async ([key, set]: Carried, at: number): Promise<Uint8Array | null> => {
    if (!isOwned[at]) {
      if (!isAskedAsStandIn) return null
      requireStay(deps)
    }
    if (onlyKnownKeys && !replica.bytesOf(key)) return null

    const { bytes } = await replica.merge(key, set, missing)
    return reportsMerged && !sameBytes(bytes, set) ? bytes : null
  }

  const mergedSets = await Promise.all(records.map(keep))
  return { type: 'kept', news: mergedSets, isOwner: isOwned.every(Boolean) }
}

export async function dropHere({ replica, registers }: ServeWritesDeps, keys: readonly KeyHash[]): Promise<Answer> {
  // Keep the tombstone of a key whose register has a value, which may be the one that the tombstone removed.
  const droppable = keys.filter(([key]) => !registers.hasValue(key))
  const dropIfUnchanged = ([key, hash]: KeyHash) =>
    replica.drop(key, (bytes) => sameBytes(hashOfRecord(key, bytes), hash))

  const dropped = await Promise.all(droppable.map(dropIfUnchanged))
  return { type: 'done', isDone: dropped.every(Boolean) }
}
