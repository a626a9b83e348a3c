// Decides from the times at which paths vanish whether a mass deletion is in progress, and when it has settled. Pure.
//
// A single deletion is shared with other machines at once. A *run* is a mass deletion in progress. It begins when
// several files vanish together, or many in quick succession. Its deletions are shared once they pause for long enough.

export const settleLimits = {
  /** This many deletions within `seriesMs` are a mass deletion, even if they come one at a time. */
  massPaths: 10,
  /** The longest gap between two deletions of one program: a slow disk takes seconds to free a large file. */
  seriesMs: 5_000,
  /** Replaces `seriesMs` when `massPaths` or more paths vanish at once, which shows that the disk is fast. */
  fastSeriesMs: 500,
  /** The pause that ends a run of fewer than `massPaths` paths. */
  fewMs: 1_500,
  /** The pause that ends a larger run. `msPerPath` is added for each path, because a large deletion may stall. */
  manyMs: 3_000,
  msPerPath: 0.5,
  /** The pause is also at least `gapFactor` times the run's longest gap so far, but never more than `pauseMostMs`. */
  gapFactor: 4,
  pauseMostMs: 15_000,
  /** A deletion that never pauses is shared after this time. */
  delayMostMs: 1_800_000,
} as const

/** All times are monotonic. */
export class DeletionPace {
  /** The times of the last `massPaths` deletions. */
  #recentMs: number[] = []
  #run: { sinceMs: number; pathCount: number; longestGapMs: number } | undefined

  /** When the current run of deletions began; undefined while deletions are shared at once. */
  get sinceMs(): number | undefined {
    return this.#run?.sinceMs
  }

  /** When the current run may be shared, unless more paths vanish. */
  get settlesAtMs(): number {
    if (!this.#run) return Number.POSITIVE_INFINITY

    const { massPaths, fewMs, manyMs, msPerPath, gapFactor, pauseMostMs, delayMostMs } = settleLimits
    const { sinceMs, pathCount, longestGapMs } = this.#run
    const pauseForPathsMs = pathCount < massPaths ? fewMs : manyMs + pathCount * msPerPath
    const wantedPauseMs = Math.max(pauseForPathsMs, gapFactor * longestGapMs)
    const pauseMs = Math.min(wantedPauseMs, pauseMostMs)

    return Math.min(this.#lastMs + pauseMs, sinceMs + delayMostMs)
  }

  /** True if paths that vanish now may have been deleted by the same program as the previous ones. */
  continues(pathCount: number, nowMs: number): boolean {
    if (this.#run) return true

    const { massPaths, seriesMs, fastSeriesMs } = settleLimits
    const gapMostMs = pathCount < massPaths ? seriesMs : fastSeriesMs
    return nowMs - this.#lastMs <= gapMostMs
  }

  /** Records deletions, which may start or extend a run. `isBurst`: several files have vanished together. */
  note({ paths: pathCount, isBurst }: { paths: number; isBurst: boolean }, nowMs: number): void {
    const { massPaths, seriesMs } = settleLimits
    const earlierMs = this.#recentMs.filter((atMs) => nowMs - atMs <= seriesMs)
    const recentCount = earlierMs.length + pathCount

    if (this.#run) {
      this.#run.pathCount += pathCount
      this.#run.longestGapMs = Math.max(this.#run.longestGapMs, nowMs - this.#lastMs)
    } else if (isBurst || recentCount >= massPaths) {
      this.#run = { sinceMs: nowMs, pathCount: recentCount, longestGapMs: 0 }
    }

    // Remember one time for each path, but only the last `massPaths` times.
    const addedMs = Array<number>(Math.min(pathCount, massPaths)).fill(nowMs)
    this.#recentMs = [...earlierMs, ...addedMs].slice(-massPaths)
  }

  /** Extends the current run without counting a path, because the program may be deleting ignored files. */
  prolong(nowMs: number): void {
    if (!this.#run) return

    // The pause is measured from the last deletion, so treat that one as having happened now.
    this.#recentMs = [...this.#recentMs.slice(0, -1), nowMs]
  }

  get #lastMs(): number {
    return this.#recentMs.at(-1) ?? Number.NEGATIVE_INFINITY
  }
}
