// Decides by a received file's size, time and content whether it is a *remnant*, which a crash has truncated or zeroed,
// or whether a user has edited it. crash-damage.ts asks these questions, and repairs the remnants.
import type { CID } from 'multiformats/cid'
import type { BlockStore } from '../../../core/ports.ts'
import type { Item, Wanted } from '../../types.ts'
import type { Inspected } from '../fs/inspected.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat } from '../fs/user-files.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { hasOnlyZeroedOrWritten, type SectorDeps, sectorKinds } from './sectors.ts'

export interface RemnantDeps extends SectorDeps {
  index: FileIndex
  root: Root
  store: Pick<BlockStore, 'has'>
}

interface Doubt {
  /** The file was received so shortly before the last stop that it may not have reached the disk. */
  isInDoubt: boolean
  /** That stop was not a clean one. */
  hasCrashed: boolean
}

/** True if a received file still has its indexed modification time, but is truncated or all zeros. */
export async function isTruncatedOrZeroed(
  deps: RemnantDeps,
  { path, item, stat, receivedAtMs }: IndexEntry,
  diskStat: FileStat,
): Promise<boolean> {
  if (receivedAtMs === undefined || item.type !== 'file' || diskStat.mtimeMs !== stat.mtimeMs) return false

  const fullPath = deps.root.at(path)
  const isTruncated = diskStat.sizeBytes < item.sizeBytes
  if (isTruncated) return await isPartlyIntact(deps, fullPath, item.cid)
  if (diskStat.sizeBytes !== item.sizeBytes) return false

  // An unreadable file is not taken for a remnant, so it is not replaced.
  const sectors = await sectorKinds(deps, fullPath).catch(() => undefined)
  return sectors !== undefined && !sectors.hasData
}

/** True if a received file differs from its index entry because of a crash, judging by its size, time and content. */
export async function wasDamagedAfterIndexing(
  deps: RemnantDeps,
  { path, diskStat, volume }: Inspected,
  entry: IndexEntry,
  foundItem: Item,
  { isInDoubt, hasCrashed }: Doubt,
): Promise<boolean> {
  const { item } = entry
  if (!diskStat || item.type !== 'file' || foundItem.type !== 'file') return false
  if (foundItem.cid.equals(item.cid)) return false

  // After a crash, a recently received file that is now empty counts as damaged whatever its time, because a file
  // system check may update the time of a file that it truncates.
  if (isInDoubt && foundItem.sizeBytes === 0 && hasCrashed) return true
  if (foundItem.sizeBytes > item.sizeBytes) return false

  if (!timeRulesOutEdit(entry, diskStat, volume.timeStepMs, isInDoubt)) return false
  if (foundItem.sizeBytes === 0) return true

  // A partly zeroed file of full length counts as damaged only if it is in doubt. Otherwise, a few zeroed sectors are
  // more likely a write through a memory map.
  const allowsIntact = isInDoubt || foundItem.sizeBytes < item.sizeBytes
  return await hasContentOfRemnant(deps, path, diskStat, item, { allowsIntact })
}

/** True for the remnant of a file that was placed but not indexed before a crash. It has the wanted time. */
export async function wasDamagedBeforeIndexing(
  deps: RemnantDeps,
  { path, diskStat, volume }: Inspected,
  { item }: Wanted,
): Promise<boolean> {
  if (item?.type !== 'file' || diskStat?.kind !== 'file' || diskStat.sizeBytes > item.sizeBytes) return false

  // A file is put in place only once its content is in the store, except in a lean folder.
  const mayHaveArrived = isLean(deps) || deps.store.has(item.cid)
  const hasOtherTime = Math.abs(diskStat.mtimeMs - item.mtimeMs) >= volume.timeStepMs
  if (hasOtherTime || !mayHaveArrived) return false

  if (diskStat.sizeBytes === 0) return true
  return await hasContentOfRemnant(deps, path, diskStat, item, { allowsIntact: true })
}

/** A lean folder is kept only as files, without a copy of their content in the store. */
function isLean(deps: RemnantDeps): boolean {
  return deps.index.leanBytes !== undefined
}

/**
 * True if a file that differs from the `written` content is all zeros. With `allowsIntact`, some of its sectors may
 * also be as they were written. A lean folder would have to fetch that content to compare with it, so it first tries
 * to decide by the file's zeroed sectors alone.
 */
async function hasContentOfRemnant(
  deps: RemnantDeps,
  path: string,
  diskStat: FileStat,
  written: { cid: CID; sizeBytes: number },
  { allowsIntact }: { allowsIntact: boolean },
): Promise<boolean> {
  const fullPath = deps.root.at(path)
  if (!isLean(deps)) return await hasOnlyZeroedOrWritten(deps, fullPath, written.cid, allowsIntact)

  const sectors = await sectorKinds(deps, fullPath)
  if (!sectors.hasData) return true
  if (!allowsIntact) return false

  const looksComplete = !sectors.hasZeroed && diskStat.sizeBytes === written.sizeBytes
  if (looksComplete) return false

  return await isPartlyIntact(deps, fullPath, written.cid)
}

/**
 * True if each sector is zeros or what was written there. If the two cannot be compared, the file counts as edited:
 * that loses nothing and blocks no other change.
 */
function isPartlyIntact(deps: RemnantDeps, fullPath: string, written: CID): Promise<boolean> {
  const allowsIntact = true
  return hasOnlyZeroedOrWritten(deps, fullPath, written, allowsIntact).catch(() => false)
}

/** True if the modification time of a received file shows that nobody has edited it since. */
function timeRulesOutEdit(entry: IndexEntry, diskStat: FileStat, timeStepMs: number, isInDoubt: boolean): boolean {
  const { stat, receivedAtMs = 0 } = entry
  const hasIndexedTime = diskStat.mtimeMs === stat.mtimeMs
  if (isInDoubt) return hasIndexedTime || diskStat.mtimeMs <= receivedAtMs

  // An unchanged time rules out an edit only if any edit would have changed it. The disk's clock advances in ticks of
  // `timeStepMs` (2 s on FAT), so the tick of the file's time must have been over when the file was received.
  const endOfTickMs = diskStat.mtimeMs + timeStepMs - 1
  const wouldShowEdit = endOfTickMs <= receivedAtMs
  return hasIndexedTime && wouldShowEdit
}
