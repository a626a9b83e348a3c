// Reads the large blocks served on one stream into buffers that the store lends until they are sent. Allocating a
// buffer per block would map new memory each time, which accumulates until the garbage collector runs.
import type { CID } from 'multiformats/cid'
import { free } from '../../base/bytes.ts'
import type { LentMemory } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { BlockStore, Channel } from '../../core/ports.ts'

export type ServedStore = Pick<BlockStore, 'has' | 'sizeOf' | 'get' | 'unverified' | 'lendUnverified'>

export class Loans implements Disposable {
  readonly #store: ServedStore
  readonly #lent = new Map<Uint8Array, Pick<LentMemory, 'release'>>()
  /** Buffers are borrowed only if the channel copies what it is given, and only until this object is disposed of. */
  #mayBorrow: boolean

  constructor(store: ServedStore, { copies = false }: Pick<Channel, 'copies'>) {
    this.#store = store
    this.#mayBorrow = copies
  }

  /** The bytes of a block, unverified. Throws what the store throws. */
  read(cid: CID, sizeBytes: number): Promise<Uint8Array> {
    return this.#mayBorrow && sizeBytes > limits.inlineBytesMax ? this.#borrow(cid) : this.#store.unverified(cid)
  }

  /** A copy of a block from memory. A large one is freed as soon as it is sent. */
  copy(bytes: Uint8Array): Uint8Array {
    const copy = new Uint8Array(bytes)
    if (this.#mayBorrow && copy.byteLength > limits.inlineBytesMax) this.#lent.set(copy, { release: () => free(copy) })

    return copy
  }

  /** Gives the buffers of sent pieces back to the store. */
  sent(pieces: Iterable<Uint8Array>): void {
    for (const piece of pieces) {
      this.#lent.get(piece)?.release()
      this.#lent.delete(piece)
    }
  }

  /** Gives all buffers back to the store. The stream must have stopped sending. */
  [Symbol.dispose](): void {
    this.#mayBorrow = false
    this.sent(this.#lent.keys())
  }

  async #borrow(cid: CID): Promise<Uint8Array> {
    const memory = await this.#store.lendUnverified?.(cid)
    if (!memory) return await this.#store.unverified(cid)

    if (this.#mayBorrow) this.#lent.set(memory.bytes, memory)
    else memory.release()
    return memory.bytes
  }
}
