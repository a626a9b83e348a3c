// The `Content` of one operation when only the store can supply it, because no peer is running or the caller wants local
// blocks only. A fetch then merely makes sure that the store has the blocks, and leases them.

import type { CID } from 'multiformats/cid'
import * as commands from '../../../advice/commands.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { measureDag } from '../../../content/files/read/dag.ts'
import type { Block } from '../../../core/block.ts'
import type { BlockStore, BlockWriter, DagOptions, FetchReport, Lease, Passing } from '../../../core/ports.ts'
import { NodeError } from '../../home/errors.ts'

export class OfflineContent {
  readonly #store: BlockStore
  readonly #lease: Lease
  /** The caller asked for local blocks only, so a missing one needs no advice to start a peer. */
  readonly #isOfflineByChoice: boolean

  constructor(store: BlockStore, lease: Lease, { isOfflineByChoice }: { isOfflineByChoice: boolean }) {
    this.#store = store
    this.#lease = lease
    this.#isOfflineByChoice = isOfflineByChoice
  }

  async get(cid: CID, options?: Abortable & Passing): Promise<Block> {
    try {
      return await this.#store.get(cid, options)
    } catch (error) {
      if (this.#isOfflineByChoice || codeOf(error) !== 'NOT_FOUND') throw error

      const why = advise`${cid} is not in this store, and no peer is running: start one with '${commands.start()}'`
      throw new NodeError('NO_PEER', why, { cause: error })
    }
  }

  isKnownLeaf(cid: CID): boolean {
    return this.#store.isKnownLeaf?.(cid) === true
  }

  fetchDag(root: CID, options?: DagOptions): Promise<void> {
    return this.#leaseDags([root], options)
  }

  prefetch(root: CID, options?: DagOptions): Promise<void> {
    return this.#leaseDags([root], options)
  }

  async fetchAll(roots: readonly CID[], options: DagOptions = {}): Promise<void> {
    const { isKept = true, onLeaf, copiesReferences, signal } = options
    if (isKept) return await this.#leaseDags(roots, { copiesReferences, signal })

    // The caller writes the bytes to a file itself, so the blocks are only handed to it, and need no lease.
    for (const cid of roots) onLeaf?.(cid, await this.get(cid, { signal }))
  }

  report(): FetchReport {
    return { blocks: 0, bytes: 0, sources: {} }
  }

  async [Symbol.asyncDispose](): Promise<void> {}

  async #leaseDags(roots: readonly CID[], options: DagOptions = {}): Promise<void> {
    const { signal } = options
    await using writer = this.#store.writer(this.#lease)
    const reader = this.#leasingReader(writer, options)

    // `measureDag` is called only to walk every block.
    for (const root of roots) await measureDag(reader, root, { signal })
    await writer.flush({ signal })
  }

  /**
   * A reader for `measureDag` that leases each block that the walk passes. With `copiesReferences`, it also copies into
   * the store the blocks that exist only in a user's file. The walk asks `sizeOf` about a leaf, and reads the leaf with
   * `get` only if that returns undefined.
   */
  #leasingReader(writer: BlockWriter, { linksOf, copiesReferences }: DagOptions) {
    /** Protects a block with the lease. False if the block first has to be written to the store. */
    const tryLease = (cid: CID): boolean => {
      const needsCopy = copiesReferences && this.#store.isReference?.(cid)
      return !needsCopy && writer.touch(cid)
    }

    return {
      get: async (cid: CID, options?: Abortable) => {
        const isInStore = tryLease(cid)
        const block = await this.get(cid, options)
        if (!isInStore) await writer.put(block, options)
        return block
      },
      isKnownLeaf: (cid: CID) => this.isKnownLeaf(cid),
      sizeOf: (cid: CID) => {
        const isInStore = tryLease(cid)
        // A caller that gives `linksOf` reads the leaves itself, so they are not copied.
        const mustCopy = !isInStore && !linksOf
        return mustCopy ? undefined : this.#store.sizeOf(cid)
      },
    }
  }
}
