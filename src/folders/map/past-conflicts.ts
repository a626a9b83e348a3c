// Chooses the content to restore if a file was in conflict at the requested time. Pure.
import { emptyRow, isSameContent } from './entries.ts'
import { candidatesOf, type Shown } from './shown.ts'
import type { Entry, Row } from './types.ts'

/** Listings show times in seconds. */
const listedStepMs = 1_000

/**
 * Chooses what the restore of a single file brings back if its `pastEntries` were in conflict. Of conflicting contents,
 * the *winner* has the file's name, and the others are shown as conflict copies. Returning all of `pastEntries`
 * restores the conflict as it was.
 *
 * `atMs` is the time that the user asked for. With `undo`, the user asked to undo the file's last change instead.
 */
export function chooseAmongConflicts(
  pastEntries: readonly Entry[],
  present: Row,
  { atMs, undo }: { atMs?: number | undefined; undo?: boolean | undefined },
): readonly Entry[] {
  const [winner, runnerUp] = distinctContentsOf(pastEntries)
  if (!winner || !runnerUp || winner.item.type === 'folder') return pastEntries

  const isPresent = ({ item }: Pick<Entry, 'item'>): boolean =>
    present.live.some((entry) => isSameContent(entry.item, item))

  // If the file still has the winning content, its last change removed the conflict copy, so restore all entries.
  if (undo) return isPresent(winner) ? pastEntries : winner.entries

  // If the user gave the time that a listing shows for the latest entry, that entry is meant. Otherwise the winner is.
  const chosen = writtenJustBefore(pastEntries, atMs) ?? winner.entries

  // If the conflict still exists and the chosen content has the name already, keep the conflict copies too.
  const isStillInConflict = pastEntries.every(isPresent)
  const isWinnerChosen = chosen.includes(winner.entries[0]!)
  return isStillInConflict && isWinnerChosen ? pastEntries : chosen
}

/** Groups entries by their content, the winner first. The name of the row does not affect that order. */
function distinctContentsOf(entries: readonly Entry[]): Shown[] {
  const row = { ...emptyRow, live: entries }
  const anyName = ''
  return candidatesOf([anyName, row])
}

/** The latest of the entries, if they were written at `atMs` or in the second before. Otherwise undefined. */
function writtenJustBefore(entries: readonly Entry[], atMs: number | undefined): Entry[] | undefined {
  const latestMs = Math.max(...entries.map((entry) => entry.atMs))
  const isJustBefore = atMs !== undefined && atMs >= latestMs && atMs - latestMs <= listedStepMs
  return isJustBefore ? entries.filter((entry) => entry.atMs === latestMs) : undefined
}
