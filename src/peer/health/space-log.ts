// The history of this peer's disk usage: up to one sample for each hour of the last week and each day of the last year.

import { dayMs, hourMs } from '../../base/quantities.ts'
import type { Table } from '../../core/ports.ts'
import { count, list, message, row, type TypeOf } from '../../core/shapes.ts'
import { operationLimits } from '../ground/limits.ts'
import { NodeError } from '../home/errors.ts'

const sample = row('space sample', { atMs: count('time'), usedBytes: count('size'), freeBytes: count('size') })
export type Sample = TypeOf<typeof sample>

const samples = message(list('space samples', sample, operationLimits.spaceSamplesMax), {
  refuse: (what) => new NodeError('HOME_INVALID', `the home directory has ${what} in its space log`),
})

/** Adds a sample to `all`, and keeps only the last sample of each hour for a week, and of each day for a year. Pure. */
export function withSample(all: readonly Sample[], latest: Sample): Sample[] {
  const periodOf = ({ atMs }: Sample): string => {
    const periodMs = latest.atMs - atMs < 7 * dayMs ? hourMs : dayMs
    return `${periodMs} ${Math.floor(atMs / periodMs)}`
  }

  // Drop samples dated in the future, which would otherwise linger after the clock was set back.
  const past = all.filter(({ atMs }) => atMs <= latest.atMs && latest.atMs - atMs < 366 * dayMs)

  const lastByPeriod = new Map<string, Sample>()
  for (const sample of [...past, latest]) lastByPeriod.set(periodOf(sample), sample)

  return [...lastByPeriod.values()].slice(-operationLimits.spaceSamplesMax)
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

  async note(latest: Sample): Promise<void> {
    this.#samples = withSample(this.#samples, latest)
    await this.#table.write([{ put: key, value: samples.encode(this.#samples) }])
  }

  /** Whether this hour has no sample yet. */
  isDue(nowMs: number): boolean {
    const last = this.#samples.at(-1)
    return last === undefined || Math.floor(last.atMs / hourMs) !== Math.floor(nowMs / hourMs)
  }
}
