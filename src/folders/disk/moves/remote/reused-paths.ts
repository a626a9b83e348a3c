// Moves ignored files along with a directory that another machine has moved, in the case that another directory has
// taken its path. The local directory stays at its path and then stands for the replacement. Each move is therefore
// tried only once: files found there later may belong to the replacement.
//
// The steps are: find the ignored files ("followers"), keep them ignored and record them, give the directories their
// new versions in the index, and only then move the files.
import type { Abortable } from '../../../../base/abort.ts'
import { evictedBy } from '../../../../content/files/system/placeholders.ts'
import type { Wanted } from '../../../types.ts'
import type { Parents } from '../../apply/parents.ts'
import type { Placer } from '../../apply/placer.ts'
import { type Inspector, isInaccessible } from '../../fs/inspector.ts'
import type { DiskParts } from '../../parts.ts'
import type { FoundFollowers } from './followers.ts'

interface ReusedPathsDeps extends DiskParts {
  placer: Pick<Placer, 'place'>
  parents: Pick<Parents, 'need'>
}

export class ReusedPaths {
  readonly #deps: ReusedPathsDeps
  /** Indexed directories for which another version has been queued. */
  readonly #due = new Set<string>()
  /** False until the changes that were queued before the start have been noted. */
  #hasReadQueue: boolean

  constructor(deps: ReusedPathsDeps) {
    this.#deps = deps
    this.#hasReadQueue = deps.index.missing.others === 0

    deps.index.onWrite((change) => {
      if ('wanted' in change) this.#note(change.wanted)
    })
  }

  /**
   * Moves the ignored files. Call it before queued directories are applied: that overwrites their old version tags, by
   * which their moves are found.
   */
  async follow(options: Abortable): Promise<void> {
    const { index, destinations, exclusions, inspector, parents, pendingFollowers, placer, turns } = this.#deps

    if (!this.#hasReadQueue) for (const wanted of index.queuedWrites()) this.#note(wanted)
    this.#hasReadQueue = true
    if (this.#due.size === 0) return

    const targets = await destinations.locateReplaced([...this.#due])
    // Reload the ignore rules, since one that names a directory may have been updated along with its move.
    if (targets.size > 0) await exclusions.read(options)
    const directories = await inspector.at([...targets.keys()])
    this.#due.clear()

    const replacements = this.#queuedReplacements(directories)
    const targetBySource = new Map(replacements.map(({ path }) => [path, targets.get(path)!]))
    if (targetBySource.size === 0) return

    // The lock keeps a scan from sharing an entry before it is held.
    const found = await turns.run(() => this.#findAndHold(targetBySource))
    if (found.entries.length === 0) return

    await pendingFollowers.note(found).catch((error: unknown) => {
      // Try again in the next pass, which would otherwise apply the directories and leave no trace of their moves.
      for (const path of targetBySource.keys()) this.#due.add(path)
      throw error
    })

    // Record the directories' new versions before moving, so that the moves are never tried twice, even after a crash.
    // If two directories were swapped, a second attempt would move their files back.
    const results = await Promise.allSettled(replacements.map((wanted) => placer.place(wanted)))
    const areRecorded = results.every(({ status }) => status === 'fulfilled')

    if (areRecorded) await pendingFollowers.move(found, (path) => parents.need(path))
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

  #note({ path, item }: Wanted): void {
    if (item?.type === 'folder' && this.#deps.index.get(path)?.item.type === 'folder') this.#due.add(path)
  }

  async #findAndHold(targetBySource: ReadonlyMap<string, string>): Promise<FoundFollowers> {
    const { followers } = this.#deps

    const found = await followers.find(targetBySource)
    // An iCloud stub stands for an indexed file, which stays at its path until the queue is applied.
    found.entries = found.entries.filter(({ path }) => !evictedBy(path))

    await followers.hold(found)
    return found
  }
}
