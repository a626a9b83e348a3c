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
  isHeld: boolean
  /** The first version of potluck did not store it. */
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

/** A large copy stays in memory, so that it can be divided into groups. That does not apply to a pin in a series. */
export function mayReplicaBeDormant({ pin, isHeld }: Pick<ReplicaRow, 'pin' | 'isHeld'>): boolean {
  return isHeld && mayBeDormant(pin) && (pin.series !== undefined || pin.sizeBytes <= pinLimits.dormantBytesMax)
}

export function mayOwnBeDormant(pin: Pin): boolean {
  return isKeptHere(pin) && mayReplicaBeDormant({ pin, isHeld: true })
}

function isKeptHere({ pinRequests }: Pin): boolean {
  return pinRequests.some(({ offload }) => !offload)
}

/**
 * A row's contribution to the summary's counts and digests (`shares`), and the time at which it needs attention
 * (`dueMs`): at the start if it cannot be dormant, or else when it leaves the trash.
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

/** The keys of all ungrouped pins with a replica or an own copy, each once, in slices. */
export function* keysWithCopies(table: Table): Generator<string[]> {
  const keysFrom = (prefix: string, first: string): string[] => {
    const bounds = { ...rowsBelow(prefix + pinPrefix), from: prefix + first, limit: limits.rowsPerSlice }
    return Array.from(table.range(bounds), ([row]) => keyOfRow(row))
  }

  let first = pinPrefix
  while (true) {
    const both = new Set([...keysFrom(replicaPrefix, first), ...keysFrom(ownPrefix, first)])
    const keys = [...both].sort().slice(0, limits.rowsPerSlice)
    if (keys.length === 0) return

    first = rowAfter(keys.at(-1)!)
    yield keys
  }
}
