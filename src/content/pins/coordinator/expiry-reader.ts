// Finds the expired pins among those that are not in memory (*dormant* pins). It reads an index that is sorted by due
// time, a limited number of entries per call. Due times are in cluster time.
import { partitionOf } from '../../../core/keyspace.ts'
import { limits } from '../../../core/limits.ts'
import { atStartMs } from '../summary.ts'
import type { DormantDeps, DormantPins } from './dormant-pins.ts'
import type { TrackedPin } from './tracked-pin.ts'

/** Where the expiries begin in the index of due times. The entries before that only mark pins to load at startup. */
const firstExpiryMs = atStartMs + 1

type IndexEntries = Iterator<{ key: string; dueMs: number }>

export class ExpiryReader {
  /** The monotonic time of the last `rewind`. */
  rewoundAtMs = Number.NEGATIVE_INFINITY
  readonly #deps: DormantDeps
  readonly #dormant: DormantPins
  /** The due time of the first entry that has not been handled. */
  #nextDueMs = firstExpiryMs
  /** The position in the index, while due entries are being read. */
  #cursor: IndexEntries | undefined

  constructor(deps: DormantDeps, dormant: DormantPins) {
    this.#deps = deps
    this.#dormant = dormant
  }

  get isReading(): boolean {
    return this.#cursor !== undefined
  }

  /** Makes sure that the index is read when this time comes. */
  expect(dueMs: number | undefined): void {
    this.#nextDueMs = Math.min(this.#nextDueMs, dueMs ?? Number.POSITIVE_INFINITY)
  }

  /**
   * Starts again at the head of the index. Entries stay there if they could not be handled when they were due, or were
   * in another coordinator's partition.
   */
  rewind(monotonicMs: number): void {
    this.rewoundAtMs = monotonicMs
    this.#nextDueMs = firstExpiryMs
    this.stop()
  }

  stop(): void {
    this.#cursor = undefined
  }

  /** The next dormant pins that are due, and that this peer coordinates. */
  takeDue(nowMs: number): TrackedPin[] {
    if (!this.#cursor) {
      if (nowMs < this.#nextDueMs) return []

      this.#cursor = this.#deps.stored.due(this.#nextDueMs)[Symbol.iterator]()
      this.#nextDueMs = Number.POSITIVE_INFINITY
    }

    const keys = this.#readDueKeys(this.#cursor, nowMs)
    return keys.flatMap((key) => this.#dormant.read(key) ?? [])
  }

  /** The reading stops at the first entry that is not due yet, or after the last. */
  #readDueKeys(cursor: IndexEntries, nowMs: number): string[] {
    const coordinated = this.#dormant.coordinated()
    const keys: string[] = []

    for (let readCount = 0; readCount < limits.rowsPerSlice; readCount++) {
      const entry = cursor.next()
      if (entry.done || entry.value.dueMs > nowMs) {
        if (!entry.done) this.expect(entry.value.dueMs)
        this.stop()
        break
      }

      const { key } = entry.value
      if (coordinated.has(partitionOf(key)) && !this.#deps.inMemory.has(key)) keys.push(key)
    }
    return keys
  }
}
