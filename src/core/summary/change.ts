// Computes what a write changes in a table's summary (summarized-table.ts): the difference to its tally, and the
// entries of its index of due rows.

import { sameBytes } from '../../base/bytes.ts'
import type { Table, TableOperation } from '../ports.ts'
import { dueRow, emptyValue } from './summary-rows.ts'
import { type Share, Tally } from './tally.ts'

/** Which rows are summarized, and what each adds to the tally and the index. */
interface RowRules {
  prefixes: readonly string[]
  partitionOf(row: string): number
  describe(row: string, value: Uint8Array): { shares: Share[]; dueMs?: number | undefined }
}

/** The effect of one write. */
export interface Change {
  difference: Tally
  index: TableOperation[]
  partitions: Set<number>
  /** The number of rows that it adds. */
  added: number
  /**
   * One summarized row that it changes; absent if it changes none. After a failed write, that row shows whether the
   * write was committed anyway.
   */
  witness?: { row: string; value: Uint8Array | undefined }
}

/** Adds a row to `tally` (`sign` 1) or subtracts it (-1). Returns the key of its index entry, if it has one. */
export function tallyRow(
  rules: RowRules,
  tally: Tally,
  row: string,
  value: Uint8Array | undefined,
  sign: 1 | -1,
): string | undefined {
  if (!value) return undefined

  const partition = rules.partitionOf(row)
  const { shares, dueMs } = rules.describe(row, value)
  for (const share of shares) tally.add(share, partition, sign)

  return dueMs === undefined ? undefined : dueRow(row, dueMs)
}

export function changeOf(rules: RowRules, table: Pick<Table, 'get'>, operations: readonly TableOperation[]): Change {
  const change: Change = { difference: new Tally(), index: [], partitions: new Set(), added: 0 }

  for (const [row, value] of finalValuesOf(operations)) {
    if (!rules.prefixes.some((prefix) => row.startsWith(prefix))) continue
    const before = table.get(row)
    if (isSame(before, value)) continue

    const oldEntry = tallyRow(rules, change.difference, row, before, -1)
    const newEntry = tallyRow(rules, change.difference, row, value, 1)
    if (oldEntry !== undefined && oldEntry !== newEntry) change.index.push({ delete: oldEntry })
    if (newEntry !== undefined) change.index.push({ put: newEntry, value: emptyValue })

    change.partitions.add(rules.partitionOf(row))
    if (before === undefined) change.added++
    if (value === undefined) change.added--
    change.witness = { row, value }
  }
  return change
}

/** The value of each row after the operations; undefined for a deletion. */
function finalValuesOf(operations: readonly TableOperation[]): Map<string, Uint8Array | undefined> {
  const values = new Map<string, Uint8Array | undefined>()
  for (const operation of operations) {
    if ('put' in operation) values.set(operation.put, operation.value)
    else values.set(operation.delete, undefined)
  }
  return values
}

export function isSame(a: Uint8Array | undefined, b: Uint8Array | undefined): boolean {
  return a && b ? sameBytes(a, b) : a === b
}
