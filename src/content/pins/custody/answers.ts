// A holder's answers about the unpinned content that it still keeps in custody (custody.ts), and about the past folder
// states in its journal (journal.ts). Only admins may ask; serve.ts refuses other roles.

import type { Snapshot } from '../retention.ts'
import type { Custody } from './custody.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/**
 * The journal's states of a folder that are nearest to `atMs`, and the manifests in custody that may list their blocks.
 * `set` is the ID of the folder's set of groups. Both lists are truncated. The earliest manifests come first, so that
 * later rewrites cannot crowd them out.
 */
export function snapshotsAt(
  custody: Custody,
  { set, atMs }: { set: string; atMs: number },
): { snapshots: Snapshot[]; manifests: string[] } {
  // The states that had begun by `atMs` come first, and then the later ones. Each part starts with the nearest.
  const states = custody.journal.at(set, atMs)
  const begun = states.filter(({ sinceMs }) => sinceMs <= atMs).sort((a, b) => b.sinceMs - a.sinceMs)
  const later = states.filter(({ sinceMs }) => sinceMs > atMs).sort((a, b) => a.sinceMs - b.sinceMs)
  const snapshots = [...begun, ...later]

  // A state was still current at its `knownMs`, so it needs no manifest that entered custody before then. Allow one
  // more interval (`bucketMs`), because custody records only the first of the removals in each interval.
  const earliestKnownMs = snapshots.reduce((earliest, { knownMs }) => Math.min(earliest, knownMs), atMs)
  const cutoffMs = earliestKnownMs - custodyTimes.bucketMs
  const entries = custody.entries({ set }).filter((entry) => entry.atMs >= cutoffMs)
  const manifests = entries.sort((a, b) => a.atMs - b.atMs).map(({ root }) => root)

  return {
    snapshots: snapshots.slice(0, custodyLimits.answeredMax),
    manifests: manifests.slice(0, custodyLimits.answeredMax),
  }
}

/** Whether a pin, or any of its groups, is in custody here. */
export function custodyOf(
  custody: Custody,
  pinKey: string,
): { isKept: boolean; copies: number; label: string | undefined } {
  // Custody is by record, and a record is a pin or a group. Its local history names the pin that it belongs to.
  const recordKeys = new Set(custody.entries().map(({ key }) => key))
  const histories = Array.from(recordKeys, (key) => custody.observed(key))
  const found = histories.filter((history) => history !== undefined).filter(({ pin }) => pin === pinKey)

  // Report the lowest number of copies, because index groups, which hold the blocks with links, can have more copies
  // than their pin.
  const [least] = found.sort((a, b) => a.copies - b.copies)
  return { isKept: least !== undefined, copies: least?.copies ?? 0, label: least?.label }
}
