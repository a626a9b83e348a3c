// Delays a mass deletion until it has settled. A move of the whole folder to another disk deletes every file and then the root, which
// pauses the folder before the deletion is shared. Delayed paths keep their index entries, so a restart finds them again.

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

export class Deletions {
  /** Increases with each reset, so that callers can detect the end of a delay. */
  runs = 0
  readonly #deps: DeletionsDeps
  #pace = new DeletionPace()
  readonly #delayed = new Set<string>()
  /** Ignored paths that the watcher has named during the current delay. */
  readonly #ignored = new Set<string>()
  /** The number of paths added during the current delay. */
  #additions = 0
  #isSharing = false
  /**
   * The latest series of deletions that were shared without delay, kept for `takeBack`. When the whole folder is moved
   * off a slow disk, its first files vanish too slowly to be recognized as a mass deletion.
   */
  #early: IndexEntry[] = []

  constructor(deps: DeletionsDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('forget' in change) this.#delayed.delete(change.forget)
      else if ('entry' in change) this.#delayed.delete(change.entry.path)
    })
  }

  get delayed(): ReadonlySet<string> {
    return this.#delayed
  }

  /** The monotonic time at which the delay ends; infinite if there is none. */
  get settlesAtMs(): number {
    return this.#pace.settlesAtMs
  }

  get isSettling(): boolean {
    return this.#pace.sinceMs !== undefined
  }

  /** Begins a delay, because a mass deletion may have begun. The returned function says whether the delay has ended. */
  expectMore(): () => boolean {
    const { runs } = this
    this.#pace.note({ paths: settleLimits.massPaths, isBurst: true }, this.#deps.clock.monotonicMs())
    return () => this.runs !== runs
  }

  /**
   * Extends the delay if ignored paths are being deleted. Only a path's first event counts, so that a temporary file
   * that keeps coming and going does not extend it again.
   */
  async noteIgnored(paths: readonly string[]): Promise<void> {
    const { root, clock } = this.#deps
    const latest = paths.findLast((path) => !this.#ignored.has(path))
    if (this.#ignored.size > diskLimits.originsKept) this.#ignored.clear()
    for (const path of paths) this.#ignored.add(path)
    if (latest !== undefined && !(await root.has(latest))) this.#pace.prolong(clock.monotonicMs())
  }

  /**
   * True if a remote change must wait for the delay to end. A write to a delayed path always waits. During a mass
   * deletion, so does any new path, which would keep `mv` and `rm` from removing its directory. Removals then wait
   * while files are queued, since a removal may be the other half of a waiting file's rename.
   */
  blocks({ path, item }: Wanted): boolean {
    const { index } = this.#deps
    if (this.#delayed.has(path)) return item !== undefined
    if (this.#delayed.size < settleLimits.massPaths) return false
    return item ? index.get(path)?.item.type !== item.type : index.missing.files > 0
  }

  /**
   * Returns the changes to share now, with the delayed deletions that they depend on. Call it under the `turns` lock.
   */
  async screen(
    edited: readonly Read[],
    renamed: ReadonlyMap<string, Origin>,
    areMoreMissing: () => Promise<boolean>,
  ): Promise<readonly Read[]> {
    if (this.#isSharing || (this.#delayed.size === 0 && edited.every(({ item }) => item))) return edited
    const { index, clock } = this.#deps
    const isReplaced = replacedBy(index, edited, renamed)
    const deleted = edited.flatMap(({ inspected: { path, entry }, item }) =>
      item || !entry || isReplaced?.(path) || wasJustPacked(index, path, clock.nowMs()) ? [] : [entry],
    )
    // Once many paths have been added, deletions no longer extend the delay. A program that keeps adding files, such as
    // a recorder that deletes its oldest ones, is not moving the folder away.
    if (this.isSettling) this.#additions += edited.filter(({ inspected, item }) => item && !inspected.entry).length
    if (this.#additions < settleLimits.massPaths) await this.#note(deleted, areMoreMissing)
    if (!this.isSettling) {
      if (this.#early.length < diskLimits.originsKept) this.#early.push(...deleted)
      return edited
    }
    const waiting = new Set(deleted.map(pathOf))
    const paths = new Set(edited.map(({ inspected }) => inspected.path))
    const needed = isReplaced ? [...this.#delayed].filter((path) => !paths.has(path) && isReplaced(path)) : []
    for (const path of waiting) this.#delayed.add(path)
    const earlier = (await this.#deps.inspector.at(needed)).flatMap((inspected) =>
      isInaccessible(inspected) || inspected.now ? [] : [{ inspected, item: undefined, unsent: [] }],
    )
    return [...earlier, ...edited.filter(({ inspected }) => !waiting.has(inspected.path))]
  }

  /** Ends the delay: passes the delayed paths to `check`, which scans and shares them. */
  async share(check: (paths: string[]) => Promise<void>): Promise<void> {
    this.#isSharing = true
    try {
      await check([...this.#delayed])
      this.#reset()
    } finally {
      this.#isSharing = false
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
    const early = this.#early
    const pace = this.#pace
    const nowMs = clock.monotonicMs()
    this.#reset()
    const entries = [...new Map(early.map((entry) => [entry.path, entry])).values()].filter(
      ({ path, tag }) => tag !== undefined && !index.get(path) && !index.wanted(path),
    )
    if (entries.length === 0) return
    const lastFiles = index.all().take(statsAtOnce).filter(isFile).toArray().length
    if (pace.sinceMs === undefined && !(pace.continues(lastFiles, nowMs) && (await root.wasRemoved()))) return
    const tags = await state.edit(entries.map(({ path, item }) => ({ path, before: undefined, now: item })))
    await index.write(entries.map((entry, at) => ({ entry: { ...entry, tag: tags[at] } })))
  }

  async #note(deleted: readonly IndexEntry[], areMoreMissing: () => Promise<boolean>): Promise<void> {
    const { clock } = this.#deps
    const { sinceMs } = this.#pace
    const runMs = sinceMs === undefined ? 0 : clock.monotonicMs() - sinceMs
    // Skip files that last changed during this delay, so that a program that keeps making and deleting temporary files
    // does not prolong it.
    const found = deleted.filter(
      ({ path, stat }) =>
        !this.#delayed.has(path) && Math.abs(clock.nowMs() - (stat.changedMs || stat.mtimeMs)) >= runMs,
    )
    if (found.length === 0) return
    const isBurst = sinceMs !== undefined || found.filter(isFile).length > 1 || (await areMoreMissing())
    if (!this.#pace.continues(found.length, clock.monotonicMs())) this.#early = []
    // Count a deleted ignore file as a mass deletion, so that it is delayed. Sharing its deletion would share the files
    // that it ignored, which cannot be taken back.
    const least = found.some(({ path }) => ruleFileNames.includes(path)) ? settleLimits.massPaths : 0
    this.#pace.note({ paths: Math.max(least, found.length), isBurst }, clock.monotonicMs())
  }

  #reset(): void {
    this.runs++
    this.#pace = new DeletionPace()
    this.#delayed.clear()
    this.#additions = 0
    this.#ignored.clear()
    this.#early = []
  }
}

const pathOf = ({ path }: IndexEntry): string => path
const isFile = ({ item }: IndexEntry): boolean => item.type !== 'folder'
