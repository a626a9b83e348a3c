// One pass over a folder, or over some paths of it, by listing and `stat` alone. It yields the paths that may have
// changed, judging by the index, which has the last known state of each path.
//
// An entry's tag identifies its shared version. An indexed directory without a tag is "unversioned". It is usually a
// "leftover": a directory that is still on disk although another machine has deleted or moved it. A "stub" is the file
// that iCloud leaves in place of an evicted one.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { mayBeSameId } from '../../../content/files/system/file-id.ts'
import { evictedBy } from '../../../content/files/system/placeholders.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { folderLimits } from '../../limits.ts'
import { inTreeOrder } from '../../map/nodes.ts'
import { isUntouched } from '../decide.ts'
import { isInaccessible } from '../fs/inspected.ts'
import { type Inspector, pathIn, statsAtOnce } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { Volumes } from '../fs/volumes.ts'
import { type FileIndex, type IndexEntry, nameOf } from '../index/file-index.ts'
import { isUnversioned, type Leftovers } from '../moves/remote/leftovers.ts'
import type { Reports } from '../reports.ts'
import { specialReason } from '../reports.ts'
import { databaseOf } from '../sqlite/journals.ts'
import type { Storage } from '../storage.ts'
import type { Exclusions } from './exclusions.ts'
import type { Stubs } from './stubs.ts'
import { reportUnselected, shouldShare } from './unshared-contents.ts'

interface WalkDeps {
  log: Log
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  volumes: Volumes
  exclusions: Exclusions
  reports: Reports
  leftovers: Leftovers
  storage: Storage
  stubs: Stubs
}

export interface WalkOptions {
  /** Awaited before each group of paths. */
  makeWay?: (() => Promise<void>) | undefined
  /** Also checks that the store knows where the unchanged files are. */
  checksStorage?: boolean | undefined
}

/** A path that has an index entry. */
interface IndexedPath {
  path: string
  isFolder: boolean
}

const indexedPathOf = ({ path, item }: IndexEntry): IndexedPath => ({ path, isFolder: item.type === 'folder' })

export class Walk {
  readonly #deps: WalkDeps
  readonly #mounts: { has(path: string): boolean }
  readonly #options: WalkOptions
  /** The number of files visited. */
  files = 0
  /** The paths given to `at`. */
  #reported = new Set<string>()
  /** Those that were searched recursively. The watcher reports every level of a new tree, but once is enough. */
  #searched = new Set<string>()

  constructor(deps: WalkDeps, mounts: { has(path: string): boolean }, options: WalkOptions = {}) {
    this.#options = options
    this.#deps = deps
    this.#mounts = mounts
  }

  all(): AsyncGenerator<string> {
    return this.#differingIn('', { isDeep: true })
  }

  /** Walks only these paths, which the watcher has reported. */
  async *at(paths: Iterable<string>): AsyncGenerator<string> {
    const { files, root, exclusions } = this.#deps
    const { tracked } = exclusions

    // A path outside this machine's selection is replaced by its topmost unselected directory.
    const all = [...new Set(Array.from(paths, (path) => tracked.unselectedRoot(path) ?? path))]
    this.#reported = new Set(all)
    this.#searched = new Set()

    for (const group of chunksOf(all, statsAtOnce)) {
      const stats = await files.statAll(group.map((path) => root.at(path)))
      const notReallyThere = await this.#foundOnlyByFolding(group.filter((path, at) => path !== '' && stats[at]))

      for (const [at, path] of group.entries()) {
        const statOrError = notReallyThere.has(path) ? undefined : stats[at]
        const diskStat = statOrError instanceof Error ? undefined : statOrError

        if (!this.#deps.stubs.unindexed.has(path)) this.#deps.reports.problems.delete(path)
        if (evictedBy(path)) yield* this.#atStub(path, statOrError)
        if (diskStat && exclusions.isSystemFile(path, diskStat.kind === 'folder'))
          await exclusions.sharedSystemFiles.recognize(path, diskStat)

        yield* this.#databaseOfJournal(path)
        yield* this.#differingAtReported(path, diskStat)
      }
    }
  }

  /** Records an iCloud stub. If it has vanished, yields its file: deleting an evicted file removes only the stub. */
  async *#atStub(stub: string, diskStat: FileStat | Error | undefined): AsyncGenerator<string> {
    await this.#deps.stubs.note(stub, diskStat)
    const entry = diskStat ? undefined : this.#deps.index.get(evictedBy(stub)!)
    if (entry) yield* this.#allIndexed(indexedPathOf(entry))
  }

  /** The paths that `stat` finds only because the disk folds names, as it finds `Note` after a rename to `note`. */
  async #foundOnlyByFolding(paths: readonly string[]): Promise<Set<string>> {
    const { volumes, inspector } = this.#deps
    const anyDiskFolds = volumes.all.some(({ foldsCase, unicode }) => foldsCase || unicode !== 'distinct')
    const inspected = anyDiskFolds ? await inspector.at(paths) : []
    return new Set(inspected.filter((each) => !isInaccessible(each) && !each.diskStat).map(({ path }) => path))
  }

  /**
   * Yields the changes at one path that the watcher has reported, and in it if it is a changed directory. Unlike
   * `#differingAmong`, it compares inodes too, and does not enter an unchanged directory.
   */
  async *#differingAtReported(path: string, diskStat: FileStat | undefined): AsyncGenerator<string> {
    const { index, exclusions } = this.#deps
    if (!exclusions.tracked.has(path)) return await reportUnselected(this.#deps, path, diskStat)

    const isFolder = diskStat?.kind === 'folder'
    if (path === '') {
      if (isFolder) yield* this.#differingIn(path, { isDeep: false })
      else yield path
      return
    }
    if (isTemporary(path) || exclusions.has(path, isFolder)) return

    const entry = index.get(path)
    const isAsIndexed = entry?.tag !== undefined && diskStat !== undefined && isUntouched(entry.stat, diskStat)
    if (isFolder) {
      // The watcher reports changes inside an indexed directory separately.
      if (isAsIndexed) return

      if (!isUnversioned(entry, diskStat) || (await shouldShare(this.#deps, path, diskStat))) yield path
      const isOtherDirectory = entry?.stat.fingerprint !== diskStat.fingerprint
      yield* this.#differingIn(path, { isDeep: isOtherDirectory })
    } else if (entry?.item.type === 'folder') {
      yield* this.#allIndexed(indexedPathOf(entry))
    } else if (!isAsIndexed || hasOtherInode(entry.stat, diskStat)) {
      yield path
    }
  }

  /** Yields the changed paths in a directory, recursively if `isDeep`. New subdirectories are always searched. */
  async *#differingIn(folder: string, { isDeep }: { isDeep: boolean }): AsyncGenerator<string> {
    const { index, exclusions, reports } = this.#deps
    if (this.#searched.has(folder)) return

    // The indexed names are removed from this set, which leaves the new ones.
    const names = await this.#namesIn(folder)
    if (!names) return
    if (isDeep && this.#reported.has(folder)) this.#searched.add(folder)

    // Unchanged entries are not retained, because a directory may be very large.
    const gone: IndexedPath[] = []
    for (const entries of chunksOf(index.in(folder), statsAtOnce)) {
      const present: IndexEntry[] = []
      for (const entry of entries) {
        if (entry.losses) reports.note(entry)
        const isListed = names.delete(nameOf(entry.path))
        if (isListed) present.push(entry)
        else gone.push(indexedPathOf(entry))
      }
      yield* this.#differingAmong(present, { isDeep })
    }

    // Sort many new names into the map's order. Otherwise each batch would rewrite nearly all of the directory's map.
    const added = names.size > folderLimits.editsAtOnce ? inTreeOrder(names) : [...names]
    names.clear()

    for (const group of drainInGroups(added)) {
      const unindexed = group.map((name) => ({ path: pathIn(folder, name) }))
      yield* this.#differingAmong(unindexed, { isDeep })
    }

    for (const indexed of gone) {
      if (!exclusions.has(indexed.path, indexed.isFolder)) yield* this.#allIndexed(indexed)
    }
  }

  /** The names in a directory; undefined if it cannot be listed. */
  async #namesIn(folder: string): Promise<Set<string> | undefined> {
    const { files, root, inspector } = this.#deps
    const listed = await inspector.list(folder).catch((error: unknown) => {
      // It has vanished since its parent was listed, or it is unreadable. Nothing in it counts as deleted here.
      if (codeOf(error) !== 'NOT_FOUND_PATH') this.#deps.reports.problems.set(folder, sentenceOf(error))
    })
    if (!listed) return undefined

    const { names, misnamed } = listed
    this.#deps.reports.problems.delete(folder)
    for (const name of misnamed)
      this.#deps.reports.problems.set(pathIn(folder, name), 'its name is not UTF-8: rename it')

    if (names.some(isTemporary))
      await files.removeLeftovers(root.at(folder)).catch(logged(this.#deps.log, 'delete a temporary file'))
    return new Set(names)
  }

  /** Yields the changed paths among some listed entries of one directory. */
  async *#differingAmong(
    listed: readonly (IndexEntry | { path: string; item?: undefined })[],
    { isDeep }: { isDeep: boolean },
  ): AsyncGenerator<string> {
    const { files, root, exclusions, reports } = this.#deps
    await this.#options.makeWay?.()
    const stats = await files.statAll(listed.map(({ path }) => root.at(path)))

    for (const [at, candidate] of listed.entries()) {
      const { path } = candidate
      const entry = candidate.item ? candidate : undefined
      const statOrError = stats[at]
      const diskStat = statOrError instanceof Error ? undefined : statOrError
      const isFolder = diskStat?.kind === 'folder'

      // Journals, stubs, system files and unselected paths matter even if they are excluded.
      if (databaseOf(path) !== undefined) yield* this.#databaseOfJournal(path)
      if (evictedBy(path)) await this.#deps.stubs.note(path, statOrError)
      if (!entry && diskStat && exclusions.isSystemFile(path, isFolder))
        await exclusions.sharedSystemFiles.recognize(path, diskStat)
      if (!exclusions.tracked.has(path)) await reportUnselected(this.#deps, path, statOrError)

      if (!this.#isComparable(path, statOrError)) continue

      if (!isFolder) this.files++
      const isNewMount = entry && !entry.isMount && this.#mounts.has(root.at(path))
      if (isNewMount) yield path
      if (diskStat?.kind === 'other') reports.problems.set(path, specialReason)

      if (isFolder) {
        if (isUnversioned(entry, diskStat)) this.#deps.leftovers.note(path)

        // A directory that has a shared version is compared with its entry. Any other may have to be shared now.
        const isChanged = entry?.tag
          ? !isUntouched(entry.stat, diskStat)
          : await shouldShare(this.#deps, path, diskStat)
        if (isChanged) yield path

        const needsSearch = isDeep || entry?.item.type !== 'folder'
        if (needsSearch && (await this.#mayEnter(path, entry))) yield* this.#differingIn(path, { isDeep: true })
      } else if (entry?.item.type === 'folder') {
        // An indexed directory has vanished, or something else has taken its place.
        yield* this.#allIndexed(indexedPathOf(entry))
      } else if (this.#checkFile(path, entry, diskStat) === 'differs') {
        yield path
      }
    }
  }

  /** False for a path that is temporary or excluded, or that cannot be examined. The last is reported as a problem. */
  #isComparable(path: string, statOrError: FileStat | Error | undefined): boolean {
    const { exclusions, reports } = this.#deps
    const hasFailed = statOrError instanceof Error
    const mayBeFolder = hasFailed || statOrError?.kind === 'folder'
    if (isTemporary(path) || exclusions.has(path, mayBeFolder)) return false

    if (hasFailed) reports.problems.set(path, sentenceOf(statOrError))
    return !hasFailed
  }

  /** Compares a path that is a directory neither on disk nor in the index. Also applies `checksStorage` to it. */
  #checkFile(path: string, entry: IndexEntry | undefined, diskStat: FileStat | undefined): 'same' | 'differs' {
    const { storage } = this.#deps
    const isFileOrLink = diskStat?.kind === 'file' || diskStat?.kind === 'link'
    if (!entry) return isFileOrLink ? 'differs' : 'same'
    if (!isFileOrLink || !isUntouched(entry.stat, diskStat)) return 'differs'

    if (this.#options.checksStorage) storage.check(storage.at(path, entry.item, entry.stat))

    // A date before 1970 could not be shared when the file was read. The scanner checks whether it now can.
    return entry.losses?.includes('early date') ? 'differs' : 'same'
  }

  /** The indexed paths at and below a path, deepest first: a directory must leave the index after its contents. */
  async *#allIndexed({ path, isFolder }: IndexedPath): AsyncGenerator<string> {
    if (isFolder) {
      for (const below of this.#deps.index.in(path)) yield* this.#allIndexed(indexedPathOf(below))
    }
    yield path
  }

  /** Yields the database of a SQLite journal, even of an ignored one, since a commit may change only the journal. */
  *#databaseOfJournal(path: string): Generator<string> {
    const database = databaseOf(path)
    if (database !== undefined && this.#deps.index.get(database)?.item.type === 'file') yield database
  }

  /** False for a mount point whose disk is missing or has been replaced. */
  async #mayEnter(path: string, entry: IndexEntry | undefined): Promise<boolean> {
    const { inspector, root, reports } = this.#deps
    if (!entry?.isMount && !this.#mounts.has(root.at(path))) return true

    const [inspected] = await inspector.at([path])
    if (isInaccessible(inspected!)) reports.problems.set(inspected.path, inspected.why)
    return !isInaccessible(inspected!)
  }
}

/** Yields the names in order, `statsAtOnce` at a time, and empties the list so that their memory is freed early. */
function* drainInGroups(names: string[]): Generator<string[]> {
  // Removing from the end of a list is cheap, so work on the reversed list.
  names.reverse()
  while (names.length > 0) yield names.splice(-statsAtOnce).reverse()
}

/**
 * True if a file's inode has changed. On exFAT nothing else reveals a replacement of the same size and time. A remount
 * changes every inode there, so a walk checks this only for paths that the watcher has reported.
 */
export function hasOtherInode(before: FileStat, diskStat: FileStat): boolean {
  return diskStat.kind === 'file' && before.inode !== undefined && !mayBeSameId(before.inode, diskStat.inode)
}
