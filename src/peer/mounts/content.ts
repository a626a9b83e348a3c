// Reads the content of a mounted folder. A slow read continues in the background, while the call fails with an
// *interim* error code and the mount repeats it. The codes let the mount distinguish a slow connection from machines
// that do not answer, and from a hung peer.
import { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { unixfsOf } from '../../content/files/unixfs/unixfs.ts'
import type { Store } from '../../content/store/open.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { OpenFolder } from '../../folders/open/open-folder.ts'
import type { PeerCalls } from '../fuse/protocol.ts'
import { readLimits } from '../fuse/read-limits.ts'
import { BackgroundReads, newRequest } from './background-reads.ts'
import { BlockSource, type Patience } from './block-source.ts'
import { FileRanges } from './file-ranges.ts'

export interface MountContentDeps {
  clock: Clock
  store: Pick<Store, 'cache' | 'gc' | 'garbage' | 'room'>
  /** Decides whether reads wait longer for a holder that has paused. If omitted, all reads use the short timeout. */
  patienceFor?: ((folder: () => OpenFolder) => Patience) | undefined
}

interface FolderReader {
  folder: OpenFolder
  source: BlockSource
  ranges: FileRanges
}

export class MountContent implements AsyncDisposable {
  readonly #deps: MountContentDeps
  /** The read state of each folder. Keyed by its store, which stays the same when the folder is reopened. */
  readonly #readers = new Map<OpenFolder['store'], FolderReader>()
  readonly #reads: BackgroundReads
  #makingRoom: Promise<void> | undefined
  /** The store's count of replaced roots and removed pins at the last collection. */
  #releasesCollected: number | undefined

  constructor(deps: MountContentDeps) {
    this.#deps = deps
    this.#reads = new BackgroundReads(deps)
  }

  /** A reader of the folder's blocks that fetches missing ones, with the timeouts of `BlockSource`. */
  reader(folder: OpenFolder, signal: AbortSignal): BlockReader {
    return { get: (cid) => this.#readerOf(folder).source.get(cid, newRequest(signal)) }
  }

  /** Throws one of the `interim` codes while the read is in progress. The caller then repeats the call. */
  read(folder: OpenFolder, range: Parameters<PeerCalls['read']>[0], signal: AbortSignal): Promise<Uint8Array> {
    const { cid, offset, length } = range
    const { source, ranges } = this.#readerOf(folder)
    return this.#reads.resultOrInterim(source, `${cid}/${offset}/${length}`, signal, (request) =>
      ranges.read(CID.parse(cid), offset, offset + length, request),
    )
  }

  /** Throws as `read` does. */
  async readLink(folder: OpenFolder, cid: string, signal: AbortSignal): Promise<string> {
    const { source } = this.#readerOf(folder)
    const target = await this.#reads.resultOrInterim(source, cid, signal, async (request) => {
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
    await Promise.allSettled(this.#reads.abandonAll())

    for (const { source } of this.#readers.values()) await source[Symbol.asyncDispose]()
    this.#readers.clear()
  }

  async #collect(signal: AbortSignal): Promise<void> {
    const { store } = this.#deps
    const readCache = store.cache.recent
    const { rootsReplaced, pinsRemoved, bytes } = store.garbage()
    const releases = rootsReplaced + pinsRemoved

    const mayHaveGarbage = bytes > 0 || this.#releasesCollected !== releases
    const freedBytes = mayHaveGarbage ? (await store.gc({ signal })).bytes : 0
    this.#releasesCollected = releases

    const hasFreedOneChunk = freedBytes >= readLimits.chunkBytes
    if (hasFreedOneChunk || (await store.room.make(readLimits.roomBytes)) || readCache.bytes === 0) return

    readCache.shrinkTo(readCache.bytes - readLimits.roomBytes)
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
    const currentFolder = (): OpenFolder => folderReader.folder
    const patience = this.#deps.patienceFor?.(currentFolder)
    const session: OpenFolder['session'] = (...all) => currentFolder().session(...all)

    const source = new BlockSource({ store, session }, this.#deps.clock, patience)
    const folderReader: FolderReader = { folder, source, ranges: new FileRanges(source) }
    this.#readers.set(store, folderReader)

    return folderReader
  }
}
