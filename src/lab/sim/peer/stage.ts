// The context that all workloads, faults and checks of a run share: the cluster, and the run's parameters (`Shape`),
// which a preset derives from the seed.
import type { Features } from '../claims/features.ts'
import type { FaultMix } from '../faults.ts'
import type { Judged } from '../judged.ts'
import type { ModelDeps } from '../run.ts'
import type { Admission } from './environment.ts'
import type { CopyLedger } from './ledger.ts'
import type { Peer, PeerProgram, Role } from './program.ts'
import type { PeerHistory, Users } from './users.ts'

export interface Shape {
  zones: number
  trouble: FaultMix
  /** Mean time between two operations. */
  stepMs: number
  faultEverySteps: number
  /** The fraction of messages that the network drops. */
  loss?: number
  /** The maximum number of disks and machines that the run may lose. */
  lossesMost?: number
  /** Most members have room for only a few groups. */
  isTight?: boolean
  /** Corruption may also hit the last copies of metadata. */
  rotsAnything?: boolean
  /** A folder that every machine has in full, on file systems with quirks. */
  disks?: true | undefined
  /** Pins, and a plain folder that each machine uses in one of the ways in `roles`. */
  pool?: { roles: readonly Role[]; keepMs: number; hasLongAbsence: boolean }
  /** Runs `pool` without a folder or groups. `isUnread`: stores are not scrubbed, so only audits detect losses. */
  pins?: { isUnread: boolean }
  /** With `pins`: many pins extend an earlier one, and only so many stay in memory. */
  feeds?: { rowsInMemory: number }
  /** Roles and a private folder. `expels`: members are also forgotten, or made storage machines. */
  rights?: { storageMachines: number; expels: boolean }
  /** Recovery kits for the private folder of `rights`. At the end, all but the storage machines are destroyed. */
  kits?: true
  /** A plain folder that is made private. Each machine uses it in one of the ways in `roles`. */
  conversion?: { roles: readonly Role[]; storageMachines: number }
  /** Names, pins and folders that users read while members are away. */
  reads?: true
  /** Names that keep their content, and that users race to set. */
  names?: true
  /** A mass join, during `reads`. `slowShare` of the machines need about `eventMs` for each timer and message. */
  overload?: { joinsPerMember: number; eventMs: number; slowShare: number }
  /** A folder that S3 clients use as a bucket. */
  bucket?: true
  /** Locked objects or snapshots, and a hostile admin at the end. */
  locks?: { kind: 'bucket' | 'plain' | 'private'; hasRoles: boolean }
  /** A household with these features. One assurance that a loss would be survived is tested by causing that loss. */
  claims?: Features
  /** A NAS and machines that sleep, for a year. Each step is a day. */
  household?: { copies: number }
  /** A folder whose versions are restored, and a record that users append to, on machines that may be rolled back. */
  history?: { keepMs: number; isPrivate: boolean }
}

export interface Stage extends ModelDeps<PeerProgram, PeerHistory> {
  shape: Shape
  users: Users
  ledger: CopyLedger
  /** Collects violations that always fail the run. Checks that are repeated while the cluster settles use their own. */
  judged: Judged
  /** Machines that were admitted as storage, and never get another role. */
  storage: Map<Peer, Admission>
}
