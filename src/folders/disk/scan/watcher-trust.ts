// Judges whether a folder's watcher has reported every change since the last full scan. The more it can be trusted, the
// less often scheduler.ts scans the folder.

import type { Activity } from '../../../base/activity.ts'
import { times } from '../../../core/times.ts'
import type { DiskParts } from '../parts.ts'
import type { WatcherCoverage } from './intervals.ts'
import type { WatchQueue } from './watch-queue.ts'

interface WatcherTrustDeps extends Pick<DiskParts, 'volumes' | 'clock'> {
  watchQueue: WatchQueue
  activity: Activity | undefined
}

export class WatcherTrust {
  readonly #deps: WatcherTrustDeps
  /**
   * `activity.parentEvents` when the last scan began. It counts sleeps, periodic checks, mounts and watcher overflows.
   */
  #systemEventsAtScan: number | undefined
  /**
   * The monotonic time until which the watcher is not relied on. Set when a scan finds a change that the watcher
   * missed, such as a write through a hard link or a memory map.
   */
  #distrustedUntilMs = Number.NEGATIVE_INFINITY
  /** The number of watcher events before the last scan began. */
  #watcherEventsAtScan = 0

  constructor(deps: WatcherTrustDeps) {
    this.#deps = deps
  }

  /** Which changes the watcher can see at all. On a network volume it misses those made by other machines. */
  get coverage(): WatcherCoverage {
    const { volumes, watchQueue } = this.#deps
    if (!watchQueue.isOn) return 'none'
    return volumes.all.some(({ remote }) => remote) ? 'partial' : 'full'
  }

  /** True if nothing suggests that the watcher has missed a change. */
  get seemsComplete(): boolean {
    const { activity, clock } = this.#deps
    if (!activity || activity.parentEvents !== this.#systemEventsAtScan) return false
    return this.coverage === 'full' && clock.monotonicMs() >= this.#distrustedUntilMs
  }

  get hasEventsSinceScan(): boolean {
    return this.#deps.watchQueue.events !== this.#watcherEventsAtScan
  }

  noteScanStart(watcherEvents: number): void {
    this.#watcherEventsAtScan = watcherEvents
    this.#systemEventsAtScan = this.#deps.activity?.parentEvents
  }

  /** Call when a scan that ended at this monotonic time has found a change that the watcher missed. */
  distrustFrom(scannedAtMs: number): void {
    this.#distrustedUntilMs = scannedAtMs + times.batchEveryMs
  }
}
