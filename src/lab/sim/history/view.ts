// The interface of the history workload that its rollbacks and checks use. workload.ts implements it, and record.ts
// decides which versions must be retained.
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { FolderMachines } from '../peer/machines.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { GrowingName } from './name.ts'
import type { Moment, SharedVersion, VersionRecord } from './record.ts'

export interface HistoryView {
  readonly stage: Stage
  readonly machines: FolderMachines
  readonly record: VersionRecord
  readonly name: GrowingName
  /**
   * By machine, the file versions and the words of `name` (see name.ts) that the machine had at its last inspection.
   */
  readonly kept: Map<string, ReadonlySet<SharedVersion | string>>
  /** Simulated time, including skipped periods. No machine's clock affects it. */
  readonly realMs: number
  folderAt(peer: Peer): OpenFolder | undefined
  momentAt(peer: Peer): Moment
  observe(members: readonly Peer[]): void
}
