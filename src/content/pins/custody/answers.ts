// Answers an admin who wants to recover removed content from this machine. serve.ts refuses other roles.
//
// Folders and large pins are replicated in *groups* of blocks, and a group's *manifest* lists its blocks. When a pin is
// removed or a manifest replaced, this machine may keep it for a while, which is called *custody* (custody.ts). Its
// *journal* notes which state of a folder was current when (journal.ts).

import type { Snapshot } from '../retention.ts'
import type { Custody } from './custody.ts'
import { custodyLimits, custodyTimes } from './limits.ts'

/**
 * Returns the states that a folder had around `atMs`, and the old manifests that may list their blocks. `set`
 * identifies the folder's groups. Both lists are truncated.
 */
export function snapshotsAt(
  custody: Custody,
  { set, atMs }: { set: string; atMs: number },
): { snapshots: Snapshot[]; manifests: string[] } {
  const snapshots = nearestFirst(custody.journal.at(set, atMs), atMs)

  // Each state is known to have been current until its `knownMs`. A manifest that was replaced before then is not
  // needed. Go back one `bucketMs` further, because custody records only the first removal in each such interval.
  const earliestKnownMs = snapshots.reduce((earliest, { knownMs }) => Math.min(earliest, knownMs), atMs)
  const cutoffMs = earliestKnownMs - custodyTimes.bucketMs
  const entries = custody.entries({ set }).filter((entry) => entry.atMs >= cutoffMs)

  // The earliest manifests come first, so that the truncation drops the later ones.
  const manifests = entries.sort((a, b) => a.atMs - b.atMs).map(({ root }) => root)

  return {
    snapshots: snapshots.slice(0, custodyLimits.answeredMax),
    manifests: manifests.slice(0, custodyLimits.answeredMax),
  }
}

/** First the snapshots that had begun by `atMs`, then the later ones. Each part starts with the nearest to `atMs`. */
function nearestFirst(snapshots: readonly Snapshot[], atMs: number): Snapshot[] {
  const begun = snapshots.filter(({ sinceMs }) => sinceMs <= atMs).sort((a, b) => b.sinceMs - a.sinceMs)
  const later = snapshots.filter(({ sinceMs }) => sinceMs > atMs).sort((a, b) => a.sinceMs - b.sinceMs)
  return [...begun, ...later]
}

/** Whether a pin, or any of its groups, is in custody here. */
export function custodyOf(
  custody: Custody,
  pinKey: string,
): { isKept: boolean; copies: number; label: string | undefined } {
  // An entry's key may be that of a group. The history that `observed` returns says which pin the key belongs to.
  const recordKeys = new Set(custody.entries().map(({ key }) => key))
  const histories = Array.from(recordKeys, (key) => custody.observed(key))
  const found = histories.filter((history) => history !== undefined).filter(({ pin }) => pin === pinKey)

  // Report the lowest number of copies, because index groups, which hold the blocks with links, can have more copies
  // than their pin.
  const [least] = found.sort((a, b) => a.copies - b.copies)
  return { isKept: least !== undefined, copies: least?.copies ?? 0, label: least?.label }
}
