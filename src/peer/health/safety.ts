// The facts from which findings/list.ts decides whether all is safe. safety-facts.ts gathers them, and the monitor adds what it has
// seen of absences.

import type { MountInfo } from '../../api/mounts.ts'
import type { CheckResult } from '../../api/peer.ts'
import type { LostFiles } from '../../api/pins.ts'
import type { Trouble } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { PinsSummary, Shortage } from '../../content/pins/ports.ts'
import type { Finding } from './findings/causes.ts'
import type { FolderCopies } from './findings/folder-copies.ts'
import type { OffSiteFacts } from './off-site.ts'

export interface SafetyFacts {
  /** Only of a member. */
  replicas: PinsSummary | undefined
  /** Of the whole cluster. */
  waiting: Shortage | undefined
  /** Those that are open here. */
  folders: readonly FolderCopies[]
  /** Pins, and folders that are not open here, with files that cannot be had. */
  lost?: readonly (LostFiles & { name: string })[]
  /** Folders with a directory here to which this machine no longer has access. */
  revoked?: readonly string[]
  mounts?: readonly MountInfo[]
  isStorage?: boolean
  /** All other members are storage machines. */
  isOnlyReader?: boolean
  /** All that waits for copies is in private folders that are not open here. */
  isOnlyPrivateShort?: boolean
  offSite?: OffSiteFacts | undefined
  /** Why the others do not count on this machine. */
  exclusion?: Trouble | undefined
  /** What is wrong with the second house, access keys, locks and printed keys. */
  protections?: readonly Finding[]
  /** Folders that should be open here, and why they are not. */
  unopened?: readonly { name: string; why: string }[]
  /** This machine was invited, and has not reached any other yet. */
  hasMetNobody?: boolean
  hasLostCatalog?: boolean
  /** The cluster has other machines, and none of them is here. */
  isAlone?: boolean
  /** The others are out of reach, and that is no surprise: this machine sleeps at times, or has left its usual network. */
  isOffline?: boolean
  hasNoPresence?: boolean
  /** Machines whose presence is `sometimes`, unless they have been gone for too long. */
  sleepers?: readonly PeerId[]
  /** Some machines are away, and all of those are sleepers. */
  areOnlySleepersAway?: boolean
  /** Machines that can keep copies, this one included. */
  machines: number
  /** One of those is away. */
  isStorerAway?: boolean
  /** The names of the members whose capacity is 0. */
  withoutCapacity?: readonly string[]
}

export function well(check: string, message: string): CheckResult {
  return { check, ok: true, message }
}

export function ill(check: string, message: string, mend: string): CheckResult {
  return { check, ok: false, message, mend }
}
