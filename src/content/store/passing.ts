// Blocks for whoever only passes their bytes on, as a gateway does. They lie in memory that is used again, since memory that is new for
// each block costs more than reading it. And what was compared with its hash within the last minute is not hashed again unless its file has
// changed since. That is as safe as hashing each time: what was read then is what the system still has in memory, and a slow reader
// may take minutes for a block that was hashed before it was sent. Whatever is out of the ordinary is left to the usual way.

import type { CID } from 'multiformats/cid'
import { textOf } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { Block, codecs, type LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Passing } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import { type BlockFiles, cloneName } from './block-files.ts'
import type { Catalog } from './catalog.ts'

interface Found {
  changedMs: number
  /** On the clock that never goes back. */
  hashedMs: number
}

interface Lent {
  memory: LentMemory
  place: string
  changedMs: number
}

export class PassingReader {
  readonly #catalog: Pick<Catalog, 'entry'>
  readonly #files: Pick<BlockFiles, 'memory' | 'readInto'>
  readonly #clock: Clock
  readonly #found = new Lru<string, Found>(limits.hashedBlocksMax)

  constructor(deps: {
    catalog: Pick<Catalog, 'entry'>
    files: Pick<BlockFiles, 'memory' | 'readInto'>
    clock: Clock
  }) {
    this.#catalog = deps.catalog
    this.#files = deps.files
    this.#clock = deps.clock
  }

  /** Undefined for what is to be read in the usual way. The caller lets go of the block's memory. */
  async read(cid: CID, { isPassing }: Passing = {}): Promise<Block | undefined> {
    // Links of other blocks are read where they lie, and kept.
    if (cid.code !== codecs.raw) return undefined
    const lent = await this.unverified(cid)
    if (lent && isPassing === 'rehashed') this.#found.delete(lent.place)
    const block = lent && this.#whole(cid, lent)
    if (!block) lent?.memory.letGo()
    return block
  }

  /** The same for the bytes as they lie on the disk. */
  async unverified(cid: CID): Promise<Lent | undefined> {
    const key = cid.multihash.bytes
    const entry = this.#catalog.entry(key)
    if (entry?.kind !== 'file' && entry?.kind !== 'cloned') return undefined
    const memory = this.#files.memory.lend(entry.sizeBytes)
    if (!memory) return undefined
    const [name, offset] =
      entry.kind === 'cloned' ? [cloneName(entry.fileId), entry.offset] : [{ key, fileId: entry.fileId }, 0]
    const changedMs = await this.#files.readInto(memory.bytes, name, offset).catch(() => undefined)
    if (changedMs) return { memory, place: `${textOf(key)}${entry.fileId}${offset}`, changedMs }
    memory.letGo()
    return undefined
  }

  #whole(cid: CID, { memory, place, changedMs }: Lent): Block | undefined {
    const nowMs = this.#clock.monotonicMs()
    const found = this.#found.get(place)
    if (found?.changedMs === changedMs && nowMs - found.hashedMs < times.hashedForMs)
      return Block.known(cid, memory.bytes, memory)
    const block = Block.matching(cid, memory.bytes, memory)
    // A file that is written to twice within a moment may say the same time for both.
    if (block && this.#clock.nowMs() - changedMs > times.fileTimeMs)
      this.#found.set(place, { changedMs, hashedMs: nowMs })
    return block
  }
}
