// Detects in a scan that one directory has replaced another, and finds the directory to which a new path was added. The
// map needs both to move additions with their directory (map/replaced-directories.ts).
import { isDiscarded } from '../../map/renames.ts'
import type { TaggedPath } from '../../types.ts'
import { type FileIndex, parentOf } from '../index/file-index.ts'
import type { Read } from './read-items.ts'
import { isSameObject, type Origin } from './renames.ts'

/**
 * The paths that had a directory and have another one now, because one of the two was moved, and the old paths of the
 * files that have left with such a directory.
 */
export function replacedAmong(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Set<string> {
  const changed = new Set<string>()
  for (const { path, entry, now } of read.values().map(({ inspected }) => inspected))
    if (entry?.item.type === 'folder' && now?.kind === 'folder' && entry.stat.fingerprint !== now.fingerprint)
      changed.add(path)
  if (changed.size === 0) return changed
  const replaced = changed.intersection(new Set(renamed.entries().flatMap(([to, { entry }]) => [to, entry.path])))
  const targets = new Map(renamed.entries().map(([to, { entry }]) => [entry.path, to]))
  for (const { path, entry, now } of read.values().map(({ inspected }) => inspected)) {
    if (!entry || (now ?? entry.stat).kind === 'folder' || !replaced.has(parentOf(path))) continue
    const to = targets.get(parentOf(path))
    if (to !== undefined && !isDiscarded(parentOf(path), to) && !(now && isSameObject(entry.stat, now)))
      replaced.add(path)
  }
  return replaced
}

/**
 * Returns a lookup of a new path's `Edit.within`. That is its nearest ancestor with a version tag, or undefined if the
 * search first meets an indexed directory that is among the changed paths in `read`.
 */
export function enclosingDirectories(
  index: FileIndex,
  read: readonly Read[],
): (path: string) => TaggedPath | undefined {
  const found = new Map<string, TaggedPath | undefined>([['', undefined]])
  for (const { inspected } of read) if (inspected.entry?.item.type === 'folder') found.set(inspected.path, undefined)
  const enclosing = (inner: string): TaggedPath | undefined => {
    const path = parentOf(inner)
    if (!found.has(path)) {
      const tag = index.get(path)?.tag
      found.set(path, tag === undefined ? enclosing(path) : { path, tag })
    }
    return found.get(path)
  }
  return enclosing
}
