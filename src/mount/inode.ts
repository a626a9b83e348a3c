// A file, link or directory while it is open or changed, and the place where it has its name.
import type { Extent } from './extents.ts'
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
  const { stored, tag, changedMs, isFrozen, isImplied, copyOfMs } = entry
  const origin = { path, tag, cid: stored?.cid }
  const more = { origin, changedMs, ctimeMs: changedMs, isFrozen, isImplied, copyOfMs }
  return Object.assign(newInode(entry, contentOf(stored)), more)
}

/** True if programs have written to it and not closed it yet. */
export const isBeingWritten = (inode: Inode | undefined): boolean => inode?.content !== inode?.closed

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
