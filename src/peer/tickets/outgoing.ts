// Decides what of a local path may go to another person: neither what a shared folder ignores, nor potluck's own data.

import { basename, resolve } from 'node:path'
import { FilesError } from '../../content/files/errors.ts'
import { describe, futurePath, realPath } from '../../content/files/system/disk.ts'
import { isWithin } from '../../content/files/write/names.ts'
import { isGuestState } from '../../content/files/write/temporary.ts'
import type { Store } from '../../content/store/open.ts'
import { ignoredPaths } from '../../folders/ignore/ignored-paths.ts'
import { NodeError } from '../home/errors.ts'
import type { Home } from '../home/home.ts'

export interface Outgoing {
  /** With symbolic links resolved. */
  path: string
  name: string
  isFolder: boolean
  /** Takes an absolute path. */
  isLeftOut: (path: string, isFolder: boolean) => boolean
  /** The paths that `isLeftOut` has refused so far. */
  ignored: ReadonlySet<string>
}

/**
 * `store` is undefined on a machine that has none. Throws NOT_FOUND_PATH, SPECIAL_FILE, FOLDER_PAUSED and
 * REQUEST_INVALID.
 */
export async function outgoingAt(
  { home, store }: { home: Home; store?: Store | undefined },
  given: string,
): Promise<Outgoing> {
  if (given === '') throw new NodeError('REQUEST_INVALID', 'the path to send is empty')

  const path = await realPath(resolve(given))
  const stats = await describe(path)
  const isFolder = stats?.isDirectory() === true
  if (!isFolder && !stats?.isFile())
    throw new FilesError('SPECIAL_FILE', `'${given}' is neither a file nor a directory`)

  const disks = store?.disks.places().map(({ directory }) => directory) ?? []
  const ownDirectories = [await futurePath(home.path), ...disks]
  if (ownDirectories.some((directory) => isWithin(path, directory)))
    throw new FilesError(
      'SPECIAL_FILE',
      `'${given}' was not sent: it is part of potluck's own data, which includes secrets`,
    )

  const ignores = store && (await ignoredPaths(store.table('folders'), path))
  if (ignores?.(path, isFolder))
    throw new NodeError(
      'REQUEST_INVALID',
      `'${given}' was not sent: its shared folder ignores it. To send it, copy it out of that folder`,
    )

  const ignored = new Set<string>()
  const isLeftOut: Outgoing['isLeftOut'] = (entry, isDirectory) => {
    const isPotluckData = ownDirectories.includes(entry) || isGuestState(basename(entry))
    if (isPotluckData || ignores?.(entry, isDirectory)) ignored.add(entry)
    return ignored.has(entry)
  }

  return { path, name: basename(resolve(given)), isFolder, isLeftOut, ignored }
}
