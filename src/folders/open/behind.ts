// Finds the machines that lack files of a folder, and says how many and why. What another machine has is known from
// its *head*, the record in which it announces its state.
import type { Abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import { wantedBetween } from '../map/differences.ts'
import { includes } from '../map/join.ts'
import type { Directory } from '../map/types.ts'
import type { Head } from '../registry/records.ts'
import { readState } from '../state/state.ts'
import type { DiskStatus } from '../types.ts'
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

/** The machines that lack something, beginning with this one. */
export async function machinesBehind(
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

  const { root: presentRoot, done: lastWrittenRoot } = state
  const hasNoEdits = presentRoot === ''
  const isWritten = hasNoEdits || options.mode === 'send' || lastWrittenRoot === presentRoot
  if (files === 0 && isWritten) return undefined

  const usualReason = disk.state === 'paused' ? 'it is paused' : 'files are being written to its directory'
  return { ...here, files, bytes, why: why ?? usualReason }
}

/** What the machine that published `head` lacks. Undefined if it lacks nothing, or if no comparison is allowed. */
async function behindOf(folder: OpenFolder, head: Head, options: Abortable): Promise<Behind | undefined> {
  const { state } = folder
  const { machine, peer, root, files, bytes, why, trouble } = head
  if (trouble !== undefined) return { machine, peer, files: undefined, bytes: undefined, why: trouble }

  // A machine that has sent the present state directly to this one has it, even if its head does not say so yet.
  const hasPresentState = root.toString() === state.root || peer === folder.replication.pushes.author
  if (hasPresentState) {
    return files > 0 ? { machine, peer, files, bytes, why: why ?? 'it is writing the files to its disk' } : undefined
  }

  // Comparing would fetch the other machine's state, which a paused or revoked folder must not do.
  if (folder.options.isPaused || folder.access === 'none') return undefined

  try {
    // Throws if that state was found to be invalid.
    state.remote.requireSound(root)
    const theirs = await readState(state.reader, root, options)
    const ours = state.state

    // Compare writes, not CIDs: machines with different software or clocks may keep different earlier versions.
    const hasSameWrites = includes(theirs, ours) && includes(ours, theirs)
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
