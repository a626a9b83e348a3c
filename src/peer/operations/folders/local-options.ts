// Folder settings that apply only to this machine: which paths are selected, and whether synchronization is paused.
import { sep } from 'node:path'
import * as commands from '../../../advice/commands.ts'
import type { PeerFolders } from '../../../api/operations.ts'
import { wholeFolder } from '../../../folders/offline/offline-files.ts'
import type { OpenFolder } from '../../../folders/open/open-folder.ts'
import { matchSelection, parseSelection } from '../../../folders/open/selection.ts'
import { NodeError } from '../../home/errors.ts'
import type { FolderFilesDeps } from './files.ts'

export function localOptions({
  operations,
  needFolders,
}: FolderFilesDeps): Pick<PeerFolders, 'select' | 'pause' | 'resume'> {
  const setPaused =
    (isPaused: boolean): PeerFolders['pause'] =>
    (name, options = {}) =>
      operations.run(options, async (signal) => {
        const folder = await needFolders().configure(name, { isPaused }, { signal })
        return { name: folder.options.name, paused: isPaused }
      })

  return {
    select: (name, { only, ...options } = {}) =>
      operations.run(options, (signal) => select({ needFolders }, name, { only, signal })),
    pause: setPaused(true),
    resume: setPaused(false),
  }
}

/**
 * Stores `only` as the folder's selection; without `only`, reports the stored one. A folder with no stored selection
 * keeps all its files here if it has a directory, and none otherwise.
 */
async function select(
  { needFolders }: Pick<FolderFilesDeps, 'needFolders'>,
  name: string,
  { only, signal }: { only: readonly string[] | undefined; signal: AbortSignal },
): ReturnType<PeerFolders['select']> {
  const folder = needFolders().need(name)
  const hasDirectory = folder.options.path !== undefined
  const chosenPaths = only === undefined ? folder.options.only : only

  const isNothingSelected = chosenPaths === undefined || (Array.isArray(chosenPaths) && chosenPaths.length === 0)
  if (!hasDirectory && isNothingSelected) {
    if (only) await needFolders().configure(name, { only: undefined }, { signal })
    return { name: folder.options.name, only: [], missing: [] }
  }

  const typed = chosenPaths === undefined ? undefined : readSelection(chosenPaths)
  const selection = await selectionIn(folder, typed)

  if (only !== undefined) {
    // Without a directory, a selection of the whole folder has to be stored explicitly.
    const everything = hasDirectory ? undefined : [wholeFolder]
    await needFolders().configure(name, { only: selection.only ?? everything }, { signal })
  }

  return { name: folder.options.name, only: selection.only ?? null, missing: selection.missing }
}

/** Parses a list of selected paths, written with `/` or this system's separator. Throws SELECTION_INVALID. */
export function readSelection(only: readonly string[]): string[] | undefined {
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
    `the folder '${name}' has no directory here; '${commands.folderOpen()}' gives it one`,
  )
}
