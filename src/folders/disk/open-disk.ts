// Opens a folder's `Disk` on the real file system: it finishes a move of the folder, and makes its directory the first
// time. The simulator and tests give `Disk.open` a file system in memory instead.
//
// The index records the files in the directory, and is stored under this machine's writer ID (`writer`).
import { dirname, join, resolve } from 'node:path'
import { withDeadline } from '../../base/abort.ts'
import { silentMs } from '../../base/disk-calls.ts'
import { logged } from '../../base/failures.ts'
import { chunksOf } from '../../base/parallel.ts'
import { describe, makeFolders, realPath, rename, syncPath } from '../../content/files/system/disk.ts'
import { readMounts } from '../../content/files/system/mounts.ts'
import { times } from '../../core/times.ts'
import { FoldersError } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import type { DiskOptions, FolderDisk } from '../types.ts'
import { Disk } from './disk.ts'
import { Root, silentText } from './fs/root.ts'
import { finishCopy } from './fs/tree-copy.ts'
import { userFiles } from './fs/user-files.ts'
import { type Relocation, relocationOf, saveIndex, setRelocation } from './index/closed-index.ts'
import { closedIndex, FileIndex, type IndexEntry } from './index/file-index.ts'
import { diskLimits } from './limits.ts'
import type { DiskDeps } from './parts.ts'

/** Opens the directory of a folder. Throws FOLDER_PAUSED if its disk hangs, and file system errors. */
export async function openDisk(deps: DiskDeps, options: DiskOptions): Promise<FolderDisk> {
  if (options.isTriedAgain && !(await diskAnswers(deps, options.path)))
    throw new FoldersError('FOLDER_PAUSED', silentText(options.path), { retryable: true })

  await finishRelocation(deps, options)
  // Create the directory only the first time. Later, a missing directory must not appear as an empty one.
  if (!wasOpenedBefore(new FileIndex(deps.table, options.writer))) await makeFolders(options.path)

  const replacedFilesPath = join(deps.home, 'replaced', options.writer)
  await makeFolders(replacedFilesPath)

  const path = await realPath(options.path).catch(() => resolve(options.path))
  const parts = { files: userFiles(deps), replacedFilesPath, home: await realPath(deps.home) }
  return await Disk.open({ ...deps, ...parts }, { ...options, path })
}

function wasOpenedBefore(index: FileIndex): boolean {
  return Boolean(index.rootIdentity)
}

/** Throws FOLDER_PAUSED if a folder's directory is no longer at its path. */
export async function requireDirectory(
  deps: Pick<DiskDeps, 'table' | 'clock' | 'random'>,
  { writer, path }: { writer: string; path: string | undefined },
): Promise<void> {
  const index = new FileIndex(deps.table, writer)
  const hasDirectory = path !== undefined && wasOpenedBefore(index)
  if (!hasDirectory) return

  const isBeingMoved = relocationOf(deps.table, writer) !== undefined
  if (isBeingMoved) return

  if (!(await diskAnswers(deps, path))) throw new FoldersError('FOLDER_PAUSED', silentText(path), { retryable: true })

  const rootPath = await realPath(path).catch(() => resolve(path))
  await new Root({ files: userFiles(deps), index }, rootPath).require()
}

/** True if the disk responds in time. It counts timer ticks, so that a busy process is not mistaken for a hung disk. */
async function diskAnswers({ clock }: Pick<DiskDeps, 'clock'>, path: string): Promise<boolean> {
  await readMounts()
  if (silentMs(path) >= diskLimits.openMs) return false

  // An error is an answer too.
  const answered = describe(path).then(
    () => true,
    () => true,
  )
  for (let waitedMs = 0; waitedMs < diskLimits.openMs; waitedMs += times.folderBusyMs) {
    const hasAnswered = await withDeadline(clock, times.folderBusyMs, 'looking', () => answered).catch(() => false)
    if (hasAnswered) return true
  }
  return false
}

/**
 * Carries out the remaining steps of moving a folder to another path:
 *
 * 1. `save` copies the index. The copy (`closedIndex`) is stored under the folder's ID instead of the writer ID.
 * 2. `clear` empties the index. After a crash, a missing file is then fetched instead of counting as deleted, at
 *    whichever path the folder is opened.
 * 3. `move` renames or copies the files, unless the user has moved them already.
 * 4. `compare` checks the files against the folder. holds/baseline.ts does that once the disk is open.
 */
async function finishRelocation(deps: DiskDeps, { writer, path, shared }: DiskOptions): Promise<void> {
  const { table } = deps
  const relocation = relocationOf(table, writer)
  if (!relocation || !shared) return

  const { folderId } = shared
  const index = new FileIndex(table, writer)
  const isAt = (step: Relocation['step']): boolean => relocationOf(table, writer)?.step === step
  const goTo = (step: Relocation['step']): Promise<void> =>
    table.write([setRelocation(writer, { ...relocation, step })])

  // Each completed step stores the next one, so that the move continues there after a crash.
  if (isAt('save')) await saveIndex({ table, index }, writer, folderId).then(() => goTo('clear'))
  if (isAt('clear')) await index.clear().then(() => goTo('move'))

  // If the folder is opened at a path other than the target, the move has failed, so delete its record.
  if (relocation.to !== path) return await table.write([setRelocation(writer, undefined)])
  if (!isAt('move')) return

  const { from, to, way } = relocation
  if (way === 'copy') await finishCopy(from, to)
  if (way === 'rename' && (await describe(from))) {
    await makeFolders(dirname(to))
    await rename(from, to)
    await syncPath(dirname(to))
  }

  await moveLocations(deps, closedIndex(table, folderId), relocation)
  await goTo('compare')
}

/**
 * Updates the store's records of where blocks are in the user's files. The store may have no other copy of
 * those blocks. A file that is only at the old path keeps its locations, and is later copied from there.
 */
async function moveLocations({ store, log }: DiskDeps, index: FileIndex, { from, to }: Relocation): Promise<void> {
  const filesWithLocations = index.all().filter(({ path }) => store.references.hasFile(join(from, path)))
  const moveLocation = async ({ path, stat }: IndexEntry): Promise<void> => {
    const diskStat = await describe(join(to, path)).catch(logged(log, 'examine a moved file'))
    if (diskStat?.size === stat.sizeBytes) await store.references.move(join(from, path), join(to, path))
  }

  for (const group of chunksOf(filesWithLocations, folderLimits.editsAtOnce)) await Promise.all(group.map(moveLocation))
}
