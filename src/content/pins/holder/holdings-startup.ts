// Reads what `Holdings` needs from its table at the start: the work that the last process left unfinished, and the keys
// of the copies to load into memory.
import { decode, encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import type { TableOperation } from '../../../core/ports.ts'
import { rowsBelow } from '../../../core/rows.ts'
import type { SummarizedTable } from '../../../core/summary/summarized-table.ts'
import {
  decodePin,
  encodePin,
  groupPrefix,
  ownPrefix,
  type Pin,
  pinKey,
  repinnedPrefix,
  replicaPrefix,
  unpinnedPrefix,
} from '../pin.ts'
import { atStartMs } from '../summary.ts'
import { keyOfRow } from './copy-rows.ts'

/**
 * A pin request that is being written. If the process ends meanwhile, the next one reads the record to learn whether it
 * arrived.
 */
export interface PendingRequest {
  readonly key: string
  readonly id: string
  /** The own copy before the request. */
  readonly before: Pin | undefined
  readonly hadRoot: boolean
}

/** Followed by a request's ID. The row exists while the request is being written to its record. */
export const pendingPrefix = 'pending/'

export function pendingRowOf({ key, id, before, hadRoot }: PendingRequest): TableOperation {
  const encodedBefore = before ? encodePin(before) : null
  return { put: pendingPrefix + id, value: encode([key, encodedBefore, hadRoot]) }
}

/** By ID, the requests that the last process was writing when it ended. */
export function readPendingRequests(rows: SummarizedTable): Map<string, PendingRequest> {
  const requests = new Map<string, PendingRequest>()
  for (const [id, bytes] of entriesBelow(rows, pendingPrefix)) {
    const [key, before, hadRoot] = decode(bytes) as [string, Uint8Array | null, boolean]
    requests.set(id, { key, id, before: before ? decodePin(before) : undefined, hadRoot })
  }
  return requests
}

/** By key, the CIDs that a command has pinned again while no peer ran. */
export function readRepinned(rows: SummarizedTable): Map<string, CID[]> {
  const cids = entriesBelow(rows, repinnedPrefix).map(([cid]) => CID.parse(cid))
  return Map.groupBy(cids, pinKey)
}

export function allKeys(rows: SummarizedTable): Set<string> {
  return new Set([...keysBelow(rows, replicaPrefix), ...keysBelow(rows, ownPrefix)])
}

/** The keys that need work or must always be in memory. The other copies may stay *dormant*: on disk only. */
export function keysNeededAtStart(rows: SummarizedTable, interrupted: Iterable<PendingRequest>): Set<string> {
  const keys = new Set([...keysBelow(rows, replicaPrefix + groupPrefix), ...keysBelow(rows, unpinnedPrefix)])
  for (const { key } of interrupted) keys.add(key)

  // The table's index of due times lists the rows that cannot be dormant first, under the time `atStartMs`.
  for (const { row, dueMs } of rows.due(atStartMs)) {
    if (dueMs > atStartMs) break
    keys.add(keyOfRow(row))
  }
  return keys
}

/** The rows that begin with a prefix, each without that prefix and with its value. */
function entriesBelow(rows: SummarizedTable, prefix: string): [string, Uint8Array][] {
  return Array.from(rows.range(rowsBelow(prefix)), ([row, bytes]) => [row.slice(prefix.length), bytes])
}

function keysBelow(rows: SummarizedTable, prefix: string): string[] {
  return Array.from(rows.range(rowsBelow(prefix)), ([row]) => keyOfRow(row))
}
