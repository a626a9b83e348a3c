// The decisions about a path of a folder on a disk: has somebody changed it, and may what others changed be put there? They follow from
// what lay there when it was looked at last, and what is seen now. Pure: nothing here looks at anything.
import { times } from '../../core/times.ts'
import type { Capabilities } from '../../content/files/system/capabilities.ts'
import type { Item, Loss, Wanted } from '../types.ts'
import type { Known } from './index/file-index.ts'
import type { Seen } from './fs/user-files.ts'

/** True if it cannot have changed. Its bytes may well be the same where this is false. */
export function isUntouched(before: Seen, now: Seen): boolean {
  return (
    hasSameBytes(before, now) &&
    before.mode === now.mode &&
    before.changedMs === now.changedMs &&
    before.journal === now.journal
  )
}

export function isSameLook(before: Seen | undefined, now: Seen | undefined): boolean {
  return now && before ? isUntouched(before, now) : now === before
}

/** True if a write right after this look could leave the same time stamp, so that the file has to be read once more. */
export function isRacy({ kind, mtimeMs, journal }: Seen, { timeStepMs }: Capabilities, lookedAtMs: number): boolean {
  // Other files have been still for longer than a tick before they are read.
  if (kind !== 'file' || (timeStepMs < times.folderQuietMs && journal === undefined)) return false
  return Math.abs(lookedAtMs - mtimeMs) < timeStepMs + times.folderQuietMs
}

/** The same, though it may have been moved or got other permissions: those change the time that `isUntouched` compares. */
export function hasSameBytes(before: Seen, now: Seen): boolean {
  return before.kind === now.kind && before.sizeBytes === now.sizeBytes && before.mark === now.mark
}

export type Content = Pick<Extract<Item, { type: 'link' }>, 'cid' | 'sizeBytes' | 'dagBytes'>

/**
 * What is at a path, given its content. What the disk cannot hold (permissions on Windows, exact times on a memory card) looks as it
 * did before, and then is what it was.
 */
export function itemOf(known: Known | undefined, now: Seen, content: Content | undefined, volume: Capabilities): Item {
  const before = known && known.seen.kind === now.kind ? known : undefined
  const oldMode = before?.item.type === 'link' ? undefined : before?.item.mode
  const isKept = oldMode !== undefined && (!volume.modes || before?.seen.mode === now.mode)
  const mode = isKept ? oldMode : volume.modes ? now.mode : usualMode(now)
  if (!content) return { type: 'folder', mode }
  if (now.kind === 'link') return { type: 'link', ...content }
  const old = before?.item.type === 'file' ? before.item : undefined
  // A checkpoint gives a database a new time, and no content that was not shared already.
  const isLogged = (before?.seen.journal ?? now.journal) !== undefined
  const isRestored = old?.cid.equals(content.cid) && (isLogged || isStoredAs(old.mtimeMs, now.mtimeMs, volume))
  const mtimeMs = old && (before?.seen.mtimeMs === now.mtimeMs || isRestored) ? old.mtimeMs : now.mtimeMs
  return { type: 'file', ...content, mode, mtimeMs }
}

/** For a new entry on a disk that invents modes. A mount that shuts others out is respected. */
function usualMode({ kind, mode }: Seen): number {
  const readers = mode & 0o044
  return kind === 'folder' ? 0o700 | readers | (readers >> 2) : 0o600 | readers
}

/** True if `nowMs` may be what the disk has made of `timeMs`. */
function isStoredAs(timeMs: number, nowMs: number, volume: Capabilities): boolean {
  if (!isInRange(timeMs, volume) || isRounded(timeMs, nowMs) || Math.abs(timeMs - nowMs) < volume.timeStepMs)
    return true
  return volume.timeStepMs > 1 && !volume.modes && isShifted(timeMs, nowMs)
}

function isInRange(timeMs: number, { earliestMs, latestMs }: Capabilities): boolean {
  return timeMs >= earliestMs && timeMs <= latestMs
}

/** FAT stores local time: in another time zone, or in summer, all its times are off by some quarters of an hour. */
export function isShifted(beforeMs: number, nowMs: number): boolean {
  const quarters = Math.round((nowMs - beforeMs) / 900_000)
  return (
    nowMs % 10 === 0 &&
    quarters !== 0 &&
    Math.abs(quarters) <= 104 &&
    Math.abs(nowMs - beforeMs - quarters * 900_000) < 2_000
  )
}

/** What a file that has just been written lacks. A disk without modes is reported once, not with each file. */
export function unappliedOf(item: Item, now: Seen, volume: Capabilities): Loss[] {
  if (item.type !== 'file') return []
  const losses: Loss[] = []
  if (!isInRange(item.mtimeMs, volume)) losses.push('date')
  if (volume.modes && now.mode !== ownersMode(item)) losses.push('mode')
  return losses
}

/**
 * Its owner can always read a file and a folder here: how else could they be kept the same? And no machine can make a program here
 * that has the rights of whoever runs this peer.
 */
export function ownersMode(item: Exclude<Item, { type: 'link' }>): number {
  return (item.mode & 0o777) | (item.type === 'folder' ? 0o500 : 0o400)
}

/**
 * Archives keep whole seconds, or every other one. If all that was restored from one were told as changed, what others have deleted since
 * would come back.
 */
function isRounded(beforeMs: number, nowMs: number): boolean {
  return nowMs % 1_000 === 0 && Math.abs(beforeMs - nowMs) < 2_000
}

export function isSameItem(a: Item, b: Item): boolean {
  if (a.type === 'folder' || b.type === 'folder')
    return a.type === b.type && 'mode' in a && 'mode' in b && a.mode === b.mode
  if (a.type !== b.type || !a.cid.equals(b.cid)) return false
  return a.type === 'link' || b.type === 'link' || (a.mode === b.mode && a.mtimeMs === b.mtimeMs)
}

/** How to bring to a path what shall be there. */
export type Step =
  /** It is there, or nothing of the folder is where nothing shall be. */
  | 'none'
  /** The bytes are there: only permissions and times are not. */
  | 'adjust'
  /** Nothing is there. */
  | 'put'
  /** What is there is what the folder had there. */
  | 'replace'
  | 'remove'
  /** Somebody has changed it since it was looked at: that must be told first. */
  | 'look'

export function stepTo({ item, tag }: Wanted, known: Known | undefined, now: Seen | undefined): Step {
  if (!item) {
    if (!now || !known) return 'none'
    return isUntouched(known.seen, now) ? 'remove' : 'look'
  }
  if (known && known.tag === tag) return 'none'
  if (!now) return known ? 'look' : 'put'
  if (now.kind === 'folder' && item.type === 'folder') return 'adjust'
  if (!known || !isUntouched(known.seen, now)) return 'look'
  return isSameContent(known.item, item) ? 'adjust' : 'replace'
}

export function isSameContent(a: Item, b: Item): boolean {
  return a.type !== 'folder' && b.type !== 'folder' && a.type === b.type && a.cid.equals(b.cid)
}
