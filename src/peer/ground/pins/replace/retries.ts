// Jobs that end pins, and may have to wait for copies, for members or for a name to change. They are stored, so that
// they continue after a restart, and this worker tries each again with growing pauses. Losing one only leaves a pin in
// place.
import type { Abortable } from '../../../../base/abort.ts'
import { backOffMs } from '../../../../base/backoff.ts'
import type { Clock } from '../../../../base/clock.ts'
import { sentenceOf } from '../../../../base/errors.ts'
import type { Log } from '../../../../base/log.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../../base/worker.ts'
import type { Table } from '../../../../core/ports.ts'
import type { Online } from '../../../node/online.ts'
import { operationTimes } from '../../limits.ts'

/** Why a job cannot be finished now, as a sentence for the user. Where it is undefined, the job is done. */
export type Obstacle = string

interface RetriesDeps<Job> {
  name: string
  table: Table
  rows: { encode(job: Job): Uint8Array; decode(bytes: Uint8Array): Job }
  /** A job replaces the one with the same key. */
  keyOf(job: Job): string
  attempt(job: Job, signal: AbortSignal | undefined): Promise<Obstacle | undefined>
  statusOf(count: number): string
  clock: Clock
  log: Log
}

interface Entry {
  key: string
  attempts: number
  /** Infinite while the call that made the job is at work on it. */
  dueMs: number
}

export class Retries<Job extends object> extends WakeableWorker {
  readonly name: string
  readonly #deps: RetriesDeps<Job>
  readonly #entries = new Map<Job, Entry>()
  readonly #jobsByKey = new Map<string, Job>()

  constructor(deps: RetriesDeps<Job>) {
    super()
    this.name = deps.name
    this.#deps = deps

    for (const [key, value] of deps.table.range({})) this.#set(deps.rows.decode(value), { key, attempts: 0, dueMs: 0 })
  }

  jobs(): Job[] {
    return [...this.#entries.keys()]
  }

  /** Stores a job. This worker leaves it alone until `takeOver` is called, or the peer has started again. */
  async store(job: Job): Promise<void> {
    const { table, rows, keyOf } = this.#deps
    const key = keyOf(job)

    this.#set(job, { key, attempts: 1, dueMs: Number.POSITIVE_INFINITY })
    await table.write([{ put: key, value: rows.encode(job) }])
  }

  /** Stores a job for this worker. */
  async postpone(job: Job): Promise<void> {
    await this.store(job).finally(() => this.takeOver(job))
  }

  /** Attempts each job now, and offers the row of one that has to wait to `take`. Returns the jobs that are left. */
  async finishOrOffer(take: (row: Uint8Array) => Promise<boolean>, { signal }: Abortable): Promise<Job[]> {
    const { rows, attempt } = this.#deps

    for (const job of this.jobs()) {
      const obstacle = await attempt(job, signal).catch((error) => obstacleOf(error, signal))
      if (obstacle === undefined || (await take(rows.encode(job)))) await this.remove(job)
    }
    return this.jobs()
  }

  takeOver(job: Job): void {
    const entry = this.#entries.get(job)
    if (!entry) return

    entry.dueMs = this.#soonMs()
    this.wake()
  }

  /** Does nothing if the job has been replaced. A job that returns after a crash is only attempted once more. */
  async remove(job: Job): Promise<void> {
    const entry = this.#entries.get(job)
    if (!entry) return

    this.#entries.delete(job)
    this.#jobsByKey.delete(entry.key)
    await this.#deps.table.write([{ delete: entry.key }], { isDeferred: true })
  }

  /**
   * Retries when a member returns or joins, since it may make the awaited copies. Returns a function to unsubscribe.
   */
  follow({ components }: Online): () => void {
    return components.members.onChange(() => {
      if (this.#entries.size === 0) return

      const soonMs = this.#soonMs()
      for (const entry of this.#entries.values()) {
        if (Number.isFinite(entry.dueMs)) Object.assign(entry, { attempts: 0, dueMs: Math.min(entry.dueMs, soonMs) })
      }
      this.wake()
    })
  }

  status(): string {
    return this.#deps.statusOf(this.#entries.size)
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { attempt, clock, log } = this.#deps

    for (const job of this.jobs()) {
      const entry = this.#entries.get(job)
      if (!entry || entry.dueMs > clock.monotonicMs()) continue

      entry.attempts++
      entry.dueMs = clock.monotonicMs() + backOffMs(entry.attempts, operationTimes.replaceRetry)

      const obstacle = await attempt(job, signal).catch((error) => obstacleOf(error, signal))
      if (obstacle === undefined) await this.remove(job)
      else log.debug(`${this.name}: ${entry.key} has to wait: ${obstacle}`)
    }

    const { mostMs } = operationTimes.replaceRetry
    const delayMs = Math.min(this.#delayMs(), mostMs)

    // An idle peer postpones the attempts that have backed off far, but not the earlier ones.
    const isDueSoon = delayMs < mostMs / 2
    return isDueSoon ? { next: 'later', delayMs } : whileActive(delayMs)
  }

  #set(job: Job, entry: Entry): void {
    const replaced = this.#jobsByKey.get(entry.key)
    if (replaced) this.#entries.delete(replaced)

    this.#jobsByKey.set(entry.key, job)
    this.#entries.set(job, entry)
  }

  #soonMs(): number {
    return this.#deps.clock.monotonicMs() + operationTimes.replaceRetry.firstMs
  }

  /** The time until the next attempt is due. */
  #delayMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY
    for (const { dueMs } of this.#entries.values()) earliestMs = Math.min(earliestMs, dueMs)

    return Math.max(0, earliestMs - this.#deps.clock.monotonicMs())
  }
}

/** A failure only postpones a job. */
export function obstacleOf(error: unknown, signal: AbortSignal | undefined): Obstacle {
  signal?.throwIfAborted()
  return sentenceOf(error)
}
