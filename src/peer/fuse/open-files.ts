// The open files of a mount: reading, writing, syncing and closing by handle. A file's new content is queued for
// sharing when its last writer closes it.
//
// Written bytes go to a "staged" file in the peer's home directory. saves.ts tracks how far each save has come.
import type { Clock } from '../../base/clock.ts'
import type { MountCommitter } from './committer.ts'
import type { ContentReader } from './content-reader.ts'
import type { MountDatabases } from './databases.ts'
import { errno } from './errno.ts'
import { overwrite, within } from './extents.ts'
import { type Content, cutOff, type Inode, isBeingWritten, isUnfinished } from './inode.ts'
import type { MountJournal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls } from './protocol.ts'
import type { RemoteReader } from './remote-reader.ts'
import type { StagingRoom } from './room.ts'
import { cancelFailureByTruncation, clearFailedRange, Saves } from './saves.ts'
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
  readonly #saves: Saves
  #lastHandle = 0
  #isFinished = false

  constructor(deps: OpenFilesDeps) {
    this.#deps = deps
    this.#saves = new Saves(deps, () => this.#isFinished)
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

      if (inode.file && !staging.takesWrites(inode.file)) this.#saves.closeStagedFile(inode)
      inode.file ??= staging.create()
      const written = staging.write(inode.file, bytes, offset)
      if (written === 0) return 0

      const content = this.#saves.beginChange(inode)
      overwrite(content.extents, [offset, offset + written, inode.file.name])
      content.sizeBytes = Math.max(content.sizeBytes, offset + written)
      if (inode.failed) clearFailedRange(inode, offset, offset + written)
      return written
    } catch (error) {
      if (!this.#isFinished) this.#saves.noteFailed(inode, offset, offset + bytes.byteLength)
      throw error
    }
  }

  truncate(inode: Inode, sizeBytes: number): void {
    this.requireWritable(inode)
    if (sizeBytes > mountLimits.fileBytesMax) throw errno('EFBIG')

    const content = this.#saves.beginChange(inode)
    content.extents = within(content.extents, 0, sizeBytes)
    content.sizeBytes = sizeBytes

    // Use a new staged file for later writes, because the journal may still refer to the bytes of the current one.
    if (sizeBytes === 0) this.#saves.closeStagedFile(inode)

    if (inode.failed) cancelFailureByTruncation(inode, sizeBytes)

    if (inode.writers === 0) this.#saves.endWriting(inode)
  }

  /** Records the file's content in the journal, so that it survives the end of this process. */
  async flush(handle: number): Promise<void> {
    const open = this.#handles.get(handle)
    if (!open?.isWriter) return

    const expectsRelease = isUnfinished(open.inode) && !open.inode.outlastsFlush
    if (!this.#saves.saveToJournal(open.inode)) return

    if (expectsRelease) this.#saves.expectRelease(open.inode)
    await this.#deps.journal.requireWritten()
  }

  /** Makes the file, and all earlier creations, renames and deletions, survive a power cut. */
  async sync(handle?: number): Promise<void> {
    if (handle !== undefined) {
      const inode = this.inodeOf(handle)
      // A program that calls `fsync` during a save keeps its file consistent, so the file now counts as complete.
      const wasUnfinished = isUnfinished(inode)
      inode.isSynced = isBeingWritten(inode)

      // If the journal has this content as unfinished, it needs another entry that records it as complete.
      const wasAppended = this.#saves.saveToJournal(inode, { isForced: wasUnfinished })
      if (wasAppended) await this.#deps.journal.requireWritten()
    }

    await this.#deps.journal.sync()
  }

  release(handle: number): void {
    const inode = this.inodeOf(handle)
    if (this.#handles.get(handle)!.isWriter) {
      inode.writers--
      if (inode.writers === 0) this.#saves.endWriting(inode)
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
      // Mark the whole of an interrupted save as failed, so that it does not replace the complete file.
      const isInterrupted = isUnfinished(inode) && !this.#deps.databases.isHeldBack(inode.place!)
      if (isInterrupted) inode.failed = cutOff()
      this.#saves.endWriting(inode)
    }
  }

  /** Returns a copy of the file's content for `link`. Later writes to one file do not affect the other. */
  copyOf(inode: Inode): Content {
    this.#saves.closeStagedFile(inode)
    return { ...inode.content, extents: [...inode.content.extents] }
  }
}
