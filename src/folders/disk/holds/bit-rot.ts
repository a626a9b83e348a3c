// Distinguishes bit rot from edits. A write changes the ctime, unless it goes through a memory map to a page that is
// already dirty. Any other content change without a new ctime is suspect: the new content becomes a version that is not
// current, and the file is held.

import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { Edit, Item } from '../../types.ts'
import { hasSameBytes, isSameContent, isSameStat } from '../decide.ts'
import type { Inspected, Inspector } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { IndexChange, IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { isSameObject, type Origin } from '../moves/local/renames.ts'
import type { Read } from '../scan/read-items.ts'

/** A stat that makes the next scan read the file, although there is no sign of a write. */
export function unverified(stat: FileStat): FileStat {
  return withCtime(stat, unverifiedMs)
}

function withCtime(stat: FileStat, changedMs: number): FileStat {
  return { ...stat, changedMs, bornMs: stat.bornMs ?? (stat.changedMs > 0 ? stat.changedMs : undefined) }
}

const unverifiedMs = -1

/** Like `unverified`, but if `now` shows a possible write, different content will count as an edit. Pure. */
export function toBeRead(stat: FileStat, now: FileStat | Error | undefined): FileStat {
  const isAsBefore = stat.changedMs !== 0 && !(now instanceof Error) && isSameStat(stat, now)
  return isAsBefore || stat.changedMs === unverifiedMs ? unverified(stat) : withCtime(stat, 0)
}

/** The paths of those files that a program may go on writing to without a trace in their times. */
export async function mayChangeUnseen(
  inspector: Inspector,
  inspected: readonly Inspected[],
  nowMs: number,
): Promise<Set<string>> {
  const files = inspected.filter(({ now, volume }) => now?.kind === 'file' && hasUsableCtime(volume))
  const { fresh = [], recent = [] } = Object.groupBy(files, ({ entry, now }) => {
    const ageMs = Math.abs(nowMs - now!.mtimeMs)
    if (ageMs < diskLimits.justChangedMs) return 'fresh'
    // Listing open files is slow, so skip old, unindexed files. Their pages are clean, so a write would update the
    // time.
    return entry || ageMs < diskLimits.writtenBackMs ? 'recent' : 'resting'
  })
  return new Set([...fresh.map(({ path }) => path), ...(recent.length > 0 ? await inspector.inUse(recent) : [])])
}

/** The files among `read` whose content is suspect, each with its previous index entry. */
export async function suspectsAmong(
  inspector: Inspector,
  read: readonly Read[],
  renamed: ReadonlyMap<string, Origin>,
): Promise<Map<string, IndexEntry>> {
  const found = read.flatMap(({ inspected, item }) => {
    const origin = renamed.get(inspected.path)
    const before = origin?.entry ?? inspected.entry
    return before && isSuspect(before, inspected, item, origin?.isCarried === false) ? [{ inspected, before }] : []
  })
  const open = found.length > 0 ? await inspector.inUse(found.map(({ inspected }) => inspected)) : undefined
  return new Map(
    found
      .filter(({ inspected }) => !open!.has(inspected.path))
      .map(({ inspected, before }) => [inspected.path, before]),
  )
}

/** Gives a renamed suspect file its previous content, so that only the rename is shared. */
export function asBefore({ inspected, item, unsent }: Read, before: IndexEntry): Read {
  const renamed = item?.type === 'file' ? { ...before.item, mode: item.mode } : before.item
  return { inspected: { ...inspected, now: unverified(inspected.now!) }, item: renamed, unsent }
}

export function suspectEdit({ inspected: { path }, item }: Read): Edit {
  return { path, before: undefined, now: item, isSuspect: true }
}

export function suspectHold({ inspected: { path, now }, item }: Read): IndexChange {
  return { hold: { path, reason: 'suspect', stat: now, cid: item?.type === 'file' ? item.cid : undefined } }
}

/** Records the result of `mayChangeUnseen` with a file that has been read. */
export function marked(change: IndexChange, paths: ReadonlySet<string>): IndexChange {
  const isMarked = 'entry' in change && paths.has(change.entry.path) && change.entry.stat.changedMs !== unverifiedMs
  return isMarked ? { entry: { ...change.entry, mayChangeUnseen: true } } : change
}

/** True if a file's content has changed although its stat shows no write. Pure. */
function isSuspect(
  before: IndexEntry,
  { now, volume }: Inspected,
  item: Item | undefined,
  isRenamed: boolean,
): boolean {
  const { stat } = before
  if (before.tag === undefined || before.item.type !== 'file' || item?.type !== 'file' || !now) return false
  if (isSameContent(before.item, item) || !hasSameBytes(stat, now) || !hasUsableCtime(volume)) return false
  if (!isSameObject(stat, now)) return false
  // Without a birth time, a file that seems renamed may be a new one with a reused inode. Do not treat it as suspect,
  // or it would be shared with the old file's content.
  if (isRenamed && now.bornMs === undefined && stat.changedMs !== unverifiedMs) return false
  if (before.mayChangeUnseen || stat.changedMs === 0 || (stat.journal ?? now.journal) !== undefined) return false
  // The change is suspect if the ctime is unverified or unchanged, or if a rename or `chmod` explains the new one. Any
  // other new ctime indicates an edit by a program that restores the modification time.
  return stat.changedMs === unverifiedMs || stat.changedMs === now.changedMs || stat.mode !== now.mode || isRenamed
}

/** True if the disk's ctimes are reliable, if only in seconds. FAT has none; network and FUSE mounts may fake them. */
function hasUsableCtime({ stableInodes, remote, timeStepMs }: Capabilities): boolean {
  return stableInodes && !remote && timeStepMs <= 1_000
}
