// Where the rows of private folders are in the table of all folders: each has a part of its own, with the same rows as the plain
// folders have together.
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'

const prefix = 'private/'

export function privateTable(folders: Table, id: string): Table {
  return prefixed(folders, `${prefix}${id}/`)
}

export function privateTables(folders: Table): Table[] {
  const tables: Table[] = []
  const all = prefixed(folders, prefix)
  // '0' follows '/'.
  for (let from = ''; ; ) {
    const [id] = Array.from(all.range({ from, limit: 1 }), ([key]) => key.split('/')[0]!)
    if (id === undefined) return tables
    tables.push(privateTable(folders, id))
    from = `${id}0`
  }
}
