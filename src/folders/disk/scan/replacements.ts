// Recognizes deletions that are part of another change, and so are shared with it instead of being delayed.
import { ruleFileNames } from '../../ignore/patterns.ts'
import { pathIn } from '../fs/inspector.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import type { Origin } from '../moves/local/renames.ts'
import { settleLimits } from './deletion-pace.ts'
import type { Read } from './reading.ts'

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
  const causes = new DeletionCauses(index, renamed)
  for (const edit of edited) causes.note(edit)

  if (causes.isEmpty) return undefined
  return (path) => causes.claim(path)
}

/** The changes of one batch that can account for deletions. */
class DeletionCauses {
  readonly #index: FileIndex
  readonly #renamed: ReadonlyMap<string, Origin>
  /** Paths whose deletion, with everything below them, belongs to a change in this batch. */
  readonly #superseded: Set<string>
  /** By directory, the number of new files that have not been matched with a deleted one yet. */
  readonly #newFileCounts = new Map<string, number>()

  constructor(index: FileIndex, renamed: ReadonlyMap<string, Origin>) {
    this.#index = index
    this.#renamed = renamed
    this.#superseded = new Set(renamed.values().map(({ entry }) => entry.path))
  }

  get isEmpty(): boolean {
    return this.#superseded.size === 0 && this.#newFileCounts.size === 0
  }

  note({ inspected: { path, entry }, item }: Read): void {
    if (!item || item.type === 'folder') return
    const directory = parentOf(path)

    // Git has moved loose refs (one file for each) into this file, so share their deletion with it. With both loose
    // and packed refs in the folder, potluck's repair of git repositories would see conflicts that do not exist.
    if (nameOf(path) === 'packed-refs') this.#superseded.add(pathIn(directory, 'refs'))

    const replacesDirectory = entry?.item.type === 'folder'
    if (replacesDirectory) this.#superseded.add(path)

    const isNewFile = !entry && !this.#renamed.has(path)
    if (isNewFile) this.#newFileCounts.set(directory, (this.#newFileCounts.get(directory) ?? 0) + 1)
  }

  /** True if a change accounts for the deletion of a path. Each new file accounts for only one deleted file. */
  claim(path: string): boolean {
    for (let ancestor = path; ancestor !== ''; ancestor = parentOf(ancestor)) {
      if (this.#superseded.has(ancestor)) return true
    }

    const unmatchedCount = this.#newFileCounts.get(parentOf(path))
    if (!unmatchedCount) return false
    if (ruleFileNames.includes(path) || this.#index.get(path)?.item.type === 'folder') return false

    this.#newFileCounts.set(parentOf(path), unmatchedCount - 1)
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
