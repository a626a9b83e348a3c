// Opens a folder's disk on the real file system, and makes its directory the first time. The simulator and tests
// give `Disk.open` a file system in memory instead.
import { join, resolve } from 'node:path'
import { makeFolders, realPath } from '../../files/system/disk.ts'
import type { DiskOptions, FolderDisk } from '../types.ts'
import { Disk } from './disk.ts'
import { Memory } from './known.ts'
import type { DiskDeps } from './parts.ts'
import { userFiles } from './user-files.ts'

/** Opens a folder on the disk; makes it the first time. Throws what the disk throws. */
export async function openDisk(deps: DiskDeps, options: DiskOptions): Promise<FolderDisk> {
  // One that was there and is not now is missing, and not empty.
  if (!new Memory(deps.table, options.id).opening) await makeFolders(options.path)
  const asides = join(deps.home, 'replaced', options.id)
  await makeFolders(asides)
  const path = await realPath(options.path).catch(() => resolve(options.path))
  const parts = { files: userFiles(deps), asides, home: await realPath(deps.home) }
  return await Disk.open({ ...deps, ...parts }, { ...options, path })
}
