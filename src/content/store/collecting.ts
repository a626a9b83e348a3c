// Decides when to collect garbage. A collection reads the metadata of all roots, so it runs after an explicit release,
// when enough has been written to justify the cost, or when the read cache is full. Replacing a named root, as every
// edit in a folder does, leads to a collection only when space is short.
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { counted, formatSize } from '../../core/units.ts'
import { cacheBound } from './cache.ts'
import type { Collected } from './collect.ts'
import type { DiskSpace } from './disk-space.ts'
import type { Garbage } from './garbage.ts'
import { storeLimits, storeTimes } from './limits.ts'
import type { Store } from './open.ts'

export interface CollectingDeps {
  store: Pick<Store, 'gc' | 'finishDeletions' | 'stats' | 'garbage' | 'cache'>
  /** Measures the space of the store's disk. */
  space: () => Promise<DiskSpace>
  clock: Clock
  log: Log
}

export interface CollectingOptions {
  /**
   * The size that the store should stay below, not counting blocks in users' files; 0 or undefined for no limit but the
   * disk.
   */
  capacity?: number | undefined
  'cache.size'?: number
}

export interface Usage {
  ownBytes: number
  capacity: number
  isUnderPressure: boolean
  garbage: Garbage
}

/** The last collection, or the start of the peer if there was none. */
export interface LastCollection {
  endedMs: number
  /** Undefined if no collection has run yet. */
  tookMs: number | undefined
  /** The garbage estimate when the collection began. */
  garbage: Garbage
}

/** The pause after a collection is this many times its duration, so collections take at most a fifth of the time. */
const pauseFactor = 4

export class Collecting extends WakeableWorker {
  readonly name = 'collection'
  readonly #deps: CollectingDeps
  #capacity = Number.POSITIVE_INFINITY
  #last: LastCollection
  /** When an explicitly requested collection is due, regardless of free space. */
  #requestDueMs: number | undefined
  /** When the blocks that an application has deleted are due to be collected, and how long that last took. */
  readonly #deletions = { dueMs: Number.POSITIVE_INFINITY, tookMs: 0 }
  #isCollecting = false
  #statusText = 'about to check how full the store is'

  constructor(deps: CollectingDeps, options: CollectingOptions = {}) {
    super()
    this.#deps = deps
    this.capacity = options.capacity
    this.cacheBytes = options['cache.size'] ?? storeLimits.recentBytes
    deps.store.cache.recent.space = deps.space
    this.#last = { endedMs: deps.clock.monotonicMs(), tookMs: undefined, garbage: deps.store.garbage() }
  }

  /** The size that the store should stay below; 0 or undefined for no limit but the disk. */
  set capacity(bytes: number | undefined) {
    this.#capacity = bytes || Number.POSITIVE_INFINITY
    this.#deps.store.cache.bytesMax = cacheBound(this.#capacity, Number.POSITIVE_INFINITY)
  }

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
    if (this.#requestDueMs !== undefined && !this.#isCollecting) return

    this.#requestDueMs = this.#deps.clock.monotonicMs() + times.collectSoonMs
    this.wake()
  }

  /** Like `soon`, but only for the blocks that an application has deleted. Unpinned content stays. */
  finishDeletionsSoon(): void {
    if (Number.isFinite(this.#deletions.dueMs)) return

    const pauseMs = Math.max(times.collectSoonMs, pauseFactor * this.#deletions.tookMs)
    this.#deletions.dueMs = this.#deps.clock.monotonicMs() + pauseMs
    this.wake()
  }

  async #finishDeletions(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps
    const startedMs = clock.monotonicMs()
    this.#deletions.dueMs = Number.POSITIVE_INFINITY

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
    cache.bytesMax = cacheBound(this.#capacity, space.freeBytes + cache.bytes)
    cache.recent.adapt(space)
  }

  /** `collectionWaitMs` is the time until the next collection, or at most 0 if this step has collected. */
  #nextStep(collectionWaitMs: number): StepResult {
    const deletionsWaitMs = Math.max(0, this.#deletions.dueMs - this.#deps.clock.monotonicMs())
    let delayMs = Math.min(storeTimes.collectPollMs, deletionsWaitMs)
    if (collectionWaitMs > 0) delayMs = Math.min(delayMs, collectionWaitMs)

    // An idle peer stops polling, unless a collection or a deletion is due at some time.
    const isPending = Number.isFinite(collectionWaitMs) || Number.isFinite(deletionsWaitMs)
    return whileActive(delayMs, { unless: isPending })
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
      const collected = await store.gc({ signal })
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
    const { inlineBytes, fileBytes } = this.#deps.store.stats()
    return inlineBytes + fileBytes
  }
}

/** A message that says why space is short; undefined if there is enough. Pure. */
export function pressure(ownBytes: number, capacity: number, { freeBytes, totalBytes }: DiskSpace): string | undefined {
  if (ownBytes > capacity * limits.highWaterPart)
    return `the store has ${formatSize(ownBytes)} of ${formatSize(capacity)}`
  if (freeBytes < totalBytes * limits.diskFreePart) return `the disk has only ${formatSize(freeBytes)} left`
  return undefined
}

/** When to collect next; infinite if there is no reason to. `requestDueMs` is the time of an explicit request. Pure. */
export function nextCollectionMs(last: LastCollection, usage: Usage, requestDueMs: number | undefined): number {
  const { garbage, isUnderPressure } = usage
  const dueTimesMs: number[] = []

  if (requestDueMs !== undefined) dueTimesMs.push(Math.max(requestDueMs, afterPause(last, times.collectSoonMs)))

  const werePinsRemoved = garbage.pinsRemoved > last.garbage.pinsRemoved
  const isWorthwhile = garbage.bytes >= worthwhileBytes(usage) || (isUnderPressure && werePinsRemoved)
  if (isWorthwhile) dueTimesMs.push(afterPause(last, storeTimes.collectEveryMs))

  if (garbage.isCacheFull) {
    const pauseMs = (last.tookMs ?? 0) / storeLimits.cacheCollectingPart
    dueTimesMs.push(afterPause(last, Math.max(storeTimes.collectEveryMs, pauseMs)))
  }

  // The garbage estimate does not cover replaced roots, although replacing one can release any amount. So if space is
  // short, a replaced root also leads to a collection eventually.
  const haveRootsChanged = garbage.rootsReplaced > last.garbage.rootsReplaced
  if (isUnderPressure && haveRootsChanged) dueTimesMs.push(last.endedMs + storeTimes.collectMostMs)

  return Math.min(Number.POSITIVE_INFINITY, ...dueTimesMs)
}

/** The end of the pause after the last collection. */
function afterPause({ endedMs, tookMs }: LastCollection, leastMs: number): number {
  if (tookMs === undefined) return 0
  return endedMs + Math.max(leastMs, pauseFactor * tookMs)
}

/**
 * The estimated garbage that justifies a collection. It grows with the store, so that the cost of collections is
 * proportional to the bytes written.
 */
function worthwhileBytes({ ownBytes, capacity, isUnderPressure }: Usage): number {
  if (!isUnderPressure) return Math.max(storeLimits.garbageWithoutPressureBytes, ownBytes / 2)

  const halfOfHeadroom = (capacity * (1 - limits.highWaterPart)) / 2
  const leastBytes = Math.min(storeLimits.garbageUnderPressureBytes, halfOfHeadroom)
  return Math.max(ownBytes / storeLimits.collectPart, leastBytes)
}

function outcome({ blocks, bytes, incomplete }: Collected): string {
  const verb = blocks === 1 ? 'was' : 'were'
  const freed = `${counted(blocks, 'block')} (${formatSize(bytes)}) ${verb} deleted`
  if (incomplete.length === 0) return freed
  return `${freed}; blocks are missing from ${counted(incomplete.length, 'pin')}, such as ${incomplete[0]}: fetch or unpin them`
}
