// Holds back remote changes below a *departed* directory: one that the index lists, but that is no longer at its path.
//
// For example, the user renames `a` to `b` while another machine adds `a/x`. Writing that file at once would create `a`
// again. So it waits in the queue of remote changes (each a `Wanted`) until the scanner has found the rename, and can
// then be written as `b/x`.
import type { Abortable } from '../../../../base/abort.ts'
import { Breaks } from '../../../../base/breaks.ts'
import { chunksOf } from '../../../../base/parallel.ts'
import { withAncestors } from '../../../map/moved-directories.ts'
import type { Wanted } from '../../../types.ts'
import { statsAtOnce } from '../../fs/inspector.ts'
import { type IndexEntry, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import type { DiskParts } from '../../parts.ts'

export interface DepartedParentsDeps extends DiskParts {
  /** False until the first scan after a start or a pause has ended. */
  isScanned: () => boolean
  /** Called when there may be more work. */
  onFree: () => void
}

export class DepartedParents {
  readonly #deps: DepartedParentsDeps
  /** The directories in which changes were queued since the last check. */
  readonly #unchecked = new Set<string>()
  /** The departed directories, each with the monotonic time at which a check first found it missing. */
  #missedAtMs = new Map<string, number>()
  /**
   * The departed directories below which changes are held back. Only `check` changes this set, because the queue has
   * the old paths until its next update, even if the scanner has already found the rename.
   */
  readonly #blocking = new Set<string>()

  constructor(deps: DepartedParentsDeps) {
    this.#deps = deps

    // `wanted` queues a remote change. `entry` and `forget` write and remove the index entry of a path.
    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#noteQueued(change.wanted)
      else if ('entry' in change) this.#noteScanned(change.entry.path)
      else if ('forget' in change) this.#noteScanned(change.forget)
    })
  }

  get isWaiting(): boolean {
    return this.#blocking.size > 0
  }

  blocks(path: string): boolean {
    return this.isWaiting && !withAncestors([path]).isDisjointFrom(this.#blocking)
  }

  /** Finds the directories to wait for. Call it after updating the queue, under the same lock as that update. */
  async check(options: Abortable): Promise<void> {
    const { index, clock, deletions, isScanned } = this.#deps

    const breaks = new Breaks(clock)
    // Before the first scan, the queue may have changes from before the start.
    const queuedBeforeStart = isScanned() ? [] : index.allWanted()
    for (const wanted of queuedBeforeStart) {
      this.#noteQueued(wanted)
      await breaks.due(options)
    }

    const departed = await this.#departedAmong(withAncestors([...this.#unchecked, ...this.#missedAtMs.keys()]))
    const nowMs = clock.monotonicMs()
    this.#missedAtMs = new Map(departed.map((path) => [path, this.#missedAtMs.get(path) ?? nowMs]))
    this.#unchecked.clear()

    // Wait for each departed directory, unless the scanner has already found it deleted or the wait is too long.
    this.#blocking.clear()
    for (const [path, atMs] of this.#missedAtMs) {
      const isKnownDeleted = deletions.delayed.has(path)
      const isOverdue = isScanned() && nowMs - atMs >= diskLimits.departedMs
      if (!isKnownDeleted && !isOverdue) this.#blocking.add(path)
    }
  }

  #noteQueued({ path, item }: Wanted): void {
    // Only a two-way folder both shares its own moves and applies remote changes.
    if (this.#deps.mode !== 'both') return

    const directory = item?.type === 'folder' ? path : parentOf(path)
    this.#unchecked.add(directory)
  }

  #noteScanned(path: string): void {
    const wasMissed = this.#missedAtMs.delete(path)
    if (wasMissed) this.#deps.onFree()
  }

  /** The indexed directories among the paths that are missing or replaced, judging by their fingerprints. */
  async #departedAmong(paths: Iterable<string>): Promise<string[]> {
    const { index, files, root } = this.#deps
    const departed: string[] = []

    for (const chunk of chunksOf(paths, statsAtOnce)) {
      const entries = chunk.flatMap((path) => index.get(path) ?? []).filter(isSharedDirectory)
      if (entries.length === 0) continue

      const stats = await files.statAll(entries.map(({ path }) => root.at(path)))
      for (const [at, entry] of entries.entries()) {
        const stat = stats[at]
        // Without a birth time, a directory's fingerprint is *weak*: it may change although the directory is the same.
        if (stat instanceof Error || stat?.isFingerprintWeak) continue
        if (stat?.fingerprint !== entry.stat.fingerprint) departed.push(entry.path)
      }
    }
    return departed
  }
}

/** True for a directory that is no mount point, and has a version in the shared state (its `tag`). */
function isSharedDirectory({ stat, tag, isMount }: IndexEntry): boolean {
  return stat.kind === 'folder' && tag !== undefined && !isMount
}
