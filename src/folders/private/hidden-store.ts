// The store as one private folder sees it. Its blocks are kept under hidden names that contain a secret of this
// machine, so the exchange, the gateway and pins cannot find them by their CIDs. Everything else works as for a plain
// folder: clones, references to the user's files, repair and garbage collection. Sealed (encrypted) CIDs pass through
// unchanged.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import type { Store } from '../../content/store/open.ts'
import { Block, isSealed, type LentMemory } from '../../core/block.ts'
import type {
  BlockStore,
  BlockWriter,
  Lease,
  LeaseOptions,
  Passing,
  References,
  UnfinishedFetch,
} from '../../core/ports.ts'
import { type NamedRoots, RootsView } from '../../core/roots.ts'
import { hide, reveal, secretIn } from '../../core/sealed.ts'

class HiddenBlocks implements BlockStore {
  readonly hide: (cid: CID) => CID
  readonly #store: BlockStore
  readonly #sealed: BlockStore

  constructor(store: BlockStore, sealed: BlockStore, secret: Uint8Array) {
    this.#store = store
    this.#sealed = sealed
    this.hide = (cid) => hide(cid, secret)
  }

  has(cid: CID): boolean {
    return this.sizeOf(cid) !== undefined
  }

  sizeOf(cid: CID): number | undefined {
    return this.#storeOf(cid).sizeOf(this.hide(cid))
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#storeOf(cid).isKnownLeaf?.(this.hide(cid)) === true
  }

  isReference(cid: CID): boolean {
    return this.#storeOf(cid).isReference?.(this.hide(cid)) === true
  }

  async get(cid: CID, options?: Abortable & Passing): Promise<Block> {
    const { bytes, memory } = await this.#read(cid, (store, name) => store.get(name, options))
    return Block.known(cid, bytes, memory)
  }

  unverified(cid: CID, options?: Abortable): Promise<Uint8Array> {
    return this.#read(cid, (store, name) => store.unverified(name, options))
  }

  async lendUnverified(cid: CID): Promise<LentMemory | undefined> {
    return await this.#storeOf(cid).lendUnverified?.(this.hide(cid))
  }

  lease(reason: string, options?: LeaseOptions): Lease {
    return this.#store.lease(reason, options)
  }

  beginFetch(purpose: string, root: CID): UnfinishedFetch | undefined {
    return this.#store.beginFetch?.(purpose, this.hide(root))
  }

  writer(lease: Lease): BlockWriter {
    const writer = this.#store.writer(lease)
    const hidden = ({ cid, bytes, memory }: Block): Block => Block.known(this.hide(cid), bytes, memory)
    const { lend, clone, putCloned, putLocation } = writer

    return {
      put: (block, options) => writer.put(hidden(block), options),
      putReference: (block, reference, options) => writer.putReference(hidden(block), reference, options),
      touch: (cid) => writer.touch(this.hide(cid)),
      flush: (options) => writer.flush(options),
      // Offer only the optional methods that the underlying writer has.
      ...(lend && { lend: lend.bind(writer) }),
      ...(clone && { clone: clone.bind(writer) }),
      ...(putCloned && { putCloned: (cid, ...rest) => putCloned.call(writer, this.hide(cid), ...rest) }),
      ...(putLocation && { putLocation: (cid, ...rest) => putLocation.call(writer, this.hide(cid), ...rest) }),
      [Symbol.asyncDispose]: () => writer[Symbol.asyncDispose](),
    }
  }

  #storeOf(cid: CID): BlockStore {
    return isSealed(cid) ? this.#sealed : this.#store
  }

  /**
   * Runs `read` with the block's hidden name. In an error message, that name is replaced with the CID, because errors
   * are passed on to the folder's other readers.
   */
  async #read<T>(cid: CID, read: (store: BlockStore, name: CID) => Promise<T>): Promise<T> {
    const name = this.hide(cid)
    try {
      return await read(this.#storeOf(cid), name)
    } catch (error) {
      if (error instanceof Error && error.message.includes(name.toString()))
        error.message = error.message.replaceAll(name.toString(), cid.toString())
      throw error
    }
  }
}

export class HiddenStore extends HiddenBlocks {
  readonly readable: BlockStore
  readonly pins: NamedRoots
  readonly references: References
  readonly #store: Store
  readonly #secret: Uint8Array

  /** `sealed`: views of `store` and `store.readable` that derive ciphertext from stored plaintext. */
  constructor(store: Store, sealed: { store: BlockStore; readable: BlockStore }, secret: Uint8Array) {
    super(store, sealed.store, secret)
    const { pins, references } = store
    this.#store = store
    this.#secret = secret
    this.readable = new HiddenBlocks(store.readable, sealed.readable, secret)
    this.pins = new RootsView(pins, { stored: (cid) => this.hide(cid), shown: reveal })

    const hideBlock = <T extends { cid: CID }>(block: T): T => ({ ...block, cid: this.hide(block.cid) })
    this.references = {
      add: (files) => references.add(files.map((file) => ({ ...file, blocks: file.blocks.map(hideBlock) }))),
      move: (from, to) => references.move(from, to),
      forget: (paths) => references.forget(paths),
      hasFile: (path) => references.hasFile(path),
      pathsOf: (cid) => references.pathsOf(this.hide(cid)),
      tidy: (options) => references.tidy(options),
    }
  }

  get hasLosses(): boolean {
    return this.#store.hasLosses
  }

  sharesBytes(cid: CID): boolean {
    return this.#store.sharesBytes(this.hide(cid))
  }

  onLost(listener: (cid?: CID) => void): () => void {
    return this.#store.onLost((cid) => {
      if (!cid) return listener()

      // Report only the losses of this folder's hidden blocks, and of sealed blocks, which may belong to any folder.
      const secret = secretIn(cid)
      const mayBeOwn = secret ? sameBytes(secret, this.#secret) : isSealed(cid)
      if (mayBeOwn) listener(reveal(cid))
    })
  }
}
