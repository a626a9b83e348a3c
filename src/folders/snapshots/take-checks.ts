// The checks that can refuse to take a named snapshot: its label, the end of its lock, and whether the folder's files
// could be restored from it.
import * as historyAdvice from '../../advice/history.ts'
import type { Abortable } from '../../base/abort.ts'
import { advise } from '../../base/suggestions.ts'
import { counted, describeDuration } from '../../core/units.ts'
import { FoldersError } from '../errors.ts'
import { snapshotsOf } from '../map/snapshots.ts'
import type { State } from '../map/types.ts'
import { listed } from './labels.ts'
import { snapshotLimits } from './limits.ts'
import type { SnapshotsDeps, SnapshotsFolder } from './types.ts'

/** Checks that a named snapshot of `state` can be taken. Throws SNAPSHOT_EXISTS and SNAPSHOT_INVALID. */
export function requireTakeable(state: State, label: string): void {
  const named = listed(snapshotsOf(state)).filter(({ snapshot }) => snapshot.kind === 'named')
  if (named.some(({ snapshot }) => snapshot.label === label))
    throw new FoldersError('SNAPSHOT_EXISTS', `there is a snapshot '${label}' already; choose another label`)

  if (named.length >= snapshotLimits.namedMax)
    throw new FoldersError(
      'SNAPSHOT_INVALID',
      `a folder can have at most ${snapshotLimits.namedMax} named snapshots; remove one first`,
    )

  if (!state.top?.files)
    throw new FoldersError('SNAPSHOT_INVALID', 'no snapshot was taken, because the folder has no files to keep')
}

/** Checks the time at which a snapshot's lock is to end. Throws LOCK_INVALID. */
export function requireLockable(deps: SnapshotsDeps, untilMs: number): void {
  const forMs = untilMs - deps.clock.nowMs()
  const { maxMs } = deps.pins.pool.locks

  if (!Number.isSafeInteger(untilMs) || forMs <= 0)
    throw new FoldersError('LOCK_INVALID', 'a lock must end at a time in the future')
  if (forMs > maxMs)
    throw new FoldersError(
      'LOCK_INVALID',
      advise`this machine accepts locks of at most ${describeDuration(maxMs)}; ${historyAdvice.raiseLockLimit}`,
    )
}

/** Throws if some file is lost. Content that an offline machine may have does not count as lost. */
export async function requireRestorable(folder: SnapshotsFolder, options: Abortable): Promise<void> {
  const { lost } = await folder.replication.status(options)
  if (!lost?.files || lost.away.length > 0) return

  const why = `no snapshot was taken, because no machine has the content of ${counted(lost.files, 'file')}, such as ${JSON.stringify(lost.paths[0])}; add them again from a backup, or delete them`
  throw new FoldersError('VERSION_UNAVAILABLE', why)
}
