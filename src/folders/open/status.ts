// The status of an open folder: whether all machines are in sync, and otherwise which machine lacks what, and why.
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

const unknown =
  'the members of this cluster know no folder of this name: to add the folder to the cluster, close it on this machine and share it again'

export async function statusOfFolder(folder: OpenFolder, options: Abortable = {}): Promise<FolderStatus> {
  const { state, disk, options: opened, self } = folder
  await folder.lag.end(options.signal)

  const mayBeWithheld = ({ peer, root, acceptsPushes }: Head): boolean =>
    acceptsPushes !== undefined && !root.equals(state.cid) && !folder.isAway(peer)
  if (folder.others.some(mayBeWithheld)) await folder.replication.requestCheckpoint(options)
  const others = folder.others.filter(({ keeps }) => keeps !== 'nothing')
  const { top } = state.state
  const on = disk.status()
  const behind = [behindHere(folder, on)].filter((one) => one !== undefined)
  for (const head of others) {
    const one = await behindOf(folder, head, options)
    if (one) behind.push(one)
  }
  const conflicts = await copiesIn(state.nodes, top, folderLimits.conflictsShown)
  const isCalm = behind.length === 0 && !on.pending && !on.deselecting
  const keepsAll = opened.path !== undefined && !opened.only && !opened.lean
  const isBehind = (machine: PeerId | undefined): boolean => behind.some(({ peer }) => peer === machine)
  return {
    name: opened.name,
    path: opened.path,
    mode: folder.access === 'write' ? opened.mode : 'receive',
    cid: top?.unixfsRoot,
    state:
      on.state === 'paused' || on.failure !== undefined || folder.isKnown === false
        ? 'paused'
        : !isCalm
          ? 'syncing'
          : conflicts.length > 0 || on.held
            ? 'conflicts'
            : 'in step',
    why:
      on.why ??
      on.failure ??
      (folder.isKnown === false
        ? unknown
        : on.isDeleting
          ? 'files were deleted here; the deletions are shared once no more files are being deleted'
          : on.pending
            ? 'files that changed here are still being written or read'
            : on.held && heldSummary(opened.name, on.held)),
    files: top?.files ?? 0,
    bytes: top?.bytes ?? 0,
    extraBytes: on.extraBytes,
    machines: others.length + (opened.path === undefined ? 0 : 1),
    holders: [
      ...(keepsAll && !isBehind(undefined) ? [self] : []),
      ...others.flatMap(({ peer, keeps }) => (keeps === 'files' || isBehind(peer) ? [] : [peer])),
    ],
    behind,
    problems: [...on.problems, ...heldProblems(on.held)],
    checks: on,
    conflicts,
    changes: await changesIn(state.nodes, top, { most: folderLimits.changesShown }),
    replication: await folder.replication.status(options),
  }
}

function behindHere({ state, options }: OpenFolder, on: DiskStatus): Behind | undefined {
  if (options.path === undefined && !options.only) return undefined
  const here = { machine: 'this machine', peer: undefined }
  if (options.isPaused) return { ...here, files: undefined, bytes: undefined, why: 'it is paused' }
  const { files, bytes, why } = on.missing
  if (options.path === undefined)
    return files > 0 || on.isWriting
      ? { ...here, files, bytes, why: why ?? 'selected files are being fetched' }
      : undefined
  // Count this machine as behind until the scan ends, since any file may have changed while the peer was stopped.
  if (on.state === 'scanning') return { ...here, files, bytes, why: 'its directory is being scanned' }
  // Nothing needs writing if there is no state, or if the folder is send-only.
  const isWritten = state.root === '' || options.mode === 'send' || state.done === state.root
  return files > 0 || !isWritten
    ? {
        ...here,
        files,
        bytes,
        why: why ?? (on.state === 'paused' ? 'it is paused' : 'files are being written to its directory'),
      }
    : undefined
}

async function behindOf(folder: OpenFolder, head: Head, options: Abortable): Promise<Behind | undefined> {
  const { state } = folder
  const { machine, peer, root, files, bytes, why, trouble } = head
  if (trouble !== undefined) return { machine, peer, files: undefined, bytes: undefined, why: trouble }
  if (root.toString() === state.root || peer === folder.replication.pushes.author)
    return files > 0 ? { machine, peer, files, bytes, why: why ?? 'it is writing the files to its disk' } : undefined
  // Comparing would fetch the other machine's state, which a paused or revoked folder must not do.
  if (folder.options.isPaused || folder.access === 'none') return undefined
  try {
    state.remote.requireSound(root)
    const its = await readState(state.reader, root, options)
    // Compare writes, not CIDs: machines with different software or clocks may keep different earlier versions.
    const hasSameWrites = includes(its, state.state) && includes(state.state, its)
    if (hasSameWrites && files === 0) return undefined
    const lacks = await difference(state, its.top)
    const away = folder.isAway(peer) ? 'is offline, and ' : ''
    return { machine, peer, ...lacks, why: why ?? `it ${away}has not received the latest changes yet` }
  } catch {
    options.signal?.throwIfAborted()
    return { machine, peer, files: undefined, bytes: undefined, why: why ?? 'its state is not known here' }
  }
}

async function difference(
  { nodes, state }: OpenFolder['state'],
  its: Directory | undefined,
): Promise<{ files: number; bytes: number }> {
  const lacks = { files: 0, bytes: 0 }
  for await (const { item } of wantedBetween(nodes, its, state.top)) {
    if (item?.type === 'folder') continue
    lacks.files++
    lacks.bytes += item?.sizeBytes ?? 0
  }
  return lacks
}
