// Decides what a recovery puts at one path, and edits that path's row. A *row* has the current (`live`) and earlier
// (`past`) entries of a path. Each entry has a *dot*, which identifies the write that made it. No I/O.
import { addEntry, contentKey, endEntries, hasSeen, isSameDot } from '../map/entries.ts'
import type { Dot, Entry, Row, State } from '../map/types.ts'
import type { Substitute } from './substitute-table.ts'

/** The best content that has arrived for a path. */
export interface BestContent {
  entries: readonly Entry[]
  /** True if `entries` is an earlier version, because the content of the newest one is missing. */
  isEarlier: boolean
}

/** What is known about one path. */
interface Situation {
  path: string
  /** The substitute that a previous recovery has recorded for the path, if any. */
  recorded: Substitute | undefined
  /** The merge of the states that the holders sent. */
  source: State
  /** The path's live entries in `source`. */
  newest: readonly Entry[]
  best: BestContent
  writing: { next: () => Dot; nowMs: number }
}

/** Gives a row the best content that has arrived. Returns the new row, and its substitute if it has one afterwards. */
export function substituteIn(row: Row, situation: Situation): { row: Row; substitute: Substitute | undefined } {
  const { path, recorded, source, newest, best, writing } = situation
  const { own: substituteDots = [], replaced: replacedDots = [] } = recorded ?? {}
  const isSubstitute = (entry: Entry): boolean => substituteDots.some((dot) => isSameDot(dot, entry.dot))

  // If the user has changed or deleted the substitute, the file is theirs from now on, so forget the substitute.
  const hasUserChangedIt = substituteDots.length > 0 && !row.live.some(isSubstitute)
  if (hasUserChangedIt) return { row, substitute: undefined }

  // These holders may not know all writes to the file that this machine does, and must not undo them. Change nothing
  // then, and keep the record for a later recovery.
  const otherDots = dotsOf(row.live.filter((entry) => !isSubstitute(entry)))
  const isSourceUpToDate = [...replacedDots, ...otherDots].every((dot) => hasSeen(source.vector, dot))
  if (!isSourceUpToDate) return { row, substitute: recorded }

  const newRow = withContents(row, best.entries, writing)
  if (!best.isEarlier) return { row: newRow, substitute: undefined }

  const standIns = newRow.live.filter((entry) => best.entries.some((version) => isAlike(version, entry)))
  if (standIns.length === 0) return { row: newRow, substitute: undefined }
  return { row: newRow, substitute: { path, own: dotsOf(standIns), replaced: dotsOf(newest) } }
}

const dotsOf = (entries: readonly Entry[]): Dot[] => entries.map(({ dot }) => dot)

const isAlike = (a: Entry, b: Entry): boolean => contentKey(a.item) === contentKey(b.item)

/** Makes the live entries of a row have the contents of `wanted`. `next` supplies a new dot for each write. */
function withContents(row: Row, wanted: readonly Entry[], { next, nowMs }: { next: () => Dot; nowMs: number }): Row {
  const missingEntries = wanted.filter((entry) => !row.live.some((live) => isAlike(live, entry)))
  const isUnwanted = (live: Entry): boolean => !wanted.some((entry) => isAlike(entry, live))
  if (missingEntries.length === 0 && !row.live.some(isUnwanted)) return row

  // One write both ends the unwanted entries and adds the first new one.
  const first = next()
  let changed = endEntries(row, isUnwanted, first, nowMs)
  for (const [at, { item, isCopy }] of missingEntries.entries()) {
    const dot = at === 0 ? first : next()
    changed = addEntry(changed, { dot, item, atMs: nowMs, isCopy })
  }
  return changed
}
