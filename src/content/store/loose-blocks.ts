// Loose blocks are those that an application has put through the blockstore API. They belong to no root, count as held
// for the cluster, and survive automatic garbage collections. Deleting a loose block only withdraws that protection,
// because only a collection can tell whether anything else needs the block.
//
// A *lease* protects the blocks of a running write. Leases and blocks have a *generation*, a counter of the catalog,
// and a lease covers every block of its own generation or a later one.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import type { PreparedRows, TransactionalTable } from '../../core/ports.ts'
import type { Catalog } from './catalog.ts'
import { CatalogTable, deleteRows, hasRows, rowBatches } from './table.ts'

const rowOf = (multihash: Uint8Array): string => Buffer.from(multihash).toString('base64url')

export interface LooseSize {
  blocks: number
  bytes: number
}

/** The result of a collection. `threshold` is the generation from which leases protected blocks against it. */
interface Collected {
  leased: { threshold: number }
}

export class LooseBlocks {
  readonly #catalog: Catalog
  readonly #kept: TransactionalTable
  /** The blocks that the application has deleted and that no collection has handled yet. */
  readonly #deleted: TransactionalTable
  /** False only if `#kept` is known to be empty, so that lookups can be skipped. */
  #mayKeepAny: boolean | undefined
  /** Returns the generation of the oldest lease; undefined if there is none. */
  readonly #oldestLease: () => number | undefined

  constructor(catalog: Catalog, oldestLease: () => number | undefined) {
    this.#oldestLease = oldestLease
    this.#catalog = catalog
    this.#kept = new CatalogTable(catalog, 'loose-blocks')
    this.#deleted = new CatalogTable(catalog, 'deleted-blocks')
  }

  get isEmpty(): boolean {
    return !hasRows(this.#kept)
  }

  keeps(multihash: Uint8Array): boolean {
    this.#mayKeepAny ??= hasRows(this.#kept)
    return this.#mayKeepAny && this.#kept.get(rowOf(multihash)) !== undefined
  }

  /**
   * True if the application has deleted this block, no collection has handled it yet, and no lease protects it. Without
   * a CID, true if any deletion is pending.
   */
  awaitsCollection(cid?: CID): boolean {
    if (!cid) return hasRows(this.#deleted)

    const row = rowOf(cid.multihash.bytes)
    return this.#deleted.get(row) !== undefined && !this.#isLeased(row, this.#oldestLease())
  }

  isDeleted(multihash: Uint8Array): boolean {
    return this.#deleted.get(rowOf(multihash)) !== undefined
  }

  /** Returns the rows that protect a block, to be written in the transaction that stores it. */
  prepareKeep(cid: CID): PreparedRows {
    this.#mayKeepAny = true
    return prepareMove(cid, this.#deleted, this.#kept)
  }

  delete(cid: CID): Promise<void> {
    return this.#catalog.changeTables(prepareMove(cid, this.#kept, this.#deleted))
  }

  /** The CIDs under which the loose blocks were put, as bytes. No transaction stays open while the caller waits. */
  *list(): Generator<Uint8Array> {
    for (const batch of rowBatches(this.#kept)) {
      for (const [, cid] of batch) yield cid
    }
  }

  /** The number and size of the loose blocks, other than those for which `isExcepted` is true. */
  async measure(isExcepted: (multihash: Uint8Array) => boolean, { signal }: Abortable): Promise<LooseSize> {
    const size = { blocks: 0, bytes: 0 }
    for (const batch of rowBatches(this.#kept)) {
      for (const [row] of batch) {
        const multihash = Buffer.from(row, 'base64url')
        const entry = this.#catalog.listed(multihash)
        if (!entry || isExcepted(multihash)) continue

        size.blocks++
        size.bytes += entry.sizeBytes
      }

      await this.#catalog.pause()
      signal?.throwIfAborted()
    }
    return size
  }

  /** Runs a collection. If the user requested it, all loose blocks lose their protection first. */
  async during<T extends Collected>({ isRequested }: { isRequested: boolean }, collect: () => Promise<T>): Promise<T> {
    if (isRequested) await deleteRows(this.#kept, rowBatches(this.#kept))

    const pendingDeletions = [...rowBatches(this.#deleted)]
    const collected = await collect()

    // A deletion stays pending if a lease protected its block from this collection.
    const { threshold } = collected.leased
    const handledDeletions = pendingDeletions.map((batch) => batch.filter(([row]) => !this.#isLeased(row, threshold)))
    await deleteRows(this.#deleted, handledDeletions)
    return collected
  }

  #isLeased(row: string, leaseGeneration = Number.POSITIVE_INFINITY): boolean {
    const entry = this.#catalog.listed(Buffer.from(row, 'base64url'))
    return entry !== undefined && entry.generation >= leaseGeneration
  }
}

function prepareMove(cid: CID, from: TransactionalTable, to: TransactionalTable): PreparedRows {
  const row = rowOf(cid.multihash.bytes)
  const steps = [from.prepare([{ delete: row }]), to.prepare([{ put: row, value: cid.bytes }])]
  return () => {
    for (const step of steps) step()
  }
}
