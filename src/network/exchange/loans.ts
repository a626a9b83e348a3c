// Large blocks that are served on one stream, in memory that the store lends until they are sent. Memory that is new for each block
// has to be mapped, and piles up until the garbage collector comes.
import type { CID } from 'multiformats/cid'
import type { LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, Channel } from '../../core/ports.ts'

export class Loans implements Disposable {
  readonly #store: BlockStore
  readonly #lent = new Map<Uint8Array, LentMemory>()
  #mayBorrow: boolean

  constructor(store: BlockStore, { copies = false }: Pick<Channel, 'copies'>) {
    this.#store = store
    this.#mayBorrow = copies
  }

  /** The bytes of a block, unverified. Throws what the store throws. */
  read(cid: CID, sizeBytes: number): Promise<Uint8Array> {
    return this.#mayBorrow && sizeBytes > limits.inlineBytesMax ? this.#borrow(cid) : this.#store.unverified(cid)
  }

  /** The stream has taken these. */
  sent(pieces: Iterable<Uint8Array>): void {
    for (const piece of pieces) {
      this.#lent.get(piece)?.letGo()
      this.#lent.delete(piece)
    }
  }

  /** The stream sends nothing any more. */
  [Symbol.dispose](): void {
    this.#mayBorrow = false
    this.sent(this.#lent.keys())
  }

  async #borrow(cid: CID): Promise<Uint8Array> {
    const memory = await this.#store.lendUnverified?.(cid)
    if (!memory) return await this.#store.unverified(cid)
    if (this.#mayBorrow) this.#lent.set(memory.bytes, memory)
    else memory.letGo()
    return memory.bytes
  }
}
