// Measures exactly which files a folder has lost since a checkpoint, for the detection of mass changes (mass-watch.ts).
import { keyOfDot } from '../map/entries.ts'
import type { Put } from '../map/put.ts'
import type { Version } from '../map/types.ts'
import { type Differing, filesOf } from './compare.ts'
import { massLimits } from './limits.ts'
import type { Checkpoint } from './loss-window.ts'
import { type Measured, measureLoss } from './losses.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

/** The files lost since a checkpoint. */
export interface Measurement {
  loss: Measured
  /** The paths whose earlier content was purged, with their current content. The snapshot gets that instead. */
  purged: Put[]
  /** The keys of the writes that had created the lost files. */
  lost: Set<string>
}

/** Compares the checkpoint `start` with the folder's current state. Only losses that pass `isNewLoss` count. */
export async function measureSince(
  deps: SnapshotsDeps,
  folder: SnapshotsFolder,
  start: Checkpoint,
  { isNewLoss, signal }: { isNewLoss: (version: Version) => boolean; signal: AbortSignal },
): Promise<Measurement> {
  const { nodes, state } = folder.state
  const purged: Put[] = []
  const lost = new Set<string>()

  // `measureLoss` calls this for each lost file, to ask whether it counts. That is also the occasion to fill `purged`
  // and `lost`. `version` is undefined if it has expired or was purged.
  const collectAndCount = (version: Version | undefined, { path, now }: Differing): boolean => {
    if (!version) {
      if (now?.purged.length) purged.push({ names: path.split('/'), item: filesOf(now)[0]?.item })
      return false
    }
    if (!isNewLoss(version)) return false

    if (lost.size < massLimits.lossesMax) lost.add(keyOfDot(version.dot))
    return true
  }

  const options = { counts: collectAndCount, signal, copiedSinceMs: deps.clock.nowMs() - massLimits.copiedMs }
  const loss = await measureLoss({ ...deps, nodes }, { before: start.state.top, now: state.top }, options)
  return { loss, purged, lost }
}

/** An unfinished move looks like deletions alone. So rewrites rule it out, as do deletions with other content added. */
export function isNoMove({ rewritten, deleted, added }: Measured, threshold: number): boolean {
  return rewritten + Math.min(deleted, added) >= threshold
}
