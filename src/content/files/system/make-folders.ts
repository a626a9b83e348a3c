// Making a folder with those above it. Node.js can do that too, but its way never ends where nothing can be made, as in `/proc`.
import { mkdir, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { codeOf } from '../../../base/errors.ts'

/** True if it is new. Links on the way are followed. Throws what the system says of the first folder that cannot be made. */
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
    // The system may have something else to say first, as that this disk can only be read.
    const found = await stat(path).catch(() => undefined)
    if (found?.isDirectory()) return false
    throw error
  }
}
