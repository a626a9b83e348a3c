// The in-memory state of a mount. An `Inode` is a file, link or directory that is open or changed. A `Place` is a path
// with its current inode, if any, and the version in the folder that it is based on.
//
// An inode has three versions of its content, and a change passes through them in turn: a write changes `content`, a
// flush copies that to `saved`, and the last close copies it to `closed`. Versions that are equal are the same object,
// so `content !== closed` means that the file has been written since it was last closed.
import { type Extent, within } from './extents.ts'
import type { Attributes, Entry, Stored } from './protocol.ts'
import type { StagedFile } from './staging.ts'

export interface Content {
  sizeBytes: number
  extents: Extent[]
  /** Set once the folder has exactly these bytes. */
  stored?: Stored | undefined
  /** The target of a symbolic link that was created on this machine. */
  target?: string | undefined
}

export interface Inode extends Attributes, Pick<Entry, 'isFrozen' | 'isImplied' | 'copyOfMs' | 'changedMs'> {
  atimeMs: number
  ctimeMs: number
  /** The content that programs read. It is copied before a change if it is the same object as `saved` or `closed`. */
  content: Content
  /** The content at the last flush, which the journal records. Undefined at first for a new file. */
  saved: Content | undefined
  /** The content when the last writer closed the file, which is what gets committed. Undefined for a new file. */
  closed: Content | undefined
  /** The staged file that receives writes. It becomes immutable when the last writer closes. */
  file?: StagedFile | undefined
  /** The path and version of this inode in the folder. */
  origin?: { path: string; tag: string; cid: string | undefined } | undefined
  /** Undefined once the inode is deleted. */
  place?: Place | undefined
  /** The number of open handles, and of those among them that can write. */
  handles: number
  writers: number
  /** The inode has local timestamps that the folder does not store. */
  isTouched?: boolean
  /** The byte ranges of failed writes that were not rewritten. If set, the content is incomplete (see fragments.ts). */
  failed?: Extent[] | undefined
  /** A program has called `fsync` since it began to write. */
  isSynced?: boolean
  /** The file stayed open for writing after a flush, as when a script's commands write to one file in turn. */
  outlastsFlush?: boolean
  /** The modification time of `closed`, which is restored with it if the current writes leave the file incomplete. */
  closedMtimeMs?: number
}

export interface Place {
  readonly path: string
  inode: Inode | undefined
  /** The tag of the folder's version on which changes to this path are based; null if there is none. */
  before: string | null
  /** The number of changes that are not yet committed to the folder. */
  changes: number
  /** The CID of the content in an unconfirmed commit. After a crash, it shows whether the commit succeeded. */
  sent?: string | undefined
  /**
   * Set for an SQLite database with journals. Until they are merged or removed, the mount neither shares the database
   * nor shows newer versions of it.
   */
  isPinned?: boolean | undefined
  /** Since the last commit, the entry was removed, or renamed to anything but a backup. */
  wasVacated?: boolean | undefined
  /** The number of requests that are using this place. */
  holds: number
}

export function contentOf(stored: Stored | undefined): Content {
  const sizeBytes = stored?.sizeBytes ?? 0
  return { sizeBytes, extents: stored && sizeBytes > 0 ? [[0, sizeBytes, stored.cid]] : [], stored }
}

export function newInode({ type, mode, mtimeMs }: Attributes, content: Content): Inode {
  const atimeMs = mtimeMs
  const ctimeMs = mtimeMs
  const changedMs = mtimeMs
  const saved = content
  const closed = content
  return { type, mode, mtimeMs, atimeMs, ctimeMs, changedMs, content, saved, closed, handles: 0, writers: 0 }
}

export function inodeOf(path: string, entry: Entry): Inode {
  const { stored, tag, changedMs, isFrozen, isImplied, copyOfMs, local } = entry
  const hasVersionInFolder = !local && tag !== ''
  const origin = hasVersionInFolder ? { path, tag, cid: stored?.cid } : undefined
  const content = local ? { ...local, extents: [] } : contentOf(stored)

  const fromEntry = { origin, changedMs, ctimeMs: changedMs, isFrozen, isImplied, copyOfMs }
  return Object.assign(newInode(entry, content), fromEntry)
}

/** True if the inode has content that was written after its last successful close. */
export const isBeingWritten = (inode: Inode | undefined): boolean => inode?.content !== inode?.closed

/** True if sharing the current content could replace a complete file with a half-written one. */
export function isUnfinished(inode: Inode): boolean {
  const { content, saved, closed, place } = inode
  if (!isBeingWritten(inode)) return false

  // Neither a deleted file nor a pinned database is shared.
  if (!place || place.isPinned) return false

  // A program that calls `fsync` keeps its file consistent.
  if (inode.isSynced) return false

  // Every `close` causes a flush, so a flush with data ends the save, unless the file is known to have stayed open.
  const isEndedByFlush = content === saved && content.sizeBytes > 0 && !inode.outlastsFlush
  if (isEndedByFlush) return false

  // A new file can do harm only if the folder has a version at its path.
  const isNewFile = !closed
  if (isNewFile) return place.before !== null

  return !isOnlyAppended(content, closed)
}

/** True if `content` begins with all of `original`, unchanged. */
function isOnlyAppended(content: Content, original: Content): boolean {
  if (content.sizeBytes < original.sizeBytes) return false

  // The extents are lists of numbers and texts, so they can be compared as text.
  const extentsOfOldRange = within(content.extents, 0, original.sizeBytes)
  return `${extentsOfOldRange}` === `${original.extents}`
}

/** An element of `Inode.failed`. Unlike other extents, it has no source from which its bytes could be read. */
export const failedRange = (start: number, end: number): Extent => [start, end, '']

/** The value of `Inode.failed` for an interrupted writer: an unbounded range, which no later write can cover. */
export const cutOff = (): Extent[] => [failedRange(0, Number.POSITIVE_INFINITY)]

export function setInode(place: Place, inode: Inode | undefined): void {
  if (place.inode?.place === place) place.inode.place = undefined
  place.inode = inode
  if (inode) inode.place = place
}

export function touch(inode: Inode, nowMs: number, { isModified = false } = {}): void {
  inode.isTouched = true
  inode.ctimeMs = Math.floor(nowMs)
  if (isModified) inode.mtimeMs = inode.ctimeMs
}
