// Orders the changes of the catalog, and commits all that wait in one transaction. A deferred change starts no commit: it joins
// the next one. Changes become durable in order, so of the deferred changes a crash loses only those made since the
// last commit.

export interface Transactions {
  /** Runs the work alone, at some later time; the changes that it has made are committed atomically. */
  transaction<T>(work: () => T): Promise<T>
  /** Like `transaction`, for work that reads nothing. The work runs at once, and another thread applies its changes. */
  batch?(work: () => void): Promise<unknown>
}

interface Queued {
  work: () => void
  reads: boolean
  onCommitted: () => void
  /** Called if the commit fails. Absent for a deferred change, which is retried with the next commit instead. */
  onFailed?: (error: unknown) => void
}

export class CommitQueue {
  /** The number of commits by all catalogs of this process, for benchmarks. */
  static commits = 0
  readonly #database: Transactions
  readonly #queued: Queued[] = []
  #isRunning = false

  constructor(database: Transactions) {
    this.#database = database
  }

  get length(): number {
    return this.#queued.length
  }

  /** If `work` throws, only this call rejects, and the changes that it has already made are still committed. */
  commit<T>(work: () => T, { reads }: { reads: boolean }): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    let settle: () => void
    const attempt = (): void => {
      try {
        const result = work()
        settle = () => resolve(result)
      } catch (error) {
        settle = () => reject(error)
      }
    }

    this.#queued.push({ work: attempt, reads, onCommitted: () => settle(), onFailed: reject })
    if (!this.#isRunning) void this.#run()
    return promise
  }

  /** Queues work for the next commit without starting one. The work must read nothing, and may run more than once. */
  defer(work: () => void, onCommitted: () => void): void {
    this.#queued.push({ work, reads: false, onCommitted })
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    await Promise.resolve()

    while (this.#queued.some(({ onFailed }) => onFailed)) {
      let taken: Queued[] | undefined
      // Changes queued while the database prepares the transaction are included in it.
      const work = (): void => {
        taken = this.#queued.splice(0)
        for (const queued of taken) queued.work()
      }

      try {
        const reads = this.#queued.some(({ reads }) => reads)
        const batched = reads ? undefined : this.#database.batch?.(work)
        await (batched || this.#database.transaction(work))

        CommitQueue.commits++
        for (const { onCommitted } of taken!) onCommitted()
      } catch (error) {
        // The deferred changes wait for the next commit, and the others fail.
        taken ??= this.#queued.splice(0)
        this.#queued.unshift(...taken.filter(({ onFailed }) => !onFailed))
        for (const { onFailed } of taken) onFailed?.(error)
      }
    }
    this.#isRunning = false
  }
}
