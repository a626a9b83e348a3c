// Creates a directory and its parents. The recursive `mkdir` of Node.js is avoided, because it loops forever where
// directories cannot be created, as in `/proc`.
import { mkdir, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { codeOf } from '../../../base/errors.ts'

/**
 * True if the directory is new. Follows symbolic links. Throws the system's error for the first directory that fails.
 */
export async function makeFolders(path: string, { mode }: { mode?: number | undefined } = {}): Promise<boolean> {
  try {
    return await makeOne(path, mode)
  } catch (error) {
    if (codeOf(error) !== 'ENOENT' || dirname(path) === path) throw error
    await makeFolders(dirname(path), { mode })
    return await makeOne(path, mode)
  }
}

async function makeOne(path: string, mode: number | undefined): Promise<boolean> {
  try {
    await mkdir(path, { mode })
    return true
  } catch (error) {
    // An existing directory can cause an error other than EEXIST, such as EROFS, so check for it explicitly.
    const found = await stat(path).catch(() => undefined)
    if (found?.isDirectory()) return false
    throw error
  }
}
