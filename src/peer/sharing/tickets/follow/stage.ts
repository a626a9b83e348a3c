// *Stages* an update of a followed directory: downloads all that it adds into one separate directory, before anything
// else changes. The files that it will replace or delete supply their blocks, so a copy or an append transfers only
// what is new.
//
// A `Change` has a path (`names`), the owner's new entry there (`after`, undefined for a deletion), and the CIDs that
// the path had in earlier updates (`before`). `Versions.top` is the followed directory on this disk.

import { join, relative, sep } from 'node:path'
import type { CID } from 'multiformats/cid'
import { missingBlock, useFallback } from '../../../../base/failures.ts'
import type { Random } from '../../../../base/random.ts'
import { leavesOf } from '../../../../content/files/read/read.ts'
import { type Attributes, describe } from '../../../../content/files/system/disk.ts'
import { putDirectory } from '../../../../content/files/unixfs/change-directory.ts'
import { packed } from '../../../../content/files/unixfs/dag-pb.ts'
import { defaultProfile } from '../../../../content/files/unixfs/profiles.ts'
import { linksBesidesPieces } from '../../../../content/files/write/leaf-groups.ts'
import { IncompleteError } from '../../../../content/files/write/missing.ts'
import { followDirectory } from '../../../../content/files/write/temporary.ts'
import { type WriteOptions, writeTo } from '../../../../content/files/write/write.ts'
import { PinsError } from '../../../../content/pins/errors.ts'
import { diskSpace } from '../../../../content/store/disk-space.ts'
import type { DiskRoom } from '../../../../content/store/room.ts'
import { codecs, sha256Text } from '../../../../core/block.ts'
import { limits } from '../../../../core/limits.ts'
import type { BeforeWrite, BlockStore, Lease, ReferencedFile } from '../../../../core/ports.ts'
import type { Reporting } from '../../../../core/progress.ts'
import type { GuestDownload } from '../guest/download.ts'
import type { GuestStore } from '../guest/guest-store.ts'
import { harmless } from '../guest/target.ts'
import type { Change, Versions } from './plan.ts'

interface StageDeps extends Pick<GuestStore, 'store' | 'pieces'>, Reporting {
  download: GuestDownload
  random: Random
}

export const stagingOf = (top: string): string => join(top, followDirectory, 'incoming')

/** The same for the same change, so that an interrupted download resumes. */
export const stagedNameOf = ({ names, after }: Change): string =>
  sha256Text(`${after?.cid} ${names.join('/')}`, 'hex').slice(0, 32)

/** Throws NO_ROOM from the write that would take the room that the user needs on the disk of `directory`. */
export function strangerMeter(room: Pick<DiskRoom, 'meterStranger'>, directory: string): BeforeWrite {
  return room.meterStranger(
    () => noRoomAt(directory),
    () => diskSpace(directory),
  )
}

export const noRoomAt = (directory: string): PinsError =>
  new PinsError('NO_ROOM', `it does not fit on the disk of '${directory}' beside twice the reserve`)

interface Staged {
  sizeBytes: number
  /** The changes that can be applied now. One whose entry cannot be written only removes what the owner had before. */
  ready: readonly Change[]
  /** True if a file stays in its earlier version, because the owner has withheld the new one. */
  keepsEarlier: boolean
}

/** Adds what it cannot write to `versions.missing`. */
export function stageChanges(deps: StageDeps, versions: Versions, changes: readonly Change[]): Promise<Staged> {
  return stageWith((byStagedName) => writeStaged(deps, versions, changes, byStagedName), versions, changes)
}

/** `write` puts the entries into the staging directory under these names, and returns their size. */
export async function stageWith(
  write: (changesByStagedName: ReadonlyMap<string, Change>) => Promise<number>,
  versions: Versions,
  changes: readonly Change[],
): Promise<Staged> {
  const { top, missing } = versions
  const downloads = changes.filter(({ after, source, isBareDirectory }) => after && !source && !isBareDirectory)
  const changesByStagedName = new Map(downloads.map((change) => [stagedNameOf(change), change]))
  if (downloads.length === 0) return { sizeBytes: 0, ready: changes, keepsEarlier: false }

  const outcome = await write(changesByStagedName).catch((error: unknown) => {
    if (error instanceof IncompleteError) return error.missing
    throw error
  })
  if (typeof outcome === 'number') return { sizeBytes: outcome, ready: changes, keepsEarlier: false }

  const refused = new Set<Change>()
  for (const { path, reason } of outcome.listed) {
    const [stagedName = '', ...below] = relative(stagingOf(top), path).split(sep)
    const change = changesByStagedName.get(stagedName)!
    missing.add({ path: join(top, ...change.names, ...below), reason })
    if (reason !== 'withheld') refused.add(change)
  }

  const absent = new Set<Change>()
  for (const [name, change] of changesByStagedName) {
    if (!(await describe(join(stagingOf(top), name)))) absent.add(change)
  }

  const replacements = [...absent].filter(({ before }) => before.length > 0)
  const removals = replacements.filter((change) => refused.has(change))
  const ready = [
    ...changes.filter((change) => !absent.has(change)),
    ...removals.map((change) => ({ ...change, after: undefined })),
  ]
  return { sizeBytes: 0, ready, keepsEarlier: removals.length < replacements.length }
}

/** Builds a DAG directory with one entry for each change, so that all of them can be written as one tree. */
export async function putStagingTree(
  store: Pick<BlockStore, 'writer'>,
  changesByStagedName: ReadonlyMap<string, Change>,
  { lease, signal }: { lease: Lease; signal: AbortSignal },
): Promise<CID> {
  await using writer = store.writer(lease)
  const links = Array.from(changesByStagedName, ([name, { after }]) => packed({ ...after!, name }))
  const { cid } = await putDirectory({ profile: defaultProfile, writer }, links)
  await writer.flush({ signal })
  return cid
}

/** Returns the size of what it has staged. */
async function writeStaged(
  { store, pieces, download, random, onProgress }: StageDeps,
  versions: Versions,
  changes: readonly Change[],
  changesByStagedName: ReadonlyMap<string, Change>,
): Promise<number> {
  const { content, signal } = download

  using lease = store.lease('staging')
  const cid = await putStagingTree(store, changesByStagedName, { lease, signal })

  // Tell the store which blocks it can read from the existing files.
  await store.references.add(await Array.fromAsync(earlierFiles(versions, changes)))

  // Fetch the tree except for the data of large files. `writeTo` fetches that straight into the files, and records its
  // progress in `pieces`, so that it can resume.
  await content.fetchDag(cid, { signal, linksOf: linksBesidesPieces })

  // Write the tree with the owner's modes and times. `harmless` corrects unsafe modes, such as writable for all users.
  const { hasAttributes } = download.shown
  const attributesAt = hasAttributes ? await stagedAttributes(download, changesByStagedName) : undefined
  const options = {
    preserveMode: true,
    preserveMtime: true,
    attributesAt,
    limitAttributes: harmless,
    overwrite: true,
    beforeWrite: strangerMeter(store.room, versions.top),
    signal,
    onProgress,
  }
  const written = await writeTo({ reader: content, random, pieces }, cid, stagingOf(versions.top), options)
  return written.sizeBytes
}

/**
 * Returns a lookup of the owner's mode and time by staged path. If the change of `photos/2024` is staged as `3fa9…`,
 * then `3fa9…/a.jpg` gets the attributes of `photos/2024/a.jpg`.
 */
async function stagedAttributes(
  download: GuestDownload,
  changesByStagedName: ReadonlyMap<string, Change>,
): Promise<WriteOptions['attributesAt']> {
  const attributesByPath = await download.attributesOf(
    Array.from(changesByStagedName.values(), ({ names }) => names.join('/')),
  )

  return async ([stagedName = '', ...below]): Promise<Attributes> => {
    const names = changesByStagedName.get(stagedName)?.names
    if (!names) return {}

    if (below.length > 0) return await download.attributesAt([...names, ...below])
    return attributesByPath.get(names.join('/')) ?? {}
  }
}

/**
 * Yields the files that the changes replace or delete, each with the positions of its blocks. The store verifies a
 * block when it reads it, so a file that was edited on this machine does no harm.
 */
async function* earlierFiles(versions: Versions, changes: readonly Change[]): AsyncGenerator<ReferencedFile> {
  for (const { names, before } of changes) {
    const path = join(versions.top, ...names)
    const stats = before.length > 0 ? await describe(path).catch(useFallback) : undefined
    if (!stats?.isFile()) continue

    for (const cid of before) {
      const blocks = await blocksOf(versions, cid, stats.size).catch(missingBlock)
      if (!blocks) continue

      const leaves = blocks.filter(({ cid, length }) => cid.code === codecs.raw && length <= limits.blockBytesMax)
      yield { path, blocks: leaves }
    }
  }
}

async function blocksOf({ stored, signal }: Versions, cid: CID, sizeBytes: number): Promise<ReferencedFile['blocks']> {
  if (cid.code === codecs.raw) return [{ cid, offset: 0, length: sizeBytes }]

  const leaves = leavesOf(stored, cid, { skipRaw: true, signal })
  return await Array.fromAsync(leaves, ({ cid, offset, length }) => ({ cid, offset, length }))
}
