// What the replication of a folder needs of the folder and of the peer.
// Types only; they are structural, so that the folder can own its replication without an import cycle.

import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { ReplicatedFolder } from '../../content/pins/folder-set.ts'
import type { Pins } from '../../content/pins/pins.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Calls, Membership, Table } from '../../core/ports.ts'
import type { Rights } from '../../core/rights.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import type { Headroom } from '../space/headroom.ts'
import type { SharedState, StateDeps } from '../state/state.ts'
import type { FolderDisk } from '../types.ts'
import type { Retention } from '../versions/retention.ts'

export interface OwningFolder extends ReplicatedFolder {
  readonly state: SharedState
  readonly disk: Pick<FolderDisk, 'isFetching' | 'status'>
  readonly options: OpenFolderOptions
  readonly kept: { watch: { allowsRemoval(signal: AbortSignal): Promise<boolean> } }
  readonly others: readonly Head[]
  readonly retention: Retention
}

export interface ReplicationDeps {
  store: StateDeps['store']
  membership: Membership
  records: FolderRecords
  pins: Pick<Pins, 'unpin' | 'status' | 'awayMs' | 'pool' | 'history' | 'passed'>
  /** The number of copies that is currently required. */
  copies: () => number
  clock: Clock
  /** The members' roles. By default, every member is an admin. */
  rights?: Rights | undefined
  /**
   * Pushes small edits directly to other machines. Pushes are off while a bandwidth limit applies (`isLimited`),
   * because they would bypass it.
   */
  staging?: Pick<Calls, 'call'> & {
    isLimited: () => boolean
    /**
     * True if `peer` may write the folder now. Pushes are plaintext, so in a private folder they pass only between such
     * machines.
     */
    isWriter: (id: string, peer: PeerId) => boolean
  }
  headroom?: Headroom
  table: Table
  log: Log
}
