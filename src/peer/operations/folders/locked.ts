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

  // Merging in this order keeps the latest `until`, and every flag that one of the sets has.
  sets.sort((a, b) => ((a.until ?? '') < (b.until ?? '') ? -1 : 1))
  const { id: _id, name: _name, ...locked } = Object.assign({}, ...sets) as LockedFolderInfo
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
  const fromFolder = async (): Promise<RestoredFolder> =>
    await restoreTo({ ...deps, folders: deps.needFolders() }, name, request)

  if (request.locked) return await restoreLocked(deps, lockedCopies, name, request)
  if (lockedCopies.length === 0) return await fromFolder()

  // Try the live folder first, and fall back on the locked states.
  let failure: unknown
  try {
    if (!(await isTampered(deps, lockedCopies, name, request))) return await fromFolder()
  } catch (error) {
    if (request.signal.aborted || codeOf(error) === 'TARGET_EXISTS') throw error
    failure = error
  }

  return await restoreLocked(deps, lockedCopies, name, request).catch((error: unknown) => {
    throw clearerError(failure, error)
  })
}

/** Prefers the live folder's error if that folder exists, and the locked states merely lack the snapshot. */
function clearerError(liveError: unknown, lockedError: unknown): unknown {
  if (!liveError || codeOf(liveError) === 'FOLDER_UNKNOWN') return lockedError

  return codeOf(lockedError) === 'SNAPSHOT_UNKNOWN' ? liveError : lockedError
}

/** Whether the live folder has lost the requested snapshot or content although it was locked. */
async function isTampered(
  deps: LockedDeps,
  lockedCopies: readonly LockedFolder[],
  name: string,
  { atMs, snapshot, signal }: Request,
): Promise<boolean> {
  using handle = await deps.needFolders().read(name, signal)
  const { state, kept: liveKept } = handle.folder

  if (snapshot !== undefined) {
    const liveSnapshotIds = new Set((await liveKept.snapshots.list()).flatMap(({ ids }) => ids))
    const lockedSnapshots = (await Promise.all(lockedCopies.map((folder) => folder.snapshots()))).flat()
    const isMissing = (entry: (typeof lockedSnapshots)[number]): boolean =>
      liveKept.snapshots.isLocked(entry.snapshot) && !liveSnapshotIds.has(entry.ids[0]!)

    return lockedSnapshots.some((entry) => entry.snapshot.label === snapshot && isMissing(entry))
  }

  const found = await stateAt(lockedCopies, atMs)
  if (!found) return false

  // Compare the locked state with the live one. Their blocks are read from the locked data, or else from the folder.
  const get: LockedFolder['get'] = (cid) => found.folder.get(cid).catch(() => state.reader.get(cid, { signal }))
  const nodes = new Nodes({ reader: { get }, writer: discardingWriter }, { signal })
  return await hasBrokenLock(nodes, found.state, state.state, deps.needOnline().components.pins.pool.locks.now)
}

/** The locked state at `atMs`. If several folders had the name, uses the newest that this machine had seen by then. */
async function stateAt(
  lockedCopies: readonly LockedFolder[],
  atMs: number,
): Promise<(Seen & { folder: LockedFolder }) | undefined> {
  const firstMs = ({ states }: LockedFolder): number => states[0]?.seenMs ?? lastDateMs
  const inOrder = lockedCopies.toSorted((a, b) => firstMs(a) - firstMs(b))
  const folder = inOrder.findLast((candidate) => firstMs(candidate) <= atMs) ?? inOrder[0]

  const seen = await folder?.at(atMs)
  return folder && seen && { ...seen, folder }
}

/**
 * Finds the content to restore. Without a label, it is the state at `atMs`. A label names a locked state, or else a
 * locked snapshot. Throws FOLDER_UNKNOWN, SNAPSHOT_UNKNOWN and SNAPSHOT_INVALID.
 */
export async function lockedContent(
  lockedCopies: readonly LockedFolder[],
  name: string,
  { atMs, snapshot: label, names }: Pick<Request, 'atMs' | 'snapshot' | 'names'>,
): Promise<{ folder: LockedFolder; top: Directory | undefined; seenMs: number; steps: RestoreStep[] }> {
  const steps: RestoreStep[] = []
  if (label === undefined || lockedCopies.length === 0) {
    const found = await stateAt(lockedCopies, atMs)
    if (!found) throw nothingLocked(name)

    const top = await found.folder.contentAt(found, names, { atMs, allows: collectingGaps(steps) })
    return { ...found, top, steps }
  }

  for (const folder of lockedCopies) {
    const labelled = folder.states.find((state) => labelOfState(state) === label)
    const seen = labelled && (await folder.read(labelled))
    if (seen) return { folder, top: seen.state.top, seenMs: seen.seenMs, steps }
  }

  const lists = await Promise.all(
    lockedCopies.map(async (folder) => (await folder.snapshots()).map((entry) => ({ ...entry, folder }))),
  )
  const { folder, snapshot } = findUnambiguous(lists.flat(), label, { name, lockedCopies })

  return { folder, top: snapshot.top, seenMs: snapshot.atMs, steps }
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
