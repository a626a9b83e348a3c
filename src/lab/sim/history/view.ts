// What the rollbacks and the checks of the history workload need to know about it. Types only; workload.ts has the users, and
// record.ts decides which versions are owed.
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { Machines } from '../peer/machines.ts'
import type { Peer } from '../peer/program.ts'
import type { Stage } from '../peer/stage.ts'
import type { GrowingName } from './name.ts'
import type { Moment, Shared, VersionRecord } from './record.ts'

export interface HistoryView {
  readonly stage: Stage
  readonly machines: Machines
  readonly record: VersionRecord
  readonly name: GrowingName
  /** By machine, the versions and the words of the name that its home was last seen to have. */
  readonly kept: Map<string, ReadonlySet<Shared | string>>
  /** Simulated time, with what was skipped. No machine's clock affects it. */
  readonly realMs: number
  folderAt(peer: Peer): OpenFolder | undefined
  momentAt(peer: Peer): Moment
  look(members: readonly Peer[]): void
}
