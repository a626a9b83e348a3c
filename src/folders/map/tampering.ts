// Checks the history of one name (its row in the map) against the state that a holder saw at the time. Any writer can
// purge versions, forge their times or claim to have seen them, but cannot change a state that a holder keeps. Pure.
//
// A holder is a member that keeps some of the folder's groups. A dot identifies one write, and a state's version vector
// says which dots it has seen.
import { contentKey, entriesAt, hasSeen, isSameDot } from './entries.ts'
import type { Entry, Row, State, Vector } from './types.ts'

/** What holders saw of a folder at a time. */
export interface Evidence {
  /** The states that holders saw: at least one, and several if concurrent writers had not merged yet. */
  states: readonly State[]
  /** Changes that claim an earlier time than this, and are not in these states, had not reached the cluster then. */
  completeMs: number
}

/** A row of the holder's state, with that state's version vector. */
export interface Witness {
  row: Row
  vector: Vector
  completeMs: number
}

/** The entries that were live at a time according to `row`, or according to the holder's row if the two contradict. */
export function verifiedEntriesAt(row: Row, atMs: number, { row: seen, vector, completeMs }: Witness): Entry[] {
  const claimed = entriesAt(row, atMs)
  const proven = entriesAt(seen, atMs)
  const onlyClaimed = claimed.filter((entry) => !proven.some((other) => isSameEntry(entry, other)))

  // A new conflict copy does not count as backdated: when it gets a row of its own, it keeps its original write's time.
  const isBackdated = (entry: Entry): boolean => entry.atMs < completeMs && !(entry.isCopy && proven.length === 0)
  // An entry that only the history has is forged if the holder had seen its write, or if its time is too early.
  if (onlyClaimed.some((entry) => hasSeen(vector, entry.dot) || isBackdated(entry))) return proven

  // An entry that only the holder has was erased from the history, unless it was ended after the holder's state.
  const hasEndedSince = (entry: Entry): boolean =>
    row.past.some((version) => isSameEntry(version, entry) && version.by && version.untilMs >= completeMs)
  const isLost = (entry: Entry): boolean => !claimed.some((other) => isSameEntry(entry, other)) && !hasEndedSince(entry)
  return onlyClaimed.length === 0 && proven.some(isLost) ? proven : claimed
}

function isSameEntry(a: Entry, b: Entry): boolean {
  return isSameDot(a.dot, b.dot) && contentKey(a.item) === contentKey(b.item)
}
