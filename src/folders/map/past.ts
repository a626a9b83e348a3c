// Determines the content of a name at an earlier time, and how reliable that answer is. Versions may have been thinned,
// purged or expired, and their times come from clocks that may have been wrong. Pure.
//
// A name's row has its current entries (`live`) and its earlier versions (`past`). Each was written at its `atMs`, and
// a *dot* identifies that write. A version ended at `untilMs`, and its `by` is the dot of the write that ended it.
// These dots give the true order of the writes, even where their times contradict it.

import { times } from '../../core/times.ts'
import { currentEntriesAt, isVersion, mayHaveLastedUntil } from './current-entries.ts'
import { isSuspect, keyOfDot } from './entries.ts'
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

/** The entries that a row had at the time `targetMs`. */
export function pastAt(row: Row, targetMs: number, query: PastQuery): Past {
  const isUnchangedSince = row.past.length === 0 && row.live.every((entry) => entry.atMs <= targetMs)
  if (isUnchangedSince) return { entries: row.live }

  const entriesByDot = new Map([...row.past, ...row.live].map((entry) => [keyOfDot(entry.dot), entry]))
  const current = currentEntriesAt(row, targetMs, entriesByDot)

  // If a version's end time is wrong, it may still have been current. That matters if it is newer than those found.
  const doubtful = row.past.find((version) => mayHaveLastedUntil(version, targetMs, entriesByDot, query.forgottenMs))
  const isDoubtfulNewest = doubtful !== undefined && current.every((entry) => entry.atMs < doubtful.atMs)
  if (isDoubtfulNewest) {
    // A guess must not replace an existing file, unless the user has asked for that file.
    const mayGuess = query.isNamed || row.live.length === 0
    return { entries: mayGuess ? [doubtful] : undefined, gap: 'clock' }
  }

  if (current.length === 0) return pastWithoutEntry(row, targetMs, query)

  const endsInFuture = current.some((entry) => isVersion(entry) && isFuture(entry.untilMs, query))
  return endsInFuture ? { entries: current, gap: 'clock' } : { entries: current }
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

  if (live.length > 0) {
    const currentWrites = dotsOf(live)
    return past.filter(({ by }) => by && currentWrites.has(keyOfDot(by)))
  }

  // A write that ended a version without adding one was a deletion. `past` lists the most recently ended first.
  const addingWrites = dotsOf(past)
  const lastDeleted = past.find(({ by }) => by && !addingWrites.has(keyOfDot(by)))
  if (!lastDeleted?.by) return []

  const lastDeletion = keyOfDot(lastDeleted.by)
  return past.filter(({ by }) => by && keyOfDot(by) === lastDeletion)
}
