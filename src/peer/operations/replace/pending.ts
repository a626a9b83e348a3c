// A replacement ends an old pin in favor of its successor. This file keeps the ones that wait for the successor's
// copies, or for a name to move off the old pin. They are stored, so that they continue after a restart. Losing one
// only leaves its old pin in place.
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { limits } from '../../../core/limits.ts'
import type { Table } from '../../../core/ports.ts'
import { flag, list, message, row, type TypeOf, text } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { operationTimes } from '../limits.ts'

const cid = text('CID', limits.recordKeyBytesMax)
const replacement = row('replacement', {
  old: cid,
  successor: cid,
  /** The old pin's requests before the successor was pinned. Any other request cancels the replacement. */
  requests: list('list of requests', text('request', limits.recordKeyBytesMax), limits.recordValueBytesMax),
  /** The successor's DAG includes the old root. Only then may the old pin end without going to the trash. */
  isContained: flag,
  /** The successor was pinned with `offload`, so this machine does not count as a possible holder. */
  isOffloaded: flag,
  /** The caller used an access key, and so lacks an admin's rights. */
  isByKey: flag,
})
export type Replacement = TypeOf<typeof replacement>

const rows = message(replacement, {
  refuse: (what) => new NodeError('HOME_INVALID', `the record of a replaced pin has ${what}`),
})

interface Entry {
  replacement: Replacement
  attempts: number
  dueMs: number
}

export class PendingReplacements {
  readonly #table: Table
  readonly #clock: Clock
  /** By the old CID. */
  readonly #entries = new Map<string, Entry>()

  constructor(table: Table, clock: Clock) {
    this.#table = table
    this.#clock = clock

    for (const [old, value] of table.range({}))
      this.#entries.set(old, { replacement: rows.decode(value), attempts: 0, dueMs: 0 })
  }

  get size(): number {
    return this.#entries.size
  }

  /** The time until the next attempt is due. */
  get delayMs(): number {
    let earliestMs = Number.POSITIVE_INFINITY
    for (const { dueMs } of this.#entries.values()) earliestMs = Math.min(earliestMs, dueMs)

    return Math.max(0, earliestMs - this.#clock.monotonicMs())
  }

  /** Yields each replacement that is due, and schedules its next attempt. */
  *takeDue(): Generator<Replacement> {
    for (const old of [...this.#entries.keys()]) {
      const entry = this.#entries.get(old)
      if (!entry || entry.dueMs > this.#clock.monotonicMs()) continue

      entry.attempts++
      entry.dueMs = this.#clock.monotonicMs() + backOffMs(entry.attempts, operationTimes.replaceRetry)
      yield entry.replacement
    }
  }

  retrySoon(): void {
    const soonMs = this.#clock.monotonicMs() + operationTimes.replaceRetry.firstMs
    for (const entry of this.#entries.values())
      Object.assign(entry, { attempts: 0, dueMs: Math.min(entry.dueMs, soonMs) })
  }

  async add(replacement: Replacement): Promise<void> {
    const dueMs = this.#clock.monotonicMs() + operationTimes.replaceRetry.firstMs
    this.#entries.set(replacement.old, { replacement, attempts: 1, dueMs })

    await this.#table.write([{ put: replacement.old, value: rows.encode(replacement) }])
  }

  /** Does nothing if the replacement has been changed since it was taken. */
  async remove(replacement: Replacement): Promise<void> {
    if (this.#entries.get(replacement.old)?.replacement !== replacement) return

    this.#entries.delete(replacement.old)
    await this.#table.write([{ delete: replacement.old }])
  }

  /** Call before a replaced pin ends. If B ends in favor of C, a pending replacement of A by B becomes one by C. */
  async passOn(ending: Replacement): Promise<void> {
    const { successor, isOffloaded } = ending
    const earlier = [...this.#entries.values()].filter(({ replacement }) => replacement.successor === ending.old)

    for (const { replacement } of earlier) {
      // C is known to contain A only if C contains B and B contains A.
      const isContained = replacement.isContained && ending.isContained
      await this.add({ ...replacement, successor, isOffloaded, isContained })
    }
  }
}
