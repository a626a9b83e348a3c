// Decides which of a scan's deletions count towards a mass deletion. deletions.ts delays those, and deletion-pace.ts
// decides for how long.
import type { Clock } from '../../../base/clock.ts'
import { isRuleFile } from '../../ignore/patterns.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { settleLimits } from './deletion-pace.ts'
import type { Read } from './reading.ts'
import { wasJustPacked } from './replacements.ts'

/** The entries of deleted paths, except those that are part of another change, such as a rename, and never wait. */
export function plainDeletions(
  { index, clock }: { index: FileIndex; clock: Clock },
  edited: readonly Read[],
  isReplaced: ((path: string) => boolean) | undefined,
): IndexEntry[] {
  const deleted: IndexEntry[] = []
  for (const { inspected, item } of edited) {
    const { path, entry } = inspected
    if (item || !entry) continue

    const isPartOfOtherChange = isReplaced?.(path) || wasJustPacked(index, path, clock.nowMs())
    if (!isPartOfOtherChange) deleted.push(entry)
  }
  return deleted
}

/**
 * Leaves out the deletions that are already delayed, and those of files that last changed during this delay. A
 * program that keeps making and deleting temporary files would otherwise prolong it.
 */
export function deletionsToCount(
  clock: Clock,
  deleted: readonly IndexEntry[],
  { delayed, sinceMs }: { delayed: ReadonlySet<string>; sinceMs: number | undefined },
): IndexEntry[] {
  const delayedForMs = sinceMs === undefined ? 0 : clock.monotonicMs() - sinceMs

  return deleted.filter(({ path, stat }) => {
    if (delayed.has(path)) return false

    const changedAtMs = stat.changedMs || stat.mtimeMs
    const ageMs = Math.abs(clock.nowMs() - changedAtMs)
    return ageMs >= delayedForMs
  })
}

/**
 * The number of paths that these deletions count as. A deleted ignore file counts as a mass deletion, so that it is
 * delayed. Sharing its deletion would share the files that it ignored, which cannot be taken back.
 */
export function pathCountOf(deleted: readonly IndexEntry[]): number {
  const hasIgnoreFile = deleted.some(({ path }) => isRuleFile(path))
  return hasIgnoreFile ? Math.max(settleLimits.massPaths, deleted.length) : deleted.length
}

export const isFile = ({ item }: IndexEntry): boolean => item.type !== 'folder'
export const isAddition = ({ inspected, item }: Read): boolean => item !== undefined && !inspected.entry
