// The keys under which summarized-table.ts stores a table's summary, in the same table:
//
//   summary/head-1          the *head*, which exists once the summary is complete
//   summary/part/NUMBER     a *part*: an encoded tally. The sum of all parts is the whole tally.
//   summary/due/TIME/ROW    an *entry* of the index, without a value

/** Exists while the summary is stored, and has the wall time of the last recount. */
export const headRow = 'summary/head-1'
export const partPrefix = 'summary/part/'
export const duePrefix = 'summary/due/'
/** Twelve hex digits sort by value, and last for 8,900 years. */
const hexLength = 12
export const toSortableHex = (value: number): string =>
  Math.min(Math.max(0, Math.floor(value)), 16 ** hexLength - 1)
    .toString(16)
    .padStart(hexLength, '0')
export const dueRow = (row: string, dueMs: number): string => `${duePrefix}${toSortableHex(dueMs)}/${row}`
export const rowOfDue = (entry: string): string => entry.slice(duePrefix.length + hexLength + 1)
export const partRow = (number: number): string => partPrefix + toSortableHex(number)
export const numberOfPart = (row: string): number => Number.parseInt(row.slice(partPrefix.length), 16)
export const emptyValue = new Uint8Array(0)

export const timeOfDue = (entry: string): number =>
  Number.parseInt(entry.slice(duePrefix.length, duePrefix.length + hexLength), 16)
