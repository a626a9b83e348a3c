// Puts a change that an earlier process has left in the journal back into the overlay, which is the tree of a mount's
// unshared changes.
import { cutOff, type Inode, newInode } from './inode.ts'
import type { PathRecord } from './journal-format.ts'
import type { Overlay } from './overlay.ts'
import type { Entry } from './protocol.ts'

/**
 * `entry` is what the folder has at the record's path now. It is needed only if the record names content that was sent
 * in an unconfirmed commit.
 */
export function restoreChange(overlay: Overlay, record: PathRecord, entry: Entry | undefined): void {
  const { path, before: baseTag, sent: sentCid, isPinned } = record

  // The earlier process may have ended before its commit was confirmed. If the folder has the content that was sent,
  // base the path on that version, so that a later write does not conflict with it.
  const wasCommitted = entry !== undefined && entry.stored?.cid === sentCid
  const inode = restoredInode(record)
  const place = overlay.add(path, wasCommitted ? entry.tag : baseTag, inode)
  place.isPinned = isPinned

  if (!isUnchangedDatabase(record)) place.changes++
  overlay.settle(place)
}

/**
 * An SQLite database is recorded while it has a journal (`isPinned`), even if it is unchanged. Every other record is a
 * change that has yet to be shared.
 */
function isUnchangedDatabase({ path, now: file, isPinned }: PathRecord): boolean {
  if (!isPinned || !file) return false

  const hasStoredContent = Boolean(file.content.stored)
  const isAtOriginalPath = file.origin?.path === path
  return hasStoredContent && isAtOriginalPath
}

/** Undefined for a deletion. */
function restoredInode({ now: file, fragment }: PathRecord): Inode | undefined {
  if (!file) return undefined

  // `newInode` does not take `origin` and `copyOfMs`, so copy all recorded fields over it.
  const inode: Inode = Object.assign(newInode(file, file.content), file)

  // A file that was only partly written must not replace a complete one (fragments.ts). Only its last complete content,
  // if there is any, may be committed.
  if (fragment) {
    inode.closed = fragment.whole
    inode.failed = cutOff()
  }
  return inode
}
