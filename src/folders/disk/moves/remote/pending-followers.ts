// When another machine moves a directory, the ignored entries in it on this disk must move too. They are its
// *followers*. Suppose that `a` was moved to `b`, and another directory then took the path `a` (reused-paths.ts). Once
// the index has the new versions of both, nothing shows that the ignored `a/cache` belongs in `b`. So this module
// records each follower in the index beforehand. A recorded follower is in one of two states:
//
// - *Staying*: it is at its old path, and is reported as left behind. `note` records it so, and it returns to this
//   state if it cannot be moved.
// - *Due*: `move` has begun to move it. Its row is dropped once it has moved.
//
// After a crash, a due follower is moved only if its inode proves that it has not moved yet, because a second exchange
// of two entries would undo the first.
import { useFallback } from '../../../../base/failures.ts'
import { withAncestors } from '../../../map/moved-directories.ts'
import type { Warning } from '../../../types.ts'
import { isInaccessible } from '../../fs/inspected.ts'
import type { Inspector } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { UserFiles } from '../../fs/user-files.ts'
import { type FileIndex, parentOf } from '../../index/file-index.ts'
import type { PendingFollower } from '../../index/rows.ts'
import { diskLimits } from '../../limits.ts'
import { type DiskFollowers, type FoundFollowers, isSameEntry, type MakeDirectory } from './followers.ts'

interface PendingFollowersDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  followers: DiskFollowers
}

export class PendingFollowers {
  readonly #deps: PendingFollowersDeps
  /** The followers that are due, by path. */
  readonly #due = new Map<string, PendingFollower>()
  /** The entries that stay at their old paths and are reported as warnings, by path. */
  readonly #staying = new Map<string, PendingFollower>()

  constructor(deps: PendingFollowersDeps) {
    this.#deps = deps

    for (const follower of deps.index.followers()) this.#remember(follower)
  }

  get warnings(): Warning[] {
    const paths = this.#staying.keys().take(diskLimits.problemsShown)
    return Array.from(paths, (path) => ({ path, losses: ['left behind'] }))
  }

  /** True if a crash or an error has interrupted `move`. */
  get isInterrupted(): boolean {
    return this.#due.size > 0
  }

  get hasStaying(): boolean {
    return this.#staying.size > 0
  }

  /** Records the entries as staying. Call it before their directories get their new versions. */
  note({ entries }: FoundFollowers): Promise<void> {
    return this.#save(entries, { isDue: false })
  }

  /**
   * Moves the entries. Call it only after all their directories have their new versions in the index. Otherwise the
   * same directory moves would be detected again, and the entries moved twice.
   */
  async move(found: FoundFollowers, makeDirectory: MakeDirectory): Promise<void> {
    const { files, root, followers } = this.#deps
    await this.#save(found.entries, { isDue: true })

    const stayingPaths = new Set(await followers.move(found, makeDirectory))
    const staying = found.entries.filter(({ path }) => stayingPaths.has(path))
    const moved = found.entries.filter(({ path }) => !stayingPaths.has(path))

    // Make the moves durable before their rows are dropped. A directory that they have emptied is gone, so syncing it
    // may fail.
    const directories = new Set(moved.flatMap(({ path, target }) => [parentOf(path), parentOf(target)]))
    for (const directory of directories) await files.sync(root.at(directory)).catch(useFallback)

    await this.#save(staying, { isDue: false })
    await this.#drop(moved)
  }

  /** Completes an interrupted `move`. Call it before any later move of a directory is applied. */
  async resume(makeDirectory: MakeDirectory): Promise<void> {
    const { inspector } = this.#deps
    const paths = [...this.#due.keys()]

    const unmoved: FoundFollowers['entries'] = []
    const settled: PendingFollower[] = []
    const unproven: PendingFollower[] = []
    for (const inspected of await inspector.at(paths)) {
      const follower = this.#due.get(inspected.path)!
      const isUnmoved = !isInaccessible(inspected) && isSameEntry(follower, inspected.diskStat)

      if (isUnmoved) unmoved.push({ ...follower, kind: inspected.diskStat!.kind, isMount: inspected.isMount })
      else if (await this.#isSettled(follower)) settled.push(follower)
      else unproven.push(follower)
    }

    await this.#save(unproven, { isDue: false })
    await this.#drop(settled)

    const parents = withAncestors(paths.map(parentOf))
    parents.delete('')
    const deepestFirst = [...parents].sort().reverse()
    await this.move({ entries: unmoved, directories: deepestFirst, indexed: [] }, makeDirectory)
  }

  /** Ends the warnings that no longer apply. Checks only as many entries as are shown. */
  async dropSettled(): Promise<void> {
    const settled: PendingFollower[] = []
    let shownCount = 0

    for (const follower of this.#staying.values()) {
      if (await this.#isSettled(follower)) settled.push(follower)
      else shownCount++

      if (shownCount >= diskLimits.problemsShown) break
    }

    await this.#drop(settled)
  }

  /** True if there is nothing left to move or to report for this follower. */
  async #isSettled(follower: PendingFollower): Promise<boolean> {
    const { files, index, root } = this.#deps
    // Only a path that is in the folder's shared state has a tag.
    const isSharedNow = index.get(follower.path)?.tag !== undefined
    if (isSharedNow) return true

    const [atPath] = await files.statAll([root.at(follower.path)])
    if (!atPath) return true
    if (atPath instanceof Error || isSameEntry(follower, atPath)) return false

    // A different entry is at the old path. That is fine if the follower has reached its target.
    const atTarget = await files.stat(root.at(follower.target)).catch(useFallback)
    if (isSameEntry(follower, atTarget)) return true

    // It is also fine if that entry is another follower, which was meant to move to this path.
    return this.#staying.values().some((other) => other.target === follower.path && isSameEntry(other, atPath))
  }

  async #save(entries: readonly Omit<PendingFollower, 'isDue'>[], { isDue }: { isDue: boolean }): Promise<void> {
    if (entries.length === 0) return

    const rows = entries.map(({ path, target, identity }) => ({ path, target, identity, isDue }))
    await this.#deps.index.write(rows.map((follower) => ({ follower })))

    for (const follower of rows) this.#remember(follower)
  }

  async #drop(entries: readonly { path: string }[]): Promise<void> {
    const { index, root } = this.#deps
    if (entries.length === 0) return

    // On a disk that is not connected, every entry seems to have vanished.
    await root.require()
    await index.write(entries.map(({ path }) => ({ followed: path })))

    for (const { path } of entries) this.#forget(path)
  }

  #remember(follower: PendingFollower): void {
    this.#forget(follower.path)

    if (follower.isDue) this.#due.set(follower.path, follower)
    else this.#staying.set(follower.path, follower)
  }

  #forget(path: string): void {
    this.#due.delete(path)
    this.#staying.delete(path)
  }
}
