// What the snapshots of a folder need of the folder and of the peer.
// Types only; they are structural, so that the folder can own its snapshots without an import cycle.
import type { Replication } from '../../api/pins.ts'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { Pool } from '../../content/pins/pool.ts'
import type { PassedTime } from '../../content/pins/retention.ts'
import type { MergeGaps } from '../heads/subscriber.ts'
import type { OpenFolderOptions } from '../registry/open-options.ts'
import type { Head } from '../registry/records.ts'
import type { SharedState, StateDeps } from '../state/state.ts'
import type { FolderDisk } from '../types.ts'
import type { RemovalsDeps } from './removals.ts'

export interface SnapshotsDeps extends RemovalsDeps {
  store: StateDeps['store']
  pins: { passed: PassedTime; pool: Pick<Pool, 'locks'> }
  clock: Clock
  random: Random
  log: Log
}

export interface SnapshotsFolder {
  readonly options: OpenFolderOptions
  readonly state: SharedState
  readonly disk: Pick<FolderDisk, 'status'>
  readonly access: 'write' | 'read' | 'none'
  readonly ids: readonly string[]
  readonly others: readonly Head[]
  readonly replication: {
    secureContent(signal: AbortSignal): Promise<void>
    status(options: Abortable): Promise<Pick<Replication, 'lost'>>
  }
  beforeSnapshot(signal: AbortSignal): Promise<{ message: string }[]>
  mergeHeads(signal: AbortSignal): Promise<MergeGaps>
}
