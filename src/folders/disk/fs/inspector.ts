// Gets the stat and index entry (the last known state) of paths, and checks their ancestors: a symbolic link would lead
// out of the folder, and the state of anything below an unmounted mount point is unknown.
//
// A "deep" directory has more than `levelsAlwaysChecked` levels. The checks of its ancestors are reused for a moment.

import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { platform } from '../../../base/platform.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { stubOf } from '../../../content/files/system/placeholders.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { type Databases, type Journals, noJournals, withJournal } from '../sqlite/databases.ts'
import { databaseOf, hasDatabaseSize } from '../sqlite/journals.ts'
import type { Spellings } from '../unicode/spellings.ts'
import type { Root } from './root.ts'
import type { FileStat, UserFiles } from './user-files.ts'
import type { Volumes } from './volumes.ts'

/** A path with its index entry and its current stat. */
export interface Inspected {
  path: string
  entry: IndexEntry | undefined
  diskStat: FileStat | undefined
  /** True for a mount point. */
  isMount: boolean
  /** The path is occupied by a different name that this file system treats as equal. */
  isTaken: boolean
  /** The parent's stat. Undefined if the parent is missing or not a directory, such as a symbolic link. */
  parent: FileStat | undefined
  volume: Capabilities
  /** Its journals, if it is a database. */
  journals: Journals
  /** It is, or was, the journal of a database. */
  isJournal: boolean
}

/** A path whose state cannot be determined, with the reason. */
export interface Inaccessible {
  path: string
  why: string
  /** iCloud has replaced it with a stub. */
  isEvicted?: true
}

/** The check of a directory in its role as a parent. `parent` is that directory's own stat, as its entries see it. */
type ParentCheck = Pick<Inspected, 'parent' | 'volume'> | Inaccessible

/** Caches for the duration of one call. */
interface CallCache {
  earlier?: ReadonlyMap<string, Inspected> | undefined
  /** The checks of parent directories, by their paths. */
  parentChecks: Map<string, Promise<ParentCheck>>
  /** The names in each directory, grouped by their Unicode form NFC. Undefined if it cannot be listed. */
  names: Map<string, Promise<ReadonlyMap<string, string[]> | undefined>>
  mounts: { has(path: string): boolean }
  /** The stats of deep directories, fetched in one batch. */
  stats: Map<string, FileStat | undefined | Error>
  /** The deep directories (see `isDeep`) that passed their check. Shared between calls for `deepCheckedMs`. */
  deep: Map<string, { parent: FileStat; volume: Capabilities }>
}

/** The batch size for `statAll`. */
export const statsAtOnce = 1_000

interface InspectorDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  volumes: Volumes
  spellings: Spellings
  databases: Databases
  readOnly: ReadOnlyDirectories
  clock: Clock
}

export class Inspector {
  readonly #deps: InspectorDeps
  /** Deep directories whose whole path was checked since `sinceMs`. */
  #deepChecks: { sinceMs: number; checked: CallCache['deep'] } = {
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
    const cache = { ...(await this.#newCache()), earlier }

    const results: (Inspected | Inaccessible)[] = []
    for (const group of chunksOf(paths, statsAtOnce)) {
      await this.#statDeep(new Set(group.map(parentOf)), cache)
      const parentChecks = await Promise.all(group.map((path) => this.#checkParent(parentOf(path), cache)))

      const hasParent = parentChecks.some((parentCheck) => !isInaccessible(parentCheck) && parentCheck.parent)
      const stats = hasParent ? await files.statAll(group.map((path) => root.at(path))) : []
      for (const [at, path] of group.entries())
        results.push(await this.#inspectOne(path, parentChecks[at]!, stats[at], cache))
    }

    await this.#markEvicted(results)
    await this.#confirmMissing(results, cache)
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

  async #newCache(): Promise<CallCache> {
    const { files, clock } = this.#deps
    if (clock.monotonicMs() - this.#deepChecks.sinceMs > diskLimits.deepCheckedMs)
      this.#deepChecks = { sinceMs: clock.monotonicMs(), checked: new Map() }

    return {
      parentChecks: new Map(),
      names: new Map(),
      stats: new Map(),
      deep: this.#deepChecks.checked,
      mounts: await files.mountPoints(),
    }
  }

  /**
   * Prefetches the stats of the deep directories that `#checkParent` needs. One batch is far cheaper than single calls.
   */
  async #statDeep(folders: Iterable<string>, cache: CallCache): Promise<void> {
    const { files, root } = this.#deps
    const needed = deepDirectoriesToStat(folders, cache)
    if (needed.size === 0) return

    const paths = [...needed].sort()
    const stats = await files.statAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) cache.stats.set(path, stats[at])
  }

  async #statDirectory(folder: string, { stats }: CallCache): Promise<FileStat | undefined | Error> {
    const { files, root } = this.#deps
    if (stats.has(folder)) return stats.get(folder)

    const [stat] = await files.statAll([root.at(folder)])
    return stat
  }

  /**
   * Marks missing paths that have an iCloud stub as inaccessible. They were not deleted, and writing them could replace
   * content that only iCloud has.
   */
  async #markEvicted(results: (Inspected | Inaccessible)[]): Promise<void> {
    const { files, root, index } = this.#deps
    const vacantIndexes = indexesOf(results, ({ diskStat, parent }) => !diskStat && parent !== undefined)

    while (vacantIndexes.length > 0) {
      const batch = vacantIndexes.splice(-statsAtOnce)
      const stubs = await files.statAll(batch.map((resultIndex) => root.at(stubOf(results[resultIndex]!.path))))

      for (const [batchIndex, resultIndex] of batch.entries()) {
        const stub = stubs[batchIndex]
        const { path } = results[resultIndex]!
        if (stub instanceof Error || stub?.kind !== 'file') continue

        // Except on a Mac, ignore a stub that was received from another machine: potluck 0.4 shared stubs as ordinary
        // files. On a Mac, such a stub could also be iCloud's own.
        if (platform.name !== 'darwin' && index.get(stubOf(path))?.receivedAtMs !== undefined) continue

        const why = `'${path}' is only in iCloud, and is updated once you download it`
        results[resultIndex] = { path, why, isEvicted: true }
      }
    }
  }

  /**
   * Inspects the missing indexed paths again, ancestors first. Their disk may have been unmounted since the first check
   * of the ancestors, and may even be back by now. Replaces their elements in `results`.
   */
  async #confirmMissing(results: (Inspected | Inaccessible)[], { earlier }: CallCache): Promise<void> {
    const { files, root } = this.#deps
    const missingIndexes = indexesOf(results, ({ entry, diskStat }) => entry !== undefined && !diskStat)
    if (missingIndexes.length === 0) return

    const cache = { ...(await this.#newCache()), earlier }
    for (const batch of chunksOf(missingIndexes, statsAtOnce)) {
      // Check the parents again.
      const reachable: { resultIndex: number; path: string; parentCheck: ParentCheck }[] = []
      for (const resultIndex of batch) {
        const { path } = results[resultIndex]!
        const parentCheck = await this.#checkParent(parentOf(path), cache)
        if (isInaccessible(parentCheck)) results[resultIndex] = parentCheck
        else if (parentCheck.parent) reachable.push({ resultIndex, path, parentCheck })
      }
      if (reachable.length === 0) continue

      // Where the parent exists, look for the path again.
      const stats = await files.statAll(reachable.map(({ path }) => root.at(path)))
      for (const [statIndex, { resultIndex, path, parentCheck }] of reachable.entries()) {
        const stat = stats[statIndex]
        if (stat) results[resultIndex] = await this.#inspectOne(path, parentCheck, stat, cache)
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

  /** Inspects a parent directory. The result is cached, since many paths share it. */
  #checkParent(folder: string, cache: CallCache): Promise<ParentCheck> {
    const cached = cache.parentChecks.get(folder)
    if (cached) return cached

    const check = this.#inspectParent(folder, cache)
    cache.parentChecks.set(folder, check)
    return check
  }

  /** Checks a directory's ancestors, from the root down, and then the directory itself. */
  async #inspectParent(folder: string, cache: CallCache): Promise<ParentCheck> {
    const { root, volumes } = this.#deps
    if (folder === '') {
      const parent = await root.require()
      return { parent, volume: await volumes.at('', parent) }
    }

    const reusedCheck = cache.deep.has(folder) && (await this.#reuseDeepCheck(folder, cache))
    if (reusedCheck) return reusedCheck

    const parentCheck = await this.#checkParent(parentOf(folder), cache)
    const isReachable = !isInaccessible(parentCheck) && parentCheck.parent !== undefined
    const stat = isReachable ? await this.#statDirectory(folder, cache) : undefined
    return await this.#asParent(folder, parentCheck, stat, cache)
  }

  /** Inspects a directory as a parent, given its stat and the check of its own parent. */
  async #asParent(
    folder: string,
    parentCheck: ParentCheck,
    stat: FileStat | undefined | Error,
    cache: CallCache,
  ): Promise<ParentCheck> {
    const results = [await this.#inspectOne(folder, parentCheck, stat, cache)]
    // `#markEvicted` replaces the element if iCloud has evicted the directory.
    if (!stat) await this.#markEvicted(results)
    const inspected = results[0]!
    if (isInaccessible(inspected)) return inspected

    const { diskStat, volume } = inspected
    if (diskStat?.kind !== 'folder') return { parent: undefined, volume }

    // A check can be reused only if the directory can be recognized again.
    const hasIdentity = diskStat.fingerprint !== ''
    if (hasIdentity && isDeep(folder)) cache.deep.set(folder, { parent: diskStat, volume })
    return { parent: diskStat, volume }
  }

  /**
   * Reuses the recent check of a deep directory if its path still leads to the same directory, since no link or mount
   * above it can then lead elsewhere. Checking every level for every path would cost the square of the depth.
   */
  async #reuseDeepCheck(folder: string, cache: CallCache): Promise<ParentCheck | undefined> {
    const { readOnly } = this.#deps
    const { parent, volume } = cache.deep.get(folder)!
    const stat = await this.#statDirectory(folder, cache)
    if (stat instanceof Error || stat?.kind !== 'folder') return undefined
    const isSame = stat.fingerprint === parent.fingerprint && stat.device === parent.device
    return isSame ? { parent: readOnly.shown(folder, stat), volume } : undefined
  }

  async #inspectOne(
    path: string,
    parentCheck: ParentCheck,
    stat: FileStat | undefined | Error,
    cache: CallCache,
  ): Promise<Inspected | Inaccessible> {
    if (isInaccessible(parentCheck)) return parentCheck

    const { index, root, volumes, databases, readOnly } = this.#deps
    const { parent } = parentCheck
    const earlier = cache.earlier?.get(path)
    const entry = earlier ? earlier.entry : index.get(path)

    // The stat counts only if the parent is a real directory, and the disk has exactly this name.
    let diskStat: FileStat | undefined
    let isTaken = false
    if (parent && stat) {
      if (stat instanceof Error) return { path, why: stat.message }
      isTaken = !(await this.#hasExactName(path, parentCheck.volume, cache))
      if (!isTaken) diskStat = readOnly.shown(path, stat)
    }

    // A former mount point must still have its disk mounted.
    const isMount = diskStat !== undefined && this.#isMountPoint(path, diskStat, parent, cache)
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
      const isSkippedJournal = !diskStat && entry?.losses?.includes('journal')
      isJournal = isSkippedJournal || (parent !== undefined && (await databases.isJournal(path)))
    }

    return { path, entry, diskStat, isMount, isTaken, parent, volume, journals: noJournals, isJournal }
  }

  #isMountPoint(path: string, stat: FileStat, parent: FileStat | undefined, { mounts }: CallCache): boolean {
    if (mounts.has(this.#deps.root.at(path))) return true
    return stat.kind === 'folder' && stat.device !== parent?.device
  }

  /**
   * False if `stat` matched only because the disk folds names. Renaming `Photo` to `photo` must not yield two files,
   * and a remote deletion of one spelling must not remove the other. Only a listing shows this, because two spellings
   * need not report the same inode.
   */
  async #hasExactName(path: string, { foldsCase, unicode }: Capabilities, { names }: CallCache): Promise<boolean> {
    if (!foldsCase && unicode === 'distinct') return true

    const { files, root, spellings } = this.#deps
    const folder = parentOf(path)
    const name = nameOf(path)
    if (!names.has(folder)) {
      // If the directory cannot be listed, trust `stat`.
      const listing = files.list(root.at(folder)).then(
        (all) => Map.groupBy(all.names, (listedName) => listedName.normalize()),
        (error: unknown) => (codeOf(error) === 'NOT_FOUND_PATH' ? new Map<string, string[]>() : undefined),
      )
      names.set(folder, listing)
    }

    const formsByName = await names.get(folder)
    if (!formsByName) return true

    // The disk may list a name in another Unicode form than the index has, so a single form is translated first. If the
    // directory has several forms, they are different files, and one must match exactly.
    const forms = formsByName.get(name.normalize()) ?? []
    if (forms.length === 1) return spellings.listed(folder, forms[0]!) === name
    return forms.includes(name)
  }
}

/** The deep directories among `folders` and their ancestors whose stats `#checkParent` will ask for. */
function deepDirectoriesToStat(folders: Iterable<string>, cache: CallCache): Set<string> {
  const needed = new Set<string>()
  for (const start of folders) {
    for (let folder = start; isDeep(folder); folder = parentOf(folder)) {
      const isCovered = needed.has(folder) || cache.parentChecks.has(folder)
      if (isCovered) break

      needed.add(folder)
      // Reusing a recent check takes the directory's own stat, but not those of its ancestors.
      if (cache.deep.has(folder)) break
    }
  }
  return needed
}

/** The indexes of the accessible results that match. */
function indexesOf(
  results: readonly (Inspected | Inaccessible)[],
  matches: (inspected: Inspected) => boolean,
): number[] {
  const indexes: number[] = []
  for (const [at, inspected] of results.entries()) {
    if (!isInaccessible(inspected) && matches(inspected)) indexes.push(at)
  }
  return indexes
}

export function isDeep(path: string): boolean {
  return path.split('/', diskLimits.levelsAlwaysChecked + 1).length > diskLimits.levelsAlwaysChecked
}

export function isInaccessible(inspected: Inspected | ParentCheck): inspected is Inaccessible {
  return 'why' in inspected
}

export function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`
}

export function inUse(path: string): FilesError {
  return new FilesError('FILE_IN_USE', `'${path}' is in use by a program, and is updated once the program closes it`, {
    retryable: true,
  })
}
