// `folder set --path`: decides whether a folder's files have to be moved or are at the new path already. A move to
// another file system is a copy. The folder keeps using the old directory until the copy is complete, so an
// interruption loses no files.
import { basename, dirname, isAbsolute, join, sep } from 'node:path'
import type { Relocated } from '../../../api/folder-held.ts'
import type { LongOptions } from '../../../api/operation.ts'
import { codeOf } from '../../../base/errors.ts'
import { keepFirstError } from '../../../base/failures.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { describe } from '../../../content/files/system/disk.ts'
import { readMounts } from '../../../content/files/system/mounts.ts'
import { namesIn, stagingName, TreeCopy } from '../../../folders/disk/fs/tree-copy.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { requireApart } from '../../../folders/registry/open-options.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { NodeError } from '../../home/errors.ts'
import { comparisonOf } from './checks.ts'
import { withDirectory } from './local-options.ts'

type Deps = Pick<FolderFilesDeps, 'needFolders' | 'clock' | 'home'> & { placeOf: (path: string) => Promise<string> }

/** The sources and targets of moves in progress. Two moves into one directory would remove each other's files. */
const busyPaths = new Set<string>()

/** Throws FOLDER_EXISTS, NOT_DIRECTORY, FILE_IN_USE, REQUEST_INVALID and what the disks throw. */
export async function relocateIfAsked(
  deps: Deps,
  name: string,
  path: string | undefined,
  options: LongOptions,
): Promise<Relocated | undefined> {
  if (path === undefined) return undefined
  if (typeof path !== 'string' || !isAbsolute(path)) throw new NodeError('REQUEST_INVALID', 'path must be absolute')

  const to = await deps.placeOf(path)
  const folders = deps.needFolders()
  const folder = withDirectory(folders.need(name))
  const from = folder.options.path!
  if (from === to) return { path: to, from, moved: false }

  if (busyPaths.has(from) || busyPaths.has(to))
    throw new NodeError('REQUEST_INVALID', 'a move of this folder, or to this path, is under way already')

  busyPaths.add(from).add(to)
  try {
    return await relocate(deps, { folders, folder, name, from, to }, options)
  } finally {
    busyPaths.delete(from)
    busyPaths.delete(to)
  }
}

interface Relocation {
  folders: ReturnType<Deps['needFolders']>
  folder: OpenFolder
  name: string
  from: string
  to: string
}

async function relocate(deps: Deps, relocation: Relocation, options: LongOptions): Promise<Relocated> {
  const { folders, folder, name, from, to } = relocation

  // The files are moved only into an empty place. Otherwise the user is assumed to have moved them already.
  const isMoving = (await isVacant(to)) && (await hasItsFiles(folder, options))
  await requireNoOverlap(relocation, { isMoving })
  await requireNotParentOfFiles(relocation)

  if (isMoving) await move(deps, name, { from, to }, options)
  else await folders.relocate(name, { from, to, way: 'find' })

  const hasLeftFiles = (await namesOrNone(from)).length > 0
  const comparison = await comparisonOf(deps, () => folders.get(name), options)
  return { path: to, from, moved: isMoving, ...(hasLeftFiles && { left: true }), ...comparison }
}

/**
 * The new path must not overlap another folder's directory, nor contain this folder's old one if that still exists. If
 * the files are to be moved, it must not overlap the old directory at all.
 */
async function requireNoOverlap(
  { folders, folder, from, to }: Relocation,
  { isMoving }: { isMoving: boolean },
): Promise<void> {
  // The empty name matches no folder, so only the paths are compared.
  const request = { name: '', path: to, mode: 'both' } as const
  for (const open of folders.all()) {
    if (open !== folder || isMoving) requireApart(request, open.options)
  }

  const containsOldDirectory = from.startsWith(to + sep) && (await describe(from))
  if (containsOldDirectory)
    throw new NodeError(
      'REQUEST_INVALID',
      `'${to}' contains the folder's present directory, and everything else in it would be shared`,
    )
}

/**
 * Catches a likely mistake: after `mv photos /disk/`, the user gives `/disk` instead of `/disk/photos`. It is
 * recognized by `/disk/photos` having more of the folder's top-level entries than `/disk` has.
 */
async function requireNotParentOfFiles({ folder, from, to }: Relocation): Promise<void> {
  const { state: liveState } = folder
  const subdirectory = join(to, basename(from))

  const countFolderEntriesIn = async (path: string): Promise<number> => {
    const topLevelMap = liveState.state.top?.names
    const rows = await liveState.nodes.rowsOf(topLevelMap, await namesOrNone(path))
    return rows.size
  }

  // If the folder `photos` has an entry named `photos`, the subdirectory is probably just that entry.
  if (await liveState.nodes.shownAt(liveState.state.top, [basename(subdirectory)])) return
  if ((await countFolderEntriesIn(subdirectory)) <= (await countFolderEntriesIn(to))) return

  throw new NodeError(
    'REQUEST_INVALID',
    `the folder's files are in '${subdirectory}', so give that path; with '${to}', everything else in it would be shared`,
  )
}

/** A directory that is missing or unreadable counts as empty. */
function namesOrNone(path: string): Promise<string[]> {
  return namesIn(path).catch(() => [])
}

async function isVacant(path: string): Promise<boolean> {
  const stats = await describe(path)
  if (stats && !stats.isDirectory()) throw new FilesError('NOT_DIRECTORY', `'${path}' is not a directory`)
  return !stats || (await namesIn(path)).every((name) => name === stagingName || name === 'lost+found')
}

/**
 * Whether the old directory still contains the folder. It is scanned first, because the move would otherwise bring back
 * files that were just deleted.
 */
async function hasItsFiles({ disk, options }: OpenFolder, { signal }: LongOptions): Promise<boolean> {
  if ((await namesOrNone(options.path!)).length === 0) return false

  await disk.scan({ signal }).catch((error: unknown) => {
    if (codeOf(error) !== 'FOLDER_PAUSED') throw error
  })

  // `hasRoot` is true if the directory is the one that has been synchronized.
  return await disk.hasRoot!()
}

async function move(
  { needFolders, home }: Deps,
  name: string,
  { from, to }: { from: string; to: string },
  { signal, onProgress }: LongOptions,
): Promise<void> {
  const obstacle = [home.path, ...(await readMounts()).keys()].find((path) => path.startsWith(from + sep))
  if (obstacle !== undefined)
    throw new NodeError(
      'REQUEST_INVALID',
      `'${obstacle}' in the folder is a mount point or potluck's home directory; pause the folder, move its files yourself, and run this again`,
    )

  if (await mayRename(from, to)) {
    await needFolders().relocate(name, { from, to, way: 'rename' })
    return
  }

  let bytes = 0
  const copy = new TreeCopy(from, to, (copiedBytes) => {
    bytes += copiedBytes
    onProgress?.({ phase: 'writing', done: bytes, unit: 'bytes' })
  })

  try {
    await copy.begin({ signal })
    await needFolders().relocate(name, { from, to, way: 'copy' }, () => copy.complete({ signal }))
  } catch (error) {
    await copy.discard().catch(keepFirstError)
    throw error
  }
}

/**
 * Whether a rename can do the move. A rename fails if either path is a mount point, or if the paths are under different
 * mount points, even of the same device.
 */
async function mayRename(from: string, to: string): Promise<boolean> {
  const mounts = await readMounts()
  const mountOf = (path: string): string => {
    const isMountPoint = mounts.has(path) || dirname(path) === path
    return isMountPoint ? path : mountOf(dirname(path))
  }

  if (mountOf(from) !== mountOf(to) || mounts.has(from)) return false
  if ((await namesOrNone(to)).length > 0) return false

  let existingAncestor = to
  while (!(await describe(existingAncestor))) existingAncestor = dirname(existingAncestor)
  return (await describe(existingAncestor))?.dev === (await describe(from))?.dev
}
