// Restores a copy of a folder, from the live folder or else from the locked data on this machine (see locked.ts).
// The locked data can be restored even if the folder or the membership is gone.

import { option } from '../../../advice/option.ts'
import type { RestoredFolder } from '../../../api/folder-restore.ts'
import { codeOf } from '../../../base/errors.ts'
import { advise } from '../../../base/suggestions.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import { timeOf } from '../../../core/units.ts'
import { FoldersError } from '../../../folders/errors.ts'
import type { LockedFolder } from '../../../folders/locks/locked-folder.ts'
import { hasBrokenLock } from '../../../folders/locks/state-locks.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import { type LockedDeps, lockedFolders } from '../../ground/folders/locked.ts'
import { lockedContent, stateAt } from './locked-content.ts'
import { gapsOf, type RestoreRequest, restoreTo, writeDirectory } from './restore.ts'

type Request = RestoreRequest & { output: string; locked?: boolean | undefined }

/** Restores to `output`. Uses locked states if asked to, or if the live folder fails or has lost locked content. */
export async function restoreCopy(deps: LockedDeps, name: string, request: Request): Promise<RestoredFolder> {
  const lockedCopies = lockedFolders(deps.needOnline().components, deps.store, name, request)
  const restoreLive = async (): Promise<RestoredFolder> =>
    await restoreTo({ ...deps, folders: deps.needFolders() }, name, request)

  if (request.locked) return await restoreLocked(deps, lockedCopies, name, request)
  if (lockedCopies.length === 0) return await restoreLive()

  // Use the live folder, unless it has lost locked data or fails.
  let liveError: unknown
  try {
    const hasLostData = await hasLostLockedData(deps, lockedCopies, name, request)
    if (!hasLostData) return await restoreLive()
  } catch (error) {
    // These errors would stop a restore from the locked states too.
    if (request.signal.aborted || codeOf(error) === 'TARGET_EXISTS') throw error
    liveError = error
  }

  return await restoreLocked(deps, lockedCopies, name, request).catch((lockedError: unknown) => {
    throw clearerError(liveError, lockedError)
  })
}

/** Prefers the live folder's error if that folder exists, and the locked states merely lack the snapshot. */
function clearerError(liveError: unknown, lockedError: unknown): unknown {
  if (!liveError || codeOf(liveError) === 'FOLDER_UNKNOWN') return lockedError

  return codeOf(lockedError) === 'SNAPSHOT_UNKNOWN' ? liveError : lockedError
}

/** Whether the live folder has lost the requested snapshot or content although it was locked. */
async function hasLostLockedData(
  deps: LockedDeps,
  lockedCopies: readonly LockedFolder[],
  name: string,
  { atMs, snapshot: label, signal }: Request,
): Promise<boolean> {
  using handle = await deps.needFolders().read(name, signal)
  const { state: live, kept } = handle.folder

  // A snapshot was requested: is it still locked, but missing from the live folder?
  if (label !== undefined) {
    const liveSnapshots = await kept.snapshots.list()
    const liveSnapshotIds = new Set(liveSnapshots.flatMap(({ ids }) => ids))
    const lockedSnapshots = (await Promise.all(lockedCopies.map((folder) => folder.snapshots()))).flat()

    return lockedSnapshots.some(({ snapshot, ids }) => {
      const isRequestedAndLocked = snapshot.label === label && kept.snapshots.isLocked(snapshot)
      return isRequestedAndLocked && !liveSnapshotIds.has(ids[0]!)
    })
  }

  // A time was requested: does the live state lack something that was locked in the state of that time?
  const locked = await stateAt(lockedCopies, atMs)
  if (!locked) return false

  // The blocks of both states are read from the locked data, or else from the live folder.
  const get: LockedFolder['get'] = (cid) => locked.folder.get(cid).catch(() => live.reader.get(cid, { signal }))
  const nodes = new Nodes({ reader: { get }, writer: discardingWriter }, { signal })

  const { pins } = deps.needOnline().components
  return await hasBrokenLock(nodes, locked.state, live.state, pins.pool.locks.now)
}

async function restoreLocked(
  { random }: LockedDeps,
  lockedCopies: readonly LockedFolder[],
  name: string,
  request: Request,
): Promise<RestoredFolder> {
  const { folder, top, seenMs, steps } = await lockedContent(lockedCopies, name, request)
  if (!top?.files) {
    const advice = advise`for deleted files, use ${option('locked')} ${option('atMs', '--at')} with a time at which they existed, even one before the first locked state`
    throw new FoldersError('FOLDER_PATH_UNKNOWN', advise`'${name}' had no files at the chosen time; ${advice}`)
  }

  const { path, files } = await writeDirectory({ reader: folder, nodes: folder.nodes, random }, top, request)
  return { name, path, files, lockedAt: timeOf(seenMs), ...gapsOf(steps) }
}
