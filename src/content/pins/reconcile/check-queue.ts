// Tracks the reconciler's checks: those due at its next step, those to be retried later, and those that are running.
// A check compares this machine's copies of one pin or group with its record.
import { pinTimes } from '../limits.ts'
import type { Ruling } from './decide.ts'

export interface Check {
  key: string
  /**
   * When a coordinator had last asked for the replica, as of when this check was queued; undefined for never. The
   * replica is released only if that is unchanged, because a coordinator that has asked since then counts on it.
   */
  askedAtMs: number | undefined
  /** An admin's decision on an orphan. */
  ruling?: Ruling
}

/**
 * A check that releases the replica only if no coordinator has asked for it. If one has, the record may not list this
 * machine as a holder yet.
 */
export const checkAssumingNoRequest = (key: string): Check => ({ key, askedAtMs: undefined })

export class CheckQueue {
  #due = new Map<string, Check>()
  readonly #retries = new Map<string, Check>()
  /** Monotonic time when the retries last became due. */
  #retriedAtMs = Number.NEGATIVE_INFINITY
  /** For each running batch, the keys that it has yet to finish. */
  readonly #running = new Set<ReadonlySet<string>>()

  get hasDue(): boolean {
    return this.#due.size > 0
  }

  get retryCount(): number {
    return this.#retries.size
  }

  has(key: string): boolean {
    return this.#due.has(key) || this.#retries.has(key) || this.#running.values().some((keys) => keys.has(key))
  }

  add(check: Check): void {
    this.#due.set(check.key, check)
  }

  /** Schedules a check again, without its ruling: an admin's decision is applied at once or not at all. */
  retry({ key, askedAtMs }: Check): void {
    this.#retries.set(key, { key, askedAtMs })
  }

  /** Counts the keys as running while they are in the set, until the result is disposed of. */
  trackRunning(keys: ReadonlySet<string>): Disposable {
    this.#running.add(keys)
    return { [Symbol.dispose]: () => this.#running.delete(keys) }
  }

  /** Removes and returns the due checks. Every `pinTimes.proofRetryMs`, they include the retries. */
  takeDue(nowMs: number): Check[] {
    if (nowMs - this.#retriedAtMs >= pinTimes.proofRetryMs) {
      this.#retriedAtMs = nowMs
      for (const [key, check] of this.#retries) this.#due.set(key, check)
      this.#retries.clear()
    }

    const due = [...this.#due.values()]
    this.#due = new Map()
    return due
  }
}
