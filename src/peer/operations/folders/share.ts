// The operations that give this machine a folder: `create` (without a directory), `share` (from an existing directory)
// and `open` (a folder that the cluster has already).
import { basename, sep } from 'node:path'
import type { PeerFolders } from '../../../api/operations.ts'
import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { folderName } from '../../../core/input/names.ts'
import { times } from '../../../core/times.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import type { AllFolders } from '../../../folders/registry/all-folders.ts'
import type { ShareOptions } from '../../../folders/registry/folders-deps.ts'
import { requireChoice, requireFlag } from '../../ground/folders/arguments.ts'
import { requireNoMount } from '../../mounts/places.ts'
import { catchUp } from '../../node/catch-up.ts'
import { requireNoDisk } from '../disks.ts'
import { sharePrivate } from './access.ts'
import { comparisonOf } from './checks.ts'
import { checkDownloads } from './downloads.ts'
import { checkNewName } from './hidden.ts'
import { readSelection, selectionIn } from './local-options.ts'
import type { FolderMethodDeps } from './method-deps.ts'
import { validKeepMs } from './retention.ts'

const modes = ['both', 'send', 'receive']

/** Returns the name of the new folder. */
async function shareAs(deps: FolderMethodDeps, request: ShareOptions, isPrivate: boolean | undefined): Promise<string> {
  requireFlag('private', isPrivate)

  const sharing = isPrivate ? sharePrivate(deps, request) : deps.needFolders().share(request)
  return (await sharing).options.name
}

export function folderCreate(deps: FolderMethodDeps): PeerFolders['create'] {
  return (name, { keepMs = times.folderKeepMs, ...options } = {}) =>
    deps.operations.run(options, async (signal) => {
      const request = { name, path: undefined, keepMs: validKeepMs(keepMs) }
      const warning = await checkNewName(deps, name, { isEmptyDirectory: false, yes: options.yes, signal })

      const createdName = await shareAs(deps, { ...request, mode: 'both', signal }, options.private)
      return { name: createdName, ...warning }
    })
}

export function folderShare(deps: FolderMethodDeps): PeerFolders['share'] {
  const { environment, operations } = deps

  return (path, { name = basename(path), keepMs = times.folderKeepMs, mode = 'both', lean, ...options } = {}) =>
    operations.run(options, async (signal) => {
      requireChoice('mode', mode, modes)
      requireFlag('lean', lean)

      const real = await environment.realPath(path)
      if (!(await environment.isDirectory(real)))
        throw new FilesError(
          'NOT_DIRECTORY',
          `'${path}' is not a directory; move it into a directory, and share that directory`,
        )
      await requireOutside(deps, real)

      const request = { name: folderName(name), path: real, keepMs: validKeepMs(keepMs), mode, lean }
      const hasEntries = await environment.hasEntries?.(real)
      const check = { isEmptyDirectory: hasEntries === false, yes: options.yes, signal }
      const { note } = await checkNewName(deps, request.name, check)
      const warning = await withDownloads(deps, real, { note, download: options.download, signal })

      const sharedName = await shareAs(deps, { ...request, hasEntries: hasEntries ?? false, signal }, options.private)
      return { name: sharedName, path: real, ...warning }
    })
}

export function folderOpen(deps: FolderMethodDeps): PeerFolders['open'] {
  const { operations, needFolders } = deps

  return (name, path, { mode = 'both', only, lean, ...options } = {}) =>
    operations.run(options, async (signal) => {
      requireChoice('mode', mode, modes)
      requireFlag('lean', lean)

      const typedSelection = only === undefined ? undefined : readSelection(only)
      const real = await deps.placeOf(path)
      const warning = await withDownloads(deps, real, { download: options.download, signal })

      // Look up the selected paths, if there are any, in the folder's file list. If that cannot be read, use them as
      // typed. Opening the folder then reports the real error.
      const ignoreUnlessAborted = (): undefined => {
        signal.throwIfAborted()
        return undefined
      }
      using handle = typedSelection && (await needFolders().read(name, signal).catch(ignoreUnlessAborted))
      const selection = handle && (await selectionIn(handle.folder, typedSelection))

      const request = { name, path: real, mode, only: selection?.only ?? typedSelection, lean, signal }
      const folder = await joinFolder(deps, request)

      const existing = await comparisonOf(deps, () => needFolders().get(name), { signal })
      return {
        name: folder.options.name,
        path: real,
        ...(selection && { missing: selection.missing }),
        ...existing,
        ...warning,
      }
    })
}

/** If the folder is unknown, catches up with the members and retries: access may have been granted a moment ago. */
async function joinFolder(deps: FolderMethodDeps, request: Parameters<AllFolders['join']>[0]): Promise<OpenFolder> {
  try {
    return await deps.needFolders().join(request)
  } catch (error) {
    if (codeOf(error) !== 'FOLDER_UNKNOWN') throw error
  }

  await catchUp(deps.needOnline(), deps.clock, request.signal)
  return await deps.needFolders().join(request)
}

/** Adds the warnings about files stored only in a cloud to a note. Throws DOWNLOAD_NEEDED. */
async function withDownloads(
  { environment }: FolderMethodDeps,
  path: string,
  { note, ...options }: Abortable & { note?: string | undefined; download: boolean | undefined },
): Promise<{ note?: string }> {
  requireFlag('download', options.download)

  const notes = await checkDownloads(environment, path, options)
  if (note) notes.push(note)

  return notes.length > 0 ? { note: notes.join('; ') } : {}
}

export type PlaceDeps = Pick<FolderMethodDeps, 'home' | 'store' | 'environment'>

/** Refuses a path in the home directory, a store disk or a mount. Its symbolic links must be resolved already. */
export async function requireOutside({ home, store, environment }: PlaceDeps, path: string): Promise<void> {
  requireNoDisk(store, path)
  await requireNoMount({ store, environment }, path)

  const realHome = await environment.realPath(home.path)
  const isInHome = `${path}${sep}`.startsWith(`${realHome}${sep}`)
  if (!isInHome) return

  throw new FilesError(
    'SPECIAL_FILE',
    `'${path}' cannot be shared: it is in potluck's home directory, which holds secret keys`,
  )
}
