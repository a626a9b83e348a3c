// Locates the rows of private folders in the table of all folders. Each private folder has its own key prefix, with the
// same layout below it that the plain folders share.
import type { Table } from '../../core/ports.ts'
import { prefixed } from '../../core/prefixed.ts'

const prefix = 'private/'

export function privateTable(folders: Table, id: string): Table {
  return prefixed(folders, `${prefix}${id}/`)
}

export function privateTables(folders: Table): Table[] {
  const tables: Table[] = []
  const all = prefixed(folders, prefix)

  let from = ''
  for (;;) {
    const [id] = Array.from(all.range({ from, limit: 1 }), ([key]) => key.split('/')[0]!)
    if (id === undefined) return tables
    tables.push(privateTable(folders, id))

    // '0' is the character after '/', so seeking to the ID followed by '0' skips all rows of that folder.
    from = `${id}0`
  }
}
