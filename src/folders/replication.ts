// Replication of one folder: the workers that keep its copies, and what is known of them.
// It is the only part of a folder that talks to the pins.
import type { Replication } from '../api/pins.ts'
import type { Abortable } from '../base/abort.ts'
import type { Worker } from '../base/worker.ts'
import { Completing, Copying, type KeepingDeps } from './keeping.ts'
import { includes } from './map/join.ts'
import type { State } from './map/types.ts'
import type { OpenFolder, OpenFolderDeps } from './open-folder.ts'
import type { Head } from './records.ts'
import { readState } from './state.ts'

export type ReplicationDeps = KeepingDeps

export class FolderReplication implements Disposable {
  /** They must not run while the folder is paused. */
  readonly workers: readonly Worker[]
  readonly #deps: OpenFolderDeps
  readonly #folder: OpenFolder

  constructor(folder: OpenFolder, deps: OpenFolderDeps) {
    this.#deps = deps
    this.#folder = folder
    this.workers = [new Completing(folder, deps), new Copying(folder, deps)]
  }

  /** What this machine tells the others about its copy. */
  head(): Pick<Head, 'isWhole'> {
    return { isWhole: this.#folder.state.isWhole }
  }

  /** True if other machines have proven copies of all that a state has seen, so that this one may drop its own. */
  async isSafe(state: State): Promise<boolean> {
    let count = 1
    for (const { root, isWhole } of this.#folder.others) {
      if (!isWhole) continue
      const its = await readState(this.#deps.store, root).catch(() => undefined)
      if (its && includes(its, state)) count++
    }
    return count >= Math.max(2, this.#deps.copies())
  }

  [Symbol.dispose](): void {}

  async status(_options: Abortable = {}): Promise<Replication> {
    return { state: 'unknown', wanted: this.#deps.copies(), copies: 0, copiesWithAway: 0, holders: [], groups: 0 }
  }
}
