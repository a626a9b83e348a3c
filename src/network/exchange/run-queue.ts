// A queue of runs of wanted blocks (see locations.ts), in order of insertion, with the urgent ones first.

interface QueuedRun<W> {
  readonly wants: ReadonlySet<W>
  readonly isUrgent: boolean
}

export class RunQueue<W extends { sizeBytes: number | undefined }> {
  readonly #urgent = new Set<QueuedRun<W>>()
  readonly #others = new Set<QueuedRun<W>>()

  add(run: QueuedRun<W>): void {
    const runs = run.isUrgent ? this.#urgent : this.#others
    runs.add(run)
  }

  /**
   * Returns up to `most` wants that `accepts` accepts, and stops once their known sizes reach `mostBytes`.
   * Runs that have been fully examined leave the queue.
   */
  take(most: number, accepts: (want: W) => boolean, mostBytes = Number.POSITIVE_INFINITY): W[] {
    const taken: W[] = []
    let bytes = 0

    for (const runs of [this.#urgent, this.#others]) {
      for (const run of runs) {
        for (const want of run.wants) {
          if (taken.length >= most || bytes >= mostBytes) return taken
          if (!accepts(want)) continue
          taken.push(want)
          bytes += want.sizeBytes ?? 0
        }
        runs.delete(run)
      }
    }

    return taken
  }
}
