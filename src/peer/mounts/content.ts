// Reads the content of a mounted folder. A slow read continues in the background and returns interim answers, which let
// the mount distinguish a slow connection from unresponsive holders and from a hung peer.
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

interface Opened {
  folder: OpenFolder
  source: BlockSource
  ranges: FileRanges
}

interface Read {
  request: Request
  result: Promise<Uint8Array>
  controller: AbortController
  cancelExpiry?: () => void
}

export class MountContent implements AsyncDisposable {
  readonly #deps: MountContentDeps
  /** The read state of each folder. Keyed by its store, which stays the same when the folder is reopened. */
  readonly #opened = new Map<OpenFolder['store'], Opened>()
  readonly #reads = new Map<string, Read>()
  #makingRoom: Promise<void> | undefined
  /** The store's count of replaced roots and removed pins at the last collection. */
  #releasesCollected: number | undefined

  constructor(deps: MountContentDeps) {
    this.#deps = deps
  }

  /** A reader of the folder's blocks that fetches missing ones, with the timeouts of `BlockSource`. */
  reader(folder: OpenFolder, signal: AbortSignal): BlockReader {
    return { get: (cid) => this.#open(folder).source.get(cid, { signal, waits: new Set() }) }
  }

  /** Throws one of the `interim` codes while the read is in progress. The caller then repeats the call. */
  read(folder: OpenFolder, range: Parameters<PeerCalls['read']>[0], signal: AbortSignal): Promise<Uint8Array> {
    const { cid, offset, length } = range
    const { source, ranges } = this.#open(folder)
    return this.#answer(source, `${cid}/${offset}/${length}`, signal, (request) =>
      ranges.read(CID.parse(cid), offset, offset + length, request),
    )
  }

  /** Throws as `read` does. */
  async readLink(folder: OpenFolder, cid: string, signal: AbortSignal): Promise<string> {
    const { source } = this.#open(folder)
    const target = await this.#answer(source, cid, signal, async (request) => {
      const node = unixfsOf(await source.get(CID.parse(cid), request))
      if (node.type !== 'symlink') throw new Error(`${cid} is not a symbolic link`)
      return node.target
    })
    return Buffer.from(target).toString()
  }

  /**
   * Runs a garbage collection, which deletes written content that was released once others had proven their copies.
   * Shrinks the cache if that frees too little.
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

    for (const { source } of this.#opened.values()) await source[Symbol.asyncDispose]()
    this.#opened.clear()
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

  #open(folder: OpenFolder): Opened {
    const { store } = folder
    const known = this.#opened.get(store)
    if (known) {
      known.folder = folder
      return known
    }

    const source = new BlockSource(
      { store, session: (...all) => opened.folder.session(...all) },
      this.#deps.clock,
      this.#deps.patienceFor?.(() => opened.folder),
    )
    const opened: Opened = { folder, source, ranges: new FileRanges(source) }
    this.#opened.set(store, opened)

    return opened
  }

  async #answer(
    source: BlockSource,
    key: string,
    signal: AbortSignal,
    work: (request: Request) => Promise<Uint8Array>,
  ): Promise<Uint8Array> {
    signal.throwIfAborted()
    const { clock } = this.#deps

    const known = this.#reads.get(key)
    const read = known ?? begin(work)
    this.#reads.set(key, read)
    read.cancelExpiry?.()

    const late = Promise.withResolvers<undefined>()
    const waitMs = !known && source.isStalled() ? readLimits.stalledInterimMs : readLimits.interimMs
    const cancel = clock.timer(waitMs, () => late.resolve(undefined))
    const bytes = await abortable(Promise.race([read.result, late.promise]), signal)
      .finally(cancel)
      .catch((error: unknown) => {
        this.#abandon(key, read)
        throw error
      })

    // A concurrent call has taken or abandoned this read. Only one caller may own the bytes, so this one must retry.
    if (this.#reads.get(key) !== read) throw errno(interim.moving)
    if (bytes) {
      this.#reads.delete(key)
      return bytes
    }

    read.cancelExpiry?.()
    read.cancelExpiry = clock.timer(readLimits.idleMs, () => this.#abandon(key, read))
    throw errno(source.isStalled(read.request) ? interim.stalled : interim.moving)
  }

  #abandon(key: string, read: Read): void {
    read.cancelExpiry?.()
    read.controller.abort()
    if (this.#reads.get(key) === read) this.#reads.delete(key)
  }
}

function begin(work: (request: Request) => Promise<Uint8Array>): Read {
  const controller = new AbortController()
  const request: Request = { signal: controller.signal, waits: new Set() }
  return { controller, request, result: work(request) }
}
