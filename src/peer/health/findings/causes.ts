// A finding is a reason why content is not safe. This file has the causes of findings, the most urgent first, and the
// details that each has. A new cause needs an entry in `causes`, detection in list.ts, texts in sentences.ts and
// remedies.ts, and its meaning for `wait` and `risk` in views.ts.
// The page's words for it are in src/interfaces/page/headlines.js.
import type { FindingInfo } from '../../../api/findings.ts'
import type { MountInfo } from '../../../api/mounts.ts'
import type { OffSiteLack } from '../../../api/off-site.ts'
import type { LostFiles } from '../../../api/pins.ts'
import type { Doubt } from '../../../content/pins/ports.ts'
import type { Trouble } from '../../../core/member.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { LocalChange } from '../../../folders/types.ts'
import type { EndedKey } from '../../access-keys/record.ts'
import type { FolderCopies } from './folder-copies.ts'

/**
 * How serious the finding usually is, what it puts at risk, and the loss of what (a machine or a zone) would do harm.
 */
type Traits = [usualLevel: FindingInfo['level'], subject: FindingInfo['subject'], loss: FindingInfo['loss']]

export const causes = {
  excluded: ['unsafe', 'changes', 'machine'],
  unmet: ['unchecked', 'files', 'machine'],
  catalog: ['unsafe', 'versions', 'none'],
  unreadable: ['unsafe', 'files', 'none'],
  unopened: ['unsafe', 'changes', 'machine'],
  failing: ['unsafe', 'changes', 'machine'],
  onlyStorage: ['unsafe', 'files', 'machine'],
  sparse: ['unsafe', 'files', 'machine'],
  onlyMachine: ['unsafe', 'files', 'machine'],
  blocked: ['unsafe', 'files', 'machine'],
  single: ['unsafe', 'files', 'machine'],
  pinsShort: ['unsafe', 'pins', 'machine'],
  pinsSingle: ['unsafe', 'pins', 'machine'],
  offSiteEnded: ['unsafe', 'files', 'zone'],
  stuck: ['unsafe', 'changes', 'machine'],
  offSite: ['unsafe', 'files', 'zone'],
  keyUnprinted: ['unsafe', 'key', 'zone'],
  kitOutdated: ['unsafe', 'key', 'zone'],
  lock: ['unsafe', 'locks', 'none'],
  held: ['unsafe', 'changes', 'machine'],
  unshareable: ['unsafe', 'changes', 'machine'],
  localChanges: ['unsafe', 'changes', 'machine'],
  stranded: ['unsafe', 'changes', 'machine'],
  hidden: ['unchecked', 'pins', 'machine'],
  offline: ['unknown', 'files', 'machine'],
  asleep: ['unknown', 'files', 'none'],
  uncounted: ['unknown', 'files', 'machine'],
  doubt: ['unknown', 'files', 'machine'],
  staged: ['pending', 'changes', 'machine'],
  sleepers: ['pending', 'files', 'machine'],
  unconnected: ['pending', 'files', 'machine'],
  copying: ['pending', 'files', 'machine'],
  awaited: ['pending', 'files', 'machine'],
  pinsCopying: ['pending', 'pins', 'machine'],
  offSitePending: ['pending', 'files', 'zone'],
  revoked: ['note', 'changes', 'machine'],
  versions: ['note', 'versions', 'none'],
  paused: ['note', 'changes', 'machine'],
  ignored: ['note', 'changes', 'machine'],
  recent: ['note', 'changes', 'machine'],
  keyEnded: ['note', 'key', 'none'],
} as const satisfies Record<string, Traits>
export type Cause = keyof typeof causes

export type CopiesCause =
  | 'uncounted'
  | 'onlyStorage'
  | 'sparse'
  | 'onlyMachine'
  | 'blocked'
  | 'single'
  | 'copying'
  | 'awaited'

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

type Details = Record<CopiesCause, { folder: string; copies: FolderCopies }> &
  Record<'revoked' | 'versions', { folder: string }> &
  Record<'held' | 'unshareable', UnsharedFiles> &
  Record<'unreadable' | 'asleep', { folder: string; lost: LostFiles; copies?: FolderCopies }> &
  Record<'unopened' | 'failing', { folder: string; why: string }> &
  Record<'stuck' | 'staged' | 'stranded' | 'ignored', { folder: string; mount: MountInfo }> &
  Record<'offSite' | 'offSitePending', { lack: OffSiteLack }> &
  Record<'kitOutdated' | 'keyUnprinted', MissingKey> & {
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
