// Holds back remote changes below an indexed directory that has left its path, until the scanner has found out where it
// went. Written earlier, they would recreate the directory or land in its replacement, and could not follow the move.
import type { Abortable } from '../../../../base/abort.ts'
import { Breaks } from '../../../../base/breaks.ts'
import { chunksOf } from '../../../../base/parallel.ts'
import { withAncestors } from '../../../map/moved-directories.ts'
import type { Wanted } from '../../../types.ts'
import { statsAtOnce } from '../../fs/inspector.ts'
import { parentOf } from '../../index/file-index.ts'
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
  /** The monotonic time at which each directory was first missed. */
  #missedAtMs = new Map<string, number>()
  /**
   * The directories below which changes are held back. Only `check` changes this set: after the scanner has found a
   * move, the queue still has the old paths until it is updated, and `check` follows that update.
   */
  readonly #awaited = new Set<string>()

  constructor(deps: DepartedParentsDeps) {
    this.#deps = deps

    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#note(change.wanted)
      else if ('entry' in change) this.#noteScanned(change.entry.path)
      else if ('forget' in change) this.#noteScanned(change.forget)
    })
  }

  get isWaiting(): boolean {
    return this.#awaited.size > 0
  }

  blocks(path: string): boolean {
    return this.isWaiting && !withAncestors([path]).isDisjointFrom(this.#awaited)
  }

  /** Finds the directories to wait for. Call it in the turn of the `turns` lock that has updated the queue. */
  async check(options: Abortable): Promise<void> {
    const { index, clock, deletions, isScanned } = this.#deps

    const breaks = new Breaks(clock)
    // Before the first scan, the queue may have changes from before the start.
    const queuedBeforeStart = isScanned() ? [] : index.allWanted()
    for (const wanted of queuedBeforeStart) {
      this.#note(wanted)
      await breaks.due(options)
    }

    const departed = await this.#departedAmong(withAncestors([...this.#unchecked, ...this.#missedAtMs.keys()]))
    const nowMs = clock.monotonicMs()
    this.#missedAtMs = new Map(departed.map((path) => [path, this.#missedAtMs.get(path) ?? nowMs]))
    this.#unchecked.clear()

    // Wait for each departed directory, unless the scanner has already found it deleted or the wait is too long.
    this.#awaited.clear()
    for (const [path, atMs] of this.#missedAtMs) {
      const isOverdue = isScanned() && nowMs - atMs >= diskLimits.departedMs
      if (!deletions.delayed.has(path) && !isOverdue) this.#awaited.add(path)
    }
  }

  #note({ path, item }: Wanted): void {
    // A receive-only machine shares no moves.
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
      const entries = chunk
        .flatMap((path) => index.get(path) ?? [])
        .filter(({ stat, tag, isMount }) => stat.kind === 'folder' && tag !== undefined && !isMount)
      if (entries.length === 0) continue

      const stats = await files.statAll(entries.map(({ path }) => root.at(path)))
      for (const [at, entry] of entries.entries()) {
        const stat = stats[at]
        if (stat instanceof Error || stat?.isFingerprintWeak) continue
        if (stat?.fingerprint !== entry.stat.fingerprint) departed.push(entry.path)
      }
    }
    return departed
  }
}
