// Lets the heap of a busy peer grow further between full garbage collections, which saves a fifth of the CPU time of
// renaming a large directory. When the work ends, one collection frees the additional garbage. It is part of the
// command line because the library must not tune an application's heap.
import { performance } from 'node:perf_hooks'
import { getHeapStatistics } from 'node:v8'
import type { Clock } from '../base/clock.ts'
import { setHeapGrowth, usualGrowthPercent } from '../peer/node/heap.ts'
import { collectGarbage, onFullCollection } from './collections.ts'

const busyGrowthPercent = 100
/** Collections of a smaller heap are cheap. Transfers have such a heap, and would only pile up more dead buffers. */
const liveBytesMin = 56e6
/** Doubling a larger heap would take too much memory, and the collection afterwards would block for too long. */
const liveBytesMax = 160e6
/** The peer counts as busy if its event loop has worked for this part of the last `periodMs`. */
const busyShareMin = 0.1
const periodMs = 2_000

export interface Heap {
  usedBytes(): number
  /** How long the event loop has worked since the process started. */
  activeMs(): number
  setGrowth(percent: number): void
  collect(): void
  onFullCollection(listener: () => void): () => void
}

const processHeap: Heap = {
  usedBytes: () => getHeapStatistics().used_heap_size,
  activeMs: () => performance.eventLoopUtilization().active,
  setGrowth: setHeapGrowth,
  collect: collectGarbage,
  onFullCollection,
}

/** A timer runs only from a full collection until the peer is idle. Returns a function that stops watching. */
export function growHeapWhileBusy(clock: Pick<Clock, 'timer'>, heap: Heap = processHeap): () => void {
  let percent = usualGrowthPercent
  let liveBytes = 0
  let cancel: (() => void) | undefined

  const startPeriod = (): void => {
    const beforeMs = heap.activeMs()
    cancel = clock.timer(periodMs, () => endPeriod(heap.activeMs() - beforeMs))
  }

  const endPeriod = (activeMs: number): void => {
    const isBusy = activeMs >= busyShareMin * periodMs
    const isLarge = liveBytes > liveBytesMax
    const mayGrow = isBusy && liveBytes >= liveBytesMin && !isLarge
    const hasGrown = percent === busyGrowthPercent

    percent = mayGrow ? busyGrowthPercent : usualGrowthPercent
    if (mayGrow !== hasGrown) heap.setGrowth(percent)

    cancel = undefined
    if (isBusy) startPeriod()
    else if (hasGrown && !isLarge) heap.collect()
  }

  const stopWatching = heap.onFullCollection(() => {
    liveBytes = heap.usedBytes()
    if (!cancel) startPeriod()
  })

  return () => {
    stopWatching()
    cancel?.()
  }
}
