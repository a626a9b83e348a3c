// All blocks that can be read on this machine: those of the store, and pieces that `get` has written to the user's files. For reading and
// for answering others; what is kept is written to the store, which knows nothing of such pieces.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { Block, LentMemory } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Lease, Passing } from '../../core/ports.ts'
import type { WrittenPieces } from './written-pieces.ts'

export class ReadableBlocks implements BlockStore {
  readonly #store: BlockStore
  readonly #pieces: Pick<WrittenPieces, 'hasAny' | 'sizeOf' | 'read'>

  constructor(store: BlockStore, pieces: Pick<WrittenPieces, 'hasAny' | 'sizeOf' | 'read'>) {
    this.#store = store
    this.#pieces = pieces
  }

  has(cid: CID): boolean {
    return this.sizeOf(cid) !== undefined
  }

  isReference(cid: CID): boolean {
    return this.#store.isReference?.(cid) ?? false
  }

  sizeOf(cid: CID): number | undefined {
    return this.#store.sizeOf(cid) ?? this.#pieces.sizeOf(cid)
  }

  async get(cid: CID, options?: Abortable & Passing): Promise<Block> {
    return (await this.#piece(cid, options)) ?? (await this.#store.get(cid, options))
  }

  async unverified(cid: CID, options?: Abortable): Promise<Uint8Array> {
    return (await this.#piece(cid, options))?.bytes ?? (await this.#store.unverified(cid, options))
  }

  async lendUnverified(cid: CID): Promise<LentMemory | undefined> {
    return await this.#store.lendUnverified?.(cid)
  }

  lease(reason: string, options?: { isHeld?: boolean }): Lease {
    return this.#store.lease(reason, options)
  }

  writer(lease: Lease): BlockWriter {
    return this.#store.writer(lease)
  }

  async #piece(cid: CID, { signal }: Abortable = {}): Promise<Block | undefined> {
    signal?.throwIfAborted()
    return !this.#pieces.hasAny || this.#store.has(cid) ? undefined : await this.#pieces.read(cid)
  }
}
