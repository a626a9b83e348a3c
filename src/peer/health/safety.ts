// The facts from which findings/list.ts decides whether all content is safe. safety-facts.ts gathers most of them, and
// the health monitor adds those about absent machines.
import type { MountInfo } from '../../api/mounts.ts'
import type { LostFiles } from '../../api/pins.ts'
import type { PinsSummary, Shortage } from '../../content/pins/ports.ts'
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Finding } from '../findings/causes.ts'
import type { FolderCopies } from '../findings/folder-copies.ts'
import type { OffSiteFacts } from './off-site.ts'

export interface SafetyFacts {
  /** The replicas that this machine holds. Undefined unless it is a member. */
  replicas: PinsSummary | undefined
  /** The content in the whole cluster that is waiting for copies. */
  waiting: Shortage | undefined
  /** The folders that are open on this machine. */
  folders: readonly FolderCopies[]
  /** Pins, and folders that are not open here, that have unavailable files. */
  lost?: readonly (LostFiles & { name: string })[]
  /** Folders with a directory here to which this machine no longer has access. */
  revoked?: readonly string[]
  mounts?: readonly MountInfo[]
  isStorage?: boolean
  /** A known pin has only the one copy that it asks for, or that is the default and no open folder shows more. */
  hasSingleCopies?: boolean
  /** All other members are storage machines. */
  isOnlyReader?: boolean
  /** All content with too few copies is in private folders that are not open here. */
  isOnlyPrivateShort?: boolean
  offSite?: OffSiteFacts | undefined
  /** Why the other members exclude this machine, if they do. */
  exclusion?: Trouble | undefined
  /** Findings about the off-site copy, access keys, locks and printed recovery keys. */
  protections?: readonly Finding[]
  /** Folders that should be open here, and why they are not. */
  unopened?: readonly { name: string; why: string }[]
  /** This machine was invited, and has not reached any other member yet. */
  hasMetNobody?: boolean
  hasLostCatalog?: boolean
  /** A program has put blocks in the blockstore. Only `risk` checks whether they are pinned, which walks every DAG. */
  hasLooseBlocks?: boolean
  /** The cluster has other machines, and none of them is online. */
  isAlone?: boolean
  /** Other members are unreachable, as expected: this machine is a sleeper, or has left its usual network. */
  isOffline?: boolean
  hasNoPresence?: boolean
  /** Machines whose presence is `sometimes`, unless they have been gone for too long. */
  sleepers?: readonly PeerId[]
  /** Some machines are offline, and all of those are in `sleepers`. */
  areOnlySleepersAway?: boolean
  /** The number of joined members that offer space, which may include this machine. */
  machines: number
  /** A machine that can keep copies is offline. */
  isStorerAway?: boolean
  /** The names of the members whose capacity is 0. */
  withoutCapacity?: readonly string[]
}
