// What `HeadSubscriber` and its parts need from the peer and from the open folder.
import type { Activity } from '../../base/activity.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { FolderSet } from '../../content/pins/folder-set.ts'
import type { Membership } from '../../core/ports.ts'
import type { Arrival } from '../open/arrival.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import type { FolderRecords, Head } from '../registry/records.ts'
import type { SharedState } from '../state/state.ts'
import type { Writers } from '../state/writers.ts'
import type { Retention } from '../versions/retention.ts'

export interface Deps {
  records: FolderRecords
  membership: Membership
  clock: Clock
  random: Random
  log: Log
}

export interface Folder {
  readonly options: OpenFolderOptions
  readonly state: SharedState
  readonly activity?: Activity | undefined
  readonly arrival: Arrival
  readonly retention: Retention
  readonly others: readonly Head[]
  readonly writers: Writers
  readonly replication: { readonly set: Pick<FolderSet, 'heldStates'> }
  readonly access: 'write' | 'read' | 'none'
  readonly isPrivate: boolean
  readonly mayLag: boolean
}
