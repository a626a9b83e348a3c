// Makes the index agree with the disk after a crash that interrupted setting a file aside (see asides.ts).
//
// That takes three steps: the index records an `Aside`, the old file moves to its hidden place, and the index updates
// the entry of its path. A crash can come between any two, and a power cut can undo the move:
//
//   moved   entry updated   repair
//   yes     yes             none
//   yes     no              forget the entry if its path is empty, so that a scan sees no deletion
//   no      no              drop the `Aside`
//   no      yes             drop the `Aside`, and queue the replacement again if the old file is back

import { hasSameBytes, isUntouched } from '../decide.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { Aside, IndexChange, IndexEntry } from '../index/file-index.ts'
import type { DiskParts } from '../parts.ts'
import { storedAside } from '../storage.ts'
import { isRemnant } from './aside-contents.ts'
import type { FoundAside } from './aside-places.ts'

/** The coarsest step of a disk's modification times, that of FAT. */
const coarsestTimeStepMs = 2_000

/** How far setting a file aside had got before a crash, and what the index and the disk have at its old path. */
interface Interruption {
  wasMoved: boolean
  wasEntryUpdated: boolean
  entry: IndexEntry | undefined
  diskStat: FileStat | undefined
}

export async function recoverAsides(deps: DiskParts): Promise<void> {
  const { files, index, root, places, storage } = deps

  for (const aside of index.asides()) {
    // An incoming version that never reached its path is deleted. The old file has not been set aside then.
    const found = await places.find(aside)
    const isIncoming = found !== undefined && (await isIncomingVersion(deps, aside, found))
    if (isIncoming) await places.remove(found.place)

    const wasMoved = found !== undefined && !isIncoming
    if (wasMoved) storage.check(storedAside(aside, found.place))

    const entry = index.get(aside.path)
    const wasEntryUpdated = entry?.tag !== aside.tag
    if (wasMoved && wasEntryUpdated) continue

    // A path that cannot be examined counts as empty.
    const diskStat = await files.stat(root.at(aside.path)).catch(() => undefined)
    const changes = repairsFor(deps, aside, { wasMoved, wasEntryUpdated, entry, diskStat })
    if (changes.length > 0) await index.write(changes)
  }
}

/** The index changes for a file that was not set aside completely. `entry` and `diskStat` describe its old path. */
function repairsFor(
  deps: DiskParts,
  aside: Aside,
  { wasMoved, wasEntryUpdated, entry, diskStat }: Interruption,
): IndexChange[] {
  if (wasMoved) return diskStat ? [] : [{ forget: aside.path }]

  const dropAside = { dropped: aside.file }
  if (!wasEntryUpdated) return [dropAside]

  return [dropAside, ...redoLostReplacement(deps, aside, entry, diskStat)]
}

/**
 * If a power cut has undone a replacement, the old file is back at its path, and a scan would take it for a user's
 * edit. In that case, returns the changes that index the old file again and queue the replacement once more.
 */
function redoLostReplacement(
  deps: DiskParts,
  aside: Aside,
  entry: IndexEntry | undefined,
  diskStat: FileStat | undefined,
): IndexChange[] {
  const { path, tag, cid, stat, mtimeMs = 0 } = aside
  if (!cid || diskStat?.kind !== 'file' || !isUntouched(stat, diskStat)) return []

  const { sizeBytes, mode } = diskStat
  // An `Aside` does not record `dagBytes`, the size of the file's blocks.
  const item = { type: 'file', cid, sizeBytes, dagBytes: 0, mode, mtimeMs } as const
  const wanted = deps.index.wanted(path) ?? { path, item: entry?.item, tag: entry?.tag }
  return [{ entry: { path, tag, item, stat: diskStat, isMount: false } }, { wanted }]
}

/**
 * True if the file in the hidden place is really the incoming version, whole or damaged. A replacement may
 * put the incoming version there first and then swap the two files, and a crash can come before the swap.
 */
async function isIncomingVersion(
  deps: DiskParts,
  { path, stat }: Aside,
  { place, diskStat }: FoundAside,
): Promise<boolean> {
  const { index } = deps
  const { item: incoming } = index.wanted(path) ?? index.get(path) ?? {}
  const isOldFile = hasSameBytes(stat, diskStat)
  if (isOldFile) return false

  if (incoming?.type !== diskStat.kind) return false
  if (incoming.type !== 'file') return incoming.type === 'link'

  const hasSameTime = Math.abs(diskStat.mtimeMs - incoming.mtimeMs) < coarsestTimeStepMs
  const mayBeRemnant = hasSameTime && diskStat.sizeBytes <= incoming.sizeBytes
  return mayBeRemnant && (await isRemnant(deps, place, incoming.cid))
}
