// Answers the requests that read this peer's records: one key, a listing, or the hashes of a partition. serve.ts has
// checked the sender and its ring.
import { partitionOf } from '../../core/keyspace.ts'
import type { PartitionCoverage } from './coverage.ts'
import type { IndexedTable } from './indexed-table.ts'
import { recordLimits } from './limits.ts'
import type { Answer, Carried, KeyHash, Request } from './messages.ts'
import { type Readiness, requireComplete } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'

export interface ServeReadsDeps {
  rings: Rings
  replica: Replica
  index: Pick<IndexedTable, 'isComplete' | 'find'>
  readiness: Readiness
  coverage: PartitionCoverage
  /** Functions to run before a listing, each with the prefix of the keys that it may write. */
  listingHooks: Map<() => Promise<unknown> | undefined, string>
}

export function getHere(deps: ServeReadsDeps, { key, strict, isSearch }: Request & { type: 'get' }): Answer {
  const { replica, rings, readiness, coverage } = deps
  if (strict) requireComplete(readiness)

  const partition = partitionOf(key)
  const isOwner = rings.isOwner(partition)
  const isHidden = !isOwner && hidesForeignCopy(deps, key, { isSearch })

  const set = isHidden ? null : (replica.bytesOf(key) ?? null)
  return { type: 'record', set, isOwner, isPartial: !coverage.has(partition), isNew: coverage.isNew }
}

/** Whether to hide the copy of a key that this peer does not own. An outdated copy could bring back a removed key. */
function hidesForeignCopy(
  { replica, readiness }: ServeReadsDeps,
  key: string,
  { isSearch }: { isSearch: boolean | undefined },
): boolean {
  if (readiness.wasAway) return true
  if (!isSearch) return false

  // A search also asks members that do not own the key. Show it only a copy that the owners may not have yet.
  const awaitsHandOff = replica.ownedBytesOf(key) !== undefined
  const awaitsDelivery = replica.hints.ownersOf(key) !== undefined
  return !awaitsHandOff && !awaitsDelivery
}

export async function listHere(deps: ServeReadsDeps, request: Request & { type: 'list' }): Promise<Answer> {
  const { replica, index, listingHooks } = deps
  const { prefix, after, limit, target, label } = request
  const hooks = [...listingHooks].filter(([, other]) => other.startsWith(prefix) || prefix.startsWith(other))
  if (hooks.length > 0) await Promise.allSettled(hooks.map(([prepare]) => prepare()))

  const fingerprint = target ?? label
  const usesIndex = fingerprint !== undefined && index.isComplete
  const cursor = after === '' ? undefined : after
  const keys = usesIndex ? index.find(fingerprint, { prefix, after }) : replica.keys(prefix, cursor)

  return recordsPage(deps, keys, (key) => replica.bytesOf(key), limit)
}

/** As many records as one message carries; at least one, whatever its size. */
export function recordsPage(
  { coverage, rings }: ServeReadsDeps,
  keys: Iterable<string>,
  bytesOf: (key: string) => Uint8Array | undefined,
  most: number = recordLimits.perMessage,
): Answer & { type: 'records' } {
  const state = { isNew: coverage.isNew, isReceiving: !coverage.isCurrent, epoch: rings.epoch }
  const countMax = Math.min(most, recordLimits.perMessage)
  const records: Carried[] = []
  let sizeBytes = 0

  for (const key of keys) {
    const bytes = bytesOf(key)
    if (!bytes) continue

    sizeBytes += bytes.byteLength + key.length
    const isFull = records.length >= countMax || sizeBytes > recordLimits.bytesPerMessage
    if (isFull && records.length > 0) return { type: 'records', records, more: true, ...state }
    records.push([key, bytes])
  }
  return { type: 'records', records, more: false, ...state }
}

export function keysHere(replica: Replica, { partition, after }: Request & { type: 'keys' }): Answer {
  const keys: KeyHash[] = []
  for (const hash of replica.hashesIn(partition, after)) {
    if (keys.length === recordLimits.hashesPerMessage) return { type: 'keys', keys, more: true }
    keys.push(hash)
  }
  return { type: 'keys', keys, more: false }
}
