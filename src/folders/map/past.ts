// Determines the content of a name at an earlier time, and how reliable that answer is. Versions may have been thinned,
// purged or expired, and their times come from clocks that may have been wrong. Pure.
//
// A name's row has its current entries (`live`) and its earlier versions (`past`). A dot identifies the write of each,
// and a version's `by` is the dot of the write that ended it.

import { times } from '../../core/times.ts'
import { emptyRow, entriesAt, isSameContent, isSuspect, keyOfDot } from './entries.ts'
import { candidatesOf } from './shown.ts'
import { mayBeThinned } from './thinning.ts'
import type { Entry, Row, Version } from './types.ts'

/**
 * Why an answer is uncertain. `thinned`: only a version from before the requested time is kept. `missing`: no suitable
 * version is kept. `clock`: a change has an impossible time.
 */
export type Gap = 'thinned' | 'missing' | 'clock'

export interface Past {
  /** The entries at the requested time. Undefined if the history has no answer: the name must then stay as it is. */
  entries: readonly Entry[] | undefined
  gap?: Gap
}

export interface PastQuery {
  nowMs: number
  /** The state's `forgottenMs`. */
  forgottenMs: number
  /** Versions that ended before this time may be gone. */
  completeSinceMs: number
  /** True if the user has asked for this particular file, so that even an uncertain version may replace its content. */
  isNamed: boolean
}

/** The entries that a row had at `atMs`. */
export function pastAt(row: Row, atMs: number, query: PastQuery): Past {
  if (row.past.length === 0 && row.live.every((entry) => entry.atMs <= atMs)) return { entries: row.live }

  const entriesByDot = new Map([...row.past, ...row.live].map((entry) => [keyOfDot(entry.dot), entry]))
  const current = currentEntriesAt(row, atMs, entriesByDot)

  // A newer version whose end time is unreliable may have been the current one.
  const unreliable = row.past.find(
    (old) => old.atMs <= atMs && endsTooEarly(old, entriesByDot, query) && !wasReplacedBy(old, atMs, entriesByDot),
  )
  if (unreliable && current.every((entry) => entry.atMs < unreliable.atMs)) {
    const mayGuess = query.isNamed || row.live.length === 0
    return { entries: mayGuess ? [unreliable] : undefined, gap: 'clock' }
  }

  if (current.length === 0) return pastWithoutEntry(row, atMs, query)
  const endsInFuture = current.some((entry) => isVersion(entry) && isFuture(entry.untilMs, query))
  return endsInFuture ? { entries: current, gap: 'clock' } : { entries: current }
}

/** The entries whose times include `atMs`, without those that the order of the writes rules out. */
function currentEntriesAt(row: Row, atMs: number, entriesByDot: ReadonlyMap<string, Entry>): Entry[] {
  const candidates = entriesAt(row, atMs).filter((entry) => !wasReplacedBy(entry, atMs, entriesByDot))
  if (candidates.length <= 1) return candidates

  // Drop an entry if a version that it replaced was still current then. A clock that was behind has dated it too early.
  const backdated = new Set(candidates.flatMap((entry) => successorsOf(entry, entriesByDot)))
  return candidates.filter((entry) => !backdated.has(entry))
}

/** True if an entry had been replaced by the time `atMs`: a successor has a plausible time that is not after it. */
function wasReplacedBy(entry: Entry, atMs: number, entriesByDot: ReadonlyMap<string, Entry>): boolean {
  const earliestPlausibleMs = entry.atMs - times.folderClockSlackMs
  return successorsOf(entry, entriesByDot).some((later) => later.atMs >= earliestPlausibleMs && later.atMs <= atMs)
}

/** The answer if no kept entry was current at `atMs`: either the name did not exist, or the history has a gap. */
function pastWithoutEntry(row: Row, atMs: number, query: PastQuery): Past {
  const earlier = row.past.find((old) => old.untilMs <= atMs && old.by && !isSuspect(old))
  if (mayBeThinned(row.past, atMs))
    return earlier ? { entries: [earlier], gap: 'thinned' } : { entries: undefined, gap: 'missing' }

  // The name had been deleted, and the history since then is complete.
  if (earlier && atMs >= query.completeSinceMs) return { entries: [] }
  if (atMs < query.completeSinceMs || row.purged.length > 0) return { entries: undefined, gap: 'missing' }

  // The name did not exist yet, unless a wrong clock has dated its writes in the future.
  const isUndated = [...row.past, ...row.live].some((entry) => isFuture(entry.atMs, query))
  if (!isUndated) return { entries: [] }
  return { entries: row.live.length === 0 ? beforeLastChange(row) : undefined, gap: 'clock' }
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
 * Chooses what the restore of a single file brings back if its entries at that time (`then`) were in conflict. That is
 * the latest of them if it was written at `atMs` or in the second before, and otherwise the one that had the file's
 * name. If the conflict still exists and the chosen content already has the name, all entries are kept.
 */
export function chooseAmongConflicts(
  then: readonly Entry[],
  present: Row,
  { atMs, undo }: { atMs?: number | undefined; undo?: boolean | undefined },
): readonly Entry[] {
  const [first, second] = candidatesOf(['', { ...emptyRow, live: then }])
  if (!first || !second || first.item.type === 'folder') return then

  const isPresent = ({ item }: Pick<Entry, 'item'>): boolean =>
    present.live.some((entry) => isSameContent(entry.item, item))

  // If the file still has the winning content, its last change removed the conflict copy, so restore all entries.
  if (undo) return isPresent(first) ? then : first.entries

  const chosen = writtenJustBefore(then, atMs) ?? first.entries
  const isAlreadyShown = then.every(isPresent) && chosen.includes(first.entries[0]!)
  return isAlreadyShown ? then : chosen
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
function successorsOf(entry: Entry, entriesByDot: ReadonlyMap<string, Entry>): Entry[] {
  const later = new Set<Entry>()
  let last: Entry | undefined = entry
  while (isVersion(last) && last.by) {
    last = entriesByDot.get(keyOfDot(last.by))
    if (!last || later.has(last)) break
    later.add(last)
  }
  return [...later]
}

/**
 * True if a version's end time is unreliable, because the machine that ended it had a clock behind that version's
 * start. The end time was then raised to the start time, or to the expiry cutoff.
 */
function endsTooEarly(
  { atMs, untilMs, by }: Version,
  entriesByDot: ReadonlyMap<string, Entry>,
  { forgottenMs }: PastQuery,
): boolean {
  if (!by || untilMs > Math.max(atMs, forgottenMs)) return false
  const next = entriesByDot.get(keyOfDot(by))
  return !next || next.atMs < atMs - times.folderClockSlackMs
}
