// Delays the sharing of a mass deletion until it has *settled*, that is, until no more files vanish. Moving the whole
// folder to another disk looks like such a deletion: every file vanishes, and then the root directory. The missing root
// pauses the folder, so with the delay the other machines keep their files.
//
// Delayed paths keep their index entries (their last known states), so a restart finds them again.

import type { Clock } from '../../../base/clock.ts'
import { ruleFileNames } from '../../ignore/patterns.ts'
import type { FolderState, Wanted } from '../../types.ts'
import { type Inspector, isInaccessible, statsAtOnce } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileIndex, IndexEntry } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Origin } from '../moves/local/renames.ts'
import { DeletionPace, settleLimits } from './deletion-pace.ts'
import type { Read } from './read-items.ts'
import { replacedBy, wasJustPacked } from './replacements.ts'

interface DeletionsDeps {
  index: FileIndex
  inspector: Inspector
  root: Root
  state: Pick<FolderState, 'edit'>
  clock: Clock
}

/**
 * - `immediate`: deletions are shared as they are found. A burst of them, or `expectMore`, leads to `delaying`.
 * - `delaying`: a mass deletion may be in progress, so deletions wait. At `settlesAtMs`, `share` leads to `releasing`.
 * - `releasing`: the delayed paths are scanned and shared. Success leads to `immediate`, failure back to `delaying`.
 *
 * `takeBack` abandons a delay without sharing it.
 */
type Phase = 'immediate' | 'delaying' | 'releasing'

/** What accumulates from one reset to the next: deletions that are shared at once, and then at most one delay. */
interface Round {
  readonly id: number
  /** Decides when the delay begins and ends. */
  readonly pace: DeletionPace
  /**
   * The latest series of deletions that were shared in the `immediate` phase, kept for `takeBack`. When the whole
   * folder is moved off a slow disk, its first files vanish too slowly to be recognized as a mass deletion.
   */
  sharedEarly: IndexEntry[]
  /** Empty until the `delaying` phase. */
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

  get #phase(): Phase {
    if (this.#isReleasing) return 'releasing'
    return this.isSettling ? 'delaying' : 'immediate'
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
    if (isRemoval) return index.missing.files > 0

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
    if (this.#phase === 'releasing') return edited
    if (this.delayed.size === 0 && edited.every(({ item }) => item)) return edited

    // A path is *replaced* if its deletion is part of another change, such as a rename. Such a deletion never waits.
    // `isReplaced` is undefined if these edits replace nothing.
    const isReplaced = replacedBy(index, edited, renamed)
    const deleted = this.#plainDeletions(edited, isReplaced)

    // Once many paths have been added, deletions no longer extend the delay. A program that keeps adding files, such as
    // a recorder that deletes its oldest ones, is not moving the folder away.
    if (this.#phase === 'delaying') this.#round.delay.additions += edited.filter(isAddition).length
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

  /** The entries of deleted paths, except those that are part of another change, such as a rename, and never wait. */
  #plainDeletions(edited: readonly Read[], isReplaced: ((path: string) => boolean) | undefined): IndexEntry[] {
    const { index, clock } = this.#deps
    const deleted: IndexEntry[] = []
    for (const { inspected, item } of edited) {
      const { path, entry } = inspected
      if (item || !entry) continue

      const isPartOfOtherChange = isReplaced?.(path) || wasJustPacked(index, path, clock.nowMs())
      if (!isPartOfOtherChange) deleted.push(entry)
    }
    return deleted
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
  async takeBack(): Promise<void> {
    const { index, root, state, clock } = this.#deps
    const { sharedEarly, pace } = this.#round
    const nowMs = clock.monotonicMs()
    this.#reset()

    const latestByPath = new Map(sharedEarly.map((entry) => [entry.path, entry]))
    const isStillDeleted = ({ path }: IndexEntry): boolean => !index.get(path) && !index.wanted(path)
    // An entry's `tag` identifies it in the shared state.
    const wasShared = ({ tag }: IndexEntry): boolean => tag !== undefined
    const entries = [...latestByPath.values()].filter((entry) => wasShared(entry) && isStillDeleted(entry))
    if (entries.length === 0) return

    // If no delay had begun, restore them only if the same program seems to have removed the root too. That is the case
    // if the remaining files vanished soon after the last deletion. A sample of the index is enough to count those.
    const remainingFiles = index.all().take(statsAtOnce).filter(isFile).toArray().length
    const wasDelaying = pace.sinceMs !== undefined
    const shouldRestore = wasDelaying || (pace.continues(remainingFiles, nowMs) && (await root.wasRemoved()))
    if (!shouldRestore) return

    const tags = await state.edit(entries.map(({ path, item }) => ({ path, before: undefined, now: item })))
    await index.write(entries.map((entry, at) => ({ entry: { ...entry, tag: tags[at] } })))
  }

  /** Counts deletions, which may begin or extend a delay. */
  async #updatePace(deleted: readonly IndexEntry[], areMoreMissing: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#deps
    const { sinceMs } = this.#round.pace
    const countedDeletions = this.#deletionsToCount(deleted)
    if (countedDeletions.length === 0) return

    const isBurst = sinceMs !== undefined || countedDeletions.filter(isFile).length > 1 || (await areMoreMissing())

    const round = this.#round
    const isNewSeries = !round.pace.continues(countedDeletions.length, clock.monotonicMs())
    if (isNewSeries) round.sharedEarly = []

    round.pace.note({ paths: pathCountOf(countedDeletions), isBurst }, clock.monotonicMs())
  }

  /**
   * Leaves out the deletions that are already delayed, and those of files that last changed during this delay. A
   * program that keeps making and deleting temporary files would otherwise prolong it.
   */
  #deletionsToCount(deleted: readonly IndexEntry[]): IndexEntry[] {
    const { clock } = this.#deps
    const { sinceMs } = this.#round.pace
    const delayedForMs = sinceMs === undefined ? 0 : clock.monotonicMs() - sinceMs

    return deleted.filter(({ path, stat }) => {
      if (this.delayed.has(path)) return false
      const changedMs = stat.changedMs || stat.mtimeMs
      return Math.abs(clock.nowMs() - changedMs) >= delayedForMs
    })
  }

  #reset(): void {
    this.#round = newRound(this.#round.id + 1)
  }
}

/**
 * The number of paths that these deletions count as. A deleted ignore file counts as a mass deletion, so that it is
 * delayed. Sharing its deletion would share the files that it ignored, which cannot be taken back.
 */
function pathCountOf(deleted: readonly IndexEntry[]): number {
  const hasIgnoreFile = deleted.some(({ path }) => ruleFileNames.includes(path))
  return hasIgnoreFile ? Math.max(settleLimits.massPaths, deleted.length) : deleted.length
}

const isFile = ({ item }: IndexEntry): boolean => item.type !== 'folder'
const isAddition = ({ inspected, item }: Read): boolean => item !== undefined && !inspected.entry
