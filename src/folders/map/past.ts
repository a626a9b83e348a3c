// Determines the content of a name at an earlier time, and how reliable that answer is. Versions may have been thinned,
// purged or expired, and their times come from clocks that may have been wrong. Pure.
//
// A name's row has its current entries (`live`) and its earlier versions (`past`). Each was written at its `atMs`, and
// a *dot* identifies that write. A version ended at `untilMs`, and its `by` is the dot of the write that ended it.
// These dots give the true order of the writes, even where their times contradict it.

import { times } from '../../core/times.ts'
import { emptyRow, entriesAt, isSameContent, isSuspect, keyOfDot } from './entries.ts'
import { candidatesOf, type Shown } from './shown.ts'
import { mayBeThinned } from './thinning.ts'
import type { Entry, Row, Version } from './types.ts'

/**
 * Why an answer is uncertain. `thinned`: only a version from before the requested time is kept. `missing`: no suitable
 * version is kept. `clock`: a change has an impossible time.
 */
export type Gap = 'thinned' | 'missing' | 'clock'

export interface Past {
  /**
   * The entries at the requested time; empty if the name did not exist then. Undefined if the history has no answer:
   * the name must then stay as it is.
   */
  entries: readonly Entry[] | undefined
  gap?: Gap
}

export interface PastQuery {
  nowMs: number
  /** The state's expiry cutoff: versions that ended before this time have expired. */
  forgottenMs: number
  /** Versions that ended before this time may be gone. */
  completeSinceMs: number
  /** True if the user has asked for this particular file, so that even an uncertain version may replace its content. */
  isNamed: boolean
}

type EntriesByDot = ReadonlyMap<string, Entry>

/** The entries that a row had at the time `targetMs`. */
export function pastAt(row: Row, targetMs: number, query: PastQuery): Past {
  const isUnchangedSince = row.past.length === 0 && row.live.every((entry) => entry.atMs <= targetMs)
  if (isUnchangedSince) return { entries: row.live }

  const entriesByDot = new Map([...row.past, ...row.live].map((entry) => [keyOfDot(entry.dot), entry]))
  const current = currentEntriesAt(row, targetMs, entriesByDot)

  // If a version's end time is wrong, it may still have been current. That matters if it is newer than those found.
  const doubtful = row.past.find((version) => mayHaveLastedUntil(version, targetMs, entriesByDot, query))
  if (doubtful && current.every((entry) => entry.atMs < doubtful.atMs)) {
    // A guess must not replace an existing file, unless the user has asked for that file.
    const mayGuess = query.isNamed || row.live.length === 0
    return { entries: mayGuess ? [doubtful] : undefined, gap: 'clock' }
  }

  if (current.length === 0) return pastWithoutEntry(row, targetMs, query)

  const endsInFuture = current.some((entry) => isVersion(entry) && isFuture(entry.untilMs, query))
  return endsInFuture ? { entries: current, gap: 'clock' } : { entries: current }
}

/** The entries whose times include `targetMs`, without those that the order of the writes rules out. */
function currentEntriesAt(row: Row, targetMs: number, entriesByDot: EntriesByDot): Entry[] {
  const candidates = entriesAt(row, targetMs).filter((entry) => !wasReplacedAsOf(entry, targetMs, entriesByDot))
  if (candidates.length <= 1) return candidates

  // If B replaced A, both cannot have been current at once. B then has too early a time from a slow clock, so keep A.
  const backdated = new Set(candidates.flatMap((entry) => successorsOf(entry, entriesByDot)))
  return candidates.filter((entry) => !backdated.has(entry))
}

/** True if a successor of the entry was written at or before `targetMs`. Successors from a slow clock do not count. */
function wasReplacedAsOf(entry: Entry, targetMs: number, entriesByDot: EntriesByDot): boolean {
  const successors = successorsOf(entry, entriesByDot)
  return successors.some((successor) => !isBackdated(successor, entry) && successor.atMs <= targetMs)
}

/** True if a successor is dated clearly before the entry that it followed, which only a wrong clock can cause. */
function isBackdated(successor: Entry, predecessor: Entry): boolean {
  return successor.atMs < predecessor.atMs - times.folderClockSlackMs
}

/** True if a version may have been current at `targetMs`, whatever its end time says. */
function mayHaveLastedUntil(version: Version, targetMs: number, entriesByDot: EntriesByDot, query: PastQuery): boolean {
  if (version.atMs > targetMs) return false
  return hasUnreliableEnd(version, entriesByDot, query) && !wasReplacedAsOf(version, targetMs, entriesByDot)
}

/** True if a machine with a slow clock seems to have ended the version, so that its real end time is unknown. */
function hasUnreliableEnd(version: Version, entriesByDot: EntriesByDot, { forgottenMs }: PastQuery): boolean {
  if (!version.by) return false

  // An end time before the version's start or the expiry cutoff is raised to the later of the two when it is stored.
  const mayHaveBeenRaised = version.untilMs <= Math.max(version.atMs, forgottenMs)
  if (!mayHaveBeenRaised) return false

  // Only a successor with a plausible time can confirm the end time.
  const successor = entriesByDot.get(keyOfDot(version.by))
  return !successor || isBackdated(successor, version)
}

/** The answer if no kept entry was current at `targetMs`: either the name did not exist, or the history has a gap. */
function pastWithoutEntry(row: Row, targetMs: number, query: PastQuery): Past {
  // The last version that a known write had ended by then. Suspect versions are damaged content, which was never
  // current.
  const lastEnded = row.past.find((version) => version.untilMs <= targetMs && version.by && !isSuspect(version))

  // Thinning may have dropped the right version. The one before it is the best substitute.
  if (mayBeThinned(row.past, targetMs)) {
    return lastEnded ? { entries: [lastEnded], gap: 'thinned' } : { entries: undefined, gap: 'missing' }
  }

  // The right version may have expired.
  if (targetMs < query.completeSinceMs) return { entries: undefined, gap: 'missing' }

  // The history is complete, so the name had been deleted.
  if (lastEnded) return { entries: [] }

  // The right version may have been purged.
  if (row.purged.length > 0) return { entries: undefined, gap: 'missing' }

  // The name did not exist yet, unless a wrong clock has dated its writes in the future.
  const hasFutureWrite = [...row.past, ...row.live].some((entry) => isFuture(entry.atMs, query))
  if (!hasFutureWrite) return { entries: [] }

  // The times are useless. A deleted file gets its last content back, and an existing one stays as it is.
  const isDeleted = row.live.length === 0
  return { entries: isDeleted ? beforeLastChange(row) : undefined, gap: 'clock' }
}

function isFuture(timeMs: number, { nowMs }: PastQuery): boolean {
  return timeMs > nowMs + times.folderClockSlackMs
}

/**
 * The versions that the last change replaced or deleted; empty if they are no longer kept. The last change is found by
 * the order of writes, not by their times.
 */
export function beforeLastChange({ live, past }: Row): Version[] {
  const dotsOf = (entries: readonly Entry[]): Set<string> => new Set(entries.map(({ dot }) => keyOfDot(dot)))
  const current = dotsOf(live)
  const earlier = dotsOf(past)
  if (live.length > 0) return past.filter(({ by }) => by && current.has(keyOfDot(by)))

  // The last deletion is the latest write that ended a version without adding one.
  const deletion = past.find(({ by }) => by && !earlier.has(keyOfDot(by)))?.by
  return deletion ? past.filter(({ by }) => by && keyOfDot(by) === keyOfDot(deletion)) : []
}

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
  return candidatesOf(['', row])
}

/** The latest of the entries, if they were written at `atMs` or in the second before. Otherwise undefined. */
function writtenJustBefore(entries: readonly Entry[], atMs: number | undefined): Entry[] | undefined {
  const latestMs = Math.max(...entries.map((entry) => entry.atMs))
  const isJustBefore = atMs !== undefined && atMs >= latestMs && atMs - latestMs <= listedStepMs
  return isJustBefore ? entries.filter((entry) => entry.atMs === latestMs) : undefined
}

function isVersion(entry: Entry): entry is Version {
  return 'untilMs' in entry
}

/** The chain of entries that succeeded an entry, as far as they are kept. */
function successorsOf(entry: Entry, entriesByDot: EntriesByDot): Entry[] {
  const later = new Set<Entry>()
  let last: Entry | undefined = entry
  while (isVersion(last) && last.by) {
    last = entriesByDot.get(keyOfDot(last.by))
    if (!last || later.has(last)) break
    later.add(last)
  }
  return [...later]
}
