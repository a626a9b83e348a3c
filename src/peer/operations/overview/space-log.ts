// The history of this peer's disk usage: up to one sample for each hour of the last week and each day of the last year.

import { dayMs, hourMs } from '../../../base/quantities.ts'
import type { Table } from '../../../core/ports.ts'
import { count, list, message, row, type TypeOf } from '../../../core/shapes.ts'
import { NodeError } from '../../home/errors.ts'
import { operationLimits } from '../limits.ts'

const sample = row('space sample', { atMs: count('time'), usedBytes: count('size'), freeBytes: count('size') })
export type Sample = TypeOf<typeof sample>

const samples = message(list('space samples', sample, operationLimits.spaceSamplesMax), {
  refuse: (what) => new NodeError('HOME_INVALID', `the home directory has ${what} in its space log`),
})

/** Adds a sample to `all`, and keeps only the last sample of each hour for a week, and of each day for a year. Pure. */
export function withSample(all: readonly Sample[], now: Sample): Sample[] {
  const periodOf = ({ atMs }: Sample) => {
    const each = now.atMs - atMs < 7 * dayMs ? hourMs : dayMs
    return `${each} ${Math.floor(atMs / each)}`
  }
  // Drop samples dated in the future, which would otherwise linger after the clock was set back.
  const past = all.filter(({ atMs }) => atMs <= now.atMs && now.atMs - atMs < 366 * dayMs)
  return [...new Map([...past, now].map((one) => [periodOf(one), one])).values()].slice(
    -operationLimits.spaceSamplesMax,
  )
}

const key = 'space'

export class SpaceLog {
  readonly #table: Table
  #samples: readonly Sample[]

  constructor(table: Table) {
    this.#table = table
    const bytes = table.get(key)
    this.#samples = bytes ? samples.decode(bytes) : []
  }

  /** The oldest first. */
  get samples(): readonly Sample[] {
    return this.#samples
  }

  async note(now: Sample): Promise<void> {
    this.#samples = withSample(this.#samples, now)
    await this.#table.write([{ put: key, value: samples.encode(this.#samples) }])
  }

  /** Whether this hour has no sample yet. */
  isDue(nowMs: number): boolean {
    const last = this.#samples.at(-1)
    return last === undefined || Math.floor(last.atMs / hourMs) !== Math.floor(nowMs / hourMs)
  }
}
