// The parts of an open folder that are needed to publish its *head*, the record that says which state this machine has.

import type { Activity } from '../../base/activity.ts'
import type { Head } from '../registry/records.ts'
import type { Pushes } from '../replication/pushes.ts'
import type { SharedState } from '../state/state.ts'
import type { FolderDisk, FolderMode } from '../types.ts'

export interface PublishedFolder {
  readonly options: { name: string; id: string; mode?: FolderMode }
  readonly state: SharedState
  readonly activity?: Activity | undefined
  readonly disk: FolderDisk
  readonly completeness: { readonly isFirstScan: boolean }
  readonly replication: {
    head(): Pick<Head, 'isWhole' | 'keeps' | 'grouped' | 'acceptsPushes'>
    readonly pushes: Pick<Pushes, 'delaysHead' | 'due' | 'checkpoint'>
    onGrouped(listener: () => void): void
    untilFetchable(signal: AbortSignal): Promise<void>
  }
  readonly others: readonly Head[]
  /** Whether the cluster knows the folder. */
  readonly isKnown: boolean | undefined
  /** True if the head must be published once a day even if it has not changed. */
  readonly needsDailyHead: boolean
}
