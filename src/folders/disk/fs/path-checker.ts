// Inspects single paths for one call of the `Inspector`. A path is inspected after its parent directory, so the checks
// run from the root down. Each directory is checked once.
//
// A *deep* directory has more than `levelsAlwaysChecked` levels. Checking every level for every call would cost the
// square of the depth, so a recent check of a deep directory is reused.
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { noJournals } from '../sqlite/databases.ts'
import { databaseOf } from '../sqlite/journals.ts'
import { markEvicted } from './evicted.ts'
import { ExactNames } from './exact-names.ts'
import type { Inaccessible, Inspected, InspectorDeps } from './inspected.ts'
import type { FileStat } from './user-files.ts'

/** The result of checking a directory. `stat` is undefined if it is missing or not a directory, such as a link. */
export type DirectoryCheck = { stat: FileStat | undefined; volume: Capabilities } | Inaccessible

type StatResult = FileStat | undefined | Error

export interface CheckerContext {
  mounts: { has(path: string): boolean }
  /** The deep directories that have recently passed their check, also in earlier calls. */
  deepChecks: Map<string, { stat: FileStat; volume: Capabilities }>
}

export class PathChecker {
  readonly #deps: InspectorDeps
  readonly #context: CheckerContext
  /** Earlier results whose index entries are still valid. */
  readonly #earlier: ReadonlyMap<string, Inspected> | undefined
  readonly #exactNames: ExactNames
  readonly #directoryChecks = new Map<string, Promise<DirectoryCheck>>()
  readonly #prefetchedStats = new Map<string, StatResult>()

  constructor(deps: InspectorDeps, context: CheckerContext, earlier: ReadonlyMap<string, Inspected> | undefined) {
    this.#deps = deps
    this.#context = context
    this.#earlier = earlier
    this.#exactNames = new ExactNames(deps)
  }

  /** Inspects a path, given the check of its parent directory and its own stat. */
  async inspect(path: string, parentCheck: DirectoryCheck, stat: StatResult): Promise<Inspected | Inaccessible> {
    if ('why' in parentCheck) return parentCheck

    const { index, root, volumes, databases, readOnly } = this.#deps
    const parent = parentCheck.stat
    const earlier = this.#earlier?.get(path)
    const entry = earlier ? earlier.entry : index.get(path)

    // The stat counts only if the parent is a real directory, and the disk has exactly this name.
    let diskStat: FileStat | undefined
    let isTaken = false
    if (parent && stat) {
      if (stat instanceof Error) return { path, why: stat.message }
      isTaken = !(await this.#exactNames.has(path, parentCheck.volume))
      // A read-only directory may have been made writable for a moment. `shown` gives it its real mode.
      if (!isTaken) diskStat = readOnly.shown(path, stat)
    }

    // A former mount point must still have its disk mounted.
    const isMount = diskStat !== undefined && this.#isMountPoint(path, diskStat, parent)
    if (entry?.isMount && !isMount) {
      // `isAway` records the absence, so that the disk is verified again when it returns.
      root.isAway(path)
      volumes.forget(path)
      return { path, why: `the disk that was mounted at '${path}' is not there` }
    }

    const mounted = isMount && diskStat?.kind === 'folder' ? diskStat : undefined
    if (mounted && entry && !(await root.isSame(path, entry.stat, mounted)))
      return { path, why: `another disk is mounted at '${path}', and has none of the files that were there` }
    const volume = mounted ? await volumes.at(path, mounted) : parentCheck.volume

    let isJournal = false
    if (databaseOf(path) !== undefined) {
      // A journal from another machine gets an index entry, but is never written to the disk.
      const isSkippedJournal = !diskStat && entry?.losses?.includes('journal')
      isJournal = isSkippedJournal || (parent !== undefined && (await databases.isJournal(path)))
    }

    return { path, entry, diskStat, isMount, isTaken, parent, volume, journals: noJournals, isJournal }
  }

  #isMountPoint(path: string, stat: FileStat, parent: FileStat | undefined): boolean {
    if (this.#context.mounts.has(this.#deps.root.at(path))) return true
    return stat.kind === 'folder' && stat.device !== parent?.device
  }

  checkDirectory(folder: string): Promise<DirectoryCheck> {
    const check = this.#directoryChecks.get(folder) ?? this.#checkWithAncestors(folder)
    this.#directoryChecks.set(folder, check)
    return check
  }

  async #checkWithAncestors(folder: string): Promise<DirectoryCheck> {
    const { root, volumes } = this.#deps
    if (folder === '') {
      const stat = await root.require()
      return { stat, volume: await volumes.at('', stat) }
    }

    const reusedCheck = this.#context.deepChecks.has(folder) && (await this.#reuseDeepCheck(folder))
    if (reusedCheck) return reusedCheck

    const parentCheck = await this.checkDirectory(parentOf(folder))
    const stat = isRealDirectory(parentCheck) ? await this.#statDirectory(folder) : undefined
    return await this.#checkItself(folder, parentCheck, stat)
  }

  async #checkItself(folder: string, parentCheck: DirectoryCheck, stat: StatResult): Promise<DirectoryCheck> {
    const results = [await this.inspect(folder, parentCheck, stat)]
    // This replaces the result if iCloud has evicted the directory.
    if (!stat) await markEvicted(this.#deps, results, results.length)
    const inspected = results[0]!
    if ('why' in inspected) return inspected

    const { diskStat, volume } = inspected
    if (diskStat?.kind !== 'folder') return { stat: undefined, volume }

    // A check can be reused only if the directory can be recognized again.
    const hasIdentity = diskStat.fingerprint !== ''
    if (hasIdentity && isDeep(folder)) this.#context.deepChecks.set(folder, { stat: diskStat, volume })
    return { stat: diskStat, volume }
  }

  /** If the path still leads to the same directory, no link or mount above it can lead elsewhere. */
  async #reuseDeepCheck(folder: string): Promise<DirectoryCheck | undefined> {
    const { readOnly } = this.#deps
    const checked = this.#context.deepChecks.get(folder)!
    const stat = await this.#statDirectory(folder)
    if (stat instanceof Error || stat?.kind !== 'folder') return undefined

    const isSame = stat.fingerprint === checked.stat.fingerprint && stat.device === checked.stat.device
    return isSame ? { stat: readOnly.shown(folder, stat), volume: checked.volume } : undefined
  }

  async #statDirectory(folder: string): Promise<StatResult> {
    const { files, root } = this.#deps
    if (this.#prefetchedStats.has(folder)) return this.#prefetchedStats.get(folder)

    const [stat] = await files.statAll([root.at(folder)])
    return stat
  }

  /** Gets the stats that checking these directories needs at deep levels. One batch is far cheaper than many calls. */
  async prefetchDeep(folders: Iterable<string>): Promise<void> {
    const { files, root } = this.#deps
    const paths = [...this.#deepDirectoriesToStat(folders)].sort()
    if (paths.length === 0) return

    const stats = await files.statAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) this.#prefetchedStats.set(path, stats[at])
  }

  #deepDirectoriesToStat(folders: Iterable<string>): Set<string> {
    const needed = new Set<string>()
    for (const start of folders) {
      for (let folder = start; isDeep(folder); folder = parentOf(folder)) {
        const isCovered = needed.has(folder) || this.#directoryChecks.has(folder)
        if (isCovered) break

        needed.add(folder)
        // Reusing a recent check takes the directory's own stat, but not those of its ancestors.
        if (this.#context.deepChecks.has(folder)) break
      }
    }
    return needed
  }
}

export function isRealDirectory(check: DirectoryCheck): boolean {
  return !('why' in check) && check.stat !== undefined
}

export function isDeep(path: string): boolean {
  return path.split('/', diskLimits.levelsAlwaysChecked + 1).length > diskLimits.levelsAlwaysChecked
}
