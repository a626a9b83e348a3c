// The parts of replication on one peer. Types only; parts.ts opens and connects them.
import type { Worker } from '../base/worker.ts'
import type { PeerId } from '../core/peer.ts'
import type { BlockStore } from '../core/ports.ts'
import type { Rights } from '../core/rights.ts'
import type { NamedRoots } from '../core/roots.ts'
import type { ClusterTime } from './cluster-time.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import type { Custody } from './custody/custody.ts'
import type { History } from './custody/history.ts'
import type { Groups } from './groups/groups.ts'
import type { LocalGroups } from './groups/local-groups.ts'
import type { PinSets } from './groups/pin-sets.ts'
import type { Holder } from './holder/holder.ts'
import type { Holdings } from './holder/holdings.ts'
import type { KeptCopies } from './kept-copies.ts'
import type { Locks } from './locks/locks.ts'
import type { Peers } from './peers.ts'
import type { Pool } from './pool.ts'
import type { PinsDeps } from './ports.ts'
import type { Presence } from './presence.ts'
import type { Reconciler } from './reconcile/reconciler.ts'
import type { Room } from './room.ts'
import type { ProvenTime } from './time/proven-time.ts'
import type { Upgrades } from './upgrades.ts'

/** The ports, and the state that all later parts share. */
interface Shared extends PinsDeps {
  self: PeerId
  readable: BlockStore
  rights: Rights
  named: NamedRoots
  trashMs: number
  holdings: Holdings
  custody: Custody
  locks: Locks
  room: Room
  presence: Presence
  peers: Peers
  upgrades: Upgrades
  time: ClusterTime
  passed: ProvenTime
}

/** Each part uses only those before it. */
export interface Parts extends Shared {
  coordinator: Coordinator
  holder: Holder
  groups: Groups
  local: LocalGroups
  pinSets: PinSets
  reconciler: Reconciler
  history: History
  kept: KeptCopies
  pool: Pool
  workers: Worker[]
}

/** What a part is given: all that is shared, and the other parts that it names. */
export type Context<Other extends keyof Parts = never> = Shared & Pick<Parts, Other>
