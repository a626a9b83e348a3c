// Holds back remote changes below an indexed directory that has left its path, until the scanner has found out where it
// went. Written earlier, they would recreate the directory or land in its replacement, and could not follow the move.
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import type { Wanted } from '../../types.ts'
import { statsAtOnce } from '../fs/inspector.ts'
import { parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { DiskParts } from '../parts.ts'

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
  /** Only `check` changes this, because the queue is outdated from the scan of a move until the next check. */
  readonly #awaited = new Set<string>()

  constructor(deps: DepartedParentsDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#note(change.wanted)
      const path = 'entry' in change ? change.entry.path : 'forget' in change ? change.forget : undefined
      if (path !== undefined && this.#missedAtMs.delete(path)) deps.onFree()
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
    for (const wanted of isScanned() ? [] : index.allWanted()) {
      this.#note(wanted)
      await breaks.due(options)
    }
    const departed = await this.#departedAmong(withAncestors([...this.#unchecked, ...this.#missedAtMs.keys()]))
    const nowMs = clock.monotonicMs()
    this.#missedAtMs = new Map(departed.map((path) => [path, this.#missedAtMs.get(path) ?? nowMs]))
    this.#unchecked.clear()
    this.#awaited.clear()
    for (const [path, atMs] of this.#missedAtMs)
      if (!deletions.delayed.has(path) && (!isScanned() || nowMs - atMs < diskLimits.departedMs))
        this.#awaited.add(path)
  }

  #note({ path, item }: Wanted): void {
    // A receive-only machine shares no moves.
    if (this.#deps.mode === 'both') this.#unchecked.add(item?.type === 'folder' ? path : parentOf(path))
  }

  async #departedAmong(paths: Iterable<string>): Promise<string[]> {
    const { index, files, root } = this.#deps
    const departed: string[] = []
    for (const some of chunksOf(paths, statsAtOnce)) {
      const entries = some
        .flatMap((path) => index.get(path) ?? [])
        .filter(({ stat, tag, isMount }) => stat.kind === 'folder' && tag !== undefined && !isMount)
      const stats = entries.length > 0 ? await files.statAll(entries.map(({ path }) => root.at(path))) : []
      for (const [at, now] of stats.entries()) {
        if (now instanceof Error || now?.isFingerprintWeak) continue
        if (now?.fingerprint !== entries[at]!.stat.fingerprint) departed.push(entries[at]!.path)
      }
    }
    return departed
  }
}
