// Finds the other paths whose history has the content of a purged file. They may be names that the file has had without
// a recorded rename, or unrelated files, so a purge only reports them. Nothing here changes the map.
import { isWithin } from '../bucket/past.ts'
import { contentKey } from './entries.ts'
import type { Nodes } from './nodes.ts'
import { searchRows } from './paths.ts'
import type { Directory, Entry, Summary } from './types.ts'

/** The sorted paths outside `names` that have a version with the content of one of `entries`. Empty files are ignored. */
export async function pathsWithSameContent(
  nodes: Nodes,
  top: Directory | undefined,
  names: readonly string[],
  entries: readonly Entry[],
): Promise<string[]> {
  const files = entries.filter(({ item }) => item.type === 'file' && item.sizeBytes > 0)
  const contents = new Set(files.map(({ item }) => contentKey(item)))
  if (contents.size === 0) return []

  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined
  const paths = new Set<string>()
  for await (const [path, { past }] of searchRows(nodes, top, hasVersions, names.join('/'))) {
    if (!isWithin(names, path) && past.some(({ item }) => contents.has(contentKey(item)))) paths.add(path)
  }
  return [...paths].sort()
}
