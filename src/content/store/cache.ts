// Bounds the space taken by content that is only read. Such blocks are stored until the cache is full, and pass through
// without being stored after that. The next garbage collection empties the cache: no lease protects these blocks, so
// even a long read does not keep them. There is no other eviction, because only a collection knows whether a root has
// come to need a cached block.
//
// Blocks that mounts read have a separate cache, `recent`, which survives automatic collections (recent-blocks.ts).
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Block, LentMemory } from '../../core/block.ts'
import type { BlockReference, BlockWriter, LeaseOptions } from '../../core/ports.ts'
import type { Catalog } from './catalog.ts'
import { storeLimits } from './limits.ts'
import { RecentBlocks, type RecentBlocksDeps } from './recent-blocks.ts'

export class Cache {
  readonly recent: RecentBlocks
  readonly #counts: Catalog['counts']
  bytesMax: number = storeLimits.cacheBytesMax
  /** True if, since the last collection, a block did not fit beside those already cached. */
  isFull = false

  constructor(deps: RecentBlocksDeps) {
    this.#counts = deps.catalog.counts
    this.recent = new RecentBlocks(deps)
  }

  /** Bytes cached since the last collection. */
  get bytes(): number {
    return this.#counts.cachedBytes
  }

  /**
   * Wraps the writer of an operation that only reads. If the disk is full, it stops storing blocks instead of failing
   * the read. With `isLasting`, the blocks go to the cache of mounts.
   */
  writer(inner: BlockWriter, { isLasting }: LeaseOptions): BlockWriter {
    const recent = isLasting ? this.recent : undefined
    return new CachingWriter(inner, recent, (block) => this.#admit(block))
  }

  // Counts a block against the limit; false if it does not fit. The commit that stores the block persists the count.
  #admit({ bytes }: Block): boolean {
    const costBytes = bytes.byteLength + storeLimits.entryBytes
    const fits = this.bytes + costBytes <= this.bytesMax
    if (fits) this.#counts.cachedBytes += costBytes
    else if (this.bytes > 0) this.isFull = true
    return fits
  }
}

/** Stores a block only if its cache has room for it and the disk is not full. Otherwise `put` does nothing. */
class CachingWriter implements BlockWriter {
  readonly #inner: BlockWriter
  /** The mounts' cache, if the blocks go there. Otherwise `#admitToCache` decides whether a block fits. */
  readonly #recent: RecentBlocks | undefined
  readonly #admitToCache: (block: Block) => boolean
  #isDiskFull = false
  #uncommittedBytes = 0

  constructor(inner: BlockWriter, recent: RecentBlocks | undefined, admitToCache: (block: Block) => boolean) {
    this.#inner = inner
    this.#recent = recent
    this.#admitToCache = admitToCache
  }

  async put(block: Block, options?: Abortable): Promise<void> {
    const isStored = this.touch(block.cid)
    if (isStored || this.#isDiskFull) return

    const recent = this.#recent
    const isAdmitted = recent ? await recent.admit(block.cid, block.bytes.byteLength) : this.#admitToCache(block)
    if (!isAdmitted) return

    await this.#inner.put(block, options).catch(this.#noteFullDisk)
    this.#uncommittedBytes += block.bytes.byteLength

    if (this.#needsFlush()) {
      this.#uncommittedBytes = 0
      await this.#inner.flush(options).catch(this.#noteFullDisk)
    }
  }

  touch(cid: CID): boolean {
    try {
      this.#recent?.touch(cid)
      return this.#inner.touch(cid)
    } catch (error) {
      this.#noteFullDisk(error)
      return false
    }
  }

  async flush(options?: Parameters<BlockWriter['flush']>[0]): Promise<void> {
    await Promise.all([this.#recent?.save(), this.#inner.flush(options).catch(this.#noteFullDisk)])
  }

  lend(sizeBytes: number): LentMemory | undefined {
    return this.#inner.lend?.(sizeBytes)
  }

  putReference(block: Block, reference: BlockReference, options?: Abortable): Promise<void> {
    return this.#inner.putReference(block, reference, options)
  }

  [Symbol.asyncDispose](): PromiseLike<void> {
    return this.#inner[Symbol.asyncDispose]()
  }

  /** Uncommitted blocks must not fill the mounts' cache, since eviction deletes only what the catalog lists. */
  #needsFlush(): boolean {
    if (!this.#recent) return false

    const headroomBytes = this.#recent.bytesMax * (1 - storeLimits.evictFromPart)
    return this.#uncommittedBytes >= headroomBytes
  }

  /** Swallows STORE_FULL, and rethrows any other error. */
  readonly #noteFullDisk = (error: unknown): void => {
    if (codeOf(error) !== 'STORE_FULL') throw error
    this.#isDiskFull = true
  }
}

/** The cache's size limit for a store with this capacity, on a disk with this much space for the cache. Pure. */
export function cacheBound(capacity: number, availableBytes: number): number {
  return Math.min(storeLimits.cacheBytesMax, capacity / 10, availableBytes / 4)
}
