// Chooses which versions of a frequently changed file are kept. Whether a version was current at the start of a day,
// hour or minute depends on that version alone, so all machines keep the same ones. Pure.

import { minuteMs } from '../../base/quantities.ts'
import { mapLimits } from './limits.ts'
import type { Dot, Entry, Version } from './types.ts'

/** The intervals at whose boundaries the current version is kept, in order of priority when a row is full. */
const points = [
  { everyMs: 24 * 60 * minuteMs, most: 366 },
  { everyMs: 60 * minuteMs, most: mapLimits.versionsMax },
  { everyMs: minuteMs, most: 120 },
]

/** Keeps the last versions and, within the limits, those that were current at the start of a day, hour or minute. */
export function thinned(newestFirst: readonly Version[], live: readonly Entry[] = []): Version[] {
  const kept = new Set(newestFirst.slice(0, mapLimits.versionsLast))
  if (kept.size === newestFirst.length) return [...kept]
  for (const version of lastWritten(newestFirst, live)) kept.add(version)
  for (const { everyMs, most } of points) {
    const marking = newestFirst.filter(({ atMs, untilMs }) => Math.ceil(atMs / everyMs) * everyMs < untilMs)
    for (const version of marking.slice(0, most))
      if (kept.size < mapLimits.versionsLast + mapLimits.versionsMax) kept.add(version)
  }
  return newestFirst.filter((version) => kept.has(version))
}

/** The last versions by the order of the writes, which a clock that was set back does not change. */
function lastWritten(past: readonly Version[], live: readonly Entry[]): Version[] {
  const keyOf = ({ writer, count }: Dot): string => `${writer}.${count}`
  const endedBy = Map.groupBy(past, ({ by }) => (by ? keyOf(by) : ''))
  const writes = new Set([...live, ...past].map(({ dot }) => keyOf(dot)))
  const deletions = past.flatMap(({ by }) => (by && !writes.has(keyOf(by)) ? [by] : []))
  // If a write replaced nothing, treat its writer's last deletion before it as its predecessor.
  const deletionBefore = ({ writer, count }: Dot): Dot | undefined =>
    deletions.reduce<Dot | undefined>(
      (last, one) => (one.writer === writer && one.count < count && one.count > (last?.count ?? 0) ? one : last),
      undefined,
    )
  const before = (dot: Dot): Version[] => {
    const write = endedBy.has(keyOf(dot)) ? dot : deletionBefore(dot)
    return write ? endedBy.get(keyOf(write))! : []
  }
  const chainTo = (last: readonly Dot[]): Version[] => {
    const chain = new Set(last.flatMap(before))
    for (const { dot } of chain)
      if (chain.size < mapLimits.versionsLast) for (const earlier of before(dot)) chain.add(earlier)
    return [...chain].slice(0, mapLimits.versionsLast)
  }
  // Deletions by different writers are unordered. Thinning has shortened older chains, so assume the longest is the
  // latest.
  const deleted = [...new Set(deletions.map(({ writer }) => writer))]
    .map((writer) => chainTo([deletionBefore({ writer, count: Number.POSITIVE_INFINITY })!]))
    .reduce((a, b) => (b.length > a.length ? b : a), [])
  return [...new Set([...chainTo(live.map(({ dot }) => dot)), ...deleted])].slice(0, mapLimits.versionsLast)
}

/** True if thinning may have dropped a version that was current at this time. */
export function mayBeThinned(past: readonly Version[], atMs: number): boolean {
  return past.filter(({ untilMs }) => untilMs > atMs).length >= mapLimits.versionsLast
}
