// A holder's answers about the unpinned content that it still keeps in custody (custody.ts), and about the past folder
// states in its journal (journal.ts). Only admins may ask; serve.ts refuses other roles.

import type { Snapshot } from '../retention.ts'
import type { Custody } from './custody.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/**
 * The journal's states of a folder that are nearest to `atMs`, and the manifests in custody that may list their blocks.
 * Both lists are truncated. The earliest manifests come first, so that later rewrites cannot crowd them out.
 */
export function snapshotsAt(
  custody: Custody,
  { set, atMs }: { set: string; atMs: number },
): { snapshots: Snapshot[]; manifests: string[] } {
  // States that began by `atMs` come first, the latest leading. The distance of a later state is its whole timestamp,
  // so those follow, the earliest leading.
  const distance = ({ sinceMs }: Snapshot): number => (sinceMs > atMs ? sinceMs : atMs - sinceMs)
  const snapshots = custody.journal.at(set, atMs).sort((a, b) => distance(a) - distance(b))

  // A manifest that entered custody before the earliest of these states was current cannot be needed for them.
  const earliestKnownMs = snapshots.reduce((earliest, { knownMs }) => Math.min(earliest, knownMs), atMs)
  const sinceMs = earliestKnownMs - custodyTimes.bucketMs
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
  const observations = Array.from(keys, (keptKey) => custody.observed(keptKey))
  const found = observations.filter((observed) => observed !== undefined).filter(({ pin }) => pin === key)

  // Report the lowest number of copies, because index groups, which hold the blocks with links, can have more copies
  // than their pin.
  const [least] = found.sort((a, b) => a.copies - b.copies)
  return { isKept: least !== undefined, copies: least?.copies ?? 0, label: least?.label }
}
