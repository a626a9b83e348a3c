// Distinguishes bit rot from edits. A write changes the ctime, unless it goes through a memory map to a page that is
// already dirty. Any other content change without a new ctime is suspect: the new content becomes a version that is not
// current, and the file is held.
//
// A held file is neither shared nor overwritten until the user decides. In an indexed stat, `changedMs` is the ctime,
// or one of the two marks below, which make the next scan read the file.

import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { Edit, Item } from '../../types.ts'
import { hasSameBytes, isSameContent, isSameStat } from '../decide.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { Inspector } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { IndexChange, IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isSameObject, type Origin } from '../moves/local/renames.ts'
import type { Read } from '../scan/reading.ts'

/** The mark for a file that shows no sign of a write. Different content will be suspect. */
const unverifiedMs = -1
/** The mark for a file that may have been written. Different content will count as an edit. */
const maybeWrittenMs = 0

/** A stat that makes the next scan read the file, although there is no sign of a write. */
export function unverified(stat: FileStat): FileStat {
  return withMark(stat, unverifiedMs)
}

/** The stat of a file that may have been written since, which makes the next scan read it. */
export function maybeWritten(stat: FileStat): FileStat {
  return { ...stat, changedMs: maybeWrittenMs, changedBeforeMarkMs: stat.changedMs }
}

/** Replaces the ctime with one of the two marks. */
function withMark(stat: FileStat, mark: number): FileStat {
  // If the birth time is unknown, keep the old ctime in its place: the file was created no later than that.
  const knownCtimeMs = stat.changedMs > 0 ? stat.changedMs : undefined
  const changedBeforeMarkMs = knownCtimeMs ?? stat.changedBeforeMarkMs
  return { ...stat, changedMs: mark, changedBeforeMarkMs, bornMs: stat.bornMs ?? knownCtimeMs }
}

/** Like `unverified`, but if `diskStat` shows a possible write, different content will count as an edit. Pure. */
export function toBeRead(stat: FileStat, diskStat: FileStat | Error | undefined): FileStat {
  if (stat.changedMs === unverifiedMs) return unverified(stat)

  const mayBeWritten = stat.changedMs === maybeWrittenMs || diskStat instanceof Error || !isSameStat(stat, diskStat)
  return mayBeWritten ? withMark(stat, maybeWrittenMs) : unverified(stat)
}

/**
 * True if a path still had its inspected stat `after` it was read. Otherwise the content may be of another moment than
 * the stat, and the two together would look like bit rot. Pure.
 */
export function wasReadAsInspected(
  { diskStat, volume }: Pick<Inspected, 'diskStat' | 'volume'>,
  after: FileStat | Error | undefined,
): boolean {
  if (!diskStat || !after || after instanceof Error || !hasSameBytes(diskStat, after)) return false

  // The ctime also shows that the file has left and returned. But reading a placeholder downloads it, which changes it.
  const comparesCtime = hasUsableCtime(volume) && !diskStat.isPlaceholder
  return !comparesCtime || diskStat.changedMs === after.changedMs
}

/** The paths of those files that a program may go on writing to without a trace in their times. */
export async function mayChangeUnseen(
  inspector: Inspector,
  inspected: readonly Inspected[],
  nowMs: number,
): Promise<Set<string>> {
  const justChanged: string[] = []
  const possiblyOpen: Inspected[] = []
  for (const file of inspected) {
    const { path, entry, diskStat, volume } = file
    if (diskStat?.kind !== 'file' || !hasUsableCtime(volume)) continue

    // Listing open files is slow, so skip old, unindexed files. Their pages are clean, so a write would update the
    // time.
    const ageMs = Math.abs(nowMs - diskStat.mtimeMs)
    if (ageMs < diskLimits.justChangedMs) justChanged.push(path)
    else if (entry || ageMs < diskLimits.writtenBackMs) possiblyOpen.push(file)
  }

  const inUse = possiblyOpen.length > 0 ? await inspector.inUse(possiblyOpen) : []
  return new Set([...justChanged, ...inUse])
}

/** The files among `read` whose content is suspect, each with its previous index entry. */
export async function suspectsAmong(
  inspector: Inspector,
  read: readonly Read[],
  renamed: ReadonlyMap<string, Origin>,
): Promise<Map<string, IndexEntry>> {
  const suspects = new Map<string, IndexEntry>()
  const suspectFiles: Inspected[] = []
  for (const { inspected, item } of read) {
    const origin = renamed.get(inspected.path)
    const before = origin?.entry ?? inspected.entry
    // `isCarried` means that only a directory above the file was renamed, which does not change the file's ctime.
    const isRenamed = origin !== undefined && !origin.isCarried
    if (!before || !isSuspect(before, inspected, item, isRenamed)) continue

    suspects.set(inspected.path, before)
    suspectFiles.push(inspected)
  }
  if (suspectFiles.length === 0) return suspects

  // A program that has the file open may have written to it through a memory map.
  for (const path of await inspector.inUse(suspectFiles)) suspects.delete(path)
  return suspects
}

/** Gives a renamed suspect file its previous content, so that only the rename is shared. */
export function asBefore({ inspected, item, unsent }: Read, before: IndexEntry): Read {
  const renamed = item?.type === 'file' ? { ...before.item, mode: item.mode } : before.item
  return { inspected: { ...inspected, diskStat: unverified(inspected.diskStat!) }, item: renamed, unsent }
}

export function suspectEdit({ inspected: { path }, item }: Read): Edit {
  return { path, before: undefined, now: item, isSuspect: true }
}

export function suspectHold({ inspected: { path, diskStat }, item }: Read): IndexChange {
  return { hold: { path, reason: 'suspect', stat: diskStat, cid: item?.type === 'file' ? item.cid : undefined } }
}

/** Flags a new index entry if its file is among `paths`, the result of `mayChangeUnseen`. */
export function marked(change: IndexChange, paths: ReadonlySet<string>): IndexChange {
  if (!('entry' in change)) return change

  const { entry } = change
  if (!paths.has(entry.path) || entry.stat.changedMs === unverifiedMs) return change
  return { entry: { ...entry, mayChangeUnseen: true } }
}

/** True if a file's content has changed although its stat shows no write. Pure. */
function isSuspect(
  before: IndexEntry,
  { diskStat, volume }: Inspected,
  item: Item | undefined,
  isRenamed: boolean,
): boolean {
  const { stat } = before

  // Only a file that was in the shared state, and now has different content, can be suspect.
  const wasShared = before.tag !== undefined
  if (!diskStat || !wasShared) return false
  if (before.item.type !== 'file' || item?.type !== 'file') return false
  if (isSameContent(before.item, item)) return false

  // `hasSameBytes` reads no content. It compares the stats, and allows for a rename or `chmod`.
  const looksUntouched = hasSameBytes(stat, diskStat) && hasUsableCtime(volume) && isSameObject(stat, diskStat)
  return looksUntouched && !mayHaveBeenWritten(before, diskStat, { isRenamed })
}

/** True if a program may have written to a file whose size and modification time are unchanged. */
function mayHaveBeenWritten(before: IndexEntry, diskStat: FileStat, { isRenamed }: { isRenamed: boolean }): boolean {
  const { stat } = before
  const isMarkedUnverified = stat.changedMs === unverifiedMs

  // Without a birth time, a file that seems renamed may be a new one with a reused inode. Do not treat it as suspect,
  // or it would be shared with the old file's content.
  const mayBeNewFile = isRenamed && diskStat.bornMs === undefined && !isMarkedUnverified
  if (mayBeNewFile) return true

  // In these cases a write may have left no trace in the stat. A journal is a database's write-ahead log.
  const hasJournal = stat.journal !== undefined || diskStat.journal !== undefined
  if (before.mayChangeUnseen || stat.changedMs === maybeWrittenMs || hasJournal) return true

  // A new ctime shows a write by a program that restores the modification time, unless a rename or `chmod` caused it.
  const hasNewCtime = !isMarkedUnverified && stat.changedMs !== diskStat.changedMs
  const wasRenamedOrChmodded = stat.mode !== diskStat.mode || isRenamed
  return hasNewCtime && !wasRenamedOrChmodded
}

/** True if the disk's ctimes are reliable, if only in seconds. FAT has none; network and FUSE mounts may fake them. */
function hasUsableCtime({ stableInodes, remote, timeStepMs }: Capabilities): boolean {
  return stableInodes && !remote && timeStepMs <= 1_000
}
