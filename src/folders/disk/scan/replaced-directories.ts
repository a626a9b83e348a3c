// Detects in a scan that one directory has replaced another, and finds the directory to which a new path was added. The
// map needs both to move additions with their directory (map/replaced-directories.ts).
import type { TaggedPath } from '../../types.ts'
import { type FileIndex, parentOf } from '../index/file-index.ts'
import type { Read } from './read-items.ts'
import type { Origin } from './renames.ts'

/** The paths that had a directory and have another one now, because one of the two was moved. */
export function replacedAmong(read: readonly Read[], renamed: ReadonlyMap<string, Origin>): Set<string> {
  const replaced = new Set<string>()
  for (const { path, entry, now } of read.values().map(({ inspected }) => inspected))
    if (entry?.item.type === 'folder' && now?.kind === 'folder' && entry.stat.fingerprint !== now.fingerprint)
      replaced.add(path)
  if (replaced.size === 0) return replaced
  return replaced.intersection(new Set(renamed.entries().flatMap(([to, { entry }]) => [to, entry.path])))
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
