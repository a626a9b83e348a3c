// Walks the local directories of a folder to find the paths that keeper.ts must hold back.
import type { MovedPath } from './moved-paths.ts'
import type { LocalEntry, MovedRules } from './moved-rules.ts'

export interface ListableTree {
  /** Lists a directory. Empty if it is missing, and undefined if it is unreadable. */
  list(directory: string): Promise<LocalEntry[] | undefined>
  /** Throws if the listings may have been of a disk that was unmounted. */
  confirm?(): Promise<void>
}

/**
 * Calls `holdsFor` for each entry below `starts`, and collects the results. Does not enter directories that are held
 * back or ignored.
 */
export async function walkLocal(
  rules: MovedRules,
  starts: readonly string[],
  tree: ListableTree,
  holdsFor: (entry: LocalEntry) => Promise<MovedPath[]>,
): Promise<{ found: MovedPath[]; unreadable: string[] }> {
  const found: MovedPath[] = []
  const unreadable: string[] = []
  if (rules.isEmpty) return { found, unreadable }

  const directories = new Set(starts)
  // This loop also visits the directories that it adds.
  for (const directory of directories) {
    const entries = await tree.list(directory)
    if (!entries) unreadable.push(directory)

    for (const entry of entries ?? []) {
      const holds = await holdsFor(entry)
      found.push(...holds)
      if (entry.isFolder && holds.length === 0 && !rules.skips(entry.path)) directories.add(entry.path)
    }
  }
  await tree.confirm?.()

  return { found, unreadable }
}
