// Decides whether another state lacks a write because it has ended it, or because it never had it. A write is
// identified by its dot: its writer and number. A state can claim to have seen a write that it never had if a machine
// has reused a dot, because it was resumed from a virtual machine's snapshot, or its disk was rolled back while it ran
// an older potluck. Pure.
import { mapLimits } from './limits.ts'
import type { Entry, Row } from './types.ts'

/**
 * True if `row` provably never had the entry: its history is complete and lacks it. `isSame` compares dot and content.
 * Absence proves nothing for a write from before `keptSinceMs`, or where versions may have been thinned or purged.
 */
export function neverHad(row: Row, entry: Entry, keptSinceMs: number, isSame: (other: Entry) => boolean): boolean {
  const isComplete = row.purged.length === 0 && row.past.length < mapLimits.versionsLast && entry.atMs >= keptSinceMs
  return isComplete && !row.past.some(isSame)
}
