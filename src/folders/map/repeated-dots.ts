// Tells a write that another state has ended from one that it never had, although its vector covers the dot. That happens when a
// machine has repeated a dot: it was restored with its memory, or rolled back under an earlier release. Pure.
import { limits } from '../../core/limits.ts'
import type { Entry, Row } from './types.ts'

/**
 * True if `row` would have a version of the entry if it had ever had it, and has none. `isSame` compares dot and content.
 * Absence proves nothing for a write from before `keptSinceMs`, or where versions may have been thinned or purged.
 */
export function neverHad(row: Row, entry: Entry, keptSinceMs: number, isSame: (other: Entry) => boolean): boolean {
  const isComplete = row.purged.length === 0 && row.past.length < limits.folderVersionsLast && entry.atMs >= keptSinceMs
  return isComplete && !row.past.some(isSame)
}
