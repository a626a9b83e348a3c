// Ranges of table rows, and a way to read a large one in slices, so that other work can run in between.
import { limits } from './limits.ts'
import type { Table } from './ports.ts'

/** The range of a table's rows that start with a prefix. */
export const rowsBelow = (prefix: string): { from: string; to: string } => ({
  from: prefix,
  to: prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1),
})

/** The first key that sorts after `row`. Keys have no control characters, so a space is the lowest character. */
export const rowAfter = (row: string): string => `${row} `

/** Each slice is read when it is requested, so no transaction stays open while the caller waits. */
export function* slicesOf(
  table: Pick<Table, 'range'>,
  { from, to }: { from: string; to: string },
): Generator<[row: string, value: Uint8Array][]> {
  let start = from
  for (;;) {
    const slice = [...table.range({ from: start, to, limit: limits.rowsPerSlice })]
    if (slice.length === 0) return

    start = rowAfter(slice.at(-1)![0])
    yield slice
  }
}
