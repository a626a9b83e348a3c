// The keys of this component's table rows. The part before the first slash is the kind of row. Partitions are four hex
// digits, so that the rows of a partition are adjacent. The record's key comes last, because it may contain anything
// but control characters.
import type { Table } from '../../core/ports.ts'

/** The kinds of rows that a record can have. */
export const kinds = {
  /** A record that this peer keeps as an owner. */
  owned: 'k',
  /** A record that this peer keeps as a stand-in. */
  stoodIn: 's',
  /** Writes that were replaced. */
  past: 'v',
  /** The time of removal, for a record whose siblings are all tombstones. */
  removed: 't',
  /** Left by the compare-and-set of 0.1.0. These rows are never read, and are deleted with their partition. */
  promise: 'a',
  /** This voter's consensus state for strict operations on the key. */
  register: 'r',
} as const

export type RowKind = (typeof kinds)[keyof typeof kinds]

export const storeRow = 'm/store'
export const countRow = 'm/count'
export const ringsRow = 'm/rings'
export const lastMetRow = 'm/presence'
export const completeRow = 'm/filled'
export const sealRow = 'm/indexed'
/** These are in the table that is cleared when the peer joins another cluster. */
export const layoutRow = 'records/layout'
export const coverageRow = 'records/coverage'
export const firstRecordsRow = 'records/first-received'
export const membersMetRow = 'records/members-met'

export function rowOf(kind: RowKind, partition: number, key: string): string {
  return `${kind}/${hex(partition)}/${key}`
}

/** The inverse of `rowOf`. */
export function partsOfRow(row: string): { partition: number; key: string } {
  // The row is `k/1a2b/KEY`: a letter, four hex digits, and the key.
  return { partition: Number.parseInt(row.slice(2, 6), 16), key: row.slice(7) }
}

/** All rows of a kind, or those of one partition. */
export function rowsOf(table: Table, kind: RowKind, partition?: number): Iterable<[string, Uint8Array]> {
  // '0' is the character after '/', so it is the upper bound for the prefix.
  if (partition === undefined) return table.range({ from: `${kind}/`, to: `${kind}0` })
  return table.range({ from: `${kind}/${hex(partition)}/`, to: `${kind}/${hex(partition)}0` })
}

/** The index that lists records in key order, across partitions. */
export const indexRow = (key: string) => `n/${key}`
export const indexEnd = 'n0'
export const keyOfIndexRow = (row: string) => row.slice(2)

/** The index that lists records by a fingerprint of their value (indexed-table.ts). */
export const fingerprintRow = (fingerprint: number, key: string): string => `x/${fingerprint.toString(16)}/${key}`

/** The row that counts how often this peer has handed a partition to other owners (see dots.ts). */
export const generationRow = (partition: number) => `g/${hex(partition)}`
export const generationRows = { from: 'g/', to: 'g0' }
export const partitionOfGenerationRow = (row: string) => Number.parseInt(row.slice(2), 16)

/** A hint: `owner` has missed a write of `key`. */
export const hintRow = (owner: string, key: string) => `h/${owner}/${key}`
export const hintRows = { from: 'h/', to: 'h0' }
export const partsOfHintRow = (row: string) => {
  const slash = row.indexOf('/', 2)
  return { owner: row.slice(2, slash), key: row.slice(slash + 1) }
}

function hex(partition: number): string {
  return partition.toString(16).padStart(4, '0')
}
