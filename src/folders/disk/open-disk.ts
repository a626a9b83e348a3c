// Opens a folder's `Disk` on the real file system: it finishes a move of the folder, and makes its directory the first
// time. The simulator and tests give `Disk.open` a file system in memory instead.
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
  if (!new FileIndex(deps.table, options.id).opening) await makeFolders(options.path)
  const asides = join(deps.home, 'replaced', options.id)
  await makeFolders(asides)

  const path = await realPath(options.path).catch(() => resolve(options.path))
  const parts = { files: userFiles(deps), asides, home: await realPath(deps.home) }
  return await Disk.open({ ...deps, ...parts }, { ...options, path })
}

/** Throws FOLDER_PAUSED if the directory that a writer's index describes is not at its path now. */
export async function requireDirectory(
  deps: Pick<DiskDeps, 'table' | 'clock' | 'random'>,
  { writer, path }: { writer: string; path: string | undefined },
): Promise<void> {
  const index = new FileIndex(deps.table, writer)
  if (path === undefined || !index.opening || relocationOf(deps.table, writer)) return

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
 * Carries out the remaining steps of moving a folder. The index is cleared before any file moves, so that after a crash
 * or failure a missing file is fetched instead of counting as deleted, at whichever path the folder is opened.
 */
async function finishRelocation(deps: DiskDeps, { id, path, shared }: DiskOptions): Promise<void> {
  const { table } = deps
  const relocation = relocationOf(table, id)
  if (!relocation || !shared) return

  const index = new FileIndex(table, id)
  const isAt = (step: Relocation['step']): boolean => relocationOf(table, id)?.step === step
  const goTo = (step: Relocation['step']): Promise<void> => table.write([setRelocation(id, { ...relocation, step })])

  // Each completed step stores the next one, so that the move continues there after a crash.
  if (isAt('save')) await saveIndex({ table, index }, id, shared.folderId).then(() => goTo('clear'))
  if (isAt('clear')) await index.clear().then(() => goTo('move'))

  // If the folder is opened at a path other than the target, the move has failed, so delete its record.
  if (relocation.to !== path) return await table.write([setRelocation(id, undefined)])
  if (!isAt('move')) return

  const { from, to, way } = relocation
  if (way === 'copy') await finishCopy(from, to)
  if (way === 'rename' && (await describe(from))) {
    await makeFolders(dirname(to))
    await rename(from, to)
    await syncPath(dirname(to))
  }

  await moveLocations(deps, closedIndex(table, shared.folderId), relocation)
  await goTo('compare')
}

/**
 * Updates the store's records of where blocks are in the user's files. In a lean folder, those files are the only local
 * copy. A file that is only at the old path keeps its locations, and is later copied from there.
 */
async function moveLocations({ store, log }: DiskDeps, index: FileIndex, { from, to }: Relocation): Promise<void> {
  const filesWithLocations = index.all().filter(({ path }) => store.references.hasFile(join(from, path)))
  const moveLocation = async ({ path, stat }: IndexEntry): Promise<void> => {
    const diskStat = await describe(join(to, path)).catch(logged(log, 'examine a moved file'))
    if (diskStat?.size === stat.sizeBytes) await store.references.move(join(from, path), join(to, path))
  }

  for (const group of chunksOf(filesWithLocations, folderLimits.editsAtOnce)) await Promise.all(group.map(moveLocation))
}
