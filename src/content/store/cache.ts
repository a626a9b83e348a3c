// Bounds the space taken by content that is only read. Such blocks are stored until the cache is full, and pass through
// without being stored after that. The next garbage collection empties the cache, even during a long read. There is no
// other eviction, because only a collection knows whether a pin has come to need a cached block.
//
// Blocks that mounts read have a separate cache, `recent`, which survives automatic collections (recent-blocks.ts).
import type { Abortable } from '../../base/abort.ts'
import { codeOf } from '../../base/errors.ts'
import type { Block } from '../../core/block.ts'
import type { BlockWriter, LeaseOptions } from '../../core/ports.ts'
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
    let isDiskFull = false
    let uncommittedBytes = 0

    /** Swallows STORE_FULL, and rethrows any other error. */
    const noteFullDisk = (error: unknown): false => {
      if (codeOf(error) !== 'STORE_FULL') throw error
      isDiskFull = true
      return false
    }

    const touch: BlockWriter['touch'] = (cid) => {
      try {
        recent?.touch(cid)
        return inner.touch(cid)
      } catch (error) {
        return noteFullDisk(error)
      }
    }

    const put = async (block: Block, options?: Abortable): Promise<void> => {
      const isStored = touch(block.cid)
      if (isStored || isDiskFull) return

      const isAdmitted = recent ? await recent.admit(block.cid, block.bytes.byteLength) : this.#admit(block)
      if (!isAdmitted) return

      await inner.put(block, options).catch(noteFullDisk)
      uncommittedBytes += block.bytes.byteLength

      // Flush before uncommitted blocks take up much of the mounts' cache: eviction can delete only blocks that the
      // catalog lists.
      if (recent && uncommittedBytes >= recent.bytesMax * (1 - storeLimits.evictFromPart)) {
        uncommittedBytes = 0
        await inner.flush(options).catch(noteFullDisk)
      }
    }

    const flush: BlockWriter['flush'] = async (options) => {
      await Promise.all([recent?.save(), inner.flush(options).catch(noteFullDisk)])
    }

    return {
      touch,
      lend: (sizeBytes) => inner.lend?.(sizeBytes),
      put,
      putReference: (block, reference, options) => inner.putReference(block, reference, options),
      flush,
      [Symbol.asyncDispose]: () => inner[Symbol.asyncDispose](),
    }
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

/** The cache's size limit for a store with this capacity, on a disk with this much space for the cache. Pure. */
export function cacheBound(capacity: number, availableBytes: number): number {
  return Math.min(storeLimits.cacheBytesMax, capacity / 10, availableBytes / 4)
}
