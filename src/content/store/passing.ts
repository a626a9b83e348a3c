// A fast read path for callers that only forward a block's bytes, such as the gateway. It reads into pooled buffers,
// because allocating one per block costs more than the read. A block verified within the last minute is not hashed
// again unless its file has changed or the caller asks for it. That adds little risk: the verified bytes are normally
// still in the page cache, and a slow client can take minutes to receive a block after its verification anyway. Every
// unusual case falls back to the ordinary read path.

import type { CID } from 'multiformats/cid'
import { textOf } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { useFallback } from '../../base/failures.ts'
import { Lru } from '../../base/lru.ts'
import { Block, codecs, hashAheadFor, type LentMemory } from '../../core/block.ts'
import type { Passing } from '../../core/ports.ts'
import { type BlockFiles, cloneName } from './block-files.ts'
import type { Catalog } from './catalog.ts'
import { storeLimits, storeTimes } from './limits.ts'

interface Verification {
  /** The change time that the block's file had when it was verified. */
  changedMs: number
  /** When the block was verified, on the monotonic clock. */
  hashedMs: number
}

interface Lent {
  memory: LentMemory
  /** Identifies this copy of the block, by its key, file and offset. */
  place: string
  /** The change time of the block's file. */
  changedMs: number
}

export class PassingReader {
  readonly #catalog: Pick<Catalog, 'entry'>
  readonly #files: Pick<BlockFiles, 'memory' | 'readInto'>
  readonly #clock: Clock
  readonly #verifications = new Lru<string, Verification>(storeLimits.hashedBlocksMax)

  constructor(deps: {
    catalog: Pick<Catalog, 'entry'>
    files: Pick<BlockFiles, 'memory' | 'readInto'>
    clock: Clock
  }) {
    this.#catalog = deps.catalog
    this.#files = deps.files
    this.#clock = deps.clock
  }

  /** Undefined if the block must be read the ordinary way. The caller must release the block's buffer. */
  async read(cid: CID, { isPassing }: Passing = {}): Promise<Block | undefined> {
    // Only raw blocks may use a pooled buffer. The decoded links of other blocks point into the buffer, and are still
    // in use after it is released.
    if (cid.code !== codecs.raw) return undefined

    const lent = await this.unverified(cid)
    if (!lent) return undefined

    if (isPassing === 'rehashed') this.#verifications.delete(lent.place)
    const block = await this.#verify(cid, lent)
    if (!block) lent.memory.release()
    return block
  }

  /** Like `read`, without verifying the bytes. */
  async unverified(cid: CID): Promise<Lent | undefined> {
    const key = cid.multihash.bytes
    const entry = this.#catalog.entry(key)
    if (entry?.kind !== 'file' && entry?.kind !== 'cloned') return undefined

    const memory = this.#files.memory.lend(entry.sizeBytes)
    if (!memory) return undefined

    const name = entry.kind === 'cloned' ? cloneName(entry.fileId) : { key, fileId: entry.fileId }
    const offset = entry.kind === 'cloned' ? entry.offset : 0
    const changedMs = await this.#files.readInto(memory.bytes, name, offset).catch(useFallback)
    if (changedMs) return { memory, place: `${textOf(key)}${entry.fileId}${offset}`, changedMs }

    memory.release()
    return undefined
  }

  async #verify(cid: CID, { memory, place, changedMs }: Lent): Promise<Block | undefined> {
    const nowMs = this.#clock.monotonicMs()
    const last = this.#verifications.get(place)
    const isStillValid = last?.changedMs === changedMs && nowMs - last.hashedMs < storeTimes.hashedForMs
    if (isStillValid) return Block.known(cid, memory.bytes, memory)

    await hashAheadFor(cid.multihash.code, memory)
    const block = Block.matching(cid, memory.bytes, memory)
    // Do not remember a file that has just changed: a second write could leave its timestamp the same.
    if (block && this.#clock.nowMs() - changedMs > storeTimes.fileTimeMs)
      this.#verifications.set(place, { changedMs, hashedMs: nowMs })
    return block
  }
}
