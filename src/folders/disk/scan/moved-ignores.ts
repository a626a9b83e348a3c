// Keeps files ignored when their rule no longer matches them, because their directory was moved on this machine or the
// rule was updated ahead of a move.
import type { Table } from '../../../core/ports.ts'
import type { Ignores } from '../../ignore/left-out.ts'
import { type MovedPath, MovedPaths } from '../../ignore/moved-paths.ts'
import { type ListLocal, MovedRules } from '../../ignore/moved-rules.ts'
import { pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import type { Spellings } from '../unicode/spellings.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
  spellings: Spellings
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

/** Adds the paths whose rules were updated for a move to `moved`. Call it before new `rules` take effect. */
export async function keepAheadOfMoves(
  deps: Omit<Deps, 'ignores'> & { table: Table },
  { folderId, rules }: { folderId: string; rules: string },
): Promise<void> {
  const { files, index, root, table, moved } = deps
  const key = `disk/closed.${folderId}/last-rules`
  const before = Buffer.from(table.get(key) ?? []).toString()
  if (before === rules) return
  const list: ListLocal = async (directory) => {
    const names = await namesIn(deps, directory)
    const paths = names.map((name) => pathIn(directory, name)).filter((path) => index.get(path)?.item.type !== 'file')
    const stats = await files.statAll(paths.map((path) => root.at(path)))
    return stats.map((now, at) => ({ path: paths[at]!, isFolder: now instanceof Error || now?.kind === 'folder' }))
  }
  await moved.update(await new MovedRules(before, rules).find(moved.all, list))
  // The search finds nothing on a disk that was unmounted meanwhile, and must then be repeated.
  if (before !== '') await root.require()
  await table.write([{ put: key, value: Buffer.from(rules) }])
}

/** Adds the ignored paths of renamed directories to `moved`; true if it changed. Call it before sharing the renames. */
export async function keepIgnored(deps: Deps, renamed: Renamed): Promise<boolean> {
  const { files, root, index, moved, ignores } = deps
  if (!moved.mayApply || renamed.size === 0) return false
  const directories = await directoriesOf(deps, renamed)
  const [found, vacated] = [[] as MovedPath[], new Set<string>()]
  for (const [to, from] of directories) {
    const names = await namesIn(deps, to)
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

/** The names in a directory, as a scan spells them; none if it cannot be listed. */
async function namesIn({ files, root, spellings }: Omit<Deps, 'ignores'>, directory: string): Promise<string[]> {
  const { names } = await files.list(root.at(directory)).catch(() => ({ names: [] }))
  return names.map((name) => spellings.listed(directory, name))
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
