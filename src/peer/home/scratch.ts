// Where tickets keep their working files: the state of downloads, and a copy of a stream that is being sent. That is
// never beside the user's files, whose disk may lack what a store needs, such as shared memory maps.
import { homedir, tmpdir, userInfo } from 'node:os'
import { isAbsolute, join } from 'node:path'
import { useFallback } from '../../base/failures.ts'
import { describe } from '../../content/files/system/disk.ts'
import { NodeError } from './errors.ts'
import { Home } from './home.ts'

/**
 * Creates the directory `name` in the home directory or, on a machine without one, in the user's cache or among the
 * temporary files. Only the user can enter it. Throws HOME_INVALID.
 */
export async function scratchDirectory(home: Home, name: string): Promise<string> {
  const parents = (await home.isMissing()) ? scratchParents() : [home.path]

  for (const parent of parents) {
    const directory = join(parent, name)
    if ((await madeForUser(parent)) && (await madeForUser(directory))) return directory
  }
  throw new NodeError(
    'HOME_INVALID',
    `a transfer needs a directory for its state, and cannot write in ${parents.join(' or ')}`,
  )
}

/** Where a machine without a home directory may have such files. */
export function scratchParents(): string[] {
  const { XDG_CACHE_HOME, LOCALAPPDATA } = process.env
  const cache = join(XDG_CACHE_HOME || LOCALAPPDATA || join(homedir(), '.cache'), 'potluck')
  const temporary = join(tmpdir(), `potluck-${process.getuid?.() ?? userInfo().username}`)

  return [cache, temporary].filter((path) => isAbsolute(path))
}

/** False if it cannot be made, or belongs to another user, who could read and change what is put there. */
async function madeForUser(directory: string): Promise<boolean> {
  await new Home(directory).make().catch(useFallback)

  const stats = await describe(directory).catch(useFallback)
  return stats !== undefined && stats.uid === (process.getuid?.() ?? stats.uid)
}
