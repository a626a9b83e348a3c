// Folder settings that apply only to this machine: which paths are selected, and whether synchronization is paused.
import { sep } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { advise } from '../../../base/suggestions.ts'
import { wholeFolder } from '../../../folders/offline/offline-files.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { matchSelection, parseSelection } from '../../../folders/open/selection.ts'
import type { FolderFilesDeps } from '../../ground/folders/files.ts'
import { NodeError } from '../../home/errors.ts'

export function localOptions({
  operations,
  needFolders,
}: FolderFilesDeps): Pick<PeerFolders, 'select' | 'pause' | 'resume'> {
  const setPaused = (name: string, isPaused: boolean, options: Parameters<PeerFolders['pause']>[1] = {}) =>
    operations.run(options, async (signal) => {
      const folder = await needFolders().configure(name, { isPaused }, { signal })
      return { name: folder.options.name, paused: isPaused }
    })

  return {
    select: (name, { only, ...options } = {}) =>
      operations.run(options, (signal) => select({ needFolders }, name, { only, signal })),
    pause: (name, options) => setPaused(name, true, options),
    resume: (name, options) => setPaused(name, false, options),
  }
}

/**
 * Stores `only` as the folder's selection; without `only`, reports the stored one. In the result, `only` is null for
 * the whole folder and empty for no files.
 *
 * Storing no selection means the default: all files for a folder with a directory here, and none for one without.
 */
async function select(
  { needFolders }: Pick<FolderFilesDeps, 'needFolders'>,
  name: string,
  { only, signal }: { only: readonly string[] | undefined; signal: AbortSignal },
): ReturnType<PeerFolders['select']> {
  const folder = needFolders().need(name)
  const hasDirectory = folder.options.path !== undefined
  const isChanging = only !== undefined
  const paths = isChanging ? only : folder.options.only

  const hasNoPaths = paths === undefined || (Array.isArray(paths) && paths.length === 0)
  const selectsNothing = !hasDirectory && hasNoPaths
  if (selectsNothing) {
    if (isChanging) await needFolders().configure(name, { only: undefined }, { signal })
    return { name: folder.options.name, only: [], missing: [] }
  }

  const parsedPaths = paths === undefined ? undefined : readSelection(paths)
  const { only: selectedPaths, missing } = await selectionIn(folder, parsedPaths)

  // Without a directory, the whole folder is not the default, so it has to be stored explicitly.
  const isWholeFolder = selectedPaths === undefined
  const pathsToStore = isWholeFolder && !hasDirectory ? [wholeFolder] : selectedPaths
  if (isChanging) await needFolders().configure(name, { only: pathsToStore }, { signal })

  return { name: folder.options.name, only: isWholeFolder ? null : selectedPaths, missing }
}

/** Parses a list of selected paths, written with `/` or this system's separator. Throws SELECTION_INVALID. */
export function readSelection(only: readonly string[]): string[] | undefined {
  // A library caller may pass anything. Values of the wrong type are left for `parseSelection` to reject.
  const withSlashes = (path: string): string => (typeof path === 'string' ? path.replaceAll(sep, '/') : path)
  return parseSelection(Array.isArray(only) ? only.map(withSlashes) : only)
}

/** Matches the selected paths to their spelling in the folder. Undefined selects the whole folder. */
export async function selectionIn(
  { state }: OpenFolder,
  only: readonly string[] | undefined,
): Promise<{ only: string[] | undefined; missing: string[] }> {
  return only ? await matchSelection(state.nodes, state.state.top, only) : { only, missing: [] }
}

/** Throws REQUEST_INVALID unless the folder has a local directory. */
export function withDirectory(folder: OpenFolder): OpenFolder {
  const { name, path } = folder.options
  if (path !== undefined) return folder

  throw new NodeError(
    'REQUEST_INVALID',
    advise`the folder '${name}' has no directory here; '${commands.folderOpen()}' gives it one`,
  )
}
