// Finds the locked state or snapshot that a restore asks for, by time or by label.
// Several folders may have had the same name, so `lockedCopies` is a list.

import * as commands from '../../../advice/commands.ts'
import { advise } from '../../../base/suggestions.ts'
import { lastDateMs } from '../../../core/units.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { type LockedFolder, labelOfState, type Seen } from '../../../folders/locks/locked-folder.ts'
import type { RestoreStep } from '../../../folders/map/restore-types.ts'
import type { Directory } from '../../../folders/map/types.ts'
import { findListed } from '../../../folders/snapshots/labels.ts'
import { collectingGaps, type RestoreRequest } from './restore.ts'

function nothingLocked(name: string): FoldersError {
  const why = advise`this machine has no locked state of '${name}' that it can read; '${commands.folderLocks()}' lists what it keeps`
  return new FoldersError('FOLDER_UNKNOWN', why)
}

/** A locked `state`, the time `seenMs` at which it reached this machine, and its folder. */
type LockedState = Seen & { folder: LockedFolder }

/** The locked state at `atMs`. If several folders had the name, uses the newest that this machine had seen by then. */
export async function stateAt(lockedCopies: readonly LockedFolder[], atMs: number): Promise<LockedState | undefined> {
  const firstMs = ({ states }: LockedFolder): number => states[0]?.seenMs ?? lastDateMs
  const inOrder = lockedCopies.toSorted((a, b) => firstMs(a) - firstMs(b))
  const folder = inOrder.findLast((candidate) => firstMs(candidate) <= atMs) ?? inOrder[0]

  const seen = await folder?.at(atMs)
  return folder && seen && { ...seen, folder }
}

interface LockedContent {
  folder: LockedFolder
  /** The directory to restore. */
  top: Directory | undefined
  seenMs: number
  /** The steps of the restore that have a gap in their history. Only a restore by time has any. */
  steps: RestoreStep[]
}

/**
 * Finds the content to restore. Without a label, it is the state at `atMs`. A label names a locked state, or else a
 * locked snapshot. Throws FOLDER_UNKNOWN, SNAPSHOT_UNKNOWN and SNAPSHOT_INVALID.
 */
export async function lockedContent(
  lockedCopies: readonly LockedFolder[],
  name: string,
  { atMs, snapshot: label, names }: Pick<RestoreRequest, 'atMs' | 'snapshot' | 'names'>,
): Promise<LockedContent> {
  // Without locked copies, a label gets the same error as a time.
  if (label === undefined || lockedCopies.length === 0) {
    const found = await stateAt(lockedCopies, atMs)
    if (!found) throw nothingLocked(name)

    // Every step of the restore is allowed. Those with a gap in their history are collected, to be reported.
    const stepsWithGaps: RestoreStep[] = []
    const top = await found.folder.contentAt(found, names, { atMs, allows: collectingGaps(stepsWithGaps) })
    return { ...found, top, steps: stepsWithGaps }
  }

  for (const folder of lockedCopies) {
    const labelled = folder.states.find((state) => labelOfState(state) === label)
    const seen = labelled && (await folder.read(labelled))
    if (seen) return { folder, top: seen.state.top, seenMs: seen.seenMs, steps: [] }
  }

  const lists = await Promise.all(
    lockedCopies.map(async (folder) => (await folder.snapshots()).map((entry) => ({ ...entry, folder }))),
  )
  const { folder, snapshot } = findUnambiguous(lists.flat(), label, { name, lockedCopies })

  return { folder, top: snapshot.top, seenMs: snapshot.atMs, steps: [] }
}

type LockedSnapshot = Awaited<ReturnType<LockedFolder['snapshots']>>[number] & { folder: LockedFolder }

/** Finds a snapshot by its label. Throws SNAPSHOT_INVALID if folders of the same name have different ones. */
function findUnambiguous(
  lockedSnapshots: LockedSnapshot[],
  label: string,
  { name, lockedCopies }: { name: string; lockedCopies: readonly LockedFolder[] },
): LockedSnapshot {
  const found = findListed(lockedSnapshots, label)

  const isAmbiguous = lockedSnapshots.some(
    (other) => other.name === found.name && !other.snapshot.top.unixfsRoot.equals(found.snapshot.top.unixfsRoot),
  )
  if (!isAmbiguous) return found

  const ids = lockedCopies.map(({ id }) => id).join(', ')
  throw new FoldersError(
    'SNAPSHOT_INVALID',
    `several folders called '${name}' have that snapshot; name one by its ID: ${ids}`,
  )
}
