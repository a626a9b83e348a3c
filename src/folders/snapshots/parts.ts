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
    const snapshotsOnlyHere = withoutEntries(state, new Set(other.snapshots?.map(idOf))).snapshots

    // The other state has all our writes but lacks a snapshot. This machine may have missed the notification of a
    // removal, so have the removals read again.
    if (snapshotsOnlyHere && includes(other, state)) this.upkeep.wake()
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
