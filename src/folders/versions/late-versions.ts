// Tracks versions that arrive long after the date of their replacement or deletion (their end), from a machine that was
// offline or had a wrong clock. They are kept for a whole retention period from their arrival.
import { decode, encode } from '@ipld/dag-cbor'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { Table } from '../../core/ports.ts'

/**
 * `atMs` is when some versions arrived, in proven elapsed time, and `endMs` is the earliest end among them. A list of
 * arrivals ascends in both values.
 */
type LateArrival = readonly [atMs: number, endMs: number]

export const lateVersionsKey = (id: string): string => `sightings/${id}`

/** Arrivals within this fraction of the period share an entry. */
const resolution = 1 / 32

/** Adds an arrival, and drops the entries that it makes redundant. Pure. */
export function withArrival(
  before: readonly LateArrival[],
  [atMs, endMs]: LateArrival,
  periodMs: number,
): LateArrival[] {
  const stepOf = (ms: number): number => Math.floor(ms / Math.max(1, periodMs * resolution))
  // An entry whose end is no earlier than the new one is redundant: the new entry keeps as much, and for longer.
  const withEarlierEnd = before.filter(([, otherEndMs]) => otherEndMs < endMs)

  // Entries of the same step merge into one, with the latest arrival and the earliest end.
  const sameStepAt = withEarlierEnd.findIndex(([otherMs]) => stepOf(otherMs) >= stepOf(atMs))
  if (sameStepAt < 0) return [...withEarlierEnd, [atMs, endMs]]

  const [, earliestEndMs] = withEarlierEnd[sameStepAt]!
  return [...withEarlierEnd.slice(0, sameStepAt), [atMs, earliestEndMs]]
}

export class LateVersions {
  readonly #table: Table
  readonly #time: PassedTime
  readonly #key: string

  constructor({ table, time }: { table: Table; time: PassedTime }, id: string) {
    this.#table = table
    this.#time = time
    this.#key = lateVersionsKey(id)
  }

  note(endMs: number, periodMs: number): Promise<void> {
    return this.#write(withArrival(this.#recent(periodMs), [this.#time.elapsedAtMostMs, endMs], periodMs))
  }

  /** The earliest end of a version that arrived within the period. */
  async earliestEndMs(periodMs: number): Promise<number> {
    const recent = this.#recent(periodMs)

    // Cap arrival times that were recorded during a clock jump that no other machine has confirmed.
    const mostMs = this.#time.elapsedAtMostMs
    if (recent.some(([atMs]) => atMs > mostMs))
      await this.#write(recent.map(([atMs, endMs]) => [Math.min(atMs, mostMs), endMs]))

    const [oldest] = recent
    if (!oldest) return Number.POSITIVE_INFINITY

    const [, earliestEndMs] = oldest
    return earliestEndMs
  }

  #recent(periodMs: number): LateArrival[] {
    const bytes = this.#table.get(this.#key)
    const arrivals = bytes ? decode<LateArrival[]>(bytes) : []
    const sinceMs = this.#time.elapsedMs - periodMs
    return arrivals.filter(([atMs]) => atMs > sinceMs)
  }

  #write(arrivals: readonly LateArrival[]): Promise<void> {
    return this.#table.write([{ put: this.#key, value: encode(arrivals) }])
  }
}
