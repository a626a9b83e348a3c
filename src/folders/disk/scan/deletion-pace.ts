// Decides from the times at which paths vanish whether a mass deletion is in progress, and when it has settled. Pure.

export const settleLimits = {
  /** This many deletions within `seriesMs` are a mass deletion, even if they come one at a time. */
  massPaths: 10,
  /** The longest gap between two deletions of one program: a slow disk takes seconds to free a large file. */
  seriesMs: 5_000,
  /** Replaces `seriesMs` when `massPaths` or more paths vanish at once, which shows that the disk is fast. */
  fastSeriesMs: 500,
  /** The shortest pause that ends a run: `fewMs` if it has fewer than `massPaths` paths, and `manyMs` otherwise. */
  fewMs: 1_500,
  manyMs: 3_000,
  /**
   * A large deletion may stall, so `msPerPath` is added to `manyMs` for each path. The pause that ends a run is also at
   * least `gapFactor` times the run's longest gap so far, but never more than `pauseMostMs`.
   */
  msPerPath: 0.5,
  gapFactor: 4,
  pauseMostMs: 15_000,
  /** A deletion that never pauses is shared after this time. */
  delayMostMs: 1_800_000,
} as const

/** Tracks a run: a series of deletions whose sharing is delayed. All times are monotonic. */
export class DeletionPace {
  /** The times of the last `massPaths` deletions. */
  #recentMs: number[] = []
  /** The current run: when it began, how many paths it has, and the longest gap between two of its deletions. */
  #run: { sinceMs: number; paths: number; gapMs: number } | undefined

  /** When the current run of deletions began; undefined while deletions are shared at once. */
  get sinceMs(): number | undefined {
    return this.#run?.sinceMs
  }

  /** When the current run may be shared, unless more paths vanish. */
  get settlesAtMs(): number {
    if (!this.#run) return Number.POSITIVE_INFINITY

    const { massPaths, fewMs, manyMs, msPerPath, gapFactor, pauseMostMs, delayMostMs } = settleLimits
    const { sinceMs, paths, gapMs } = this.#run
    const pauseForPathsMs = paths < massPaths ? fewMs : manyMs + paths * msPerPath
    const wantedPauseMs = Math.max(pauseForPathsMs, gapFactor * gapMs)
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
    const pathsInSeries = earlierMs.length + pathCount

    if (this.#run) {
      this.#run.paths += pathCount
      this.#run.gapMs = Math.max(this.#run.gapMs, nowMs - this.#lastMs)
    } else if (isBurst || pathsInSeries >= massPaths) {
      this.#run = { sinceMs: nowMs, paths: pathsInSeries, gapMs: 0 }
    }

    // Remember one time for each path, but only the last `massPaths` times.
    const addedMs = Array<number>(Math.min(pathCount, massPaths)).fill(nowMs)
    this.#recentMs = [...earlierMs, ...addedMs].slice(-massPaths)
  }

  /** Extends the current run without counting a path, because the program may be deleting ignored files. */
  prolong(nowMs: number): void {
    if (this.#run) this.#recentMs = [...this.#recentMs.slice(0, -1), nowMs]
  }

  get #lastMs(): number {
    return this.#recentMs.at(-1) ?? Number.NEGATIVE_INFINITY
  }
}
