// The open files of a mount: reading, writing, syncing and closing by handle. A file's new content is queued for
// sharing when its last writer closes it.
//
// An inode has three contents (inode.ts): `content` is what programs read, `saved` is the content at the last flush,
// which the journal records, and `closed` is the content at the last close, which gets shared. They are the same object
// until a write. Written bytes go to a "staged" file in the peer's home directory. `failed` lists the byte ranges of
// failed writes, and a file with such ranges never replaces a complete one (fragments.ts).
import type { Clock } from '../../base/clock.ts'
import type { MountCommitter } from './committer.ts'
import type { ContentReader } from './content-reader.ts'
import type { MountDatabases } from './databases.ts'
import { errno } from './errno.ts'
import { overwrite, within } from './extents.ts'
import { type Content, cutOff, failedRange, type Inode, isBeingWritten, isUnfinished, touch } from './inode.ts'
import type { MountJournal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls } from './protocol.ts'
import type { RemoteReader } from './remote-reader.ts'
import type { StagingRoom } from './room.ts'
import type { StagedFiles } from './staging.ts'

export interface OpenFilesDeps {
  peer: PeerCalls
  clock: Clock
  overlay: Overlay
  journal: MountJournal
  staging: StagedFiles
  committer: MountCommitter
  reader: RemoteReader
  contents: ContentReader
  databases: MountDatabases
  room: StagingRoom
}

export class OpenFiles {
  /** Open files that were deleted or replaced, by the temporary name under which the kernel knows them. */
  readonly unnamed = new Map<string, Inode>()
  readonly #deps: OpenFilesDeps
  readonly #handles = new Map<number, { inode: Inode; isWriter: boolean }>()
  #lastHandle = 0
  #isFinished = false

  constructor(deps: OpenFilesDeps) {
    this.#deps = deps
  }

  inodes(): Set<Inode> {
    return new Set(this.#handles.values().map(({ inode }) => inode))
  }

  inodeOf(handle: number): Inode {
    const open = this.#handles.get(handle)
    if (!open) throw errno('EBADF')
    return open.inode
  }

  requireWritable(inode: Inode): void {
    if (inode.isFrozen || this.#isFinished) throw errno('EROFS')
  }

  /**
   * Waits until there is space for a file's first write, or throws ENOSPC. Without this check, copying to a full disk
   * would leave empty files, which would then be shared.
   */
  async requireRoom(): Promise<void> {
    const bytes = mountLimits.firstWriteBytes
    const isReserved = this.#deps.staging.take(bytes)
    if (!isReserved) await this.#deps.room.wait(bytes)
  }

  open(inode: Inode, isWriter: boolean): number {
    if (isWriter) this.requireWritable(inode)

    inode.handles++
    if (isWriter) {
      inode.writers++
      if (inode.place) this.#deps.databases.opened(inode.place.path)
    }

    const handle = ++this.#lastHandle
    this.#handles.set(handle, { inode, isWriter })
    return handle
  }

  /** Returns the number of bytes read, which is less than asked for only at the end of the file. */
  async read(handle: number, into: Uint8Array, offset: number): Promise<number> {
    return await this.#deps.contents.read(this.inodeOf(handle).content, into, offset, handle)
  }

  async write(handle: number, bytes: Uint8Array, offset: number): Promise<number> {
    const inode = this.inodeOf(handle)
    const { staging, room } = this.#deps

    try {
      if (offset + bytes.byteLength > mountLimits.fileBytesMax) throw errno('EFBIG')
      const isReserved = staging.take(bytes.byteLength)
      if (!isReserved) await room.wait(bytes.byteLength)
      this.requireWritable(inode)

      if (inode.file && !staging.takesWrites(inode.file)) this.#closeStagedFile(inode)
      inode.file ??= staging.create()
      const written = staging.write(inode.file, bytes, offset)
      if (written === 0) return 0

      const content = this.#beginChange(inode)
      overwrite(content.extents, [offset, offset + written, inode.file.name])
      content.sizeBytes = Math.max(content.sizeBytes, offset + written)
      if (inode.failed) clearFailedRange(inode, offset, offset + written)
      return written
    } catch (error) {
      if (!this.#isFinished) this.#noteFailed(inode, offset, offset + bytes.byteLength)
      throw error
    }
  }

  #noteFailed(inode: Inode, start: number, end: number): void {
    const { place, saved, closed } = inode
    // Ignore a failed write to a deleted file, or to a database, which SQLite recovers from its own journal.
    if (!place || this.#deps.databases.isHeldBack(place)) return

    inode.failed ??= []
    overwrite(inode.failed, failedRange(start, end))

    // If the journal already has a part of this save, it must now record that part as incomplete.
    const isFlushedSinceClose = saved !== closed
    if (isFlushedSinceClose) this.#deps.journal.append([place])
  }

  truncate(inode: Inode, sizeBytes: number): void {
    this.requireWritable(inode)
    if (sizeBytes > mountLimits.fileBytesMax) throw errno('EFBIG')

    const content = this.#beginChange(inode)
    content.extents = within(content.extents, 0, sizeBytes)
    content.sizeBytes = sizeBytes

    // Use a new staged file for later writes, because the journal may still refer to the bytes of the current one.
    if (sizeBytes === 0) this.#closeStagedFile(inode)

    if (inode.failed) cancelFailureByTruncation(inode, sizeBytes)

    if (inode.writers === 0) this.#endWriting(inode)
  }

  /** Records the file's content in the journal, so that it survives the end of this process. */
  async flush(handle: number): Promise<void> {
    const open = this.#handles.get(handle)
    if (!open?.isWriter) return

    const expectsRelease = isUnfinished(open.inode) && !open.inode.outlastsFlush
    if (!this.#saveToJournal(open.inode)) return

    if (expectsRelease) this.#expectRelease(open.inode)
    await this.#deps.journal.requireWritten()
  }

  /**
   * Sets `outlastsFlush` if the file is still open for writing `quietMs` after a flush. FUSE sends a flush for every
   * `close`, and a `release` right after the last one, so a flush without a release did not end the save.
   */
  #expectRelease(inode: Inode): void {
    const { content: flushedContent, closed: closedAtFlush } = inode
    this.#deps.clock.timer(mountLimits.quietMs, () => {
      const wasClosedSince = inode.closed !== closedAtFlush || inode.writers === 0
      if (wasClosedSince || flushedContent.sizeBytes === 0 || this.#isFinished) return

      inode.outlastsFlush = true
      if (inode.place) this.#deps.journal.append([inode.place])
    })
  }

  /** Makes the file, and all earlier creations, renames and deletions, survive a power cut. */
  async sync(handle?: number): Promise<void> {
    if (handle !== undefined) {
      const inode = this.inodeOf(handle)
      // A file counts as complete once it is synced during a save. If it did not before, the journal has to record that
      // even for content that it already has.
      const wasUnfinished = isUnfinished(inode)
      inode.isSynced = isBeingWritten(inode)

      const wasAppended = this.#saveToJournal(inode, { isForced: wasUnfinished })
      if (wasAppended) await this.#deps.journal.requireWritten()
    }

    await this.#deps.journal.sync()
  }

  release(handle: number): void {
    const inode = this.inodeOf(handle)
    if (this.#handles.get(handle)!.isWriter) {
      inode.writers--
      if (inode.writers === 0) this.#endWriting(inode)
    }

    this.#handles.delete(handle)
    this.#deps.reader.release(handle)
    inode.handles--
    if (inode.handles > 0) return

    // Schedule the committer, which may now be able to delete unused staged files, merge a database's journals, or
    // rename an incomplete file.
    if (this.#mayBeUncommitted(inode)) this.#deps.committer.schedule()

    // `settle` drops the path from memory if nothing needs it any more.
    if (inode.place) this.#deps.overlay.settle(inode.place)
    else this.#forgetUnnamed(inode)
  }

  /** True if the folder lacks the file's bytes, or the file belongs to a database that must not be shared yet. */
  #mayBeUncommitted({ content, place }: Inode): boolean {
    if (!content.stored) return true
    return place !== undefined && this.#deps.databases.isHeldBack(place)
  }

  #forgetUnnamed(inode: Inode): void {
    for (const [name, other] of this.unnamed) {
      if (other === inode) this.unnamed.delete(name)
    }
  }

  /** Treats all files as closed and refuses further changes, so that later writes fail with EROFS. */
  finish(): void {
    this.#isFinished = true
    for (const inode of this.inodes()) {
      if (isUnfinished(inode) && !this.#deps.databases.isHeldBack(inode.place!)) inode.failed = cutOff()
      this.#endWriting(inode)
    }
  }

  /** Returns a copy of the file's content for `link`. Later writes to one file do not affect the other. */
  copyOf(inode: Inode): Content {
    this.#closeStagedFile(inode)
    return { ...inode.content, extents: [...inode.content.extents] }
  }

  /** Prepares a change of the file, and returns the content to modify. */
  #beginChange(inode: Inode): Content {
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
  #saveToJournal(inode: Inode, { isForced = false } = {}): boolean {
    if (!inode.place || (inode.saved === inode.content && !isForced)) return false

    inode.saved = inode.content
    this.#deps.journal.append([inode.place])
    return true
  }

  /** Call when the last writer has closed the file. It queues a complete new content for sharing. */
  #endWriting(inode: Inode): void {
    this.#closeStagedFile(inode)
    inode.isSynced = false
    inode.outlastsFlush = false

    if (!isBeingWritten(inode)) {
      inode.failed = undefined
      return
    }

    if (inode.failed) {
      this.#saveToJournal(inode, { isForced: true })
      this.#deps.committer.schedule()
      return
    }

    inode.saved = inode.content
    inode.closed = inode.content
    if (inode.place) this.#deps.committer.add([inode.place])
  }

  #closeStagedFile(inode: Inode): void {
    this.#deps.staging.close(inode.file)
    inode.file = undefined
  }
}

/** Updates the failed ranges of a file that has just been truncated. */
function cancelFailureByTruncation(inode: Inode, sizeBytes: number): void {
  if (sizeBytes === 0) {
    // Only the first byte stays marked, so the failure is cleared once the program writes that byte again.
    inode.failed = [failedRange(0, 1)]
  } else if (sizeBytes > 0 && sizeBytes === inode.closed?.sizeBytes) {
    // The file has its size at the last close again, which undoes any failed append.
    clearFailedRange(inode, sizeBytes, Number.POSITIVE_INFINITY)
  }
}

/** Removes a byte range from the failed ones, because it has been written again or cut off. */
function clearFailedRange(inode: Inode, start: number, end: number): void {
  const remaining = [...within(inode.failed!, 0, start), ...within(inode.failed!, end, Number.POSITIVE_INFINITY)]
  inode.failed = remaining.length > 0 ? remaining : undefined
}
