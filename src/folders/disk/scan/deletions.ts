// Delays the sharing of a mass deletion until it has *settled*, that is, until no more files vanish. Moving the whole
// folder to another disk looks like such a deletion: every file vanishes, and then the root directory. The missing root
// pauses the folder, so with the delay the other machines keep their files.
//
// `screen` passes deletions on until a burst of them begins a delay (`isSettling`). The delay ends with `share` at
// `settlesAtMs`, or with `takeBack` if the root has vanished.
//
// Delayed paths keep their index entries (their last known states), so a restart finds them again.

import type { Clock } from '../../../base/clock.ts'
import type { FolderState, Wanted } from '../../types.ts'
import { isInaccessible } from '../fs/inspected.ts'
import type { Inspector } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Origin } from '../moves/local/renames.ts'
import { deletionsToCount, isAddition, isFile, pathCountOf, plainDeletions } from './deletion-counts.ts'
import { DeletionPace, settleLimits } from './deletion-pace.ts'
import type { Read } from './reading.ts'
import { replacedBy } from './replacements.ts'
import { restoreDeleted } from './take-back.ts'

interface DeletionsDeps {
  index: FileIndex
  inspector: Inspector
  root: Root
  state: Pick<FolderState, 'edit'>
  clock: Clock
}

/** What accumulates from one reset to the next: deletions that are shared at once, and then at most one delay. */
interface Round {
  readonly id: number
  /** Decides when the delay begins and ends. */
  readonly pace: DeletionPace
  /** The latest series of deletions that were shared without a delay, kept for `takeBack`. */
  sharedEarly: IndexEntry[]
  /** Empty until a delay begins. */
  readonly delay: Delay
}

interface Delay {
  /** Deleted paths whose deletion is not shared yet. */
  readonly paths: Set<string>
  /** Ignored paths that the watcher has named. */
  readonly ignored: Set<string>
  /** The number of paths that were added to the folder meanwhile. */
  additions: number
}

function newRound(id: number): Round {
  const delay: Delay = { paths: new Set(), ignored: new Set(), additions: 0 }
  return { id, pace: new DeletionPace(), sharedEarly: [], delay }
}

export class Deletions {
  readonly #deps: DeletionsDeps
  #round = newRound(0)
  /** True while `share` runs, even if `takeBack` ends the round meanwhile. */
  #isReleasing = false

  constructor(deps: DeletionsDeps) {
    this.#deps = deps

    deps.index.onWrite((change) => {
      const { paths } = this.#round.delay
      if ('forget' in change) paths.delete(change.forget)
      else if ('entry' in change) paths.delete(change.entry.path)
    })
  }

  /** Increases with each reset, so that callers can detect the end of a delay. */
  get roundId(): number {
    return this.#round.id
  }

  get delayed(): ReadonlySet<string> {
    return this.#round.delay.paths
  }

  /** The monotonic time at which the delay ends; infinite if there is none. */
  get settlesAtMs(): number {
    return this.#round.pace.settlesAtMs
  }

  /** True from the start of a delay until its deletions are shared or taken back. */
  get isSettling(): boolean {
    return this.#round.pace.sinceMs !== undefined
  }

  /** Begins a delay, because a mass deletion may have begun. The returned function says whether the delay has ended. */
  expectMore(): () => boolean {
    const { id, pace } = this.#round
    pace.note({ paths: settleLimits.massPaths, isBurst: true }, this.#deps.clock.monotonicMs())

    return () => this.roundId !== id
  }

  /**
   * Extends the delay if ignored paths are being deleted. Only a path's first event counts, so that a temporary file
   * that keeps coming and going does not extend it again.
   */
  async noteIgnored(paths: readonly string[]): Promise<void> {
    const { root, clock } = this.#deps
    const { ignored } = this.#round.delay
    const latestNewPath = paths.findLast((path) => !ignored.has(path))

    if (ignored.size > diskLimits.originsKept) ignored.clear()
    for (const path of paths) ignored.add(path)

    const wasDeleted = latestNewPath !== undefined && !(await root.has(latestNewPath))
    if (wasDeleted) this.#round.pace.prolong(clock.monotonicMs())
  }

  /** True if a change from another machine must not be written to the disk until the delay has ended. */
  blocks({ path, item }: Wanted): boolean {
    const { index } = this.#deps
    const isRemoval = item === undefined

    // Do not write to a path that the user has just deleted.
    if (this.delayed.has(path)) return !isRemoval

    const isMassDeletion = this.delayed.size >= settleLimits.massPaths
    if (!isMassDeletion) return false

    // A rename arrives as a removal and a new file. While new files wait, the removal may belong to one of them.
    if (isRemoval) {
      const areNewFilesWaiting = index.missing.files > 0
      return areNewFilesWaiting
    }

    // Do not create anything: the user's `mv` or `rm -r` would fail to remove a directory that is not empty.
    const isNewPath = index.get(path)?.item.type !== item.type
    return isNewPath
  }

  /**
   * Returns the changes to share now, with the delayed deletions that they depend on. Call it under the `turns` lock.
   * A change without an `item` is a deletion. `areMoreMissing` checks whether further deletions are waiting for a scan.
   */
  async screen(
    edited: readonly Read[],
    renamed: ReadonlyMap<string, Origin>,
    areMoreMissing: () => Promise<boolean>,
  ): Promise<readonly Read[]> {
    const { index, inspector } = this.#deps
    if (this.#isReleasing) return edited
    if (this.delayed.size === 0 && edited.every(({ item }) => item)) return edited

    // A path is *replaced* if its deletion is part of another change, such as a rename. Such a deletion never waits.
    // `isReplaced` is undefined if these edits replace nothing.
    const isReplaced = replacedBy(index, edited, renamed)
    const deleted = plainDeletions(this.#deps, edited, isReplaced)

    // Once many paths have been added, deletions no longer extend the delay. A program that keeps adding files, such as
    // a recorder that deletes its oldest ones, is not moving the folder away.
    if (this.isSettling) this.#round.delay.additions += edited.filter(isAddition).length
    if (this.#round.delay.additions < settleLimits.massPaths) await this.#updatePace(deleted, areMoreMissing)

    // `#updatePace` may have begun a delay. If there is none, share everything now.
    const { sharedEarly, delay } = this.#round
    if (!this.isSettling) {
      if (sharedEarly.length < diskLimits.originsKept) sharedEarly.push(...deleted)
      return edited
    }

    const replacedPaths = isReplaced ? this.#delayedPathsReplacedBy(edited, isReplaced) : []
    const newlyDelayed = new Set(deleted.map(({ path }) => path))
    for (const path of newlyDelayed) delay.paths.add(path)

    // Share the delayed deletions that have turned out to be part of these edits, if their paths are still vacant.
    const released: Read[] = []
    for (const inspected of await inspector.at(replacedPaths)) {
      if (!isInaccessible(inspected) && !inspected.diskStat) released.push({ inspected, item: undefined, unsent: [] })
    }

    const undelayed = edited.filter(({ inspected }) => !newlyDelayed.has(inspected.path))
    return [...released, ...undelayed]
  }

  /** The delayed paths that these edits replace, except those that are among the edits themselves. */
  #delayedPathsReplacedBy(edited: readonly Read[], isReplaced: (path: string) => boolean): string[] {
    const editedPaths = new Set(edited.map(({ inspected }) => inspected.path))
    return [...this.delayed].filter((path) => !editedPaths.has(path) && isReplaced(path))
  }

  /** Ends the delay: passes the delayed paths to `check`, which scans and shares them. */
  async share(check: (paths: string[]) => Promise<void>): Promise<void> {
    this.#isReleasing = true
    try {
      await check([...this.delayed])
      this.#reset()
    } finally {
      this.#isReleasing = false
    }
  }

  /**
   * Keeps `takeBack` from restoring the files deleted so far, because the user has been told that their deletion is
   * shared. Does nothing during a delay.
   */
  confirm(): void {
    if (!this.isSettling) this.#reset()
  }

  /**
   * Restores in the shared state the files whose deletion was shared just before the root vanished. They are indexed
   * again, so they count as deleted if the directory returns without them. Call it under the `turns` lock.
   */
  takeBack(): Promise<void> {
    const { sharedEarly, pace } = this.#round
    const nowMs = this.#deps.clock.monotonicMs()
    this.#reset()

    return restoreDeleted(this.#deps, sharedEarly, { pace, nowMs })
  }

  /** Counts deletions, which may begin or extend a delay. */
  async #updatePace(deleted: readonly IndexEntry[], areMoreMissing: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#deps
    const { sinceMs } = this.#round.pace
    const countedDeletions = deletionsToCount(clock, deleted, { delayed: this.delayed, sinceMs })
    if (countedDeletions.length === 0) return

    const isBurst = sinceMs !== undefined || countedDeletions.filter(isFile).length > 1 || (await areMoreMissing())

    const round = this.#round
    const isNewSeries = !round.pace.continues(countedDeletions.length, clock.monotonicMs())
    if (isNewSeries) round.sharedEarly = []

    round.pace.note({ paths: pathCountOf(countedDeletions), isBurst }, clock.monotonicMs())
  }

  #reset(): void {
    this.#round = newRound(this.#round.id + 1)
  }
}
