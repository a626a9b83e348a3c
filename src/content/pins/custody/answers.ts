// What a holder tells an admin about its custody and its snapshots.
// serve.ts refuses other roles.
import type { Custody } from './custody.ts'
import type { Snapshot } from './formats.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/** The earliest manifests come first, so that later rewrites cannot crowd them out. */
export function snapshotsAt(
  custody: Custody,
  { set, atMs }: { set: string; atMs: number },
): { snapshots: Snapshot[]; manifests: string[] } {
  const distance = ({ sinceMs }: Snapshot): number => (sinceMs > atMs ? sinceMs : atMs - sinceMs)
  const snapshots = custody.journal.at(set, atMs).sort((a, b) => distance(a) - distance(b))
  const sinceMs = snapshots.reduce((first, { knownMs }) => Math.min(first, knownMs), atMs) - custodyTimes.bucketMs
  const entries = custody.entries({ set }).filter((entry) => entry.atMs >= sinceMs)
  const manifests = entries.sort((a, b) => a.atMs - b.atMs).map(({ root }) => root)
  return {
    snapshots: snapshots.slice(0, custodyLimits.answeredMax),
    manifests: manifests.slice(0, custodyLimits.answeredMax),
  }
}

/** Whether a pin, or any of its groups, is in custody here. */
export function custodyOf(
  custody: Custody,
  key: string,
): { isKept: boolean; copies: number; label: string | undefined } {
  const keys = new Set(custody.entries().map((entry) => entry.key))
  const found = Array.from(keys, (one) => custody.observed(one)).flatMap((seen) => (seen?.pin === key ? [seen] : []))
  // Index groups have more copies than their pin.
  const [least] = found.sort((a, b) => a.copies - b.copies)
  return { isKept: least !== undefined, copies: least?.copies ?? 0, label: least?.label }
}
