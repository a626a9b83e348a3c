// Gets the stat and index entry (the last known state) of paths, and checks their ancestors: a symbolic link would lead
// out of the folder, and the state of anything below an unmounted mount point is unknown.

import { chunksOf } from '../../../base/parallel.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { noJournals, withJournal } from '../sqlite/databases.ts'
import { hasDatabaseSize } from '../sqlite/journals.ts'
import { markEvicted, pathsWhere } from './evicted.ts'
import { type Inaccessible, type Inspected, type InspectorDeps, isInaccessible } from './inspected.ts'
import { type CheckerContext, type DirectoryCheck, isRealDirectory, PathChecker } from './path-checker.ts'
import type { UserFiles } from './user-files.ts'

/** The batch size for `statAll`. */
export const statsAtOnce = 1_000

export class Inspector {
  readonly #deps: InspectorDeps
  /** The deep directories that have passed their check since `sinceMs`. Calls share them for `deepCheckedMs`. */
  #deepChecks: { sinceMs: number; checked: CheckerContext['deepChecks'] } = {
    sinceMs: Number.NEGATIVE_INFINITY,
    checked: new Map(),
  }

  constructor(deps: InspectorDeps) {
    this.#deps = deps
  }

  /**
   * Inspects paths, in order. `earlier`: results whose index entries are still valid, for reuse. Throws FOLDER_PAUSED.
   */
  async at(paths: readonly string[], earlier?: ReadonlyMap<string, Inspected>): Promise<(Inspected | Inaccessible)[]> {
    const { files, root } = this.#deps
    const checker = new PathChecker(this.#deps, await this.#newContext(), earlier)

    const results: (Inspected | Inaccessible)[] = []
    for (const group of chunksOf(paths, statsAtOnce)) {
      await checker.prefetchDeep(new Set(group.map(parentOf)))
      const parents = await Promise.all(group.map((path) => checker.checkDirectory(parentOf(path))))

      const stats = parents.some(isRealDirectory) ? await files.statAll(group.map((path) => root.at(path))) : []
      for (const [at, path] of group.entries()) results.push(await checker.inspect(path, parents[at]!, stats[at]))
    }

    await markEvicted(this.#deps, results, statsAtOnce)
    await this.#confirmMissing(results, earlier)
    await this.#addJournals(results)
    return results
  }

  /** Sets `journals` for each file that may be a database, and includes them in its stat. */
  async #addJournals(results: readonly (Inspected | Inaccessible)[]): Promise<void> {
    const { databases } = this.#deps
    const possibleDatabases = results.filter(
      (each): each is Inspected =>
        !isInaccessible(each) && each.diskStat?.kind === 'file' && hasDatabaseSize(each.diskStat),
    )

    const journals = await databases.journalsOf(possibleDatabases.map(({ path }) => path))
    for (const inspected of possibleDatabases) {
      inspected.journals = journals.get(inspected.path) ?? noJournals
      inspected.diskStat = withJournal(inspected.diskStat!, inspected.journals)
    }
  }

  async #newContext(): Promise<CheckerContext> {
    const { files, clock } = this.#deps
    if (clock.monotonicMs() - this.#deepChecks.sinceMs > diskLimits.deepCheckedMs)
      this.#deepChecks = { sinceMs: clock.monotonicMs(), checked: new Map() }

    return { deepChecks: this.#deepChecks.checked, mounts: await files.mountPoints() }
  }

  /**
   * Inspects the missing indexed paths again, ancestors first. Their disk may have been unmounted since the first check
   * of the ancestors, and may even be back by now. Replaces their elements in `results`.
   */
  async #confirmMissing(
    results: (Inspected | Inaccessible)[],
    earlier?: ReadonlyMap<string, Inspected>,
  ): Promise<void> {
    const { files, root } = this.#deps
    const missing = pathsWhere(results, ({ entry, diskStat }) => entry !== undefined && !diskStat)
    if (missing.length === 0) return

    const checker = new PathChecker(this.#deps, await this.#newContext(), earlier)
    for (const batch of chunksOf(missing, statsAtOnce)) {
      // Check the parents again.
      const reachable: { position: number; path: string; parent: DirectoryCheck }[] = []
      for (const { position, path } of batch) {
        const parent = await checker.checkDirectory(parentOf(path))
        if ('why' in parent) results[position] = parent
        else if (parent.stat) reachable.push({ position, path, parent })
      }
      if (reachable.length === 0) continue

      // Where the parent exists, look for the path again.
      const stats = await files.statAll(reachable.map(({ path }) => root.at(path)))
      for (const [at, { position, path, parent }] of reachable.entries()) {
        if (stats[at]) results[position] = await checker.inspect(path, parent, stats[at])
      }
    }
  }

  /** The names in a directory in the Unicode forms that the index uses. */
  async list(folder: string): ReturnType<UserFiles['list']> {
    const { files, root, spellings } = this.#deps
    const listed = await files.list(root.at(folder))
    if (!spellings.foldsIn(folder)) return listed

    const all = new Set(listed.names)
    // Keep a name as listed if its other form is listed too. A disk whose Unicode tables are older than ours can have
    // both forms of some names.
    const names = listed.names.map((name) => {
      const spelling = spellings.listed(folder, name)
      return all.has(spelling) ? name : spelling
    })
    return { ...listed, names }
  }

  /** The paths that must not be replaced or deleted now, because a program is using the file. */
  async inUse(inspected: readonly Inspected[]): Promise<Set<string>> {
    const { files, root } = this.#deps
    const placesOf = ({ path, journals }: Inspected): string[] => [path, ...journals.paths].map((each) => root.at(each))
    const present = inspected.filter(({ diskStat }) => diskStat?.kind === 'file')
    const open = await files.inUse(present.flatMap(placesOf))

    const isUsed = (file: Inspected): boolean => {
      const { journals, volume } = file
      if (journals.isHot) return true

      // On remote and unknown file systems, open files cannot be detected. There, a database counts as in use if its
      // write-ahead log has commits.
      const isUndetectable = volume.remote || volume.type === 'unknown'
      if (isUndetectable && journals.wal !== undefined) return true

      return placesOf(file).some((place) => open.has(place))
    }
    return new Set(present.filter(isUsed).map(({ path }) => path))
  }
}

export function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`
}

export function inUse(path: string): FilesError {
  return new FilesError('FILE_IN_USE', `'${path}' is in use by a program, and is updated once the program closes it`, {
    retryable: true,
  })
}
