// Decides which entries of a name were current at some time, although their times may come from wrong clocks. Pure.
// Each version names the write that ended it (`by`), so the true order of the writes is known without any clock.
import { times } from '../../core/times.ts'
import { entriesAt, keyOfDot } from './entries.ts'
import type { Entry, Row, Version } from './types.ts'

/** All current entries and earlier versions of a name, by the ID (dot) of the write that made them. */
type EntriesByDot = ReadonlyMap<string, Entry>

/** The entries whose times include `targetMs`, without those that the order of the writes rules out. */
export function currentEntriesAt(row: Row, targetMs: number, entriesByDot: EntriesByDot): Entry[] {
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
export function mayHaveLastedUntil(
  version: Version,
  targetMs: number,
  entriesByDot: EntriesByDot,
  forgottenMs: number,
): boolean {
  if (version.atMs > targetMs) return false
  return hasUnreliableEnd(version, entriesByDot, forgottenMs) && !wasReplacedAsOf(version, targetMs, entriesByDot)
}

/** True if a machine with a slow clock seems to have ended the version, so that its real end time is unknown. */
function hasUnreliableEnd(version: Version, entriesByDot: EntriesByDot, forgottenMs: number): boolean {
  if (!version.by) return false

  // A stored end time is never before the version's start or the expiry cutoff (`forgottenMs`). If a slow clock ends
  // at 09:00 a version that was written at 10:00, the stored end is 10:00.
  const mayHaveBeenRaised = version.untilMs <= Math.max(version.atMs, forgottenMs)
  if (!mayHaveBeenRaised) return false

  // Only a successor with a plausible time can confirm the end time.
  const successor = entriesByDot.get(keyOfDot(version.by))
  return !successor || isBackdated(successor, version)
}

export function isVersion(entry: Entry): entry is Version {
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
