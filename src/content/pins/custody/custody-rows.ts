// Where custody.ts keeps its state in the table: an entry for each root in custody, and the local history of each
// record that it observes.

import type { Table, TableOperation } from '../../../core/ports.ts'
import { rowAfter, rowsBelow } from '../../../core/rows.ts'
import { prefixOfSet } from '../pin.ts'
import { type CustodyEntry, entries, type Observed, observations } from './formats.ts'

/** The prefix of an entry's table key, which is also the name under which the store keeps its root. */
export const entryPrefix = 'custody/'
const observedPrefix = 'observed/'
export const nameOf = ({ key, root }: Pick<CustodyEntry, 'key' | 'root'>): string => `${entryPrefix}${key} ${root}`

export function readHistory(table: Table, key: string): Observed | undefined {
  const bytes = table.get(observedPrefix + key)
  return bytes && observations.decode(bytes)
}

export function keysWithHistory(
  table: Table,
  keyPrefix: string,
  { after, limit }: { after: string | undefined; limit: number | undefined },
): string[] {
  const { from, to } = rowsBelow(observedPrefix + keyPrefix)
  const start = after === undefined ? from : rowAfter(observedPrefix + after)
  const bounds = { from: start, to, ...(limit && { limit }) }
  return Array.from(table.range(bounds), ([row]) => row.slice(observedPrefix.length))
}

export function historyWrite(key: string, observed: Observed): TableOperation {
  return { put: observedPrefix + key, value: observations.encode(observed) }
}

export function historyDeletion(key: string): TableOperation {
  return { delete: observedPrefix + key }
}

export function readEntries(table: Table, of?: { key: string } | { set: string }): CustodyEntry[] {
  if (!of) return entriesBelow(table, '')
  if ('set' in of) return entriesBelow(table, prefixOfSet(of.set))

  return entriesBelow(table, `${of.key} `).filter(({ key }) => key === of.key)
}

function entriesBelow(table: Table, start: string): CustodyEntry[] {
  const rows = table.range(rowsBelow(entryPrefix + start))
  return Array.from(rows, ([, value]) => entries.decode(value))
}

export function entryWrite(entry: CustodyEntry): TableOperation {
  return { put: nameOf(entry), value: entries.encode(entry) }
}
