// Lists and restores the locked data on this machine: states and snapshots of folders that it keeps until a date, even
// after they were deleted from the live folder. This works even if the folder or the membership is gone.
// src/folders/locks/locked-folder.ts reads the states.

import * as commands from '../../../advice/commands.ts'
import type { RestoredFolder } from '../../../api/folder-restore.ts'
import type { LockedData, LockedFolderInfo } from '../../../api/folder-snapshots.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import type { Random } from '../../../base/random.ts'
import { discardingWriter } from '../../../content/files/add/add.ts'
import type { Pool } from '../../../content/pins/pool.ts'
import { lastDateMs, timeOf } from '../../../core/units.ts'
import { FoldersError } from '../../../folders/errors.ts'
import { LockedFolder, labelOfState, type Seen } from '../../../folders/locks/locked-folder.ts'
import { hasBrokenLock } from '../../../folders/locks/state-locks.ts'
import { Nodes } from '../../../folders/map/nodes.ts'
import type { RestoreStep } from '../../../folders/map/restore.ts'
import type { Directory } from '../../../folders/map/types.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import { typedIdOf } from '../../../folders/registry/namesakes.ts'
import { findListed } from '../../../folders/snapshots/labels.ts'
import { isPrivateId } from '../../../network/rights/statement.ts'
import type { Components } from '../../node/assemble.ts'
import type { Online, OnlineDeps } from '../../node/online.ts'
import { collectingGaps, gapsOf, type RestoreRequest, restoreTo, writeDirectory } from './restore.ts'

export interface LockedDeps extends Pick<OnlineDeps, 'store'> {
  needOnline: () => Online
  needFolders: () => AllFolders
  random: Random
}

type Request = RestoreRequest & { output: string; locked?: boolean | undefined }

function poolOf({ pins, vault }: Components, id: string): Pool {
  const vaultPins = isPrivateId(id) ? vault()?.pins : undefined
  return (vaultPins ?? pins).pool
}

/** The folders that have locked data on this machine. It reads nothing from disk. */
export function lockedHere({ pins, vault, keys }: Components): LockedFolderInfo[] {
  const pools = [pins.pool]
  const vaultPins = vault()?.pins
  if (vaultPins) pools.push(vaultPins.pool)

  return pools.flatMap((pool) => pool.locks.sets().map((lockedSet) => lockedInfoOf(lockedSet, pool, keys)))
}

/** The locked blocks of one folder ID. */
type LockedSet = ReturnType<Pool['locks']['sets']>[number]

function lockedInfoOf(lockedSet: LockedSet, pool: Pool, keys: Components['keys']): LockedFolderInfo {
  const { set: id, name: nameWhenLocked, sizeBytes, remainingMs, hasHold, isCapped } = lockedSet
  const name = keys.nameOf(id) ?? nameWhenLocked

  return {
    id,
    ...(name !== undefined && { name }),
    size: sizeBytes,
    ...(remainingMs !== undefined && { until: timeOf(pool.locks.now.wallMs + remainingMs) }),
    ...(hasHold && { hold: true }),
    ...(isCapped && { capped: true }),
    ...(pool.doubtedLocks().get(id) === 'incomplete' && { incomplete: true }),
  }
}

/** Sums up the locked data of a folder, which has one set of blocks for each of its IDs. */
export function lockedOf(components: Components, ids: readonly string[]): { locked?: LockedData } {
  const sets = lockedHere(components).filter(({ id }) => ids.includes(id))
  if (sets.length === 0) return {}

  // A later set overwrites the fields of an earlier one, so sort the latest `until` last. A flag such as `hold` is
  // either true or absent, so the merged object has it if any set does.
  sets.sort((a, b) => ((a.until ?? '') < (b.until ?? '') ? -1 : 1))
  const merged: LockedFolderInfo = Object.assign({}, ...sets)
  const { id: _id, name: _name, ...locked } = merged
  const size = sets.reduce((sum, set) => sum + set.size, 0)

  return { locked: { ...locked, size } }
}

/** The folders that had this name when one of their states was locked, or have this ID. */
export function lockedFolders(
  components: Components,
  store: LockedDeps['store'],
  typed: string,
  options: Abortable,
): LockedFolder[] {
  const { sealed, exchange: fetcher, keys } = components
  const wanted = String(typed).normalize('NFC')

  const folders: LockedFolder[] = []
  for (const { id, name } of lockedHere(components)) {
    const { readable } = isPrivateId(id) ? sealed : store
    const folder = new LockedFolder({ pool: poolOf(components, id), readable, fetcher, keys }, id, options)
    const isNamed = [id, typedIdOf(id), name].includes(wanted)
    if (isNamed || folder.states.some((state) => state.name === wanted)) folders.push(folder)
  }

  return folders
}

function nothingLocked(name: string): FoldersError {
  const why = `this machine has no locked state of '${name}' that it can read; '${commands.folderLocks()}' lists what it keeps`
  return new FoldersError('FOLDER_UNKNOWN', why)
}

/** Restores to `output`. Uses locked states if asked to, or if the live folder fails or has lost locked content. */
export async function restoreCopy(deps: LockedDeps, name: string, request: Request): Promise<RestoredFolder> {
  const lockedCopies = lockedFolders(deps.needOnline().components, deps.store, name, request)
  const restoreLive = async (): Promise<RestoredFolder> =>
    await restoreTo({ ...deps, folders: deps.needFolders() }, name, request)

  if (request.locked) return await restoreLocked(deps, lockedCopies, name, request)
  if (lockedCopies.length === 0) return await restoreLive()

  let liveError: unknown
  try {
    const hasLostData = await hasLostLockedData(deps, lockedCopies, name, request)
    if (!hasLostData) return await restoreLive()
  } catch (error) {
    // These errors would stop a restore from the locked states too.
    if (request.signal.aborted || codeOf(error) === 'TARGET_EXISTS') throw error
    liveError = error
  }

  // The live folder has lost locked data or has failed, so fall back on the locked states.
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
  const { state: live, kept: liveKept } = handle.folder

  // A snapshot was requested: is it still locked, but missing from the live folder?
  if (label !== undefined) {
    const liveSnapshotIds = new Set((await liveKept.snapshots.list()).flatMap(({ ids }) => ids))
    const lockedSnapshots = (await Promise.all(lockedCopies.map((folder) => folder.snapshots()))).flat()

    return lockedSnapshots.some(({ snapshot, ids: [ownId] }) => {
      return snapshot.label === label && liveKept.snapshots.isLocked(snapshot) && !liveSnapshotIds.has(ownId!)
    })
  }

  // A time was requested: does the live state lack something that was locked in the state of that time?
  const locked = await stateAt(lockedCopies, atMs)
  if (!locked) return false

  // The blocks of both states are read from the locked data, or else from the live folder.
  const get: LockedFolder['get'] = (cid) => locked.folder.get(cid).catch(() => live.reader.get(cid, { signal }))
  const nodes = new Nodes({ reader: { get }, writer: discardingWriter }, { signal })
  return await hasBrokenLock(nodes, locked.state, live.state, deps.needOnline().components.pins.pool.locks.now)
}

/** A locked `state`, the time `seenMs` at which it reached this machine, and its folder. */
type LockedState = Seen & { folder: LockedFolder }

/** The locked state at `atMs`. If several folders had the name, uses the newest that this machine had seen by then. */
async function stateAt(lockedCopies: readonly LockedFolder[], atMs: number): Promise<LockedState | undefined> {
  const firstMs = ({ states }: LockedFolder): number => states[0]?.seenMs ?? lastDateMs
  const inOrder = lockedCopies.toSorted((a, b) => firstMs(a) - firstMs(b))
  const folder = inOrder.findLast((candidate) => firstMs(candidate) <= atMs) ?? inOrder[0]

  const seen = await folder?.at(atMs)
  return folder && seen && { ...seen, folder }
}

interface LockedContent {
  folder: LockedFolder
  /** The directory to restore. */
  top: Directory | undefined
  seenMs: number
  /** The steps of the restore that have a gap in their history. Only a restore by time has any. */
  steps: RestoreStep[]
}

/**
 * Finds the content to restore. Without a label, it is the state at `atMs`. A label names a locked state, or else a
 * locked snapshot. Throws FOLDER_UNKNOWN, SNAPSHOT_UNKNOWN and SNAPSHOT_INVALID.
 */
export async function lockedContent(
  lockedCopies: readonly LockedFolder[],
  name: string,
  { atMs, snapshot: label, names }: Pick<Request, 'atMs' | 'snapshot' | 'names'>,
): Promise<LockedContent> {
  // Without locked copies, a label gets the same error as a time.
  if (label === undefined || lockedCopies.length === 0) {
    const found = await stateAt(lockedCopies, atMs)
    if (!found) throw nothingLocked(name)

    // `contentAt` passes each step to `allows`, which appends those with a gap to this list.
    const stepsWithGaps: RestoreStep[] = []
    const top = await found.folder.contentAt(found, names, { atMs, allows: collectingGaps(stepsWithGaps) })
    return { ...found, top, steps: stepsWithGaps }
  }

  for (const folder of lockedCopies) {
    const labelled = folder.states.find((state) => labelOfState(state) === label)
    const seen = labelled && (await folder.read(labelled))
    if (seen) return { folder, top: seen.state.top, seenMs: seen.seenMs, steps: [] }
  }

  const lists = await Promise.all(
    lockedCopies.map(async (folder) => (await folder.snapshots()).map((entry) => ({ ...entry, folder }))),
  )
  const { folder, snapshot } = findUnambiguous(lists.flat(), label, { name, lockedCopies })

  return { folder, top: snapshot.top, seenMs: snapshot.atMs, steps: [] }
}

type LockedSnapshot = Awaited<ReturnType<LockedFolder['snapshots']>>[number] & { folder: LockedFolder }

/** Finds a snapshot by its label. Throws SNAPSHOT_INVALID if folders of the same name have different ones. */
function findUnambiguous(
  lockedSnapshots: LockedSnapshot[],
  label: string,
  { name, lockedCopies }: { name: string; lockedCopies: readonly LockedFolder[] },
): LockedSnapshot {
  const found = findListed(lockedSnapshots, label)

  const isAmbiguous = lockedSnapshots.some(
    (other) => other.name === found.name && !other.snapshot.top.unixfsRoot.equals(found.snapshot.top.unixfsRoot),
  )
  if (!isAmbiguous) return found

  const ids = lockedCopies.map(({ id }) => id).join(', ')
  throw new FoldersError(
    'SNAPSHOT_INVALID',
    `several folders called '${name}' have that snapshot; name one by its ID: ${ids}`,
  )
}

async function restoreLocked(
  { random }: LockedDeps,
  lockedCopies: readonly LockedFolder[],
  name: string,
  request: Request,
): Promise<RestoredFolder> {
  const { folder, top, seenMs, steps } = await lockedContent(lockedCopies, name, request)
  if (!top?.files) {
    const advice =
      'for deleted files, use --locked --at with a time at which they existed, even one before the first locked state'
    throw new FoldersError('FOLDER_PATH_UNKNOWN', `'${name}' had no files at the chosen time; ${advice}`)
  }

  const { path, files } = await writeDirectory({ reader: folder, nodes: folder.nodes, random }, top, request)
  return { name, path, files, lockedAt: timeOf(seenMs), ...gapsOf(steps) }
}
