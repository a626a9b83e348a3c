// A part of a table under a prefix, so that a second instance of a component can keep its rows beside those of the first.
// The prefix ends with a slash.
import type { Table } from './ports.ts'

export function prefixed(table: Table, prefix: string): Table {
  // '0' follows '/'.
  const end = `${prefix.slice(0, -1)}0`
  return {
    get: (key) => table.get(prefix + key),
    *range({ from = '', to, ...rest }) {
      for (const [key, value] of table.range({
        ...rest,
        from: prefix + from,
        to: to === undefined ? end : prefix + to,
      }))
        yield [key.slice(prefix.length), value]
    },
    write: (operations) =>
      table.write(
        operations.map((one) => ('put' in one ? { ...one, put: prefix + one.put } : { delete: prefix + one.delete })),
      ),
  }
}
