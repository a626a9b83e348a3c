// The table rows of the copies on this machine, and what their summary (../summary.ts) says about them. Pure, apart
// from reading the table. A copy is a *replica*, held for the cluster, or an *own* copy of what was pinned here. A
// *dormant* copy exists only as its row, and is not in memory.
import { decode, encode } from '@ipld/dag-cbor'
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import type { Table, TableOperation } from '../../../core/ports.ts'
import { rowAfter, rowsBelow } from '../../../core/rows.ts'
import type { RowFacts, SummaryRules } from '../../../core/summary/summarized-table.ts'
import { pinLimits } from '../limits.ts'
import { decodePin, encodePin, endOf, isWanted, ownPrefix, type Pin, pinPrefix, replicaPrefix } from '../pin.ts'
import { atStartMs, mayBeDormant, ownDigest, replicaDigest } from '../summary.ts'

export interface ReplicaRow {
  pin: Pin
  /** All its blocks are stored here. */
  isHeld: boolean
  /** It was complete at some time. Undefined in rows that the first version of potluck wrote. */
  wasHeld: boolean | undefined
}

/** `held` and `removed` count the complete replicas of ungrouped pins, by whether they are wanted. */
export const copyKinds = { held: 'held', removed: 'removed', own: 'own' }

export function replicaRowOf(key: string, { pin, isHeld, wasHeld }: ReplicaRow): TableOperation {
  return { put: replicaPrefix + key, value: encode([encodePin(pin), isHeld, wasHeld]) }
}

export function decodeReplicaRow(bytes: Uint8Array): ReplicaRow {
  const [encoded, isHeld, wasHeld] = decode<[Uint8Array, boolean, boolean | undefined]>(bytes)
  return { pin: decodePin(encoded), isHeld, wasHeld }
}

export function ownRowOf(key: string, pin: Pin | undefined): TableOperation {
  return pin ? { put: ownPrefix + key, value: encodePin(pin) } : { delete: ownPrefix + key }
}

export const keyOfRow = (row: string): string => row.slice(row.indexOf('/') + 1)

/**
 * A large copy stays in memory, so that it can be divided into groups. That does not apply to a pin in a series: one of
 * several successive pins that share their holders.
 */
export function mayReplicaBeDormant({ pin, isHeld }: Pick<ReplicaRow, 'pin' | 'isHeld'>): boolean {
  if (!isHeld || !mayBeDormant(pin)) return false
  return pin.series !== undefined || pin.sizeBytes <= pinLimits.dormantBytesMax
}

export function mayOwnBeDormant(pin: Pin): boolean {
  return isKeptHere(pin) && mayReplicaBeDormant({ pin, isHeld: true })
}

function isKeptHere({ pinRequests }: Pin): boolean {
  return pinRequests.some(({ offload }) => !offload)
}

/**
 * A row's contribution to the summary's counts and digests (`shares`), and when it must be loaded into memory
 * (`dueMs`). A row that cannot be dormant has the special time `atStartMs`, so it is loaded when the peer starts. A
 * dormant replica in the trash is due when it leaves the trash. Other rows are never due.
 */
function describe(row: string, bytes: Uint8Array): RowFacts {
  const key = keyOfRow(row)
  if (row.startsWith(ownPrefix)) return describeOwn(key, decodePin(bytes))
  return describeReplica(key, decodeReplicaRow(bytes))
}

function describeOwn(key: string, pin: Pin): RowFacts {
  const shares = isKeptHere(pin) ? [{ kind: copyKinds.own, digest: ownDigest(key) }] : []
  return { shares, dueMs: mayOwnBeDormant(pin) ? undefined : atStartMs }
}

function describeReplica(key: string, replica: ReplicaRow): RowFacts {
  const { pin, isHeld } = replica
  const { sizeBytes } = pin
  const loadAtMs = mayReplicaBeDormant(replica) ? undefined : atStartMs
  if (!isHeld) return { shares: [], dueMs: loadAtMs }

  if (isWanted(pin)) {
    const share = { kind: copyKinds.held, digest: replicaDigest(key, pin), sizeBytes }
    return { shares: [share], dueMs: loadAtMs }
  }

  // The end of the trash period must sort after `atStartMs`, which marks the rows to load at the start.
  const dueMs = loadAtMs ?? Math.max(endOf(pin) ?? 0, atStartMs + 1)
  return { shares: [{ kind: copyKinds.removed, sizeBytes }], dueMs }
}

export const copyRules: SummaryRules = {
  subject: 'copies',
  prefixes: [replicaPrefix + pinPrefix, ownPrefix + pinPrefix],
  partitionOf: (row) => partitionOf(keyOfRow(row)),
  describe,
}

/** The keys of all ungrouped pins with a replica or an own copy, each once, in sorted slices. */
export function* keysWithCopies(table: Table): Generator<string[]> {
  // A row's name is `replicaPrefix` or `ownPrefix`, followed by the pin's key, which starts with `pinPrefix`.
  const keysFrom = (rowPrefix: string, firstKey: string): string[] => {
    const { to } = rowsBelow(rowPrefix + pinPrefix)
    const rows = table.range({ from: rowPrefix + firstKey, to, limit: limits.rowsPerSlice })
    return Array.from(rows, ([row]) => keyOfRow(row))
  }

  let firstKey = pinPrefix
  while (true) {
    // Read a slice of each kind, and keep the lowest keys. The next round reads the others again.
    const both = new Set([...keysFrom(replicaPrefix, firstKey), ...keysFrom(ownPrefix, firstKey)])
    const keys = [...both].sort().slice(0, limits.rowsPerSlice)
    if (keys.length === 0) return

    firstKey = rowAfter(keys.at(-1)!)
    yield keys
  }
}
