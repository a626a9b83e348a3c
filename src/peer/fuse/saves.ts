// Tracks the *save* of a file in a mount: the time from its first change until its last writer closes it. A save that
// was interrupted, or in which a write failed, must never replace a complete file (fragments.ts).
//
// An inode has three contents, which are the same object until a save begins:
// 1. `beginChange` gives it a new `content`, which is what programs read.
// 2. `saveToJournal` sets `saved` to that content, at a flush or a sync. The journal records it.
// 3. `endWriting` sets `closed` to it, at the last close. That content gets shared.
//
// `inode.failed` lists the byte ranges of failed writes. `isUnfinished` (inode.ts) says whether sharing the current
// content could replace a complete file with a half-written one.
import type { Clock } from '../../base/clock.ts'
import type { MountCommitter } from './committer.ts'
import type { MountDatabases } from './databases.ts'
import { overwrite, within } from './extents.ts'
import { type Content, failedRange, type Inode, isBeingWritten, isUnfinished, touch } from './inode.ts'
import type { MountJournal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import type { StagedFiles } from './staging.ts'

interface SavesDeps {
  clock: Clock
  overlay: Overlay
  journal: MountJournal
  staging: StagedFiles
  committer: MountCommitter
  databases: MountDatabases
}

export class Saves {
  readonly #deps: SavesDeps
  /** True once the mount refuses further changes. */
  readonly #isFinished: () => boolean

  constructor(deps: SavesDeps, isFinished: () => boolean) {
    this.#deps = deps
    this.#isFinished = isFinished
  }

  /** Prepares a change of the file, and returns the content to modify. */
  beginChange(inode: Inode): Content {
    const { content: oldContent, place } = inode
    const isFirstChange = oldContent === inode.closed
    if (isFirstChange) inode.closedMtimeMs = inode.mtimeMs
    touch(inode, this.#deps.clock.nowMs(), { isModified: true })

    const isInJournal = oldContent === inode.saved
    if (isInJournal) this.#copyBeforeChange(inode)

    // After the first change, or a change of an emptied file, the path must be listed as changed.
    if (place && (isFirstChange || oldContent.sizeBytes === 0)) {
      this.#deps.overlay.settle(place)
      this.#deps.committer.schedule()
    }

    return inode.content
  }

  /** Gives the inode a copy of its content to modify, because the journal refers to the present one. */
  #copyBeforeChange(inode: Inode): void {
    const { content, place } = inode
    const isFlushedButNotClosed = content !== inode.closed
    inode.content = { sizeBytes: content.sizeBytes, extents: [...content.extents] }

    // If the file was flushed with data but not closed, this further change shows that the save was not finished.
    inode.outlastsFlush ||= isFlushedButNotClosed && content.sizeBytes > 0

    // The journal must then record the flushed content as incomplete.
    if (place && isFlushedButNotClosed && isUnfinished(inode)) this.#deps.journal.append([place])
  }

  /** Records the current content in the journal. False if it was recorded already, or the file has been deleted. */
  saveToJournal(inode: Inode, { isForced = false } = {}): boolean {
    if (!inode.place || (inode.saved === inode.content && !isForced)) return false

    inode.saved = inode.content
    this.#deps.journal.append([inode.place])
    return true
  }

  /** Call when the last writer has closed the file. It queues a complete new content for sharing. */
  endWriting(inode: Inode): void {
    this.closeStagedFile(inode)
    inode.isSynced = false
    inode.outlastsFlush = false

    if (!isBeingWritten(inode)) {
      inode.failed = undefined
      return
    }

    if (inode.failed) {
      this.saveToJournal(inode, { isForced: true })
      this.#deps.committer.schedule()
      return
    }

    inode.saved = inode.content
    inode.closed = inode.content
    if (inode.place) this.#deps.committer.add([inode.place])
  }

  closeStagedFile(inode: Inode): void {
    this.#deps.staging.close(inode.file)
    inode.file = undefined
  }

  /**
   * Sets `outlastsFlush` if the file is still open for writing `quietMs` after a flush. FUSE sends a flush for every
   * `close`, and a `release` right after the last one, so a flush without a release did not end the save.
   */
  expectRelease(inode: Inode): void {
    const { content: flushedContent, closed: closedAtFlush } = inode
    this.#deps.clock.timer(mountLimits.quietMs, () => {
      const wasClosedSince = inode.closed !== closedAtFlush || inode.writers === 0
      if (wasClosedSince || flushedContent.sizeBytes === 0 || this.#isFinished()) return

      inode.outlastsFlush = true
      if (inode.place) this.#deps.journal.append([inode.place])
    })
  }

  noteFailed(inode: Inode, start: number, end: number): void {
    const { place, saved, closed } = inode
    // Ignore a failed write to a deleted file, or to a database, which SQLite recovers from its own journal.
    if (!place || this.#deps.databases.isHeldBack(place)) return

    inode.failed ??= []
    overwrite(inode.failed, failedRange(start, end))

    // If the journal already has a part of this save, it must now record that part as incomplete.
    const isFlushedSinceClose = saved !== closed
    if (isFlushedSinceClose) this.#deps.journal.append([place])
  }
}

/** Updates the failed ranges of a file that has just been truncated. */
export function cancelFailureByTruncation(inode: Inode, sizeBytes: number): void {
  if (sizeBytes === 0) {
    // The emptied file still counts as failed. Mark only its first byte, so that writing it again clears the failure.
    inode.failed = [failedRange(0, 1)]
  } else if (sizeBytes > 0 && sizeBytes === inode.closed?.sizeBytes) {
    // The file has its size at the last close again, which undoes any failed append.
    clearFailedRange(inode, sizeBytes, Number.POSITIVE_INFINITY)
  }
}

/** Removes a byte range from the failed ones, because it has been written again or cut off. */
export function clearFailedRange(inode: Inode, start: number, end: number): void {
  const remaining = [...within(inode.failed!, 0, start), ...within(inode.failed!, end, Number.POSITIVE_INFINITY)]
  inode.failed = remaining.length > 0 ? remaining : undefined
}
