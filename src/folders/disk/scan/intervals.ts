// How often a folder is scanned and rehashed. The watcher only makes changes known sooner. Pure.

import { times } from '../../../core/times.ts'
import { diskLimits } from '../limits.ts'

export interface ScanCost {
  files: number
  /** Spent on listing and `stat`, without reading changed files. */
  tookMs: number
}

/** `partial`: the watcher reports only what is done through this machine's mount. */
export type WatcherCoverage = 'full' | 'partial' | 'none'

const leastPauseMs = { full: times.folderScanWatchedMs, partial: times.folderRootMs, none: times.folderScanMs }

/** The time from the end of one scan to the start of the next. */
export function scanPauseMs({ files, tookMs }: ScanCost, coverage: WatcherCoverage): number {
  const pauseMs = Math.max(leastPauseMs[coverage], diskLimits.scanPauseFactor * tookMs)
  if (files > diskLimits.promptFilesMax) return pauseMs
  // A change may come just after one scan has passed it, and be the last that the next one finds.
  return Math.min(pauseMs, Math.max(times.folderScanMs, tookMs, times.folderPromptMs - 2 * tookMs))
}

export function rehashPauseMs(tookMs: number): number {
  return Math.max(times.folderRehashMs, diskLimits.rehashPauseFactor * tookMs)
}
