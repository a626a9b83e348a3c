// Counts the items, files and bytes below a directory of the map. Pure.
import { candidatesOf } from './shown.ts'
import type { Directory, NamedRow } from './types.ts'

/** `odd` counts the directory's conflict copies that have no row of their own. */
export type Totals = Pick<Directory, 'items' | 'files' | 'bytes' | 'odd'>
export const noTotals: Totals = { items: 0, files: 0, bytes: 0, odd: 0 }

export function withRows(totals: Totals, rows: readonly NamedRow[]): Totals {
  return addTotals(totals, rows, 1)
}

export function withoutRows(totals: Totals, rows: readonly NamedRow[]): Totals {
  return addTotals(totals, rows, -1)
}

function addTotals(totals: Totals, rows: readonly NamedRow[], sign: 1 | -1): Totals {
  let { items, files, bytes, odd } = totals
  for (const row of rows) {
    // Each distinct content of a row is one item. All but the first are conflict copies without a row.
    for (const [index, { item, below }] of candidatesOf(row).entries()) {
      const ownFiles = item.type === 'folder' ? 0 : 1
      const ownBytes = item.type === 'folder' ? 0 : item.sizeBytes

      items += sign * (1 + (below?.items ?? 0))
      files += sign * (ownFiles + (below?.files ?? 0))
      bytes += sign * (ownBytes + (below?.bytes ?? 0))
      // Cap the sum: other machines may claim any size, and a number that is not a safe integer could not be decoded.
      bytes = Math.min(bytes, Number.MAX_SAFE_INTEGER)
      if (index > 0) odd += sign
    }
  }
  return { items, files, bytes, odd }
}
