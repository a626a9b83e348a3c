// Chooses which versions of a frequently changed file are kept. Whether a version was current at the start of a day,
// hour or minute depends on that version alone, so all machines keep the same ones. Pure.
//
// A dot identifies one write by its writer and that writer's count. A version's `by` is the write that ended it.

import { minuteMs } from '../../base/quantities.ts'
import { mapLimits } from './limits.ts'
import type { Dot, Entry, Version } from './types.ts'

/** This many of a file's latest versions are always kept. */
const latestCount = mapLimits.versionsLast
/** The most versions that are kept beyond the latest ones. */
const olderMax = mapLimits.versionsMax

/** The intervals at whose boundaries the current version is kept, in order of priority when a row is full. */
const boundaries = [
  { everyMs: 24 * 60 * minuteMs, versionsMax: 366 },
  { everyMs: 60 * minuteMs, versionsMax: olderMax },
  { everyMs: minuteMs, versionsMax: 120 },
]

/** Keeps the last versions and, within the limits, those that were current at the start of a day, hour or minute. */
export function thinned(newestFirst: readonly Version[], live: readonly Entry[] = []): Version[] {
  const kept = new Set(newestFirst.slice(0, latestCount))
  if (kept.size === newestFirst.length) return [...kept]

  for (const version of lastWritten(newestFirst, live)) kept.add(version)

  const keptMax = latestCount + olderMax
  for (const { everyMs, versionsMax } of boundaries) {
    const atBoundaries = newestFirst.filter((version) => spansBoundary(version, everyMs))
    for (const version of atBoundaries.slice(0, versionsMax)) {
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
 * The latest versions in the order of the writes, since a clock that was set back makes new versions look old. They are
 * the predecessors of the `live` entries, and then those of the file's last deletion.
 */
function lastWritten(past: readonly Version[], live: readonly Entry[]): Version[] {
  const order = new WriteOrder(past, live)
  const beforeLive = order.chainTo(live.map(({ dot }) => dot))

  // Nothing says which of two writers deleted the file last. Earlier thinning has removed versions from before the
  // older deletion, which shortens its chain of predecessors. So take the deletion with the longest chain.
  let beforeDeletion: Version[] = []
  for (const deletion of order.lastDeletions()) {
    const chain = order.chainTo([deletion])
    if (chain.length > beforeDeletion.length) beforeDeletion = chain
  }

  const versions = new Set([...beforeLive, ...beforeDeletion])
  return [...versions].slice(0, latestCount)
}

const keyOf = ({ writer, count }: Dot): string => `${writer}.${count}`

/** Which change of a file followed which of its versions. A change is a write or a deletion. */
class WriteOrder {
  /** The versions that each change ended, by the key of its dot. */
  readonly #endedBy: Map<string, Version[]>
  /** The changes that ended a version without writing one. */
  readonly #deletions: Dot[] = []

  constructor(past: readonly Version[], live: readonly Entry[]) {
    this.#endedBy = Map.groupBy(past, ({ by }) => (by ? keyOf(by) : ''))

    const writes = new Set([...live, ...past].map(({ dot }) => keyOf(dot)))
    for (const { by } of past) if (by && !writes.has(keyOf(by))) this.#deletions.push(by)
  }

  /** The last deletion of each writer that has made one. */
  lastDeletions(): Dot[] {
    const lastByWriter = new Map<string, Dot>()
    for (const deletion of this.#deletions) {
      const last = lastByWriter.get(deletion.writer)
      if (!last || deletion.count > last.count) lastByWriter.set(deletion.writer, deletion)
    }
    return [...lastByWriter.values()]
  }

  /** The last versions that led to these changes, the latest first. */
  chainTo(changes: readonly Dot[]): Version[] {
    const chain = new Set(changes.flatMap((change) => this.#versionsBefore(change)))
    // The loop also visits the versions that it adds.
    for (const { dot } of chain) {
      if (chain.size >= latestCount) break
      for (const earlier of this.#versionsBefore(dot)) chain.add(earlier)
    }
    return [...chain].slice(0, latestCount)
  }

  #versionsBefore(change: Dot): Version[] {
    const ended = this.#endedBy.get(keyOf(change))
    if (ended) return ended

    // If a write replaced nothing, treat its writer's last deletion before it as its predecessor.
    const deletion = this.#deletionBefore(change)
    return deletion ? this.#endedBy.get(keyOf(deletion))! : []
  }

  #deletionBefore({ writer, count }: Dot): Dot | undefined {
    let last: Dot | undefined
    for (const deletion of this.#deletions) {
      const isEarlier = deletion.writer === writer && deletion.count < count
      if (isEarlier && deletion.count > (last?.count ?? 0)) last = deletion
    }
    return last
  }
}

/**
 * True if thinning may have dropped a version that was current at this time. The latest versions are always kept, so
 * nothing is missing if fewer than that many have ended since.
 */
export function mayBeThinned(past: readonly Version[], atMs: number): boolean {
  const endedSince = past.filter(({ untilMs }) => untilMs > atMs)
  return endedSince.length >= latestCount
}
