// Moves ignored files ("followers") along with a directory whose old path is in use again. For example, another machine
// renames `app` to `app-old` and creates a new `app`. On this disk the directory `app` stays and becomes the new one,
// so the ignored file `app/.env` has to be moved to `app-old/.env`.
//
// Each such move is tried only once, since a file that is found in `app` later may belong to the new directory.
import type { Abortable } from '../../../../base/abort.ts'
import { evictedBy } from '../../../../content/files/system/placeholders.ts'
import type { Wanted } from '../../../types.ts'
import type { Parents } from '../../apply/parents.ts'
import type { Placer } from '../../apply/placer.ts'
import { isInaccessible } from '../../fs/inspected.ts'
import type { Inspector } from '../../fs/inspector.ts'
import type { DiskParts } from '../../parts.ts'
import type { FoundFollowers } from './followers.ts'

interface ReusedPathsDeps extends DiskParts {
  placer: Pick<Placer, 'place'>
  parents: Pick<Parents, 'need'>
}

export class ReusedPaths {
  readonly #deps: ReusedPathsDeps
  /** Indexed directories for which another version has been queued. */
  readonly #dueDirectories = new Set<string>()
  /** True while the queue may have directories from before this process started. */
  #mustReadQueue: boolean

  constructor(deps: ReusedPathsDeps) {
    this.#deps = deps
    const queuedDirectoriesAndDeletions = deps.index.missing.others
    this.#mustReadQueue = queuedDirectoriesAndDeletions > 0

    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#markIfReplaced(change.wanted)
    })
  }

  /**
   * Moves the ignored files. Call it before queued directories are applied: that overwrites their old version tags, by
   * which their moves are found.
   */
  async follow(options: Abortable): Promise<void> {
    const { destinations, exclusions, inspector, parents, pendingFollowers, placer, turns } = this.#deps

    this.#readQueueOnce()
    if (this.#dueDirectories.size === 0) return

    // Find out which of the directories were moved, and where to.
    const newPaths = await destinations.locateReplaced([...this.#dueDirectories])
    // Reload the ignore rules, since one that names a directory may have been updated along with its move.
    if (newPaths.size > 0) await exclusions.read(options)
    const oldDirectories = await inspector.at([...newPaths.keys()])
    this.#dueDirectories.clear()

    const replacements = this.#queuedReplacements(oldDirectories)
    if (replacements.length === 0) return
    const moves = new Map(replacements.map(({ path }) => [path, newPaths.get(path)!]))

    // Take the lock, or a scan could share a follower before it is marked to stay ignored.
    const found = await turns.run(() => this.#findAndKeepIgnored(moves))
    if (found.entries.length === 0) return

    // Save the list of followers before anything is moved.
    await pendingFollowers.note(found).catch((error: unknown) => {
      // Try again in the next pass, which would otherwise apply the directories and leave no trace of their moves.
      for (const path of moves.keys()) this.#dueDirectories.add(path)
      throw error
    })

    // Record the directories' new versions before moving, so that the moves are never tried twice, even after a crash.
    // If two directories were swapped, a second attempt would move their files back.
    const recordVersion = (wanted: Wanted) => placer.place(wanted)
    const results = await Promise.allSettled(replacements.map(recordVersion))
    const areRecorded = results.every(({ status }) => status === 'fulfilled')
    if (!areRecorded) return

    const makeDirectory = (path: string) => parents.need(path)
    await pendingFollowers.move(found, makeDirectory)
  }

  /** The queued directories that will replace these ones. Skips a directory that is no longer the indexed one. */
  #queuedReplacements(directories: Awaited<ReturnType<Inspector['at']>>): Wanted[] {
    const replacements: Wanted[] = []
    for (const directory of directories) {
      const wanted = this.#deps.index.wanted(directory.path)
      if (isInaccessible(directory) || wanted?.item?.type !== 'folder') continue

      const { entry, diskStat } = directory
      const isAsIndexed = diskStat !== undefined && diskStat.fingerprint === entry?.stat.fingerprint
      if (isAsIndexed) replacements.push(wanted)
    }
    return replacements
  }

  #readQueueOnce(): void {
    if (!this.#mustReadQueue) return

    for (const wanted of this.#deps.index.queuedWrites()) this.#markIfReplaced(wanted)
    this.#mustReadQueue = false
  }

  #markIfReplaced({ path, item }: Wanted): void {
    if (item?.type === 'folder' && this.#deps.index.get(path)?.item.type === 'folder') this.#dueDirectories.add(path)
  }

  /** `moves` has the new path of each directory, by its old one. */
  async #findAndKeepIgnored(moves: ReadonlyMap<string, string>): Promise<FoundFollowers> {
    const { followers } = this.#deps

    const found = await followers.find(moves)
    // An iCloud stub stands for an indexed file, which stays at its path until the queue is applied.
    found.entries = found.entries.filter(({ path }) => !evictedBy(path))

    await followers.hold(found)
    return found
  }
}
