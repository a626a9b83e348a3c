// A bounded queue of jobs. Requests with the same key share one job, which is canceled once no caller waits for it.
import { type Abortable, abortable, SharedWork } from '../../base/abort.ts'
import { NodeError } from '../home/errors.ts'

export class JobQueue<T> {
  readonly #limits: { runningMax: number; waitingMax: number }
  readonly #jobs = new Map<string, SharedWork<T>>()
  /** The function that starts each waiting job, oldest first. */
  readonly #waiting = new Set<() => void>()
  #runningCount = 0

  constructor(limits: { runningMax: number; waitingMax: number }) {
    this.#limits = limits
  }

  /** Throws THUMBNAILS_BUSY. */
  async run(key: string, work: (signal: AbortSignal) => Promise<T>, { signal }: Abortable = {}): Promise<T> {
    signal?.throwIfAborted()

    const existingJob = this.#jobs.get(key)
    if (existingJob && !existingJob.isOver) return await existingJob.wait({ signal })

    if (this.#waiting.size >= this.#limits.waitingMax)
      throw new NodeError('THUMBNAILS_BUSY', 'too many thumbnails are waiting; try again', { retryable: true })

    const forget = (): void => {
      if (this.#jobs.get(key) === job) this.#jobs.delete(key)
    }
    const job: SharedWork<T> = new SharedWork((signal) => this.#inTurn(work, signal).finally(forget))
    this.#jobs.set(key, job)
    return await job.wait({ signal })
  }

  async #inTurn(work: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { promise, resolve: start } = Promise.withResolvers<void>()
    this.#waiting.add(start)
    this.#advance()

    try {
      await abortable(promise, signal)
      signal.throwIfAborted()
      return await work(signal)
    } finally {
      // `#advance` takes a job out of `#waiting` when it starts it. One that is still there was canceled before that.
      const wasWaiting = this.#waiting.delete(start)
      if (!wasWaiting) this.#runningCount--
      this.#advance()
    }
  }

  #advance(): void {
    for (const start of this.#waiting) {
      if (this.#runningCount >= this.#limits.runningMax) return
      this.#waiting.delete(start)
      this.#runningCount++
      start()
    }
  }
}
