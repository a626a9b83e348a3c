// The table operations with which replica.ts stores and deletes a record. A key has a row as an owner's copy, as a
// stand-in's copy, or both. It also has an index row, and an owner's copy has rows for its history and its removal.
import { encode } from '@ipld/dag-cbor'
import type { Clock } from '../../base/clock.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { addPast } from './history.ts'
import { indexRow, kinds, rowOf } from './rows.ts'
import { isRemoved, type SiblingSet } from './version.ts'

interface WriteDeps {
  table: Table
  clock: Clock
  /** No history is kept of the records below this prefix. */
  withoutHistory: string | undefined
}

/** A key's encoded sets in the table. It can have both: a copy as an owner, and one as a stand-in. */
export interface Rows {
  owned: Uint8Array | undefined
  stoodIn: Uint8Array | undefined
}

/** A new value of a record, and whether it is stored as an owner's or a stand-in's copy. */
export interface Update {
  readonly key: string
  readonly partition: number
  readonly before: SiblingSet
  readonly set: SiblingSet
  /** The encoding of `set`. */
  readonly bytes: Uint8Array
  readonly asOwner: boolean
}

const emptyValue = new Uint8Array(0)

export function storeOperations(deps: WriteDeps, update: Update, rows: Rows): TableOperation[] {
  const { key, partition, bytes, asOwner } = update
  const kind = asOwner ? kinds.owned : kinds.stoodIn
  const isNewKey = !rows.owned && !rows.stoodIn

  const operations: TableOperation[] = [{ put: rowOf(kind, partition, key), value: bytes }]
  if (isNewKey) operations.push({ put: indexRow(key), value: emptyValue })
  if (asOwner) operations.push(...sideRows(deps, update))
  return operations
}

/** Updates an owned record's auxiliary rows: its history, and the time of its removal. */
function sideRows(deps: WriteDeps, { key, partition, before, set }: Update): TableOperation[] {
  const { table, clock, withoutHistory } = deps
  const operations: TableOperation[] = []

  const current = new Set(set.siblings.map(({ write }) => write.id))
  const replaced = before.siblings.map(({ write }) => write).filter(({ id }) => !current.has(id))
  const keepsHistory = withoutHistory === undefined || !key.startsWith(withoutHistory)
  if (replaced.length > 0 && keepsHistory) {
    const row = rowOf(kinds.past, partition, key)
    operations.push({ put: row, value: addPast(table.get(row), replaced) })
  }

  const wasRemoved = before.siblings.length > 0 && isRemoved(before)
  const removedRow = rowOf(kinds.removed, partition, key)
  if (isRemoved(set)) operations.push({ put: removedRow, value: encode(Math.max(0, clock.nowMs())) })
  else if (wasRemoved) operations.push({ delete: removedRow })

  return operations
}

/** True if a change is stored as an owner's copy, and false if as a stand-in's. */
export function storesAsOwner(rows: Rows, { wasOwner, hasHints }: { wasOwner: boolean; hasHints: boolean }): boolean {
  // This peer was an owner when the change was queued. That counts even if the ring has changed since.
  if (wasOwner) return true

  if (hasHints || rows.stoodIn) return false

  // This peer is not an owner, and no hint would ever deliver a stand-in's copy. So store the record as an owner's
  // copy, which the hand-off sends to the real owners.
  return true
}

/** Deletes an owner's copy with its auxiliary rows. */
export function deletionsOfOwned(partition: number, key: string): TableOperation[] {
  return [kinds.owned, kinds.past, kinds.removed].map((kind) => ({ delete: rowOf(kind, partition, key) }))
}
