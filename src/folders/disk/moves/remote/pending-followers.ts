// When another machine moves a directory, its ignored entries on this disk "follow" it to the new path. This module
// records the entries that have not yet followed a directory whose old path another one has taken (reused-paths.ts).
// Once the directories have their new versions, nothing else shows where these entries belong.
//
// An entry is recorded as staying (`note`), then as due while it is moved (`move`), and is then dropped or stays.
// After a crash, an entry moves only if its inode proves that it has not moved yet, because a second exchange of two
// entries would undo the first. Otherwise it is reported.
import { useFallback } from '../../../../base/failures.ts'
import { withAncestors } from '../../../map/moved-directories.ts'
import type { Warning } from '../../../types.ts'
import { type Inspector, isInaccessible } from '../../fs/inspector.ts'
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
  /** The entries whose attempt to move has begun and not ended, by path. */
  readonly #inProgress = new Map<string, PendingFollower>()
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
    return this.#inProgress.size > 0
  }

  get hasStaying(): boolean {
    return this.#staying.size > 0
  }

  /** Records the entries as staying. Call it before their directories get their new versions. */
  note({ entries }: FoundFollowers): Promise<void> {
    return this.#save(entries, { isDue: false })
  }

  /** Moves the entries. All their directories must have their new versions, or the moves would be found once more. */
  async move(found: FoundFollowers, makeDirectory: MakeDirectory): Promise<void> {
    const { files, root, followers } = this.#deps
    await this.#save(found.entries, { isDue: true })

    const stayingPaths = new Set(await followers.move(found, makeDirectory))
    const staying = found.entries.filter(({ path }) => stayingPaths.has(path))
    const moved = found.entries.filter(({ path }) => !stayingPaths.has(path))

    // A power cut must not undo a move whose row is gone. A directory that the moves have emptied is missing by now.
    const directories = new Set(moved.flatMap(({ path, target }) => [parentOf(path), parentOf(target)]))
    for (const directory of directories) await files.sync(root.at(directory)).catch(useFallback)

    await this.#save(staying, { isDue: false })
    await this.#drop(moved)
  }

  /** Completes an interrupted `move`. Call it before any later move of a directory is applied. */
  async resume(makeDirectory: MakeDirectory): Promise<void> {
    const { inspector } = this.#deps
    const paths = [...this.#inProgress.keys()]

    const unmoved: FoundFollowers['entries'] = []
    const settled: PendingFollower[] = []
    const unproven: PendingFollower[] = []
    for (const inspected of await inspector.at(paths)) {
      const follower = this.#inProgress.get(inspected.path)!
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

  /** True if the entry is shared, gone or at its target, or if the entry that belongs at its path has arrived. */
  async #isSettled(follower: PendingFollower): Promise<boolean> {
    const { files, index, root } = this.#deps
    if (index.get(follower.path)?.tag !== undefined) return true

    const [atPath] = await files.statAll([root.at(follower.path)])
    if (!atPath) return true
    if (atPath instanceof Error || isSameEntry(follower, atPath)) return false

    const atTarget = await files.stat(root.at(follower.target)).catch(useFallback)
    if (isSameEntry(follower, atTarget)) return true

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

    if (follower.isDue) this.#inProgress.set(follower.path, follower)
    else this.#staying.set(follower.path, follower)
  }

  #forget(path: string): void {
    this.#inProgress.delete(path)
    this.#staying.delete(path)
  }
}
