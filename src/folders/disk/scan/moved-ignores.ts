// Keeps files ignored when a local move of their directory means that their ignore rule no longer matches them.
import type { Table } from '../../../core/ports.ts'
import type { Ignores } from '../../ignore/left-out.ts'
import { type MovedPath, MovedPaths } from '../../ignore/moved-paths.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
  moved: MovedPaths
  ignores: Ignores
}

/** The old entries of renamed paths, by their new paths. */
export type Renamed = ReadonlyMap<string, { entry: IndexEntry }>

/**
 * Loads the moved ignored paths. They are stored with `closedIndex`, to survive closing, moving or converting the
 * folder.
 */
export function openMovedPaths(table: Table, folderId: string): MovedPaths {
  const key = `disk/closed.${folderId}/moved-ignores`
  return new MovedPaths(table.get(key), (value) => table.write([{ put: key, value }]))
}

/** Adds the ignored paths of renamed directories to `moved`; true if it changed. Call it before sharing the renames. */
export async function keepIgnored(deps: Deps, renamed: Renamed): Promise<boolean> {
  const { files, root, index, moved, ignores } = deps
  if (!moved.mayApply || renamed.size === 0) return false
  const directories = await directoriesOf(deps, renamed)
  const [found, vacated] = [[] as MovedPath[], new Set<string>()]
  for (const [to, from] of directories) {
    const { names } = await files.list(root.at(to)).catch(() => ({ names: [] }))
    // Stop ignoring a path if the move has put a shared entry there in place of the ignored one.
    for (const name of names)
      if (moved.has(pathIn(to, name)) && index.get(pathIn(from, name))?.tag !== undefined) vacated.add(pathIn(to, name))
    const others = names.filter(
      (name) => !renamed.has(pathIn(to, name)) && index.get(pathIn(from, name))?.item.type !== 'file',
    )
    for (const [at, now] of (await files.statAll(others.map((name) => root.at(pathIn(to, name))))).entries()) {
      const [old, path] = [pathIn(from, others[at]!), pathIn(to, others[at]!)]
      const isFolder = !(now instanceof Error) && now?.kind === 'folder'
      if (moved.has(old) && !(await root.has(old))) vacated.add(old)
      const kept = moved.after(old, path, isFolder)
      if (kept) found.push(kept)
      // Search this subdirectory too. If it has only ignored files, the scan has left it out of `renamed`.
      else if (isFolder && !ignores(path, true)) directories.set(path, old)
    }
  }
  return await moved.update(found, ({ path }) => !vacated.has(path))
}

/** Maps renamed directories' new paths to their old ones. Without stable inodes, only their files reveal the move. */
async function directoriesOf({ files, index, root }: Deps, renamed: Renamed): Promise<Map<string, string>> {
  const [directories, parents] = [new Map<string, string>(), new Map<string, string>()]
  for (const [path, { entry }] of renamed) {
    if (entry.item.type === 'folder') directories.set(path, entry.path)
    if (nameOf(path) === nameOf(entry.path)) parents.set(parentOf(path), parentOf(entry.path))
  }
  for (const [to, from] of parents) {
    if (to === '' || from === '' || directories.has(to) || index.get(to)) continue
    const [now] = await files.statAll([root.at(from)])
    // A directory whose old path still exists has not moved. A weak fingerprint is the exception, since the directory
    // there may then be a new one.
    if (now && !(now instanceof Error) && !now.isFingerprintWeak) continue
    directories.set(to, from)
    if (nameOf(to) === nameOf(from)) parents.set(parentOf(to), parentOf(from))
  }
  return directories
}
