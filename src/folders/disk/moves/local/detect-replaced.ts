// Suppose that one machine runs `mv a old; mkdir a` while another adds the file `a/new`. That file belongs in `old`,
// although `a` still exists. To put it there, map/stranded-additions.ts needs two facts from the scans, which this file
// finds: that `a` is now a different directory (`replacedAmong`), and to which version of `a` the file was added
// (`enclosingDirectories`).
import { isDiscarded } from '../../../map/discarded-paths.ts'
import type { TaggedPath } from '../../../types.ts'
import { type FileIndex, parentOf } from '../../index/file-index.ts'
import type { Read } from '../../scan/reading.ts'
import { isSameObject, type Origin } from './renames.ts'

/**
 * Returns the paths at which one directory has replaced another through a move, and the old paths of the files that
 * have left with the replaced one. `renamed` has the origins of renamed paths, by their new paths.
 *
 * For example, after `mv a old; mkdir a`, the result has `a`, and `a/x` for a file that is now at `old/x`.
 */
export function replacedAmong(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Set<string> {
  const changedDirectories = pathsWithOtherDirectory(read)
  if (changedDirectories.size === 0) return changedDirectories

  const newPathByOld = new Map<string, string>()
  const movedFromOrTo = new Set<string>()
  for (const [newPath, { entry }] of renamed) {
    newPathByOld.set(entry.path, newPath)
    movedFromOrTo.add(newPath).add(entry.path)
  }

  // Begin with the directories that have changed through a move, and add the files that have left with them.
  const replaced = changedDirectories.intersection(movedFromOrTo)
  for (const { inspected } of read) {
    const directory = parentOf(inspected.path)
    if (!replaced.has(directory)) continue
    if (hasLeftWithParent(inspected, newPathByOld.get(directory))) replaced.add(inspected.path)
  }

  return replaced
}

/** The paths that are indexed as one directory, and have a different directory on disk. */
function pathsWithOtherDirectory(read: readonly Read[]): Set<string> {
  const paths = new Set<string>()
  for (const { inspected } of read) {
    const { path, entry, diskStat } = inspected
    const staysDirectory = entry?.item.type === 'folder' && diskStat?.kind === 'folder'
    if (staysDirectory && entry.stat.fingerprint !== diskStat.fingerprint) paths.add(path)
  }
  return paths
}

/** True if an indexed file has left its path, and its directory was moved to `newParent`. */
function hasLeftWithParent({ path, entry, diskStat }: Read['inspected'], newParent: string | undefined): boolean {
  if (!entry || newParent === undefined) return false

  const lastKnownStat = diskStat ?? entry.stat
  if (lastKnownStat.kind === 'folder') return false

  // A move into the trash or to a backup name does not count.
  if (isDiscarded(parentOf(path), newParent)) return false

  const isStillThere = diskStat !== undefined && isSameObject(entry.stat, diskStat)
  return !isStillThere
}

/**
 * Returns a function that finds the directory to which a new path was added: its nearest ancestor that has a version
 * tag in the index. The result is undefined if the search first reaches the root, or a directory that has itself
 * changed in this scan (`read`), whose indexed tag may be outdated.
 */
export function enclosingDirectories(
  index: FileIndex,
  read: readonly Read[],
): (path: string) => TaggedPath | undefined {
  const changedDirectories = new Set<string>()
  for (const { inspected } of read) {
    if (inspected.entry?.item.type === 'folder') changedDirectories.add(inspected.path)
  }

  const cache = new Map<string, TaggedPath | undefined>()
  const enclosing = (inner: string): TaggedPath | undefined => {
    const path = parentOf(inner)
    if (path === '' || changedDirectories.has(path)) return undefined
    if (cache.has(path)) return cache.get(path)

    const tag = index.get(path)?.tag
    const directory = tag === undefined ? enclosing(path) : { path, tag }
    cache.set(path, directory)
    return directory
  }
  return enclosing
}
