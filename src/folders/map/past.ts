// What a name had at an earlier time, and whether its history really says so. Versions may have been thinned, purged or
// forgotten, and their times come from clocks that may have been wrong. Pure.

import { times } from '../../core/times.ts'
import { emptyRow, entriesAt, isSameContent, isSuspect, keyOfDot } from './entries.ts'
import { candidatesOf } from './shown.ts'
import { mayBeThinned } from './thinning.ts'
import type { Entry, Row, Version } from './types.ts'

/** `thinned`: only an earlier version is kept. `missing`: none is. `clock`: a change has an impossible time. */
export type Gap = 'thinned' | 'missing' | 'clock'

export interface Past {
  /** Undefined if the history does not say: the name must then stay as it is. */
  entries: readonly Entry[] | undefined
  gap?: Gap
}

export interface Asking {
  nowMs: number
  /** That of the state. */
  forgottenMs: number
  /** Versions that ended before this time may be gone. */
  completeSinceMs: number
  /** The user has named this very file, so a likely version may replace the present one. */
  isNamed: boolean
}

export function pastAt(row: Row, atMs: number, asking: Asking): Past {
  if (row.past.length === 0 && row.live.every((entry) => entry.atMs <= atMs)) return { entries: row.live }
  const successors = new Map([...row.past, ...row.live].map((entry) => [keyOfDot(entry.dot), entry]))
  const standsAt = (entry: Entry): boolean =>
    !laterOf(entry, successors).some(
      (later) => later.atMs >= entry.atMs - times.folderClockSlackMs && later.atMs <= atMs,
    )
  const undated = row.past.find((one) => one.atMs <= atMs && endsTooEarly(one, successors, asking) && standsAt(one))
  const standing = entriesAt(row, atMs).filter(standsAt)
  // A later write of a clock that was behind claims to have been there before the versions that it replaced.
  const isBackdated = (entry: Entry): boolean => standing.some((other) => laterOf(other, successors).includes(entry))
  const dated = standing.length > 1 ? standing.filter((entry) => !isBackdated(entry)) : standing
  if (undated && dated.every((entry) => entry.atMs < undated.atMs))
    return { entries: asking.isNamed || row.live.length === 0 ? [undated] : undefined, gap: 'clock' }
  const isFuture = (ms: number): boolean => ms > asking.nowMs + times.folderClockSlackMs
  if (dated.some((entry) => isVersion(entry) && isFuture(entry.untilMs))) return { entries: dated, gap: 'clock' }
  if (dated.length > 0) return { entries: dated }
  const earlier = row.past.find((one) => one.untilMs <= atMs && one.by && !isSuspect(one))
  if (mayBeThinned(row.past, atMs))
    return earlier ? { entries: [earlier], gap: 'thinned' } : { entries: undefined, gap: 'missing' }
  if (earlier && atMs >= asking.completeSinceMs) return { entries: [] }
  if (atMs < asking.completeSinceMs || row.purged.length > 0) return { entries: undefined, gap: 'missing' }
  const isUndated = [...row.past, ...row.live].some((entry) => isFuture(entry.atMs))
  if (!isUndated) return { entries: [] }
  return { entries: row.live.length === 0 ? beforeLastChange(row) : undefined, gap: 'clock' }
}

/** What the last change replaced or deleted, by the order of the writes and not by their times. Empty if that is not kept. */
export function beforeLastChange({ live, past }: Row): Version[] {
  const dotsOf = (entries: readonly Entry[]): Set<string> => new Set(entries.map(({ dot }) => keyOfDot(dot)))
  const [current, earlier] = [dotsOf(live), dotsOf(past)]
  if (live.length > 0) return past.filter(({ by }) => by && current.has(keyOfDot(by)))
  const deletion = past.find(({ by }) => by && !earlier.has(keyOfDot(by)))?.by
  return deletion ? past.filter(({ by }) => by && keyOfDot(by) === keyOfDot(deletion)) : []
}

/** Listings show times in seconds. */
const listedStepMs = 1_000

/**
 * Of contents that were in conflict, the one that a restore of that single file means: the version that was written at `atMs` or in
 * the second before, or else the one that had the file's name. An open conflict stays if the file has that content already.
 */
export function meantAmong(
  then: readonly Entry[],
  present: Row,
  { atMs, undo }: { atMs?: number | undefined; undo?: boolean | undefined },
): readonly Entry[] {
  const [first, second] = candidatesOf(['', { ...emptyRow, live: then }])
  const isPresent = ({ item }: Pick<Entry, 'item'>): boolean =>
    present.live.some((one) => isSameContent(one.item, item))
  if (!first || !second || first.item.type === 'folder') return then
  // If the file is as it was, its last change removed the conflict copy.
  if (undo) return isPresent(first) ? then : first.entries
  const latestMs = Math.max(...then.map((entry) => entry.atMs))
  const isByTime = atMs !== undefined && atMs >= latestMs && atMs - latestMs <= listedStepMs
  const meant = isByTime ? then.filter((entry) => entry.atMs === latestMs) : first.entries
  return then.every(isPresent) && meant.includes(first.entries[0]!) ? then : meant
}

function isVersion(entry: Entry): entry is Version {
  return 'untilMs' in entry
}

/** The writes that replaced an entry and each other, as far as they are kept. */
function laterOf(entry: Entry, successors: ReadonlyMap<string, Entry>): Entry[] {
  const later = new Set<Entry>()
  for (let last: Entry | undefined = entry; last && isVersion(last) && last.by; ) {
    last = successors.get(keyOfDot(last.by))
    if (!last || later.has(last)) break
    later.add(last)
  }
  return [...later]
}

/** True if the clock that ended it was behind the one that wrote it. The version then has the earliest possible end. */
function endsTooEarly(
  { atMs, untilMs, by }: Version,
  successors: ReadonlyMap<string, Entry>,
  { forgottenMs }: Asking,
): boolean {
  if (!by || untilMs > Math.max(atMs, forgottenMs)) return false
  const next = successors.get(keyOfDot(by))
  return !next || next.atMs < atMs - times.folderClockSlackMs
}
