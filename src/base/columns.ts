// Formats a table as lines of text for a terminal. A heading is an ordinary row that the caller supplies.

/** Pads each column to its widest cell. The first two columns are left-aligned and the rest right-aligned. */
export function table(rows: string[][]): string[] {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)))
  const padded = (cell: string, column: number): string =>
    column < 2 ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!)

  return rows.map((row) => row.map(padded).join('  ').trimEnd())
}
