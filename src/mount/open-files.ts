// The open files of a mount: reading, writing, syncing and closing by handle. A file becomes a version when its last writer closes it.
import { withDeadline } from '../base/abort.ts'
import { type Clock, sleep } from '../base/clock.ts'
import type { Committer } from './committer.ts'
import { errno } from './errno.ts'
import { isStaged, overwrite, within } from './extents.ts'
import { type Content, type Inode, isBeingWritten, touch } from './inode.ts'
import type { Journal } from './journal.ts'
import { mountLimits } from './limits.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls } from './protocol.ts'
import type { RemoteReader } from './remote-reader.ts'
import type { Staging } from './staging.ts'

export interface OpenFilesDeps {
  peer: PeerCalls
  clock: Clock
  overlay: Overlay
  journal: Journal
  staging: Staging
  committer: Committer
  reader: RemoteReader
}

export class OpenFiles {
  /** Open files that were deleted or replaced, by the temporary name under which the kernel knows them. */
  readonly unnamed = new Map<string, Inode>()
  readonly #deps: OpenFilesDeps
  readonly #handles = new Map<number, { inode: Inode; isWriter: boolean }>()
  #lastHandle = 0
  #isFinished = false
  /** Until then, writes that find the disk full do not wait again. */
  #fullUntilMs = 0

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

  /** Keeps a copy onto a full disk from leaving empty files, which would be shared. */
  async requireRoom(): Promise<void> {
    const bytes = mountLimits.firstWriteBytes
    if (!this.#deps.staging.take(bytes)) await this.#waitForRoom(bytes)
  }

  open(inode: Inode, isWriter: boolean): number {
    if (isWriter) this.requireWritable(inode)
    inode.handles++
    if (isWriter) inode.writers++
    this.#handles.set(++this.#lastHandle, { inode, isWriter })
    return this.#lastHandle
  }

  /** Returns the number of bytes, which is less than asked for only at the end of the file. */
  async read(handle: number, into: Uint8Array, offset: number): Promise<number> {
    const { sizeBytes, extents, stored } = this.inodeOf(handle).content
    const length = Math.max(0, Math.min(into.byteLength, sizeBytes - offset))
    const parts = within(extents, offset, offset + length)
    const partOf = (start: number, end: number): Uint8Array => into.subarray(start - offset, end - offset)
    if (!stored) into.fill(0)
    // Before any wait, during which the staged files may be removed.
    for (const [start, end, source] of parts)
      if (isStaged(source)) this.#deps.staging.read(source, partOf(start, end), start)
    for (const [start, end, cid] of parts)
      if (!isStaged(cid))
        await this.#deps.reader.read(handle, { cid, offset: start, end: stored ? sizeBytes : end }, partOf(start, end))
    return length
  }

  async write(handle: number, bytes: Uint8Array, offset: number): Promise<number> {
    const [inode, { staging }] = [this.inodeOf(handle), this.#deps]
    if (offset + bytes.byteLength > mountLimits.fileBytesMax) throw errno('EFBIG')
    if (!staging.take(bytes.byteLength)) await this.#waitForRoom(bytes.byteLength)
    this.requireWritable(inode)
    inode.file ??= staging.create()
    const written = staging.write(inode.file, bytes, offset)
    if (written === 0) return 0
    const content = this.#changing(inode)
    overwrite(content.extents, [offset, offset + written, inode.file.name])
    content.sizeBytes = Math.max(content.sizeBytes, offset + written)
    return written
  }

  truncate(inode: Inode, sizeBytes: number): void {
    this.requireWritable(inode)
    if (sizeBytes > mountLimits.fileBytesMax) throw errno('EFBIG')
    const content = this.#changing(inode)
    content.extents = within(content.extents, 0, sizeBytes)
    content.sizeBytes = sizeBytes
    // The journal may still refer to the bytes of the old file.
    if (sizeBytes === 0) this.#closeFile(inode)
    if (inode.writers === 0) this.#endWriting(inode)
  }

  /** Afterwards the file survives the end of this process. */
  async flush(handle: number): Promise<void> {
    const open = this.#handles.get(handle)
    if (open?.isWriter && this.#save(open.inode)) await this.#deps.journal.requireWritten()
  }

  /** Afterwards the file, and every earlier change of a name, survives a power cut. */
  async sync(handle?: number): Promise<void> {
    if (handle !== undefined && this.#save(this.inodeOf(handle))) await this.#deps.journal.requireWritten()
    await this.#deps.journal.sync()
  }

  release(handle: number): void {
    const inode = this.inodeOf(handle)
    if (this.#handles.get(handle)!.isWriter && --inode.writers === 0) this.#endWriting(inode)
    this.#handles.delete(handle)
    this.#deps.reader.release(handle)
    if (--inode.handles > 0) return
    if (inode.place) this.#deps.overlay.settle(inode.place)
    else {
      for (const [name, other] of this.unnamed) if (other === inode) this.unnamed.delete(name)
      if (!inode.content.stored) this.#deps.committer.schedule()
    }
  }

  /** Treats all files as closed, and refuses further changes. */
  finish(): void {
    this.#isFinished = true
    for (const inode of this.inodes()) this.#endWriting(inode)
  }

  #changing(inode: Inode): Content {
    const { content, place } = inode
    touch(inode, this.#deps.clock.nowMs(), { isModified: true })
    if (content === inode.saved) inode.content = { sizeBytes: content.sizeBytes, extents: [...content.extents] }
    if (place && (content === inode.closed || content.sizeBytes === 0)) {
      this.#deps.overlay.settle(place)
      this.#deps.committer.schedule()
    }
    return inode.content
  }

  #save(inode: Inode): boolean {
    if (!inode.place || inode.saved === inode.content) return false
    inode.saved = inode.content
    this.#deps.journal.append([inode.place])
    return true
  }

  #endWriting(inode: Inode): void {
    this.#closeFile(inode)
    if (!isBeingWritten(inode)) return
    inode.saved = inode.content
    inode.closed = inode.content
    if (inode.place) this.#deps.committer.add([inode.place])
  }

  #closeFile(inode: Inode): void {
    this.#deps.staging.close(inode.file)
    inode.file = undefined
  }

  /** Space returns as staged files are shared, as other machines take their copies, and from the cache. */
  async #waitForRoom(bytes: number): Promise<void> {
    const { clock, committer, peer, staging } = this.#deps
    const wait = async (signal: AbortSignal): Promise<void> => {
      await committer.flush()
      await peer.makeRoom()
      while (!staging.take(bytes)) await sleep(clock, mountLimits.quietMs, signal).then(() => peer.makeRoom())
    }
    if (clock.monotonicMs() < this.#fullUntilMs) throw errno('ENOSPC')
    await withDeadline(clock, mountLimits.roomMs, 'making room', wait).catch(() => {
      this.#fullUntilMs = clock.monotonicMs() + mountLimits.roomMs
      throw errno('ENOSPC')
    })
  }
}
