// How often a folder is scanned and rehashed. The watcher only makes changes known sooner. Pure.

import { times } from '../../../core/times.ts'
import { folderLimits } from '../../limits.ts'
import { diskLimits } from '../limits.ts'

export interface ScanCost {
  files: number
  /** The time spent on listing and `stat`, without reading changed files. */
  tookMs: number
}

/** `partial`: the watcher reports only what is done through this machine's mount. */
export type WatcherCoverage = 'full' | 'partial' | 'none'

const leastPauseMs = { full: diskLimits.scanWatchedMs, partial: folderLimits.rootMs, none: diskLimits.scanMs }

/** The pause after a scan of a folder without events, in multiples of the scan's duration. */
const quietPauseFactor = 1_000

/** The time from the end of one scan to the start of the next. */
export function scanPauseMs({ files, tookMs }: ScanCost, coverage: WatcherCoverage): number {
  const pauseMs = Math.max(leastPauseMs[coverage], diskLimits.scanPauseFactor * tookMs)
  if (files > diskLimits.promptFilesMax) return pauseMs

  // A change in a small folder should be found within `folderPromptMs`. Subtract the duration of two scans, because the
  // change may occur just after one scan has passed its file, and be the last thing that the next scan finds.
  const promptPauseMs = Math.max(diskLimits.scanMs, tookMs, times.folderPromptMs - 2 * tookMs)
  return Math.min(pauseMs, promptPauseMs)
}

/** The longer pause between scans while the watcher reports no events. Watchers mostly lose events in bursts. */
export function quietPauseMs({ tookMs }: ScanCost): number {
  const wantedMs = Math.max(diskLimits.scanQuietMs, quietPauseFactor * tookMs)
  const pauseMs = Math.min(times.batchEveryMs, wantedMs)
  return Math.max(pauseMs, diskLimits.scanPauseFactor * tookMs)
}

export function rehashPauseMs(tookMs: number): number {
  return Math.max(diskLimits.rehashMs, diskLimits.rehashPauseFactor * tookMs)
}
