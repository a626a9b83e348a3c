// Finds the renamed directories among the renames that a scan has seen. On a disk without stable inodes, the scan
// reports only renamed files, so the renames of their directories are inferred from those.
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
}

/** Returns the old path of each renamed directory, by its new path. `renamed` has old index entries by new paths. */
export async function renamedDirectories(
  { files, index, root }: Deps,
  renamed: ReadonlyMap<string, { entry: IndexEntry }>,
): Promise<Map<string, string>> {
  const directories = new Map<string, string>()

  // If `a/x` has become `b/x`, then `a` may have been renamed to `b`.
  const candidates = new Map<string, string>()
  const considerParents = (from: string, to: string): void => {
    if (nameOf(to) === nameOf(from)) candidates.set(parentOf(to), parentOf(from))
  }

  for (const [path, { entry }] of renamed) {
    if (entry.item.type === 'folder') directories.set(path, entry.path)
    considerParents(entry.path, path)
  }

  // This loop also visits the candidates that it adds.
  for (const [to, from] of candidates) {
    const isTopDirectory = to === '' || from === ''
    if (isTopDirectory) continue

    const isKnown = directories.has(to) || index.get(to) !== undefined
    if (isKnown) continue

    const [statOfOldPath] = await files.statAll([root.at(from)])
    if (hasStayed(statOfOldPath)) continue

    directories.set(to, from)
    considerParents(from, to)
  }
  return directories
}

/** True if the old path still exists, unless the disk cannot tell the old directory from a new one of that name. */
function hasStayed(stat: FileStat | Error | undefined): boolean {
  if (!stat || stat instanceof Error) return false
  return !stat.isFingerprintWeak
}
