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

/** A row's name is `replicaPrefix` or `ownPrefix`, followed by the pin's key. */
export const keyOfRow = (rowName: string): string => rowName.slice(rowName.indexOf('/') + 1)

export function mayReplicaBeDormant({ pin, isHeld }: Pick<ReplicaRow, 'pin' | 'isHeld'>): boolean {
  if (!isHeld || !mayBeDormant(pin)) return false

  // A large copy stays in memory, so that it can be divided into groups. The exception is a pin in a series: one of
  // several successive pins that share their holders.
  const isSmall = pin.sizeBytes <= pinLimits.dormantBytesMax
  const isInSeries = pin.series !== undefined
  return isSmall || isInSeries
}

export function mayOwnBeDormant(pin: Pin): boolean {
  return isKeptHere(pin) && mayReplicaBeDormant({ pin, isHeld: true })
}

function isKeptHere({ pinRequests }: Pin): boolean {
  return pinRequests.some(({ offload }) => !offload)
}

/** What a row adds to the summary's counts and digests (`shares`), and when to load it into memory (`dueMs`). */
function describe(rowName: string, bytes: Uint8Array): RowFacts {
  const key = keyOfRow(rowName)
  if (rowName.startsWith(ownPrefix)) return describeOwn(key, decodePin(bytes))

  const replica = decodeReplicaRow(bytes)
  return { shares: sharesOfReplica(key, replica), dueMs: dueMsOfReplica(replica) }
}

function describeOwn(key: string, pin: Pin): RowFacts {
  const shares = isKeptHere(pin) ? [{ kind: copyKinds.own, digest: ownDigest(key) }] : []
  return { shares, dueMs: mayOwnBeDormant(pin) ? undefined : atStartMs }
}

function sharesOfReplica(key: string, { pin, isHeld }: ReplicaRow): RowFacts['shares'] {
  if (!isHeld) return []

  const { sizeBytes } = pin
  if (isWanted(pin)) return [{ kind: copyKinds.held, digest: replicaDigest(key, pin), sizeBytes }]
  return [{ kind: copyKinds.removed, sizeBytes }]
}

/** When to load a replica into memory. `atStartMs` means when the peer starts, and undefined means never. */
function dueMsOfReplica(replica: ReplicaRow): number | undefined {
  if (!mayReplicaBeDormant(replica)) return atStartMs
  if (isWanted(replica.pin)) return undefined

  // Load it when it leaves the trash. That time must not be mistaken for `atStartMs`.
  const trashEndMs = endOf(replica.pin) ?? 0
  return Math.max(trashEndMs, atStartMs + 1)
}

export const copyRules: SummaryRules = {
  subject: 'copies',
  prefixes: [replicaPrefix + pinPrefix, ownPrefix + pinPrefix],
  partitionOf: (rowName) => partitionOf(keyOfRow(rowName)),
  describe,
}

/** The keys of all ungrouped pins with a replica or an own copy, each once, in sorted slices. */
export function* keysWithCopies(table: Table): Generator<string[]> {
  const keysFrom = (rowPrefix: string, firstKey: string): string[] => {
    const { to } = rowsBelow(rowPrefix + pinPrefix)
    const rows = table.range({ from: rowPrefix + firstKey, to, limit: limits.rowsPerSlice })
    return Array.from(rows, ([rowName]) => keyOfRow(rowName))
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
