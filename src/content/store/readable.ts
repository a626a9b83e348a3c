// All blocks that can be read on this machine: those that the store lists, and those that are only known to be in a
// user's file. This view is for reading and for serving other peers. Code that counts copies uses the store itself,
// since users' files can change.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { useFallback } from '../../base/failures.ts'
import { type Block, type LentMemory, requireKnownHash } from '../../core/block.ts'
import type { BlockStore, BlockWriter, Lease, LeaseOptions, Passing, UnfinishedFetch } from '../../core/ports.ts'
import type { BlockMemory } from './block-memory.ts'
import type { Cache } from './cache.ts'
import type { Catalog } from './catalog.ts'
import { referenceChanged } from './errors.ts'
import type { StoreReferences } from './references.ts'

interface ReadableDeps {
  store: Required<Omit<BlockStore, 'use' | 'fetchAll' | 'canDerive' | 'takeFresh' | 'readAhead'>> & { cache: Cache }
  catalog: Catalog
  references: StoreReferences
  memory: BlockMemory
}

export class ReadableBlocks implements BlockStore {
  readonly #deps: ReadableDeps

  constructor(deps: ReadableDeps) {
    this.#deps = deps
  }

  has(cid: CID): boolean {
    return this.sizeOf(cid) !== undefined
  }

  isReference(cid: CID): boolean {
    return this.#deps.store.isReference(cid)
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#deps.store.isKnownLeaf(cid)
  }

  sizeOf(cid: CID): number | undefined {
    const sizeBytes = this.#deps.store.sizeOf(cid)
    if (sizeBytes !== undefined) return sizeBytes
    return this.#isUnlisted(cid) ? this.#deps.references.sizeOf(cid) : undefined
  }

  async get(cid: CID, options?: Abortable & Passing): Promise<Block> {
    if (this.#isUnlisted(cid)) return await this.#readFromUserFile(cid, options)

    this.#deps.store.cache.fetched.refresh(cid)
    return await this.#deps.store.get(cid, options)
  }

  async unverified(cid: CID, options?: Abortable): Promise<Uint8Array> {
    if (this.#isUnlisted(cid)) return (await this.#readFromUserFile(cid, options)).bytes

    this.#deps.store.cache.fetched.refresh(cid)
    return await this.#deps.store.unverified(cid, options)
  }

  async lendUnverified(cid: CID): Promise<LentMemory | undefined> {
    const { store, references } = this.#deps
    store.cache.fetched.refresh(cid)
    if (!store.isReference(cid)) return await store.lendUnverified(cid)

    const sizeBytes = this.sizeOf(cid)
    const memory = sizeBytes === undefined ? undefined : this.#deps.memory.lend(sizeBytes)
    if (!memory) return undefined

    const block = await references.read(cid, memory).catch(useFallback)
    if (block) return memory

    memory.release()
    return undefined
  }

  lease(reason: string, options?: LeaseOptions): Lease {
    return this.#deps.store.lease(reason, options)
  }

  beginFetch(purpose: string, root: CID): UnfinishedFetch | undefined {
    return this.#deps.store.beginFetch?.(purpose, root)
  }

  writer(lease: Lease): BlockWriter {
    return this.#deps.store.writer(lease)
  }

  /** True for a block that is recorded in a user's file but has no catalog entry. */
  #isUnlisted({ multihash }: CID): boolean {
    const { catalog } = this.#deps
    if (!catalog.locations.mayHaveAny || catalog.has(multihash.bytes)) return false
    return catalog.locations.next(multihash.bytes) !== undefined
  }

  async #readFromUserFile(cid: CID, { signal }: Abortable = {}): Promise<Block> {
    signal?.throwIfAborted()
    requireKnownHash(cid)

    const { references } = this.#deps
    const block = await references.read(cid)
    if (!block) throw referenceChanged(cid, references.pathsOf(cid)[0])
    return block
  }
}
