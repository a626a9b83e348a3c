// Assembles the components of an open folder that handle snapshots and mass changes.
// Its workers must not run while the folder is paused.
import { Scope } from '../../base/scope.ts'
import type { Worker } from '../../base/worker.ts'
import { includes } from '../map/join.ts'
import { idOf, withoutEntries } from '../map/snapshots.ts'
import type { State } from '../map/types.ts'
import { MassWatch } from './mass-watch.ts'
import { MassReports } from './reports.ts'
import { FolderSnapshots } from './snapshots.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'
import { SnapshotUpkeep } from './upkeep.ts'

export class SnapshotParts implements AsyncDisposable {
  readonly snapshots: FolderSnapshots
  readonly reports: MassReports
  readonly watch: MassWatch
  readonly upkeep: SnapshotUpkeep
  readonly #folder: SnapshotsFolder
  readonly #scope = new Scope()

  constructor(deps: SnapshotsDeps, folder: SnapshotsFolder) {
    this.snapshots = new FolderSnapshots(deps, folder)
    this.reports = new MassReports(deps, folder, this.snapshots)
    this.watch = this.#scope.use(new MassWatch(deps, folder, this))
    this.upkeep = new SnapshotUpkeep(deps, folder, this.snapshots)
    this.#folder = folder
  }

  /** Returns another machine's state without the snapshots that have been removed. */
  admit(other: State): State {
    const { state } = this.#folder.state
    const idsInOther = new Set(other.snapshots?.map(idOf))
    const hasSnapshotsOnlyHere = withoutEntries(state, idsInOther).snapshots !== undefined

    // If the other machine has seen all our writes and still lacks one of our snapshots, that one was probably removed.
    // This machine may have missed the notification, so it reads the removals again.
    const mayHaveMissedRemoval = hasSnapshotsOnlyHere && includes(other, state)
    if (mayHaveMissedRemoval) this.upkeep.wake()

    return this.snapshots.withoutRemoved(other)
  }

  get workers(): Worker[] {
    return [this.watch, this.upkeep]
  }

  /** Listens for removals under one of the folder's IDs. */
  follow(id: string): void {
    this.#scope.defer(this.snapshots.removals.watch(id, () => this.upkeep.wake()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#scope.close()
  }
}
