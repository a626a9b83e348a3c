// Chooses which versions of a frequently changed file are kept. Whether a version was current at the start of a day,
// hour or minute depends on that version alone, so all machines keep the same ones. Pure.

import { minuteMs } from '../../base/quantities.ts'
import { mapLimits } from './limits.ts'
import type { Entry, Version } from './types.ts'
import { lastWritten } from './write-order.ts'

/** This many of a file's latest versions are always kept. */
const latestCount = mapLimits.versionsLast
/** The most versions that are kept beyond the latest ones. */
const olderMax = mapLimits.versionsMax

/** The intervals at whose boundaries the current version is kept, in order of priority when a row is full. */
const boundaries = [
  { everyMs: 24 * 60 * minuteMs, countMax: 366 },
  { everyMs: 60 * minuteMs, countMax: olderMax },
  { everyMs: minuteMs, countMax: 120 },
]

/** Keeps the last versions and, within the limits, those that were current at the start of a day, hour or minute. */
export function thinned(newestFirst: readonly Version[], live: readonly Entry[] = []): Version[] {
  const kept = new Set(newestFirst.slice(0, latestCount))
  if (kept.size === newestFirst.length) return [...kept]

  // `newestFirst` is sorted by time. In case a clock was wrong, also keep the latest versions in the order of the
  // writes.
  for (const version of lastWritten(newestFirst, live)) kept.add(version)

  const keptMax = latestCount + olderMax
  for (const { everyMs, countMax } of boundaries) {
    const atBoundaries = newestFirst.filter((version) => spansBoundary(version, everyMs))
    for (const version of atBoundaries.slice(0, countMax)) {
      if (kept.size < keptMax) kept.add(version)
    }
  }

  return newestFirst.filter((version) => kept.has(version))
}

function spansBoundary({ atMs, untilMs }: Version, everyMs: number): boolean {
  const firstBoundaryMs = Math.ceil(atMs / everyMs) * everyMs
  return firstBoundaryMs < untilMs
}

/**
 * True if thinning may have dropped a version that was current at this time. The latest versions are always kept, so
 * nothing is missing if fewer than that many have ended since.
 */
export function mayBeThinned(past: readonly Version[], atMs: number): boolean {
  const endedSince = past.filter(({ untilMs }) => untilMs > atMs)
  return endedSince.length >= latestCount
}
