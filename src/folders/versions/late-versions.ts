// Versions that arrived here with an end long ago, from a machine that was offline or had a wrong clock. They are kept for a whole
// retention period from their arrival.
import { decode, encode } from '@ipld/dag-cbor'
import type { Table } from '../../core/ports.ts'
import type { PassedTime } from '../../content/pins/time/proven-time.ts'

/** When versions arrived, by the count of passed time, and their earliest end. Both rise along a list. */
type Sighting = readonly [atMs: number, endMs: number]

export const sightingsKey = (id: string): string => `sightings/${id}`

/** Sightings within this fraction of the period share an entry. */
const resolution = 1 / 32

/** Pure. */
export function withSighting(before: readonly Sighting[], [atMs, endMs]: Sighting, periodMs: number): Sighting[] {
  const stepOf = (ms: number): number => Math.floor(ms / Math.max(1, periodMs * resolution))
  const lower = before.filter(([, otherMs]) => otherMs < endMs)
  const same = lower.findIndex(([otherMs]) => stepOf(otherMs) >= stepOf(atMs))
  return same < 0 ? [...lower, [atMs, endMs]] : [...lower.slice(0, same), [atMs, lower[same]![1]]]
}

export class Sightings {
  readonly #table: Table
  readonly #time: PassedTime
  readonly #key: string

  constructor({ table, time }: { table: Table; time: PassedTime }, id: string) {
    this.#table = table
    this.#time = time
    this.#key = sightingsKey(id)
  }

  note(endMs: number, periodMs: number): Promise<void> {
    return this.#write(withSighting(this.#recent(periodMs), [this.#time.elapsedAtMostMs, endMs], periodMs))
  }

  /** The earliest end of a version that arrived within the period. */
  async earliestEndMs(periodMs: number): Promise<number> {
    const recent = this.#recent(periodMs)
    // They were stamped during a gap that no other clock has confirmed.
    const mostMs = this.#time.elapsedAtMostMs
    if (recent.some(([atMs]) => atMs > mostMs))
      await this.#write(recent.map(([atMs, endMs]) => [Math.min(atMs, mostMs), endMs]))
    return recent[0]?.[1] ?? Number.POSITIVE_INFINITY
  }

  #recent(periodMs: number): Sighting[] {
    const bytes = this.#table.get(this.#key)
    const sinceMs = this.#time.elapsedMs - periodMs
    return (bytes ? decode<Sighting[]>(bytes) : []).filter(([atMs]) => atMs > sinceMs)
  }

  #write(sightings: readonly Sighting[]): Promise<void> {
    return this.#table.write([{ put: this.#key, value: encode(sightings) }])
  }
}
