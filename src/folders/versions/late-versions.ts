// An old version of a file is kept for a retention period after its *end*, the date on which it was replaced or
// deleted. A version may arrive long after its end, from a machine that was offline or had a wrong clock. This file
// tracks such arrivals, so that those versions are kept for a whole period from their arrival instead.
//
// Arrivals are timed with `PassedTime`. They are stamped with `elapsedAtMostMs`, which includes unconfirmed clock
// jumps, and aged by `elapsedMs`, which does not. A wrong clock therefore cannot make them expire early.
import { decode, encode } from '@ipld/dag-cbor'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { Table } from '../../core/ports.ts'

/** A list of arrivals ascends in both values. */
interface LateArrival {
  /** When some versions arrived. */
  atMs: number
  /** The earliest end among them. */
  endMs: number
}

type StoredArrival = [atMs: number, endMs: number]

export const lateVersionsKey = (id: string): string => `sightings/${id}`

/** To keep the list short, time is divided into slots of this fraction of the period, with one entry for each. */
const resolution = 1 / 32

/** Adds an arrival, and drops the entries that it makes redundant. Pure. */
export function withArrival(
  before: readonly LateArrival[],
  { atMs, endMs }: LateArrival,
  periodMs: number,
): LateArrival[] {
  const slotOf = (ms: number): number => Math.floor(ms / Math.max(1, periodMs * resolution))

  // An entry whose end is no earlier than the new one is redundant: the new entry keeps as much, and for longer.
  const needed = before.filter((other) => other.endMs < endMs)

  // The entries of earlier slots stay as they are.
  const mergeFrom = needed.findIndex((other) => slotOf(other.atMs) >= slotOf(atMs))
  if (mergeFrom < 0) return [...needed, { atMs, endMs }]

  // The others merge with the new arrival. The list ascends, so the first of them has the earliest end.
  const merged = { atMs, endMs: needed[mergeFrom]!.endMs }
  return [...needed.slice(0, mergeFrom), merged]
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
    const recent = this.#recent(periodMs)
    const arrival = { atMs: this.#time.elapsedAtMostMs, endMs }
    return this.#write(withArrival(recent, arrival, periodMs))
  }

  /** The earliest end of a version that arrived within the period. Also corrects stored times that are in the future. */
  async earliestEndMs(periodMs: number): Promise<number> {
    const recent = this.#recent(periodMs)

    // Cap arrival times that were recorded during a clock jump that no other machine has confirmed.
    const mostMs = this.#time.elapsedAtMostMs
    if (recent.some(({ atMs }) => atMs > mostMs))
      await this.#write(recent.map(({ atMs, endMs }) => ({ atMs: Math.min(atMs, mostMs), endMs })))

    const [oldest] = recent
    return oldest ? oldest.endMs : Number.POSITIVE_INFINITY
  }

  #recent(periodMs: number): LateArrival[] {
    const bytes = this.#table.get(this.#key)
    const stored = bytes ? decode<StoredArrival[]>(bytes) : []
    const arrivals = stored.map(([atMs, endMs]) => ({ atMs, endMs }))

    const sinceMs = this.#time.elapsedMs - periodMs
    return arrivals.filter(({ atMs }) => atMs > sinceMs)
  }

  #write(arrivals: readonly LateArrival[]): Promise<void> {
    const stored = arrivals.map(({ atMs, endMs }): StoredArrival => [atMs, endMs])
    return this.#table.write([{ put: this.#key, value: encode(stored) }])
  }
}
