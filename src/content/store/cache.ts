// Bounds the space taken by content that is only read. There are two caches, and each drops what was read longest ago
// (recent-blocks.ts): `recent` for mounts, and `fetched` for all other reads. No lease protects their blocks, so even a
// long read does not keep them. A block that finds no room passes through without being stored.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Block, LentMemory } from '../../core/block.ts'
import type { BlockReference, BlockWriter, LeaseOptions } from '../../core/ports.ts'
import type { Listed } from './catalog.ts'
import { storeLimits } from './limits.ts'
import { type CachePolicy, RecentBlocks, type RecentBlocksDeps } from './recent-blocks.ts'

const mountsPolicy: CachePolicy = {
  table: 'recent-blocks',
  sizeBytes: storeLimits.recentBytes,
  blockBytesMin: storeLimits.recentBlockBytesMin,
  evictingPart: storeLimits.recentCollectingPart,
  countsSurvivors: true,
}

const fetchedPolicy: CachePolicy = {
  table: 'fetched-blocks',
  sizeBytes: storeLimits.fetchedBytes,
  blockBytesMin: storeLimits.fetchedBlockBytesMin,
  evictingPart: storeLimits.cacheCollectingPart,
  countsSurvivors: false,
}

export class Cache {
  readonly recent: RecentBlocks
  readonly fetched: RecentBlocks

  constructor(deps: RecentBlocksDeps) {
    this.recent = new RecentBlocks(deps, mountsPolicy)
    this.fetched = new RecentBlocks(deps, fetchedPolicy)
  }

  /**
   * For a collection: whether a cache protects this block. One that was written or touched for more than a read leaves
   * the cache of fetched content, so that it goes with its pin or folder.
   */
  keeps({ key, entry }: Listed): boolean {
    // Writes for the cache leave an entry's generation at 0.
    if (entry.generation !== 0) this.fetched.forget(key)
    return this.recent.keeps(key) || this.fetched.keeps(key)
  }

  /** Runs a collection, and then removes the evicted blocks from both indexes. */
  during<T>(collect: () => Promise<T>): Promise<T> {
    return this.recent.during(() => this.fetched.during(collect))
  }

  /**
   * Wraps the writer of an operation that only reads. If the disk is full, it stops storing blocks instead of failing
   * the read. With `isLasting`, the blocks go to the cache of mounts.
   */
  writer(inner: BlockWriter, { isLasting }: LeaseOptions): BlockWriter {
    return new CachingWriter(inner, isLasting ? this.recent : this.fetched, { adopts: isLasting === true })
  }
}

/** Stores a block only if its cache has room for it and the disk is not full. Otherwise `put` does nothing. */
class CachingWriter implements BlockWriter {
  readonly #inner: BlockWriter
  readonly #cache: RecentBlocks
  /** A stored block that is touched joins the cache, even if it was stored for another reason. */
  readonly #adopts: boolean
  #hasAdmitted = false
  #isDiskFull = false
  #uncommittedBytes = 0

  constructor(inner: BlockWriter, cache: RecentBlocks, { adopts }: { adopts: boolean }) {
    this.#inner = inner
    this.#cache = cache
    this.#adopts = adopts
  }

  async put(block: Block, options?: Abortable): Promise<void> {
    const isStored = this.touch(block.cid)
    if (isStored || this.#isDiskFull) return

    const isAdmitted = await this.#cache.admit(block.cid, block.bytes.byteLength)
    if (!isAdmitted) return

    this.#hasAdmitted = true
    await this.#inner.put(block, options).catch(this.#noteFullDisk)
    this.#uncommittedBytes += block.bytes.byteLength

    if (this.#needsFlush()) {
      this.#uncommittedBytes = 0
      await this.#inner.flush(options).catch(this.#noteFullDisk)
    }
  }

  touch(cid: CID): boolean {
    try {
      if (this.#adopts) this.#cache.touch(cid)
      else this.#cache.refresh(cid)
      return this.#inner.touch(cid)
    } catch (error) {
      this.#noteFullDisk(error)
      return false
    }
  }

  async flush(options?: Parameters<BlockWriter['flush']>[0]): Promise<void> {
    // A read that has fetched nothing must not cost a commit. The new order is saved with a later one.
    const saving = this.#adopts || this.#hasAdmitted ? this.#cache.save() : undefined
    await Promise.all([saving, this.#inner.flush(options).catch(this.#noteFullDisk)])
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

  /** Uncommitted blocks must not fill the cache, since eviction deletes only what the catalog lists. */
  #needsFlush(): boolean {
    const headroomBytes = this.#cache.bytesMax * (1 - storeLimits.evictFromPart)
    return this.#uncommittedBytes >= headroomBytes
  }

  /** Swallows STORE_FULL, and rethrows any other error. */
  readonly #noteFullDisk = (error: unknown): void => {
    if (codeOf(error) !== 'STORE_FULL') throw error
    this.#isDiskFull = true
  }
}

/**
 * The limit of the cache of fetched content. `availableBytes` is the disk space that would be free without it. A small
 * capacity lowers only the default size. Pure.
 */
export function cacheBound(limits: { sizeBytes: number; capacity: number; availableBytes: number }): number {
  const { sizeBytes, capacity, availableBytes } = limits
  const wantedBytes = sizeBytes === storeLimits.fetchedBytes ? Math.min(sizeBytes, capacity / 10) : sizeBytes
  return Math.min(wantedBytes, availableBytes / 4)
}
