// Reads the content of a mounted folder. A slow read continues in the background, while the call fails with an
// *interim* error code and the mount repeats it. The codes let the mount distinguish a slow connection from machines
// that do not answer, and from a hung peer.
import { CID } from 'multiformats/cid'
import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import type { Store } from '../../content/store/open.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import { errno } from '../fuse/errno.ts'
import type { PeerCalls } from '../fuse/protocol.ts'
import { interim, readLimits } from '../fuse/read-limits.ts'
import { BlockSource, type Patience, type Request } from './block-source.ts'
import { FileRanges } from './file-ranges.ts'

export interface MountContentDeps {
  clock: Clock
  store: Pick<Store, 'cache' | 'gc' | 'garbage'>
  /** Decides whether reads wait longer for a holder that has paused. If omitted, all reads use the short timeout. */
  patienceFor?: ((folder: () => OpenFolder) => Patience) | undefined
}

interface FolderReader {
  folder: OpenFolder
  source: BlockSource
  ranges: FileRanges
}

interface Read {
  request: Request
  result: Promise<Uint8Array>
  controller: AbortController
  /** Cancels the timer that abandons this read if nobody asks for it again. */
  cancelExpiry?: () => void
}

export class MountContent implements AsyncDisposable {
  readonly #deps: MountContentDeps
  /** The read state of each folder. Keyed by its store, which stays the same when the folder is reopened. */
  readonly #readers = new Map<OpenFolder['store'], FolderReader>()
  /** The reads in progress, by CID and range. A repeated call finds its read here. */
  readonly #reads = new Map<string, Read>()
  #makingRoom: Promise<void> | undefined
  /** The store's count of replaced roots and removed pins at the last collection. */
  #releasesCollected: number | undefined

  constructor(deps: MountContentDeps) {
    this.#deps = deps
  }

  /** A reader of the folder's blocks that fetches missing ones, with the timeouts of `BlockSource`. */
  reader(folder: OpenFolder, signal: AbortSignal): BlockReader {
    return { get: (cid) => this.#readerOf(folder).source.get(cid, { signal, waits: new Set() }) }
  }

  /** Throws one of the `interim` codes while the read is in progress. The caller then repeats the call. */
  read(folder: OpenFolder, range: Parameters<PeerCalls['read']>[0], signal: AbortSignal): Promise<Uint8Array> {
    const { cid, offset, length } = range
    const { source, ranges } = this.#readerOf(folder)
    return this.#resultOrInterim(source, `${cid}/${offset}/${length}`, signal, (request) =>
      ranges.read(CID.parse(cid), offset, offset + length, request),
    )
  }

  /** Throws as `read` does. */
  async readLink(folder: OpenFolder, cid: string, signal: AbortSignal): Promise<string> {
    const { source } = this.#readerOf(folder)
    const target = await this.#resultOrInterim(source, cid, signal, async (request) => {
      const node = unixfsOf(await source.get(CID.parse(cid), request))
      if (node.type !== 'symlink') throw new Error(`${cid} is not a symbolic link`)
      return node.target
    })
    return Buffer.from(target).toString()
  }

  /**
   * Runs a garbage collection. It deletes content that was written here, and released once other machines had proven
   * that they have copies. Shrinks the cache if that frees too little.
   */
  makeRoom(signal: AbortSignal): Promise<void> {
    this.#makingRoom ??= this.#collect(signal).finally(() => {
      this.#makingRoom = undefined
    })
    return this.#makingRoom
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const results = Array.from(this.#reads.values(), ({ result }) => result)
    for (const [key, read] of this.#reads) this.#abandon(key, read)
    await Promise.allSettled(results)

    for (const { source } of this.#readers.values()) await source[Symbol.asyncDispose]()
    this.#readers.clear()
  }

  async #collect(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps
    const { recent } = store.cache
    const { rootsReplaced, pinsRemoved, bytes } = store.garbage()
    const releases = rootsReplaced + pinsRemoved

    const mayHaveGarbage = bytes > 0 || this.#releasesCollected !== releases
    const freedBytes = mayHaveGarbage ? (await store.gc({ signal })).bytes : 0
    this.#releasesCollected = releases
    if (freedBytes >= readLimits.chunkBytes || recent.bytes === 0) return

    recent.shrinkTo(recent.bytes - readLimits.roomBytes)
    await store.gc({ signal })
  }

  #readerOf(folder: OpenFolder): FolderReader {
    const { store } = folder
    const existing = this.#readers.get(store)
    if (existing) {
      existing.folder = folder
      return existing
    }

    // The source outlives a reopening of the folder, so its callbacks look up the current folder each time.
    const source = new BlockSource(
      { store, session: (...all) => folderReader.folder.session(...all) },
      this.#deps.clock,
      this.#deps.patienceFor?.(() => folderReader.folder),
    )
    const folderReader: FolderReader = { folder, source, ranges: new FileRanges(source) }
    this.#readers.set(store, folderReader)

    return folderReader
  }

  /** Starts the read for `key` or joins it, and waits briefly. Throws an interim code if it is not done by then. */
  async #resultOrInterim(
    source: BlockSource,
    key: string,
    signal: AbortSignal,
    work: (request: Request) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    signal.throwIfAborted()

    const existing = this.#reads.get(key)
    const read = existing ?? startRead(work)
    this.#reads.set(key, read)
    read.cancelExpiry?.()

    const waitMs = !existing && source.isStalled() ? readLimits.stalledInterimMs : readLimits.interimMs
    const bytes = await this.#resultWithin(read, waitMs, signal).catch((error: unknown) => {
      this.#abandon(key, read)
      throw error
    })

    // A concurrent call has taken or abandoned this read. Only one caller may own the bytes, so this one must retry.
    if (this.#reads.get(key) !== read) throw errno(interim.moving)
    if (bytes) {
      this.#reads.delete(key)
      return bytes
    }

    // The read goes on. Abandon it if the mount does not ask for it again.
    read.cancelExpiry?.()
    read.cancelExpiry = this.#deps.clock.timer(readLimits.idleMs, () => this.#abandon(key, read))
    throw errno(source.isStalled(read.request) ? interim.stalled : interim.moving)
  }

  /** Resolves with undefined if the read is still in progress after `waitMs`. */
  #resultWithin(read: Read, waitMs: number, signal: AbortSignal): Promise<Uint8Array | undefined> {
    const timeout = Promise.withResolvers<undefined>()
    const cancelTimer = this.#deps.clock.timer(waitMs, () => timeout.resolve(undefined))

    return abortable(Promise.race([read.result, timeout.promise]), signal).finally(cancelTimer)
  }

  #abandon(key: string, read: Read): void {
    read.cancelExpiry?.()
    read.controller.abort()
    if (this.#reads.get(key) === read) this.#reads.delete(key)
  }
}

function startRead(work: (request: Request) => Promise<Uint8Array>): Read {
  const controller = new AbortController()
  const request: Request = { signal: controller.signal, waits: new Set() }
  return { controller, request, result: work(request) }
}
