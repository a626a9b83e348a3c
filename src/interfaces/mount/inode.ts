// A file, link or directory while it is open or changed, and the place where it has its name.
import { type Extent, within } from './extents.ts'
import type { Attributes, Entry, Stored } from './protocol.ts'
import type { StagedFile } from './staging.ts'

export interface Content {
  sizeBytes: number
  extents: Extent[]
  /** Set once the folder has exactly these bytes. */
  stored?: Stored | undefined
  /** Of a link that was made here. */
  target?: string | undefined
}

export interface Inode extends Attributes, Pick<Entry, 'isFrozen' | 'isImplied' | 'copyOfMs' | 'changedMs'> {
  atimeMs: number
  ctimeMs: number
  /** What programs read. It is changed in place only while it is neither `saved` nor `closed`. */
  content: Content
  /** As of the last flush, for the journal; and as of the last writer's close, for the folder. A new file has neither. */
  saved: Content | undefined
  closed: Content | undefined
  /** Takes the writes until the last writer closes, and never changes afterwards. */
  file?: StagedFile | undefined
  /** Where the folder has it. */
  origin?: { path: string; tag: string; cid: string | undefined } | undefined
  /** Absent once it is deleted. */
  place?: Place | undefined
  handles: number
  writers: number
  /** It has times that the folder does not store. */
  isTouched?: boolean
  /** The ranges of writes that this mount has failed, and that were not repeated since. With any, the content is a fragment. */
  failed?: Extent[] | undefined
  /** A program has called `fsync` since it began to write. */
  isSynced?: boolean
  /** A flush has not ended the present writing, as when a script's commands write to one file in turn. */
  outlastsFlush?: boolean
  /** The time that `closed` had when the present writing began. */
  closedMtimeMs?: number
}

export interface Place {
  readonly path: string
  inode: Inode | undefined
  /** The tag of the folder's version on which it is based. */
  before: string | null
  /** Changes that the folder does not have yet. */
  changes: number
  /** The CID of a commit whose outcome the journal does not know. */
  sent?: string | undefined
  /** A database with journals. It keeps its version, and is not shared, until they are dealt with. */
  isPinned?: boolean | undefined
  /** Requests that are using it. */
  holds: number
}

export function contentOf(stored: Stored | undefined): Content {
  const sizeBytes = stored?.sizeBytes ?? 0
  return { sizeBytes, extents: stored && sizeBytes > 0 ? [[0, sizeBytes, stored.cid]] : [], stored }
}

export function newInode({ type, mode, mtimeMs }: Attributes, content: Content): Inode {
  const [atimeMs, ctimeMs, changedMs] = [mtimeMs, mtimeMs, mtimeMs]
  const [saved, closed] = [content, content]
  return { type, mode, mtimeMs, atimeMs, ctimeMs, changedMs, content, saved, closed, handles: 0, writers: 0 }
}

export function inodeOf(path: string, entry: Entry): Inode {
  const { stored, tag, changedMs, isFrozen, isImplied, copyOfMs, local } = entry
  const origin = local || tag === '' ? undefined : { path, tag, cid: stored?.cid }
  const more = { origin, changedMs, ctimeMs: changedMs, isFrozen, isImplied, copyOfMs }
  return Object.assign(newInode(entry, local ? { ...local, extents: [] } : contentOf(stored)), more)
}

/** True if programs have written to it and not closed it yet. */
export const isBeingWritten = (inode: Inode | undefined): boolean => inode?.content !== inode?.closed

/**
 * True if the file would replace a whole one with a part of its successor, were its writer cut off now. A program that syncs keeps
 * its own file consistent, a flush usually ends a save, and an append destroys nothing.
 */
export function isUnfinished(inode: Inode): boolean {
  const { content, saved, closed, place } = inode
  if (!place || place.isPinned || inode.isSynced || content === closed) return false
  if (content === saved && content.sizeBytes > 0 && !inode.outlastsFlush) return false
  if (!closed) return place.before !== null
  return (
    content.sizeBytes < closed.sizeBytes || `${within(content.extents, 0, closed.sizeBytes)}` !== `${closed.extents}`
  )
}

/** A failure that no write makes up for. */
export const cutOff = (): Extent[] => [[0, Number.POSITIVE_INFINITY, '']]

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
