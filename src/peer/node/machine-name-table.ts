// Caches the names of machines in a local table, so that they are known while the owners of their records are offline.
// Each row is `name/PEER`, and has the name as its value.

import { toString as bytesToString } from 'uint8arrays/to-string'
import type { PeerId } from '../../core/peer.ts'
import type { Table, TableOperation } from '../../core/ports.ts'

const nameRow = 'name/'
/** The first key after all rows, since `0` follows `/` in ASCII. */
const afterNameRows = 'name0'

export function storedNames(table: Table): Map<PeerId, string> {
  const rows = table.range({ from: nameRow, to: afterNameRows })
  return new Map(Array.from(rows, ([row, name]) => [row.slice(nameRow.length) as PeerId, bytesToString(name)]))
}

/** The operations that make the table agree with `names`. */
export function changesToStore(table: Table, names: ReadonlyMap<PeerId, string>): TableOperation[] {
  const stored = storedNames(table)
  const changes: TableOperation[] = []

  for (const peer of stored.keys()) {
    if (!names.has(peer)) changes.push({ delete: nameRow + peer })
  }
  for (const [peer, name] of names) {
    if (stored.get(peer) !== name) changes.push({ put: nameRow + peer, value: Buffer.from(name) })
  }

  return changes
}
