// Suppose that one machine runs `mv a old; mkdir a` while another adds the file `a/new`. That file belongs in `old`,
// although `a` still exists. To put it there, map/stranded-additions.ts needs two facts from the scans, which this file
// finds: that `a` is now a different directory (`replacedAmong`), and to which version of `a` the file was added
// (`enclosingDirectories`).
import { isDiscarded } from '../../../map/renames.ts'
import type { TaggedPath } from '../../../types.ts'
import { type FileIndex, parentOf } from '../../index/file-index.ts'
import type { Read } from '../../scan/read-items.ts'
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

  // Begin with the directories that have changed through a move, from or to their path.
  const renamedPaths = new Set(renamed.entries().flatMap(([to, { entry }]) => [to, entry.path]))
  const replaced = changedDirectories.intersection(renamedPaths)

  // Add the files that have left with them.
  const newPathByOld = new Map(renamed.entries().map(([to, { entry }]) => [entry.path, to]))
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

/** True if an indexed file has left its path, and its directory was moved to `newParent` without being discarded. */
function hasLeftWithParent({ path, entry, diskStat }: Read['inspected'], newParent: string | undefined): boolean {
  if (!entry || newParent === undefined) return false

  // Judge by what is at the path now, or by what was there if it is empty.
  const isDirectory = (diskStat ?? entry.stat).kind === 'folder'
  if (isDirectory || isDiscarded(parentOf(path), newParent)) return false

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
  // A cache. The root and the changed directories are entered beforehand, so that the search stops at them.
  const enclosingByDirectory = new Map<string, TaggedPath | undefined>([['', undefined]])
  for (const { inspected } of read)
    if (inspected.entry?.item.type === 'folder') enclosingByDirectory.set(inspected.path, undefined)

  const enclosing = (inner: string): TaggedPath | undefined => {
    const path = parentOf(inner)
    if (enclosingByDirectory.has(path)) return enclosingByDirectory.get(path)

    const tag = index.get(path)?.tag
    const directory = tag === undefined ? enclosing(path) : { path, tag }
    enclosingByDirectory.set(path, directory)
    return directory
  }
  return enclosing
}
