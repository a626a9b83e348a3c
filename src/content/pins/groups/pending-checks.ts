// Schedules when the cluster is next asked whether holders have proven a pending group (local-groups.ts). The wait
// grows with each check. Times are monotonic.
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { groupTimes } from './limits.ts'

export class PendingChecks {
  readonly #deps: { clock: Clock }
  /** By the group's key. `attempts` counts the checks since the last call of `checkSoon`. */
  readonly #checks = new Map<string, { dueMs: number; attempts: number }>()

  constructor(deps: { clock: Clock }) {
    this.#deps = deps
  }

  get size(): number {
    return this.#checks.size
  }

  keys(): Iterable<string> {
    return this.#checks.keys()
  }

  has(key: string): boolean {
    return this.#checks.has(key)
  }

  delete(key: string): void {
    this.#checks.delete(key)
  }

  /** Adds a group, or resets its wait to the shortest. */
  checkSoon(key: string): void {
    const soonMs = this.#deps.clock.monotonicMs() + groupTimes.releaseFirstMs
    const dueMs = Math.min(soonMs, this.#checks.get(key)?.dueMs ?? soonMs)
    this.#checks.set(key, { dueMs, attempts: 0 })
  }

  /** Returns the keys of the groups that are due, and schedules their next checks. */
  takeDue(): string[] {
    const { clock } = this.#deps
    const waits = { firstMs: groupTimes.releaseFirstMs, mostMs: groupTimes.releaseMostMs }

    const due = [...this.#checks].filter(([, { dueMs }]) => dueMs <= clock.monotonicMs())
    for (const [, next] of due) {
      next.attempts++
      next.dueMs = clock.monotonicMs() + backOffMs(next.attempts, waits)
    }

    return due.map(([key]) => key)
  }

  /** Infinite if no group is pending. */
  untilNextMs(): number {
    let nextMs = Number.POSITIVE_INFINITY
    for (const { dueMs } of this.#checks.values()) nextMs = Math.min(nextMs, dueMs)
    return Math.max(0, nextMs - this.#deps.clock.monotonicMs())
  }
}
