// A part of a table under a prefix, so that a second instance of a component can keep its rows beside those of the
// first. The prefix ends with a slash.
import type { Table, TableOperation, TransactionalTable } from './ports.ts'

export function prefixed(table: TransactionalTable, prefix: string): TransactionalTable
export function prefixed(table: Table, prefix: string): Table
export function prefixed(table: Table, prefix: string): TransactionalTable {
  // The exclusive end of the keys with this prefix: '0' is the character after '/'.
  const end = `${prefix.slice(0, -1)}0`
  const withPrefix = (operation: TableOperation): TableOperation =>
    'put' in operation ? { ...operation, put: prefix + operation.put } : { delete: prefix + operation.delete }

  return {
    get: (key) => table.get(prefix + key),
    *range({ from = '', to, ...rest }) {
      const bounds = { ...rest, from: prefix + from, to: to === undefined ? end : prefix + to }
      for (const [key, value] of table.range(bounds)) yield [key.slice(prefix.length), value]
    },
    write: (operations, options) => table.write(operations.map(withPrefix), options),
    prepare: (operations) => (table as TransactionalTable).prepare(operations.map(withPrefix)),
  }
}
