// Decides what of a local path may go to another person: neither what is ignored, nor potluck's own data.

import { basename, join, resolve } from 'node:path'
import type { Abortable } from '../../../base/abort.ts'
import { type Added, type AddOptions, addPath } from '../../../content/files/add/add.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { describe, futurePath, realPath } from '../../../content/files/system/disk.ts'
import { isWithin } from '../../../content/files/write/names.ts'
import { isGuestState } from '../../../content/files/write/temporary.ts'
import type { Store } from '../../../content/store/open.ts'
import type { BlockWriter } from '../../../core/ports.ts'
import { type Omissions, omissionsIn } from '../../ground/local-paths/contents.ts'
import { isHiddenName, isHiddenPath } from '../../ground/local-paths/hidden.ts'
import { LocalRules } from '../../ground/local-paths/local-rules.ts'
import { NodeError } from '../../home/errors.ts'
import type { Home } from '../../home/home.ts'
import { scratchParents } from '../../home/scratch.ts'

export interface Outgoing {
  /** With symbolic links resolved. */
  path: string
  name: string
  isFolder: boolean
  /** Call it for each directory, before `isLeftOut` for its entries. */
  enter: LocalRules['enter']
  /** Takes an absolute path. */
  isLeftOut: (path: string, isFolder: boolean) => boolean
  /** Throws CONTENT_DENIED if a directory that was not left out has been denied since (denied-paths.ts). */
  requireStillAllowed?: (options: Abortable) => Promise<void>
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
  const ownDirectories = [...(await Promise.all([home.path, ...scratchParents()].map(futurePath))), ...disks]
  if (ownDirectories.some((directory) => isWithin(path, directory)))
    throw new FilesError(
      'SPECIAL_FILE',
      `'${given}' is not given to others: it is part of potluck's own data, which includes secrets`,
    )

  const { enter, ignores } = await LocalRules.above(path, store?.table('folders'))
  if (ignores(path, isFolder))
    throw new NodeError(
      'REQUEST_INVALID',
      `'${given}' is not given to others: its shared folder or a .potluckignore above it ignores it. To share it, copy it elsewhere`,
    )

  const isLeftOut: Outgoing['isLeftOut'] = (entry, isDirectory) => {
    const isPotluckData = ownDirectories.includes(entry) || isGuestState(basename(entry))
    return isPotluckData || ignores(entry, isDirectory)
  }

  return { path, name: basename(resolve(given)), isFolder, enter, isLeftOut }
}

const isGitLock = (relative: string): boolean => /(^|\/)\.git\/(.*\/)?index\.lock$/.test(relative)

interface AddedOutgoing extends Added {
  omissions: Omissions
  /** Whether a path below the added one may leave. */
  isIncluded(relative: string): boolean
}

/** Turns what may leave of a local path into blocks, and flushes the writer. Throws as `addPath` does. */
export async function addOutgoing(
  writer: BlockWriter,
  outgoing: Outgoing,
  options: Omit<AddOptions, 'ignore' | 'isIgnored' | 'onListed'>,
): Promise<AddedOutgoing> {
  const { hidden = false, signal } = options
  const includedPaths = new Set([''])
  const isIgnored = (relative: string, isFolder: boolean): boolean => {
    if (outgoing.isLeftOut(join(outgoing.path, relative), isFolder)) return true
    if (!hidden && isHiddenPath(relative)) return true

    // A running git has this lock for a moment. In a copy it would stay, and block git there.
    if (isGitLock(relative)) return true

    includedPaths.add(relative)
    return false
  }

  const added = await addPath({ writer }, outgoing.path, {
    ...options,
    hidden: true,
    onListed: outgoing.enter,
    isIgnored,
  })
  await writer.flush({ signal })

  const omissions = await omissionsIn(outgoing, { isHidden: hidden ? undefined : isHiddenName, signal })
  return { ...added, omissions, isIncluded: (relative) => includedPaths.has(relative) }
}
