// The status of an open folder: whether all machines are in sync, and otherwise which machine lacks what, and why.
// What other machines have is known from their *heads*, the records in which they announce their states.
import type { CID } from 'multiformats/cid'
import type { Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import { folderLimits } from '../limits.ts'
import type { Change } from '../map/changes.ts'
import { wantedBetween } from '../map/differences.ts'
import { changesIn, copiesIn } from '../map/history.ts'
import { includes } from '../map/join.ts'
import type { Directory } from '../map/types.ts'
import type { Head } from '../registry/records.ts'
import { readState } from '../state/state.ts'
import type { DiskStatus, FolderMode, Problem } from '../types.ts'
import { heldProblems, heldSummary } from './held-text.ts'
import type { OpenFolder } from './open-folder.ts'

export interface Behind {
  machine: string
  /** Undefined for this machine. */
  peer: PeerId | undefined
  /** The number of files that the machine lacks; undefined if that is not known. */
  files: number | undefined
  bytes: number | undefined
  why: string
}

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
  await folder.lag.end(options.signal)

  // A machine may delay its latest head, so if one seems behind, ask all to publish theirs first. Versions of potluck
  // whose heads lack `acceptsPushes` never delay them.
  const mayBeWithheld = ({ peer, root, acceptsPushes }: Head): boolean =>
    acceptsPushes !== undefined && !root.equals(state.cid) && !folder.isAway(peer)
  if (folder.others.some(mayBeWithheld)) await folder.replication.requestCheckpoint(options)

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

/** The machines that lack something, beginning with this one. */
async function machinesBehind(
  folder: OpenFolder,
  { others, diskStatus }: { others: readonly Head[]; diskStatus: DiskStatus },
  options: Abortable,
): Promise<Behind[]> {
  const here = behindHere(folder, diskStatus)
  const behind = here ? [here] : []
  for (const head of others) {
    const there = await behindOf(folder, head, options)
    if (there) behind.push(there)
  }
  return behind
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
  if (disk.state === 'paused' || disk.failure !== undefined || isKnown === false) return 'paused'
  if (isAnyBehind || disk.pending || disk.deselecting) return 'syncing'
  if (hasConflicts || disk.held) return 'conflicts'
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

/** What this machine lacks. Undefined if it lacks nothing. */
function behindHere({ state, options }: OpenFolder, disk: DiskStatus): Behind | undefined {
  // Without a directory, this machine needs files only if the user has selected some (`only`).
  const hasDirectory = options.path !== undefined
  if (!hasDirectory && !options.only) return undefined

  const here = { machine: 'this machine', peer: undefined }
  if (options.isPaused) return { ...here, files: undefined, bytes: undefined, why: 'it is paused' }

  const { files, bytes, why } = disk.missing
  if (!hasDirectory) {
    if (files === 0 && !disk.isWriting) return undefined
    return { ...here, files, bytes, why: why ?? 'selected files are being fetched' }
  }

  // Count this machine as behind until the scan ends, since any file may have changed while the peer was stopped.
  if (disk.state === 'scanning') return { ...here, files, bytes, why: 'its directory is being scanned' }

  // `root` is the CID of the present state, and `done` that of the last state that was written to the directory.
  const hasNoState = state.root === ''
  const isWritten = hasNoState || options.mode === 'send' || state.done === state.root
  if (files === 0 && isWritten) return undefined

  const usualReason = disk.state === 'paused' ? 'it is paused' : 'files are being written to its directory'
  return { ...here, files, bytes, why: why ?? usualReason }
}

/** What the machine that published `head` lacks. Undefined if it lacks nothing, or if no comparison is allowed. */
async function behindOf(folder: OpenFolder, head: Head, options: Abortable): Promise<Behind | undefined> {
  const { state } = folder
  const { machine, peer, root, files, bytes, why, trouble } = head
  if (trouble !== undefined) return { machine, peer, files: undefined, bytes: undefined, why: trouble }

  // The machine that pushed the latest edits has the present state, even if its head does not say so yet.
  const hasPresentState = root.toString() === state.root || peer === folder.replication.pushes.author
  if (hasPresentState)
    return files > 0 ? { machine, peer, files, bytes, why: why ?? 'it is writing the files to its disk' } : undefined

  // Comparing would fetch the other machine's state, which a paused or revoked folder must not do.
  if (folder.options.isPaused || folder.access === 'none') return undefined

  try {
    // Throws if that state was found to be invalid.
    state.remote.requireSound(root)
    const theirs = await readState(state.reader, root, options)
    // Compare writes, not CIDs: machines with different software or clocks may keep different earlier versions.
    const hasSameWrites = includes(theirs, state.state) && includes(state.state, theirs)
    if (hasSameWrites && files === 0) return undefined

    const lacking = await filesLackingIn(state, theirs.top)
    const usualReason = folder.isAway(peer)
      ? 'it is offline, and has not received the latest changes yet'
      : 'it has not received the latest changes yet'
    return { machine, peer, ...lacking, why: why ?? usualReason }
  } catch {
    options.signal?.throwIfAborted()
    return { machine, peer, files: undefined, bytes: undefined, why: why ?? 'its state is not known here' }
  }
}

async function filesLackingIn(
  { nodes, state }: OpenFolder['state'],
  theirs: Directory | undefined,
): Promise<{ files: number; bytes: number }> {
  const lacking = { files: 0, bytes: 0 }
  for await (const { item } of wantedBetween(nodes, theirs, state.top)) {
    if (item?.type === 'folder') continue
    lacking.files++
    lacking.bytes += item?.sizeBytes ?? 0
  }
  return lacking
}
