// Recognizes deletions that are part of another change, and so are shared with it instead of being delayed.
import { ruleFileNames } from '../../ignore/patterns.ts'
import { pathIn } from '../fs/inspector.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import type { Origin } from '../moves/local/renames.ts'
import { settleLimits } from './deletion-pace.ts'
import type { Read } from './read-items.ts'

/**
 * Returns a predicate for deletions that are part of another change in this batch, or undefined if there can be none.
 * It matches the old paths of renames, and the contents of renamed or replaced directories. It also matches one deleted
 * file for each new file in the same directory, as when files are converted or encrypted. If those deletions were
 * delayed, the snapshot from before such a mass change would contain the new files.
 */
export function replacedBy(
  index: FileIndex,
  edited: readonly Read[],
  renamed: ReadonlyMap<string, Origin>,
): ((path: string) => boolean) | undefined {
  /** Paths whose deletion, with everything below them, belongs to a change in this batch. */
  const superseded = new Set(renamed.values().map(({ entry }) => entry.path))
  /** By directory, the number of new files that have not been matched with a deleted one yet. */
  const newFiles = new Map<string, number>()

  for (const { inspected, item } of edited) {
    const { path, entry } = inspected
    if (!item || item.type === 'folder') continue
    const directory = parentOf(path)

    // Git has moved loose refs (one file for each) into this file, so share their deletion with it. With both loose
    // and packed refs in the folder, potluck's repair of git repositories would see conflicts that do not exist.
    if (nameOf(path) === 'packed-refs') superseded.add(pathIn(directory, 'refs'))

    if (entry?.item.type === 'folder') superseded.add(path)
    else if (!entry && !renamed.has(path)) newFiles.set(directory, (newFiles.get(directory) ?? 0) + 1)
  }
  if (superseded.size === 0 && newFiles.size === 0) return undefined

  return (path) => {
    for (let ancestor = path; ancestor !== ''; ancestor = parentOf(ancestor)) {
      if (superseded.has(ancestor)) return true
    }

    // Each deleted file uses up one of the directory's new files.
    const unmatchedCount = newFiles.get(parentOf(path))
    if (!unmatchedCount) return false
    if (ruleFileNames.includes(path) || index.get(path)?.item.type === 'folder') return false

    newFiles.set(parentOf(path), unmatchedCount - 1)
    return true
  }
}

/**
 * True for a loose git ref whose repository's `packed-refs` was just written. `replacedBy` misses this case if
 * `packed-refs` was in an earlier batch.
 */
export function wasJustPacked(index: FileIndex, path: string, nowMs: number): boolean {
  // With the added slash, `refsAt` is the position of `refs/` in `path` itself.
  const refsAt = `/${path}`.lastIndexOf('/refs/')
  if (refsAt < 0) return false

  const packed = index.get(`${path.slice(0, refsAt)}packed-refs`)
  return packed !== undefined && Math.abs(nowMs - packed.stat.mtimeMs) <= settleLimits.pauseMostMs
}
