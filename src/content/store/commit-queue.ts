// Orders the changes of the catalog, and commits all that wait in one transaction. A deferred change starts no commit:
// it joins the next one. Changes become durable in order, so of the deferred changes a crash loses only those made
// since the last commit.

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

/** False for a deferred change, for which no caller waits. */
function isAwaited({ onFailed }: Queued): boolean {
  return onFailed !== undefined
}

export class CommitQueue {
  /** The number of commits by all catalogs of this process, for benchmarks. */
  static commits = 0
  /** Called when a commit has failed, before any further work runs. */
  onRollback = (): void => {}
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
    // The work runs inside the transaction, but its outcome is reported only after the commit.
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
    // Let the caller queue further changes for the same transaction.
    await Promise.resolve()

    while (this.#queued.some(isAwaited)) {
      // The changes are taken from the queue only when the database runs the work, so that those queued while it
      // prepares the transaction are included. If it fails before that, `included` stays undefined.
      let included: Queued[] | undefined
      const work = (): void => {
        included = this.#queued.splice(0)
        for (const queued of included) queued.work()
      }

      try {
        await this.#transact(work)

        CommitQueue.commits++
        for (const { onCommitted } of included!) onCommitted()
      } catch (error) {
        this.#fail(included ?? this.#queued.splice(0), error)
      }
    }
    this.#isRunning = false
  }

  /** Runs the work as a batch if the database has batches and no queued change reads, and else as a transaction. */
  #transact(work: () => void): Promise<unknown> {
    const needsReads = this.#queued.some(({ reads }) => reads)
    const batch = needsReads ? undefined : this.#database.batch?.(work)
    return batch || this.#database.transaction(work)
  }

  /** After a failed commit, its deferred changes wait for the next one, and its other changes are rejected. */
  #fail(changes: readonly Queued[], error: unknown): void {
    this.onRollback()

    const deferred = changes.filter((change) => !isAwaited(change))
    this.#queued.unshift(...deferred)

    for (const { onFailed } of changes) onFailed?.(error)
  }
}
