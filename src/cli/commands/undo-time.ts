// Finds the time that `potluck folder restore` goes back to if the user gives none: just before the last change of a
// file, or just before the last deletions in a folder.
import * as commands from '../../advice/commands.ts'
import type { FolderChange } from '../../api/folders.ts'
import type { Peer } from '../../api/operations.ts'
import { systemClock } from '../../base/clock.ts'
import { times } from '../../core/times.ts'
import { NodeError } from '../../peer/home/errors.ts'

/** The time to restore to if none is given: before the last change of `file`, or the last deletions in the folder. */
export async function timeToUndo(
  peer: Peer,
  name: string,
  file: string | undefined,
  signal: AbortSignal,
): Promise<number> {
  const [status] = await Array.fromAsync(peer.folders.status(name, { signal }))
  if (file === undefined) return timeToUndoDeletions(peer, name, { isPaused: status?.state === 'paused', signal })

  if (status?.conflicts.some((conflict) => conflict.file === file))
    throw new NodeError(
      'REQUEST_INVALID',
      `'${file}' was changed on several machines at once: choose one with '${commands.folderSettle()}', or go back further with --at`,
    )

  const versions = await Array.fromAsync(peer.folders.versions(name, file, { signal }))
  const changes = versions.filter(({ suspect }) => !suspect)
  // A rename that kept the content is not the change that the user wants to undo.
  const isOnlyRename = ({ change, renamedFrom, cid }: FolderChange): boolean =>
    change === 'added' && changes.find(({ path }) => path === renamedFrom)?.cid === cid

  const last = changes.find((change) => !isOnlyRename(change)) ?? changes[0]
  if (last) return Date.parse(last.at) - 1
  throw new NodeError('REQUEST_INVALID', `no changes are recorded for '${file}'`)
}

async function timeToUndoDeletions(
  peer: Peer,
  name: string,
  { isPaused, signal }: { isPaused: boolean; signal: AbortSignal },
): Promise<number> {
  // Changes that a wrong clock has dated in the future are listed first, and could hide the latest deletions. So
  // search both with and without future changes, and prefer the result without them.
  const presentMs = systemClock.nowMs() + times.folderClockSlackMs
  const [withFuture, withoutFuture] = await Promise.all([
    searchHistory(peer, name, Number.POSITIVE_INFINITY, signal),
    searchHistory(peer, name, presentMs, signal),
  ])
  const atMs = withoutFuture ?? withFuture
  if (atMs !== undefined) return atMs

  // If a paused folder has no recent deletions, restore its current state. It may have paused because its whole
  // directory disappeared, before any deletion was recorded.
  const nowMs = systemClock.nowMs()
  if (isPaused) return nowMs

  // A deletion dated by a slow clock is not listed as the newest change. A restore undoes it whatever time is given,
  // so look for one with a dry run at the current time.
  const dryRun = peer.folders.restore(name, nowMs, { deletedOnly: true, dryRun: true, signal })
  const hasDeletions = await dryRun.then(
    ({ files }) => files > 0,
    () => false,
  )
  if (hasDeletions) return nowMs

  throw new NodeError(
    'REQUEST_INVALID',
    'the last change was not a deletion; give the time to restore to, such as --at 10m',
  )
}

/** Deletions that are at most this far apart count as one mistake, and are undone together. */
const deletionGapMs = 10_000

/**
 * Returns a time just before the latest series of deletions, or undefined if the latest change was not a deletion.
 * Changes dated after `latestMs` are ignored.
 */
async function searchHistory(
  peer: Peer,
  name: string,
  latestMs: number,
  signal: AbortSignal,
): Promise<number | undefined> {
  // Changes are listed newest first. If the series fills the whole listing, list ten times as many.
  for (let most = 1_000; ; most *= 10) {
    const series = new DeletionSeries()
    let listedCount = 0

    for await (const { at, change, suspect } of peer.folders.versions(name, undefined, { most, signal })) {
      const atMs = Date.parse(at)
      listedCount++
      if (atMs > latestMs || suspect) continue

      const belongsToSeries = series.offer(atMs, { isDeletion: change === 'deleted' })
      if (belongsToSeries) continue

      if (!series.startMs) return series.startMs
      return timeBeforeSeries(series.startMs, atMs)
    }

    const isWholeHistory = listedCount < most
    if (!isWholeHistory) continue

    if (!series.startMs) return series.startMs
    return series.startMs - 1
  }
}

/** Finds where the latest series of deletions began. It must be offered the changes newest first. */
class DeletionSeries {
  /** The time of the earliest deletion so far; undefined while there is none. */
  startMs: number | undefined
  #newestChangeMs: number | undefined

  /** Returns false for the first change that precedes the series. */
  offer(atMs: number, { isDeletion }: { isDeletion: boolean }): boolean {
    this.#newestChangeMs ??= atMs

    // The earliest time of the series so far. Until the first deletion, that is the time of the newest change.
    const earliestMs = this.startMs ?? this.#newestChangeMs

    // All changes from one scan have the same time, so an edit among them does not end the series.
    if (!isDeletion) return atMs === earliestMs

    // The first deletion must be as new as the newest change. Each further one may be `deletionGapMs` earlier.
    const allowedGapMs = this.startMs === undefined ? 0 : deletionGapMs
    if (earliestMs - atMs > allowedGapMs) return false

    this.startMs = atMs
    return true
  }
}

/**
 * Goes back as far as the change that precedes a series of deletions, but at most `deletionGapMs` before its start.
 * The series may have begun with deletions of empty directories, which are not listed.
 */
function timeBeforeSeries(seriesStartMs: number, precedingMs: number): number {
  const earliestMs = Math.max(precedingMs, seriesStartMs - deletionGapMs)
  return Math.min(earliestMs, seriesStartMs - 1)
}
