// Tells bit rot from edits. A program that changes a file also changes its ctime, unless it writes through a memory map to a page that
// is already dirty. Other bytes that change unseen are suspect: they become a version that is not current, and the file is held.
import { times } from '../../../core/times.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import type { Edit, Item } from '../../types.ts'
import { hasSameBytes, isSameContent, isSameLook } from '../decide.ts'
import type { Change, Known } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Looked, Looking } from '../fs/inspector.ts'
import type { Read } from '../scan/read-items.ts'
import { isSameObject, type Origin } from '../scan/renames.ts'
import type { Seen } from '../fs/user-files.ts'

/** A look that makes the next scan read the file, although no program is known to have written to it. */
export function unverified(seen: Seen): Seen {
  return { ...seen, changedMs: unverifiedMs }
}

const unverifiedMs = -1

/** The same for a file that may have been written to, which `now` shows. Pure. */
export function toBeRead(seen: Seen, now: Seen | Error | undefined): Seen {
  const isAsBefore = seen.changedMs !== 0 && !(now instanceof Error) && isSameLook(seen, now)
  return isAsBefore || seen.changedMs === unverifiedMs ? unverified(seen) : { ...seen, changedMs: 0 }
}

/** The paths of those files that a program may go on writing to without a trace in their times. */
export async function mayChangeUnseen(
  looking: Looking,
  looked: readonly Looked[],
  nowMs: number,
): Promise<Set<string>> {
  const files = looked.filter(({ now, volume }) => now?.kind === 'file' && hasUsableCtime(volume))
  const { fresh = [], recent = [] } = Object.groupBy(files, ({ known, now }) => {
    const ageMs = Math.abs(nowMs - now!.mtimeMs)
    if (ageMs < diskLimits.justChangedMs) return 'fresh'
    // Asking the system for open files is slow. A page that was written back has to be dirtied again, which shows.
    return known || ageMs < times.folderWrittenBackMs ? 'recent' : 'resting'
  })
  return new Set([...fresh.map(({ path }) => path), ...(recent.length > 0 ? await looking.inUse(recent) : [])])
}

/** The files among `read` whose bytes are suspect, each with what it was before. */
export async function suspectsAmong(
  looking: Looking,
  read: readonly Read[],
  renamed: ReadonlyMap<string, Origin>,
): Promise<Map<string, Known>> {
  const found = read.flatMap(({ looked, item }) => {
    const origin = renamed.get(looked.path)
    const before = origin?.known ?? looked.known
    return before && isSuspect(before, looked, item, origin?.isCarried === false) ? [{ looked, before }] : []
  })
  const open = found.length > 0 ? await looking.inUse(found.map(({ looked }) => looked)) : undefined
  return new Map(
    found.filter(({ looked }) => !open!.has(looked.path)).map(({ looked, before }) => [looked.path, before]),
  )
}

/** The rename of a suspect file is shared with the content that it had before. */
export function asBefore({ looked, item, unsent }: Read, before: Known): Read {
  const renamed = item?.type === 'file' ? { ...before.item, mode: item.mode } : before.item
  return { looked: { ...looked, now: unverified(looked.now!) }, item: renamed, unsent }
}

export function suspectEdit({ looked: { path }, item }: Read): Edit {
  return { path, before: undefined, now: item, isSuspect: true }
}

export function suspectHold({ looked: { path, now }, item }: Read): Change {
  return { hold: { path, reason: 'suspect', seen: now, cid: item?.type === 'file' ? item.cid : undefined } }
}

/** Records the result of `mayChangeUnseen` with a file that has been read. */
export function marked(change: Change, paths: ReadonlySet<string>): Change {
  const isMarked = 'known' in change && paths.has(change.known.path) && change.known.seen.changedMs !== unverifiedMs
  return isMarked ? { known: { ...change.known, mayChangeUnseen: true } } : change
}

/** Pure. */
function isSuspect(before: Known, { now, volume }: Looked, item: Item | undefined, isRenamed: boolean): boolean {
  const { seen } = before
  if (before.tag === undefined || before.item.type !== 'file' || item?.type !== 'file' || !now) return false
  if (isSameContent(before.item, item) || !hasSameBytes(seen, now) || !hasUsableCtime(volume)) return false
  if (!isSameObject(seen, now)) return false
  if (before.mayChangeUnseen || seen.changedMs === 0 || (seen.journal ?? now.journal) !== undefined) return false
  // A rename or `chmod` accounts for a new ctime. Otherwise it shows an edit by a program that restores the modification time.
  return seen.changedMs === unverifiedMs || seen.changedMs === now.changedMs || seen.mode !== now.mode || isRenamed
}

/** Whole seconds will do, as on HFS+. FAT has none, and network and FUSE mounts may invent or cache it. */
function hasUsableCtime({ stableInodes, remote, timeStepMs }: Capabilities): boolean {
  return stableInodes && !remote && timeStepMs <= 1_000
}
