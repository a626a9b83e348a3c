// The second phase of a garbage collection: goes through all entries of the catalog, deletes the blocks that nothing
// keeps, and corrects the `held` flags. collect.ts lists the reasons to keep a block.
import type { Abortable } from '../../base/abort.ts'
import type { HeldCount } from '../../core/ports.ts'
import type { Reporting } from '../../core/progress.ts'
import type { BlockFiles, FileName } from './block-files.ts'
import type { Cache } from './cache.ts'
import type { Listed } from './catalog.ts'
import { type Entry, ownBytesOf } from './entry.ts'
import { storeLimits } from './limits.ts'
import type { LooseBlocks } from './loose-blocks.ts'
import type { MarkPhase, MarkPhaseDeps } from './mark-phase.ts'

export interface SweepDeps extends Pick<MarkPhaseDeps, 'catalog'> {
  files: BlockFiles
  loose?: Pick<LooseBlocks, 'keeps'>
  cache?: Pick<Cache, 'keeps'>
  /** Limits the collection to some blocks. Other garbage stays. */
  mayDelete?: (key: Uint8Array) => boolean
  /** Says which roots are held for the cluster; undefined if that is unknown. */
  count: HeldCount | undefined
}

type Action = 'keep' | 'keep for lease' | 'keep for grace' | 'delete' | 'set held' | 'clear held'

export class BlockSweep {
  readonly #deps: SweepDeps
  readonly #marking: MarkPhase
  /** Blocks of this generation and later ones are kept: they are new, or a lease protects them. */
  readonly #leaseThreshold: number
  readonly #hasGrace: (key: Uint8Array) => boolean
  /** Keys to delete or update, gathered across batches because every transaction rewrites the catalog's upper pages. */
  readonly #pendingKeys: Uint8Array[] = []
  /** The deleted blocks, and their bytes. */
  blocks = 0
  bytes = 0
  /** Bytes that only a lease kept. */
  leasedBytes = 0
  /** Bytes that only a grace period kept, apart from leases. */
  graceBytes = 0
  /** The part of `graceBytes` that no lease keeps too. */
  evictableBytes = 0

  constructor(deps: SweepDeps, marking: MarkPhase, leaseThreshold: number, hasGrace: (key: Uint8Array) => boolean) {
    this.#hasGrace = hasGrace
    this.#deps = deps
    this.#marking = marking
    this.#leaseThreshold = leaseThreshold
  }

  async run({ signal, onProgress }: Abortable & Reporting): Promise<void> {
    const { catalog } = this.#deps
    const total = catalog.counts.blocks
    let done = 0
    let after: Uint8Array | undefined

    for (;;) {
      signal?.throwIfAborted()
      const batch = catalog.entries(after, storeLimits.collectBatchBlocks)
      if (batch.length === 0) return await this.#commit(this.#pendingKeys.length)
      after = batch.at(-1)!.key

      for (const listed of batch) this.#classify(listed)

      if (this.#pendingKeys.length < storeLimits.collectBatchBlocks) await catalog.pause()
      else await this.#commit(storeLimits.collectBatchBlocks)

      done += batch.length
      onProgress?.({ phase: 'sweeping', done, total, unit: 'blocks' })
    }
  }

  /** Queues a block for the next transaction if its entry must change. */
  #classify(listed: Listed): void {
    const action = this.#actionFor(listed)
    if (action === 'keep for lease') this.leasedBytes += ownBytesOf(listed.entry)
    else if (action === 'keep for grace') this.graceBytes += ownBytesOf(listed.entry)
    else if (action !== 'keep') this.#pendingKeys.push(listed.key)

    if (action === 'keep for grace' && !this.#isLeased(listed.key, listed.entry))
      this.evictableBytes += ownBytesOf(listed.entry)
  }

  /** Deletes or updates the first `count` queued blocks. */
  async #commit(count: number): Promise<void> {
    const { catalog, files } = this.#deps
    const keys = this.#pendingKeys.splice(0, count)
    if (keys.length === 0) return

    const unneededFiles = await catalog.change(() => keys.flatMap((key) => this.#apply(key)))
    await files.remove(unneededFiles)
  }

  #actionFor({ key, entry }: Listed): Action {
    const { catalog, count: heldCount, loose, cache, mayDelete } = this.#deps
    const isMarked = this.#marking.isMarked(key)

    // `since` is the generation in which the block was first stored. One that is old enough may be below a lost node.
    const isProtectedByLoss = !isMarked && entry.since <= this.#marking.protectedUpTo
    if (isProtectedByLoss) return 'keep'

    // Delete the block if there is no reason to keep it.
    const isLoose = loose?.keeps(key) === true
    const isOutOfScope = !isMarked && mayDelete?.(key) === false
    const isCached = cache?.keeps({ key, entry }) === true
    const isKept = isMarked || isLoose || isOutOfScope || isCached
    const isInGrace = !isKept && this.#hasGrace(key)
    if (!isKept && !isInGrace && !this.#isLeased(key, entry)) return 'delete'

    // The block stays. Correct its `held` flag, if it is known which roots are held.
    const isHeld = isLoose || this.#marking.isHeld(key) || this.#isHeldByLease(entry)
    const isHeldFlagWrong = heldCount !== undefined && isHeld !== catalog.countsAsHeld(entry)
    if (isHeldFlagWrong) return isHeld ? 'set held' : 'clear held'

    if (isInGrace) return 'keep for grace'
    return isKept ? 'keep' : 'keep for lease'
  }

  #isLeased(key: Uint8Array, { generation }: Entry): boolean {
    return generation >= this.#leaseThreshold || this.#deps.catalog.isProtected(key)
  }

  #isHeldByLease({ held }: Entry): boolean {
    return held?.isLeased === true && held.generation >= this.#leaseThreshold
  }

  /**
   * Runs inside the transaction and decides again, since a writer may have touched the block. Returns the file to
   * delete, if there is one.
   */
  #apply(key: Uint8Array): FileName[] {
    const { catalog } = this.#deps
    const entry = catalog.listed(key)
    if (!entry) return []

    const action = this.#actionFor({ key, entry })
    if (action === 'set held') catalog.set(key, { ...entry, held: { generation: catalog.generation, isLeased: false } })
    if (action === 'clear held') catalog.set(key, { ...entry, held: undefined })
    if (action !== 'delete') return []

    catalog.remove(key)
    catalog.locations.unlist(key)
    this.blocks++
    this.bytes += ownBytesOf(entry)
    return entry.kind === 'file' ? [{ key, fileId: entry.fileId }] : []
  }
}
