// Decides when to collect garbage. A collection reads the metadata of all roots, so it runs after an explicit release,
// or when enough has been written to justify the cost. Replacing a named root, as every edit in a folder does, leads to
// a collection only when space is short.
//
// This worker also sizes the two caches of blocks that were only read (cache.ts).
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { type DiskSpace, spareOf } from '../../core/reserves.ts'
import { times } from '../../core/times.ts'
import { counted, formatSize } from '../../core/units.ts'
import { cacheBound } from './cache.ts'
import type { Collected } from './collect.ts'
import { type LastCollection, nextCollectionMs, pauseFactor, pressure } from './collection-timing.ts'
import type { Garbage } from './garbage.ts'
import { storeLimits, storeTimes } from './limits.ts'
import type { Store } from './open.ts'

export interface CollectionSchedulerDeps {
  store: Pick<Store, 'gc' | 'finishDeletions' | 'usage' | 'garbage' | 'cache' | 'room'>
  /** Measures the space of the store's disk. */
  space: () => Promise<DiskSpace>
  clock: Clock
  log: Log
}

export interface CollectionSchedulerOptions {
  /**
   * The size that the store should stay below, not counting blocks in users' files; 0 or undefined for no limit but the
   * disk.
   */
  capacity?: number | undefined
  'cache.size'?: number
  'cache.fetched'?: number
  network?: 'private' | 'open'
}

/** The due time of work that is not scheduled. */
const notDueMs = Number.POSITIVE_INFINITY

export class CollectionScheduler extends WakeableWorker {
  readonly name = 'collection'
  readonly #deps: CollectionSchedulerDeps
  #capacity = Number.POSITIVE_INFINITY
  #fetchedBytes: number
  /** The disk space that would be free without the cache of fetched content. */
  #availableBytes = Number.POSITIVE_INFINITY
  readonly #isOpenNetwork: boolean
  #last: LastCollection
  /** When an explicitly requested collection is due, regardless of free space. */
  #requestDueMs: number | undefined
  /** When the blocks that an application has deleted are due to be collected, and how long that last took. */
  readonly #deletions = { dueMs: notDueMs, tookMs: 0 }
  #isCollecting = false
  #statusText = 'about to check how full the store is'

  constructor(deps: CollectionSchedulerDeps, options: CollectionSchedulerOptions = {}) {
    super()
    this.#deps = deps
    this.#isOpenNetwork = options.network === 'open'
    this.#fetchedBytes = options['cache.fetched'] ?? storeLimits.fetchedBytes
    this.capacity = options.capacity
    this.cacheBytes = options['cache.size'] ?? storeLimits.recentBytes
    deps.store.cache.recent.space = deps.space
    this.#last = { endedMs: deps.clock.monotonicMs(), tookMs: undefined, garbage: deps.store.garbage() }
  }

  /** The size that the store should stay below; 0 or undefined for no limit but the disk. */
  set capacity(bytes: number | undefined) {
    this.#capacity = bytes || Number.POSITIVE_INFINITY
    this.#boundFetched()
  }

  /** The setting `cache.fetched`. */
  set fetchedBytes(bytes: number) {
    const isSmaller = bytes < this.#fetchedBytes
    this.#fetchedBytes = bytes
    this.#boundFetched()
    if (isSmaller) this.wake()
  }

  #boundFetched(): void {
    const bounds = { sizeBytes: this.#fetchedBytes, capacity: this.#capacity, availableBytes: this.#availableBytes }
    this.#deps.store.cache.fetched.sizeBytes = cacheBound(bounds)
  }

  /** The size limit of the mounts' cache. */
  set cacheBytes(bytes: number) {
    const { recent } = this.#deps.store.cache
    recent.sizeBytes = bytes
    if (recent.bytes > bytes) this.wake()
  }

  status(): string {
    return this.#statusText
  }

  /**
   * Requests a collection after pins were removed or a fetch ended incomplete. It waits at least a few seconds, so that
   * it also covers removals that follow.
   */
  soon(): void {
    // A collection that is already running may miss this release, so only one that has not begun will do.
    const isAlreadyScheduled = this.#requestDueMs !== undefined && !this.#isCollecting
    if (isAlreadyScheduled) return

    this.#requestDueMs = this.#deps.clock.monotonicMs() + times.collectSoonMs
    this.wake()
  }

  /** Like `soon`, but only for the blocks that an application has deleted. Unpinned content stays. */
  finishDeletionsSoon(): void {
    if (this.#deletions.dueMs !== notDueMs) return

    const pauseMs = Math.max(times.collectSoonMs, pauseFactor * this.#deletions.tookMs)
    this.#deletions.dueMs = this.#deps.clock.monotonicMs() + pauseMs
    this.wake()
  }

  async #finishDeletions(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps
    const startedMs = clock.monotonicMs()
    this.#deletions.dueMs = notDueMs

    try {
      await store.finishDeletions({ signal })
      this.#deletions.tookMs = clock.monotonicMs() - startedMs
    } catch (error) {
      this.#deletions.dueMs = startedMs
      throw error
    }
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const space = await this.#deps.space()
    if (spareOf(space) === 0) await this.#deps.store.room.make(1)
    signal.throwIfAborted()

    const ownBytes = this.#ownBytes()
    const garbage = this.#deps.store.garbage()
    this.#fitCacheTo(space)

    const shortage = pressure(ownBytes, this.#capacity, space)
    const usage = { ownBytes, garbage, capacity: this.#capacity, isUnderPressure: shortage !== undefined }
    const waitMs = nextCollectionMs(this.#last, usage, this.#requestDueMs) - this.#deps.clock.monotonicMs()
    if (waitMs <= 0) await this.#collect(shortage ?? this.#reasonWithoutShortage(), garbage, signal)
    else this.#statusText = this.#describe(shortage)

    if (this.#deletions.dueMs <= this.#deps.clock.monotonicMs()) await this.#finishDeletions(signal)

    return this.#nextStep(waitMs)
  }

  #fitCacheTo(space: DiskSpace): void {
    const { cache } = this.#deps.store
    this.#availableBytes = space.freeBytes + cache.fetched.bytes
    this.#boundFetched()
    cache.fetched.trim()
    cache.recent.adapt(space)
  }

  /** `collectionWaitMs` is the time until the next collection, or at most 0 if this step has collected. */
  #nextStep(collectionWaitMs: number): StepResult {
    const deletionsWaitMs = Math.max(0, this.#deletions.dueMs - this.#deps.clock.monotonicMs())
    let delayMs = Math.min(storeTimes.collectPollMs, deletionsWaitMs)
    if (collectionWaitMs > 0) delayMs = Math.min(delayMs, collectionWaitMs)

    // An idle peer stops polling, unless a collection or a deletion is due at some time.
    const isPending = Number.isFinite(collectionWaitMs) || Number.isFinite(deletionsWaitMs)
    return isPending ? { next: 'later', delayMs } : whileActive(delayMs)
  }

  #reasonWithoutShortage(): string {
    return this.#requestDueMs === undefined ? 'much data was written since the last collection' : 'content was released'
  }

  async #collect(why: string, garbage: Garbage, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#deps
    const requestDueMs = this.#requestDueMs
    this.#isCollecting = true
    this.#statusText = `collecting, because ${why}`

    try {
      const startedMs = clock.monotonicMs()
      // In a cluster, what was released may be a purged file, of which no cached copy should stay.
      const keepsFetched = this.#isOpenNetwork || requestDueMs === undefined
      const collected = await store.gc({ signal, keepsFetched })
      // A request that arrived during the collection stays due.
      if (this.#requestDueMs === requestDueMs) this.#requestDueMs = undefined

      const endedMs = clock.monotonicMs()
      this.#last = { endedMs, tookMs: endedMs - startedMs, garbage }
      this.#statusText = outcome(collected)
      log.info(`${why}: ${this.#statusText}`)
    } finally {
      this.#isCollecting = false
    }
  }

  #describe(shortage: string | undefined): string {
    const ownBytes = this.#ownBytes()
    if (shortage) return `${shortage}, and nothing more can be collected for now`
    if (this.#requestDueMs !== undefined) return 'collecting in a moment, because content was released'

    const capacityText = this.#capacity === Number.POSITIVE_INFINITY ? '' : ` of ${formatSize(this.#capacity)}`
    return `not needed: the store has ${formatSize(ownBytes)}${capacityText}`
  }

  #ownBytes(): number {
    const { inlineBytes, fileBytes } = this.#deps.store.usage()
    return inlineBytes + fileBytes
  }
}

function outcome({ blocks, bytes, incomplete }: Collected): string {
  const verb = blocks === 1 ? 'was' : 'were'
  const freed = `${counted(blocks, 'block')} (${formatSize(bytes)}) ${verb} deleted`
  if (incomplete.length === 0) return freed
  return `${freed}; blocks are missing from ${counted(incomplete.length, 'pin')}, such as ${incomplete[0]}: fetch or unpin them`
}
