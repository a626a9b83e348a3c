// Measures how many files of a mass change are still lost, by comparing its snapshot with the folder's present state.
// That is expensive for a large change, so the last result is reused for a while.

import type { Abortable } from '../../base/abort.ts'
import type { Version } from '../map/types.ts'
import type { Differing } from './compare.ts'
import { belongsTo, extentOf, isRolledBack, type MassSnapshot } from './extent.ts'
import { massLimits } from './limits.ts'
import { type Measured, measureLoss } from './losses.ts'
import type { FolderSnapshots, Kept } from './snapshots.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

/** Equal snapshots that several machines took at once are listed as one. The first of their IDs stands for all. */
export const mainIdOf = ({ ids }: Kept): string => ids[0]!

interface Measurement {
  loss: Measured
  /** The folder's content at the time of the measurement. */
  unixfsRoot: string
  /** The monotonic time from which it may be measured again. */
  nextMs: number
}

export class CurrentLosses {
  readonly #deps: SnapshotsDeps
  readonly #folder: SnapshotsFolder
  readonly #snapshots: FolderSnapshots
  /** The last measurement of each mass change, by snapshot ID. */
  readonly #measured = new Map<string, Measurement>()

  constructor(deps: SnapshotsDeps, folder: SnapshotsFolder, snapshots: FolderSnapshots) {
    this.#deps = deps
    this.#folder = folder
    this.#snapshots = snapshots
  }

  /** Forgets the measurements of all mass changes but these. */
  retain(open: readonly Kept[]): void {
    for (const id of this.#measured.keys()) {
      if (!open.some((kept) => mainIdOf(kept) === id)) this.#measured.delete(id)
    }
  }

  async measure(
    kept: Kept & { snapshot: MassSnapshot },
    { isFresh, signal }: Abortable & { isFresh?: boolean },
  ): Promise<Measured> {
    const { name, snapshot } = kept
    const { clock } = this.#deps
    const { nodes, state } = this.#folder.state

    // The last measurement is exact if the folder's content has not changed since.
    const last = this.#measured.get(mainIdOf(kept))
    const unixfsRoot = `${state.top?.unixfsRoot}`
    if (last?.unixfsRoot === unixfsRoot) return last.loss

    // Otherwise it is reused until `nextMs`, except after a complete restore, which must end the report at once.
    const isRestored = snapshot.top.unixfsRoot.equals(state.top?.unixfsRoot)
    const mayBeOld = !isFresh && !isRestored
    if (last && mayBeOld && clock.monotonicMs() < last.nextMs) return last.loss

    // Only a view (a folder opened just for reading) fetches the snapshot's map here. Others do so in the background.
    if (this.#folder.options.isView) await this.#snapshots.open(name, { signal })

    // Count only the files that were lost during the mass change (its `extent` in time), and leave out those that have
    // since got back content from before the snapshot.
    const extent = await extentOf(nodes, snapshot, state.top)
    let comparedCount = 0
    const isPartOfChange = (version: Version | undefined, { now }: Differing): boolean => {
      comparedCount++
      return belongsTo(extent, version) && !isRolledBack(snapshot, extent, now)
    }

    const pair = { before: snapshot.top, now: state.top }
    const loss = await measureLoss({ ...this.#deps, nodes }, pair, { counts: isPartOfChange, signal })

    // The more files a measurement had to compare, the longer its result is reused.
    const fileCount = comparedCount + loss.moved + loss.added
    const nextMs = clock.monotonicMs() + Math.max(0, fileCount - massLimits.cheapFiles) * massLimits.msPerFile
    this.#measured.set(mainIdOf(kept), { loss, unixfsRoot, nextMs })
    return loss
  }
}
