// Which versions of a file that changes very often are kept. Pure.
// Whether a version marks a point in time depends on that version alone, so machines that join in any order keep the same ones.
import { limits } from '../../core/limits.ts'
import type { Version } from './types.ts'

const minuteMs = 60_000

/** Points in time whose versions are kept, in the order in which they get the room of a row. */
const points = [
  { everyMs: 24 * 60 * minuteMs, most: 366 },
  { everyMs: 60 * minuteMs, most: limits.folderVersionsMax },
  { everyMs: minuteMs, most: 120 },
]

/** Keeps the last versions, and those that were current at a full day, hour or minute. */
export function thinned(newestFirst: readonly Version[]): Version[] {
  const kept = new Set(newestFirst.slice(0, limits.folderVersionsLast))
  if (kept.size === newestFirst.length) return [...kept]
  for (const { everyMs, most } of points) {
    const marking = newestFirst.filter(({ atMs, untilMs }) => Math.ceil(atMs / everyMs) * everyMs < untilMs)
    for (const version of marking.slice(0, most))
      if (kept.size < limits.folderVersionsLast + limits.folderVersionsMax) kept.add(version)
  }
  return newestFirst.filter((version) => kept.has(version))
}

/** False if every version that was current at this time is still listed, as far as thinning is concerned. */
export function mayBeThinned(past: readonly Version[], atMs: number): boolean {
  return past.filter(({ untilMs }) => untilMs > atMs).length >= limits.folderVersionsLast
}
