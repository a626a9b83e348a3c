// Handles *leftover* directories for parents.ts: those that the folder no longer has at their path, but that are still
// on disk because they contain files. Their index entries have no version tag, so they are "unversioned".
import type { Turns } from '../../../base/turns.ts'
import { foldedName } from '../../../content/files/write/names.ts'
import type { FolderState } from '../../types.ts'
import { type Inspector, pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import { isUnversioned } from '../moves/remote/leftovers.ts'
import { nameTaken } from './admission.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  state: Pick<FolderState, 'locateDirectories'>
  turns: Turns
}

/**
 * Applies a case-only rename to a directory that was kept under its old name for ignored files such as `.DS_Store`.
 */
export async function renameToNewCase({ files, root, index, inspector }: Deps, folder: string): Promise<void> {
  // Upper case comes first, so that names such as `ß` and `ss` fold to the same text.
  const fold = (name: string): string => foldedName(name.toUpperCase())

  // Require exactly one similar name. Disks differ in which names they treat as equal, so with several it is unclear
  // which one is in the way.
  const { names } = await inspector.list(parentOf(folder))
  const foldedTarget = fold(nameOf(folder))
  const similar = names.filter((name) => fold(name) === foldedTarget)
  const oldEntry = similar.length === 1 ? index.get(pathIn(parentOf(folder), similar[0]!)) : undefined

  const isLeftover = oldEntry && isUnversioned(oldEntry) && !index.wanted(oldEntry.path)
  if (!isLeftover) throw nameTaken(folder)
  const diskStat = await files.stat(root.at(oldEntry.path))
  if (diskStat?.kind !== 'folder') throw nameTaken(folder)

  await files.rename(root.at(oldEntry.path), root.at(folder))
  await index.write([{ forget: oldEntry.path }])
}

/**
 * A remotely deleted directory stays on disk while it contains files. Now that these files are removed, queues such
 * parent directories for removal again. Returns true if it found any.
 */
export async function queueLeftoverParents(
  { index, turns, state }: Deps,
  removed: readonly { path: string }[],
): Promise<boolean> {
  const mayBeLeftover = (path: string): boolean => isUnversioned(index.get(path)) && !index.wanted(path)

  const gone = removed.filter(({ path }) => !index.get(path))
  const parents = new Set(gone.map(({ path }) => parentOf(path)))
  const candidates = [...parents].filter(mayBeLeftover)

  // Keep the directories that the folder's state still has. Such a directory lacks a version tag if it was deleted
  // here and created again before a scan saw the deletion.
  const currentPaths = candidates.length > 0 ? await state.locateDirectories?.(candidates) : undefined
  const isInState = (path: string): boolean => currentPaths?.get(path) === path
  const leftovers = candidates.filter((path) => !isInState(path))
  if (leftovers.length === 0) return false

  await turns.run(() => {
    // Check again, since the index may have changed during the wait. A wanted path without an item is a removal.
    const confirmed = leftovers.filter(mayBeLeftover)
    const removals = confirmed.map((path) => ({ wanted: { path, item: undefined, tag: undefined } }))
    return index.write(removals)
  })
  return true
}
