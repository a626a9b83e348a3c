// The records in this machine's table, for use while no peer runs or before the component is opened. In a large
// cluster, this machine stores only some of the records.
import { partitionOf } from '../../core/keyspace.ts'
import type { Table } from '../../core/ports.ts'
import { discardSummary } from '../../core/summary/summarized-table.ts'
import { decodeSet } from './encoding.ts'
import { hintRows, indexRow, keyOfIndexRow, kinds, partsOfHintRow, rowOf } from './rows.ts'
import type { Write } from './version.ts'

/** The local records whose keys begin with `prefix`, which must end with a slash. */
export function localRecords(table: Table, prefix: string): { key: string; siblings: Write[] }[] {
  // '0' is the character after the slash.
  const end = `${prefix.slice(0, -1)}0`
  const rows = [...table.range({ from: indexRow(prefix), to: indexRow(end) })]

  return rows.map(([row]) => localRecord(table, keyOfIndexRow(row)))
}

/** It has no siblings if this machine does not store the record. */
export function localRecord(table: Table, key: string): { key: string; siblings: Write[] } {
  const partition = partitionOf(key)
  const bytes = table.get(rowOf(kinds.owned, partition, key)) ?? table.get(rowOf(kinds.stoodIn, partition, key))
  const siblings = bytes ? decodeSet(key, bytes).siblings : []
  return { key, siblings: siblings.map(({ write }) => write) }
}

/** Deletes a record's rows without leaving a tombstone, as if this machine had never stored it. */
export async function deleteLocalRecords(table: Table, key: string): Promise<void> {
  const hints = Array.from(table.range(hintRows), ([row]) => row).filter((row) => partsOfHintRow(row).key === key)
  const ownKinds = [kinds.owned, kinds.stoodIn, kinds.past, kinds.removed]
  const own = ownKinds.map((kind) => rowOf(kind, partitionOf(key), key))

  const deletions = [...own, indexRow(key), ...hints].map((row) => ({ delete: row }))
  await table.write([...deletions, discardSummary])
}
