// Runs the store's garbage collections and the tidying of its clones, one at a time. `Store` (open.ts) describes the
// operations, and collect.ts has the collection itself.

import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { handledElsewhere, logged } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import type { HeldCount, LinksOf } from '../../core/ports.ts'
import type { Aliases } from './aliases.ts'
import type { Cache } from './cache.ts'
import type { Catalog } from './catalog.ts'
import { type CollectDeps, type Collected, type CollectOptions, collect, jointCount } from './collect.ts'
import type { Disks } from './disks/disks.ts'
import type { SpreadFiles } from './disks/spread-files.ts'
import type { GarbageEstimate } from './garbage.ts'
import type { GcRoots } from './gc-roots.ts'
import type { Grace } from './grace.ts'
import type { LeafMarks } from './leaf-marks.ts'
import type { LooseBlocks, LooseSize } from './loose-blocks.ts'
import { markAll, measureUnpinned } from './mark-only.ts'
import type { MarkPhase } from './mark-phase.ts'
import { PinQuota } from './pin-quota.ts'
import { tidyClones } from './tidy-clones.ts'
import { adoptOrphans } from './verify.ts'
import type { WholeDags } from './whole-dags.ts'

type StoreParts = CollectDeps['reader'] & {
  pins: GcRoots
  aliases: Aliases
  loose: LooseBlocks
  grace: Grace
  whole: WholeDags
  cache: Cache
  disks: Disks
}

interface MaintenanceDeps {
  store: StoreParts
  catalog: Catalog
  files: SpreadFiles
  garbage: GarbageEstimate
  leafMarks: LeafMarks
  linksOf: LinksOf
  isChunkOf: CollectDeps['isChunkOf']
  oldestLease: () => number | undefined
  /** Aborted when the store closes. */
  closing: AbortSignal
  log: Log
}

export class StoreMaintenance {
  readonly #deps: MaintenanceDeps
  readonly #store: StoreParts
  readonly #heldCounters = new Set<() => HeldCount>()
  #lastWork: Promise<unknown> = Promise.resolve()
  /** The blocks that the roots reached when `pins.changes` had this value. `finishDeletions` clears it. */
  #cachedMarking: { changes: number; marking: MarkPhase } | undefined
  /** A run of `tidyClones` that is queued and has not started yet. */
  #tidying: Promise<void> | undefined

  constructor(deps: MaintenanceDeps) {
    this.#deps = deps
    this.#store = deps.store
  }

  /** Resolves when all work that has been queued so far has ended. */
  get ended(): Promise<unknown> {
    return this.#lastWork
  }

  /** Queues work behind all earlier work, so that a file which a collection is deleting is not adopted as an orphan. */
  alone<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#lastWork.then(work)
    this.#lastWork = done.catch(handledElsewhere)
    return done
  }

  countHeld(begin: () => HeldCount): () => void {
    this.#heldCounters.add(begin)
    return () => void this.#heldCounters.delete(begin)
  }

  gc(options: CollectOptions = {}): Promise<Collected> {
    const deps = this.#collectDeps()
    return this.alone(async () => {
      if (this.#store.disks.areUsed) await this.#store.disks.check()
      await adoptOrphans(deps, options)

      const count = jointCount(this.#heldCounters)
      const { cache } = this.#store
      const isRequested = options.isRequested === true
      if (!options.keepsFetched) cache.fetched.shrinkTo(0)
      if (isRequested) {
        cache.recent.shrinkTo(0)
        await this.#store.grace.endUnfinished()
        if (!options.keepsRemoved) await this.#store.grace.end('removed')
      }

      // Three parts wrap the collection, listed from the innermost to the outermost:
      // - `cache` afterwards removes the evicted blocks from its indexes.
      // - `garbage` afterwards resets its estimate.
      // - `loose` first withdraws the protection of loose blocks, if the user has requested the collection.
      const markAndSweep = () => collect({ ...deps, count, cache }, options)
      const withCache = () => cache.during(markAndSweep)
      const withEstimate = () => this.#deps.garbage.collect(withCache)
      const { blocks, bytes, kept, incomplete } = await this.#store.loose.during({ isRequested }, withEstimate)

      await tidyClones(deps, options)
      return { blocks, bytes, kept, incomplete }
    })
  }

  /** Collects only the blocks that an application has deleted from the blockstore. */
  finishDeletions(options: Abortable): Promise<void> {
    return this.alone(async () => {
      this.#cachedMarking = undefined
      if (!this.#store.loose.awaitsCollection()) return
      if (this.#store.disks.areUsed) await this.#store.disks.check()

      const mayDelete = (key: Uint8Array): boolean => this.#store.loose.isDeleted(key)
      const deps = {
        ...this.#collectDeps(),
        count: jointCount(this.#heldCounters),
        cache: this.#store.cache,
        mayDelete,
      }
      await this.#store.loose.during({ isRequested: false }, () => collect(deps, options))
    })
  }

  async isWithdrawn(cid: CID): Promise<boolean> {
    const key = cid.multihash.bytes
    if (!this.#store.loose.isDeleted(key)) return false

    const { changes } = this.#store.pins
    if (this.#cachedMarking?.changes !== changes) {
      const marking = await markAll(this.#collectDeps(), { signal: this.#deps.closing })
      this.#cachedMarking = { changes, marking }
    }

    const isReachedByRoot = this.#cachedMarking.marking.isMarked(key)
    // Ask `loose` again, because the block may have been put again while the roots were walked.
    return !isReachedByRoot && this.#store.loose.isDeleted(key)
  }

  openQuota(): PinQuota {
    return new PinQuota({ ...this.#collectDeps(), closing: this.#deps.closing })
  }

  unpinned(pinned: AsyncIterable<CID>, options: Abortable): Promise<LooseSize> {
    return measureUnpinned(this.#collectDeps(), pinned, options)
  }

  async markLeaves(options: Abortable): Promise<void> {
    const { catalog, leafMarks } = this.#deps
    // Marks are recorded only in a catalog of the current format, which any change gives it.
    await catalog.change(() => {})

    await markAll(this.#collectDeps(), options)
    await leafMarks.save()

    await catalog.change(() => {
      catalog.knowsLeaves = true
    })
  }

  /** Tidies clones in the background. After a failure, the next run handles the remaining clones. */
  tidySoon(): void {
    const { store, catalog, files, linksOf, closing, log } = this.#deps
    if (catalog.clones.thinned().length === 0) return

    this.#tidying ??= this.alone(async () => {
      this.#tidying = undefined
      await tidyClones({ catalog, files, reader: store, linksOf }, { signal: closing })
    }).catch(logged(log, 'tidy cloned files', closing))
  }

  #collectDeps(): Omit<CollectDeps, 'count'> & { loose: LooseBlocks; files: SpreadFiles } {
    const { store, catalog, files, linksOf, isChunkOf, oldestLease, leafMarks } = this.#deps
    const { pins, aliases, loose, grace, whole } = store
    return {
      catalog,
      files,
      pins,
      aliases,
      loose,
      grace,
      whole,
      reader: store,
      linksOf,
      isChunkOf,
      oldestLease,
      leafMarks,
    }
  }
}
