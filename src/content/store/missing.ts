// Detects block files that were deleted or lost by the disk. The scrub, which reads every block, takes a month, so this
// worker only checks that the files exist, a batch at a time in key order. That order is unrelated to the directory
// layout, so each batch is a random sample, and an emptied directory is noticed within half a minute unless the peer is
// idle. One missing file triggers a check of all. Missing blocks that cannot be restored from a user's file are removed
// from the catalog and reported to the components that maintain copies.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { counted, formatSize } from '../../core/units.ts'
import type { Listed } from './catalog.ts'
import { storeLimits, storeTimes } from './limits.ts'
import type { Store } from './open.ts'

export interface MissingDeps {
  store: Pick<Store, 'checkFiles' | 'usage' | 'onLost' | 'requireHome'>
  clock: Clock
  log: Log
  /** Called at the end of a full check that was triggered by missing files. */
  onMissing: () => void
}

export class MissingFiles implements Worker {
  readonly name = 'looking for files of blocks'
  readonly #deps: MissingDeps
  /** The key of the last block checked; undefined to start at the beginning. */
  #upTo: Uint8Array | undefined
  /** During a full check, the blocks and bytes found missing so far. */
  #fullCheck: { blocks: number; bytes: number } | undefined
  #lostCount = 0
  #checkedAtMs: number | undefined
  /** The number of files that are due for a check. It is large after an idle period. */
  #dueCount = 0

  constructor(deps: MissingDeps) {
    this.#deps = deps
  }

  /** Blocks whose files were found missing since the start. */
  get lost(): number {
    return this.#lostCount
  }

  // Wake on any lost block, because more may be missing.
  onWork(wake: () => void): void {
    this.#deps.store.onLost(() => {
      if (!this.#fullCheck) wake()
    })
  }

  status(): string {
    if (this.#fullCheck) return `some block files are missing; checking all of them`
    return this.#lostCount === 0
      ? 'no block file was found missing'
      : `${counted(this.#lostCount, 'block')} found missing since the peer started`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { store } = this.#deps
    store.requireHome()

    const blocksMost = this.#fullCheck ? storeLimits.filesCheckedMax : this.#nextBatchSize()
    const { lost, upTo } = await store.checkFiles(this.#upTo, blocksMost, { signal })
    this.#upTo = upTo
    this.#lostCount += lost.length

    // The first missing file starts a check of all, from the beginning.
    if (lost.length > 0 && !this.#fullCheck) {
      this.#fullCheck = { blocks: 0, bytes: 0 }
      this.#upTo = undefined
    }

    if (this.#fullCheck) return this.#advanceFullCheck(this.#fullCheck, lost)
    if (this.#dueCount > 0) return { next: 'now' }
    return whileActive(storeTimes.filesCheckMs)
  }

  /** Adds a batch's losses to the totals. The full check ends with a report when no block is left to check. */
  #advanceFullCheck(totals: { blocks: number; bytes: number }, lost: readonly Listed[]): StepResult {
    totals.blocks += lost.length
    for (const { entry } of lost) totals.bytes += entry.sizeBytes

    const isFinished = !this.#upTo && lost.length === 0
    if (!isFinished) return { next: 'now' }

    this.#report(totals)
    this.#fullCheck = undefined
    return { next: 'later', delayMs: storeTimes.filesCheckMs }
  }

  /**
   * The size of the next batch, chosen so that every file is checked at least once a day if `filesCheckedMax` allows.
   */
  #nextBatchSize(): number {
    const { blocks } = this.#deps.store.usage()
    const nowMs = this.#deps.clock.monotonicMs()
    const passedMs = this.#checkedAtMs === undefined ? storeTimes.filesCheckMs : nowMs - this.#checkedAtMs
    this.#checkedAtMs = nowMs

    // Files become due at a steady rate. Those that do not fit into this batch stay due for the next.
    const wantedFilesPerMs = blocks / storeTimes.filesCycleMs
    const filesPerMsMax = storeLimits.filesCheckedMax / storeTimes.filesCheckMs
    const newlyDueCount = Math.ceil(Math.min(wantedFilesPerMs, filesPerMsMax) * passedMs)
    const dueCount = Math.min(blocks, this.#dueCount + newlyDueCount)

    const count = Math.min(storeLimits.filesCheckedMax, Math.max(storeLimits.filesCheckedMin, dueCount))
    this.#dueCount = Math.max(0, dueCount - count)
    return count
  }

  #report({ blocks, bytes }: { blocks: number; bytes: number }): void {
    const what = blocks === 1 ? 'the file of 1 block is' : `the files of ${blocks} blocks are`
    this.#deps.log.warn(
      `${what} gone from potluck's store (${formatSize(bytes)}): data that other machines keep is fetched again; to restore the rest, add the same files again`,
    )
    this.#deps.onMissing()
  }
}
