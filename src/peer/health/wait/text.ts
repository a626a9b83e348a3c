// The sentences for the reasons of `wait`, for its progress and its error. Machines appear as peer IDs, which the CLI
// replaces with names.
import * as commands from '../../../advice/commands.ts'
import type { WaitReason } from '../../../api/wait.ts'
import { formatSize } from '../../../core/units.ts'

const filesOf = ({ files = 0 }: WaitReason): string => (files === 1 ? '1 file' : `${files} files`)
const peersOf = ({ peers = [] }: WaitReason): string => peers.join(', ')
const nameOf = ({ folder = 'NAME' }: WaitReason): string => folder
const copiesOf = ({ copies, wanted }: WaitReason): string =>
  wanted === undefined ? 'too few copies' : `${copies} of ${wanted} copies proven`

const sentences: Record<WaitReason['kind'], (reason: WaitReason) => string> = {
  joining: () => 'this machine has not reached a member of its cluster yet',
  asking: () => 'asking the other members',
  unreached: (reason) => `no answer from ${peersOf(reason)}`,
  voting(reason) {
    const needed = reason.peers?.length ? `; it needs ${peersOf(reason)}` : ''
    return `the change of the presence setting is not in effect yet${needed}`
  },
  excluded: () => 'this machine is cut off from its cluster',
  failed: () => 'an error occurred',
  paused: (reason) => `it is paused; '${commands.folderResume(nameOf(reason))}' continues it`,
  directory: () => 'its directory cannot be synchronized',
  revoked: () => 'this machine no longer has access, so its changes are not shared',
  foreign: () => 'the members of this cluster do not know this folder',
  arriving: () => 'its file list has not arrived',
  merging: () => 'fetching the changes of other machines',
  unmerged: (reason) => `the latest changes of ${peersOf(reason)} cannot be fetched`,
  scanning: (reason) =>
    reason.peers ? `its directory is still being read on ${peersOf(reason)}` : 'reading local changes',
  changing: () => 'a program is still writing to its files',
  staged: () => 'changes in a mount cannot be shared',
  unshareable: (reason) => `${filesOf(reason)} cannot be shared`,
  localChanges: (reason) => `it is receive-only, and has local changes to ${filesOf(reason)}`,
  held: (reason) =>
    `decide about ${filesOf(reason)} with '${commands.folderAccept(nameOf(reason))}' or '${commands.folderRevert(nameOf(reason))}'`,
  writing: (reason) =>
    reason.files
      ? `${filesOf(reason)} (${formatSize(reason.bytes ?? 0)}) still to be written`
      : 'writing received changes',
  unwritten: (reason) => `${filesOf(reason)} cannot be written`,
  full: () => 'the disk is full',
  deselecting: (reason) => `${filesOf(reason)} still to be removed after a change of the selection`,
  copying: (reason) => `${copiesOf(reason)}, and more are being made`,
  holding: ({ bytes = 0 }) => `this machine is still fetching ${formatSize(bytes)} of copies to store for the cluster`,
  away: (reason) => `${copiesOf(reason)}, because machines are offline`,
  room: (reason) => `${copiesOf(reason)}, because machines are full`,
  failing: (reason) => `${copiesOf(reason)}, because replication fails`,
  untracked: ({ folder, pin }) => `the number of ${(folder ?? pin) ? 'its ' : ''}copies is not known`,
  unfinished: () => 'it is still being fetched in the background',
  abandoned: () => `it has failed in the background; add it again, or remove it with '${commands.pinRm()}'`,
  lost(reason) {
    const what = reason.files ? filesOf(reason) : 'some blocks'
    const hope = reason.peers?.length ? `, but may be on ${peersOf(reason)}` : ''
    return `${what} cannot be read from any online machine${hope}`
  },
}

export function reasonText(reason: WaitReason): string {
  const { kind, paths = [], why } = reason
  const quoted = paths.map((path) => JSON.stringify(path))
  const examples = quoted.length > 0 ? `: ${quoted.join(', ')}` : ''
  const explanation = why === undefined ? '' : ` (${why})`

  return `${subjectOf(reason)}${sentences[kind](reason)}${examples}${explanation}`
}

function subjectOf({ folder, pin }: WaitReason): string {
  if (folder !== undefined) return `folder ${folder}: `
  if (pin !== undefined) return `pin ${pin}: `
  return ''
}
