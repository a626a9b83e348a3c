// What all workloads, faults and checks of a run have in common: its shape, which a preset draws from the seed, and its cluster.
import type { Features } from '../claims/features.ts'
import type { Trouble } from '../faults.ts'
import type { Judged } from '../judged.ts'
import type { ModelDeps } from '../run.ts'
import type { Ticket } from './environment.ts'
import type { Ledger } from './ledger.ts'
import type { Peer, PeerProgram, Role } from './program.ts'
import type { PeerHistory, Users } from './users.ts'

export const dayMs = 86_400_000

export interface Shape {
  zones: number
  trouble: Trouble
  /** Mean time between two operations. */
  stepMs: number
  faultEverySteps: number
  /** The share of messages that the network drops. */
  loss?: number
  /** Disks and machines that may be lost. */
  lossesMost?: number
  /** Most members have room for only a few groups. */
  isTight?: boolean
  /** Rot also hits the last copies of metadata. */
  rotsAnything?: boolean
  /** A folder that every machine has in full, on file systems with quirks. */
  disks?: true | undefined
  /** Pins, and a plain folder that machines use in these roles. */
  pool?: { roles: readonly Role[]; keepMs: number; hasLongAbsence: boolean }
  /** The pool has no folder, and its pins are held whole. `isUnread`: nobody verifies a store, so only audits find losses. */
  pins?: { isUnread: boolean }
  /** Roles and a private folder. `expels`: members are also forgotten, or made storage machines. */
  rights?: { storageMachines: number; expels: boolean }
  /** Recovery kits for that folder, and a fire at the end. */
  kits?: true
  /** A plain folder that machines use in these roles, and that is made private. */
  conversion?: { roles: readonly Role[]; storageMachines: number }
  /** A folder that is used through S3's commits. */
  bucket?: true
  /** Locked objects or snapshots, and a hostile admin at the end. */
  locks?: { kind: 'bucket' | 'plain' | 'private'; hasRoles: boolean }
  /** A household with these features, one of whose claims is tested by the loss that it speaks of. */
  claims?: Features
  /** A NAS and machines that sleep, for a year. Each step is a day. */
  household?: { copies: number }
  /** A folder whose versions are recorded and restored, and a name, on machines that may be rolled back. */
  history?: { keepMs: number; isPrivate: boolean }
}

export interface Stage extends ModelDeps<PeerProgram, PeerHistory> {
  shape: Shape
  users: Users
  ledger: Ledger
  /** For what is final once it is found. */
  judged: Judged
  /** Machines that were admitted as storage, and never get another role. */
  storage: Map<Peer, Ticket>
}
