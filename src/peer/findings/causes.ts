// A finding is a reason why content is not safe. This file has the causes of findings, the most urgent first, and the
// details that each has. A new cause needs an entry in `causes`, and in src/peer/health/findings its detection in
// list.ts, texts in sentences.ts and remedies.ts, and its meaning for `wait` and `risk` in views.ts.
// The page's words for it are in src/interfaces/page/headlines.js.
import type { FindingInfo } from '../../api/findings.ts'
import type { MountInfo } from '../../api/mounts.ts'
import type { OffSiteLack } from '../../api/off-site.ts'
import type { LostFiles } from '../../api/pins.ts'
import type { Doubt } from '../../content/pins/ports.ts'
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { LocalChange } from '../../folders/types.ts'
import type { EndedKey } from '../access-keys/record.ts'
import type { FolderCopies } from './folder-copies.ts'

type Traits = [
  /** How serious the finding usually is. */
  usualLevel: FindingInfo['level'],
  /** What it puts at risk. */
  subject: FindingInfo['subject'],
  /** The failure that would do harm: the loss of one machine, or of a whole zone. */
  loss: FindingInfo['loss'],
]

export const causes = {
  excluded: ['unsafe', 'changes', 'machine'], // This machine is not admitted to its cluster.
  unmet: ['unchecked', 'files', 'machine'], // This machine has not reached its cluster yet.
  catalog: ['unsafe', 'versions', 'none'], // This machine has lost the database of its content.
  unreadable: ['unsafe', 'files', 'none'], // Some files cannot be read from any online machine.
  unopened: ['unsafe', 'changes', 'machine'], // A folder cannot be opened.
  failing: ['unsafe', 'changes', 'machine'], // A folder reports a failure.
  onlyStorage: ['unsafe', 'files', 'machine'], // The other machines take only encrypted content.
  sparse: ['unsafe', 'files', 'machine'], // Too few copies, since the files here do not count.
  onlyMachine: ['unsafe', 'files', 'machine'], // No other machine can keep a copy.
  blocked: ['unsafe', 'files', 'machine'], // No more copies of a folder can be made for now.
  single: ['unsafe', 'files', 'machine'], // A folder is on this machine alone.
  pinsShort: ['unsafe', 'pins', 'machine'], // No more copies of some pins can be made for now.
  pinsSingle: ['unsafe', 'pins', 'machine'], // Some pins are on one machine alone.
  offSiteEnded: ['unsafe', 'files', 'zone'], // The only off-site machine has stopped keeping copies.
  stuck: ['unsafe', 'changes', 'machine'], // The changes in a mount cannot be shared.
  offSite: ['unsafe', 'files', 'zone'], // Content lacks an off-site copy.
  keyUnprinted: ['unsafe', 'key', 'zone'], // No recovery kit or key was printed.
  kitOutdated: ['unsafe', 'key', 'zone'], // No kit has the address of a surviving holder.
  lock: ['unsafe', 'locks', 'none'], // This machine has lost some locked content.
  ipnsKeySingle: ['unsafe', 'key', 'machine'], // An IPNS key is on one machine, and was never exported.
  ipnsExpired: ['unsafe', 'pins', 'none'], // No admin has renewed the record of an IPNS key in time.
  held: ['unsafe', 'changes', 'machine'], // Files wait for the user to accept or revert them.
  unshareable: ['unsafe', 'changes', 'machine'], // Some files cannot be shared.
  localChanges: ['unsafe', 'changes', 'machine'], // A receive-only directory has local changes.
  stranded: ['unsafe', 'changes', 'machine'], // A mount has incomplete or unshared files.
  hidden: ['unchecked', 'pins', 'machine'], // Too many machines are offline to check all copies.
  offline: ['unknown', 'files', 'machine'], // The machines that would make copies are unreachable.
  asleep: ['unknown', 'files', 'none'], // Some files are only on a machine that is asleep.
  uncounted: ['unknown', 'files', 'machine'], // A folder's copies cannot be counted now.
  doubt: ['unknown', 'files', 'machine'], // The counts of copies may be incomplete.
  staged: ['pending', 'changes', 'machine'], // A mount has changes that are not shared yet.
  sleepers: ['pending', 'files', 'machine'], // Copies wait for a sleeping machine.
  unconnected: ['pending', 'files', 'machine'], // New content waits for any other machine.
  copying: ['pending', 'files', 'machine'], // A folder is being copied or scanned.
  awaited: ['pending', 'files', 'machine'], // A machine with the folder is expected back.
  pinsCopying: ['pending', 'pins', 'machine'], // Some pins are being copied.
  offSitePending: ['pending', 'files', 'zone'], // An off-site copy is not complete yet.
  oneCopy: ['note', 'files', 'machine'], // A folder or some pins have one copy, and no more are wanted.
  revoked: ['note', 'changes', 'machine'], // This machine has lost its access to a folder.
  versions: ['note', 'versions', 'none'], // Some earlier versions cannot be read.
  paused: ['note', 'changes', 'machine'], // A folder is paused here.
  ignored: ['note', 'changes', 'machine'], // A mount has ignored files.
  recent: ['note', 'changes', 'machine'], // The latest changes have no copies yet.
  keyEnded: ['note', 'key', 'none'], // An access key has stopped working.
  ipnsUnkept: ['note', 'pins', 'none'], // No pin keeps the content of an IPNS name.
} as const satisfies Record<string, Traits>
export type Cause = keyof typeof causes

export type IpnsCause = 'ipnsKeySingle' | 'ipnsExpired' | 'ipnsUnkept'

export const isAboutIpns = ({ cause }: { cause: string }): boolean => cause.startsWith('ipns')

export type CopiesCause =
  'uncounted' | 'onlyStorage' | 'sparse' | 'onlyMachine' | 'blocked' | 'single' | 'copying' | 'awaited'

/** Files on a disk that are not in the folder. `paths` may list only the first few. */
export interface UnsharedFiles {
  folder: string
  files: number
  paths: readonly string[]
  /** True if some of these files have content that exists nowhere else. */
  isStranded: boolean
  why?: string | undefined
}

/** A machine that has stopped keeping the only off-site copy. `site` is the zone that it was in. */
export interface Lapse {
  peer: PeerId
  name: string
  site: string
  how: 'left' | 'noSpace' | 'moved'
}

/**
 * Details of a private folder that nobody could decrypt after the loss of a machine or zone. The folder is named only
 * if this machine reads it.
 */
interface MissingKey {
  loss: 'machine' | 'zone'
  /** A machine that reads the folder, if this one does not. */
  reader?: { peer: PeerId; name: string } | undefined
}

/** By cause, the details of its findings. A cause that is not listed has none. */
interface Details
  extends Record<CopiesCause, { folder: string; copies: FolderCopies }>,
    Record<IpnsCause, { labels: readonly string[] }>,
    Record<'revoked' | 'versions', { folder: string }>,
    Record<'held' | 'unshareable', UnsharedFiles>,
    Record<'unreadable' | 'asleep', { folder: string; lost: LostFiles; copies?: FolderCopies }>,
    Record<'unopened' | 'failing', { folder: string; why: string }>,
    Record<'stuck' | 'staged' | 'stranded' | 'ignored', { folder: string; mount: MountInfo }>,
    Record<'offSite' | 'offSitePending', { lack: OffSiteLack }>,
    Record<'kitOutdated' | 'keyUnprinted', MissingKey> {
  excluded: { trouble: Trouble }
  paused: { folder: string; why: string | undefined }
  localChanges: { folder: string; changes: readonly LocalChange[]; isStranded: boolean }
  recent: { folder: string; files: number }
  pinsSingle: { count: number }
  offSiteEnded: { lapse: Lapse }
  doubt: { doubt: Doubt; unreached: readonly PeerId[] }
  keyEnded: { key: EndedKey }
}

interface Common {
  folder?: string | undefined
  /** The finding will end when a machine wakes or reconnects, so it counts as pending. */
  isExcused?: boolean
}

/** A union with one member for each cause in `C`: the cause, the common fields, and that cause's `Details`, if any. */
export type Finding<C extends Cause = Cause> = {
  [K in C]: { cause: K } & Common & (K extends keyof Details ? Details[K] : unknown)
}[C]

export function usualLevelOf(cause: Cause): FindingInfo['level'] {
  const [level] = causes[cause]
  return level
}

export function levelOf(finding: Finding): FindingInfo['level'] {
  if ('isStranded' in finding && !finding.isStranded) return 'note'
  if (finding.isExcused) return 'pending'

  return usualLevelOf(finding.cause)
}
