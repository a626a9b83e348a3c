// The status of an open folder: whether all machines are in sync, and otherwise which machine lacks what, and why.
// What other machines have is known from their *heads*, the records in which they announce their states.
import type { CID } from 'multiformats/cid'
import type { Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import { folderLimits } from '../limits.ts'
import type { Change } from '../map/changes.ts'
import { changesIn, copiesIn } from '../map/history.ts'
import type { Head } from '../registry/records.ts'
import type { DiskStatus, FolderMode, Problem } from '../types.ts'
import { type Behind, machinesBehind } from './behind.ts'
import { heldProblems, heldSummary } from './held-text.ts'
import type { OpenFolder } from './open-folder.ts'

export interface FolderStatus {
  name: string
  path: string | undefined
  mode: FolderMode
  /** The UnixFS root of the current files; undefined while the folder is empty. */
  cid: CID | undefined
  state: 'in step' | 'syncing' | 'paused' | 'conflicts'
  why: string | undefined
  files: number
  bytes: number
  /** The size of files that other machines have replaced, which are kept here for a while. */
  extraBytes: number
  /** The number of machines that have the folder in a directory. */
  machines: number
  /** The machines that are up to date and also have the whole folder in their store. */
  holders: PeerId[]
  behind: Behind[]
  problems: readonly Problem[]
  checks: DiskStatus
  conflicts: { path: string; machine: string; atMs: number }[]
  changes: Change[]
  replication: Replication
}

const unknownFolderText =
  'the members of this cluster know no folder of this name: to add the folder to the cluster, close it on this machine and share it again'

export async function statusOfFolder(folder: OpenFolder, options: Abortable = {}): Promise<FolderStatus> {
  const { state, disk, options: folderOptions } = folder

  // Merge the S3 writes that this machine has forwarded to another one, so that the status includes them.
  await folder.lag.end(options.signal)

  // If a machine may only seem to be behind, ask all machines to publish their latest heads first.
  if (folder.others.some((head) => mayBeDelayed(head, folder))) await folder.replication.requestCheckpoint(options)

  // Leave out the machines that have the folder open without a directory.
  const others = folder.others.filter(({ keeps }) => keeps !== 'nothing')
  const { top } = state.state
  const diskStatus = disk.status()

  const behind = await machinesBehind(folder, { others, diskStatus }, options)
  const conflicts = await copiesIn(state.nodes, top, folderLimits.conflictsShown)
  const holders = holdersOf(folder, others, behind)

  return {
    name: folderOptions.name,
    path: folderOptions.path,
    mode: folder.access === 'write' ? folderOptions.mode : 'receive',
    cid: top?.unixfsRoot,
    state: syncStateOf(folder, diskStatus, { isAnyBehind: behind.length > 0, hasConflicts: conflicts.length > 0 }),
    why: reasonOf(folder, diskStatus),
    files: top?.files ?? 0,
    bytes: top?.bytes ?? 0,
    extraBytes: diskStatus.extraBytes,
    machines: others.length + (folderOptions.path === undefined ? 0 : 1),
    holders,
    behind,
    problems: [...diskStatus.problems, ...heldProblems(diskStatus.held)],
    checks: diskStatus,
    conflicts,
    changes: await changesIn(state.nodes, top, { most: folderLimits.changesShown }),
    replication: await folder.replication.status(options),
  }
}

/** True if the head differs from this machine's state, and its machine may have a newer one that it has not published. */
function mayBeDelayed({ peer, root, acceptsPushes }: Head, folder: OpenFolder): boolean {
  // Releases before 0.4.0 never delay their heads. They are recognized by the missing field.
  const isOldRelease = acceptsPushes === undefined
  return !isOldRelease && !root.equals(folder.state.cid) && !folder.isAway(peer)
}

function holdersOf({ options, self }: OpenFolder, others: readonly Head[], behind: readonly Behind[]): PeerId[] {
  const holders: PeerId[] = []
  const isBehindHere = behind.some(({ peer }) => peer === undefined)
  const keepsAllHere = options.path !== undefined && !options.only && !options.lean
  if (keepsAllHere && !isBehindHere) holders.push(self)

  for (const { peer, keeps } of others) {
    const isBehind = behind.some((machine) => machine.peer === peer)
    // `files` means that the machine has only a lean or partial directory, and not every version in its store.
    const keepsAll = keeps !== 'files'
    if (keepsAll && !isBehind) holders.push(peer)
  }
  return holders
}

function syncStateOf(
  { isKnown }: OpenFolder,
  disk: DiskStatus,
  { isAnyBehind, hasConflicts }: { isAnyBehind: boolean; hasConflicts: boolean },
): FolderStatus['state'] {
  // `isKnown` is undefined until the cluster has been asked.
  const isUnknownToCluster = isKnown === false
  if (disk.state === 'paused' || disk.failure !== undefined || isUnknownToCluster) return 'paused'

  const { pending: unsharedChanges, deselecting: filesToRemove, held: filesAwaitingUser } = disk
  if (isAnyBehind || unsharedChanges || filesToRemove) return 'syncing'
  if (hasConflicts || filesAwaitingUser) return 'conflicts'
  return 'in step'
}

function reasonOf({ isKnown, options }: OpenFolder, disk: DiskStatus): string | undefined {
  const trouble = disk.why ?? disk.failure
  if (trouble !== undefined) return trouble

  if (isKnown === false) return unknownFolderText
  if (disk.isDeleting) return 'files were deleted here; the deletions are shared once no more files are being deleted'
  if (disk.pending) return 'files that changed here are still being written or read'
  return disk.held && heldSummary(options.name, disk.held)
}
