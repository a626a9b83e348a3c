// One pass over a folder, or over some paths of it, by listing and `stat` alone. It yields the paths that may have changed.

import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { limits } from '../../../core/limits.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import { inTreeOrder } from '../../map/nodes.ts'
import { isUntouched } from '../decide.ts'
import { type Known, type Memory, nameOf } from '../index/file-index.ts'
import type { LeftOut } from './exclusions.ts'
import { diskLimits } from '../limits.ts'
import { isHidden, type Looking, looksAtOnce, pathIn } from '../fs/inspector.ts'
import type { Reports } from '../reports.ts'
import { specialReason } from '../reports.ts'
import type { Root } from '../fs/root.ts'
import { databaseOf } from '../sqlite/journals.ts'
import type { Storage } from '../storage.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'
import type { Volumes } from '../fs/volumes.ts'

interface WalkDeps {
  files: UserFiles
  memory: Memory
  root: Root
  looking: Looking
  volumes: Volumes
  leftOut: LeftOut
  reports: Reports
  storage: Storage
}

export interface WalkOptions {
  /** Awaited before each group of paths. */
  makeWay?: (() => Promise<void>) | undefined
  /** Also checks that the store knows where the unchanged files are. */
  checksStorage?: boolean | undefined
}

/** Something that lay in the folder. */
interface Lain {
  path: string
  isFolder: boolean
}

const unselectedReason =
  "it is outside the part of the folder that this machine keeps; move it, or add it with 'potluck folder select'"

const lainOf = ({ path, item }: Known): Lain => ({ path, isFolder: item.type === 'folder' })

export class Walk {
  readonly #deps: WalkDeps
  readonly #mounts: { has(path: string): boolean }
  readonly #options: WalkOptions
  /** The files that it has passed. */
  files = 0
  /** For the paths of `at`. A watcher names every level of a new tree, which is searched once and not from each of them. */
  #isSearched = new Map<string, boolean>()

  constructor(deps: WalkDeps, mounts: { has(path: string): boolean }, options: WalkOptions = {}) {
    this.#options = options
    this.#deps = deps
    this.#mounts = mounts
  }

  all(): AsyncGenerator<string> {
    return this.#differingIn('', { isDeep: true })
  }

  async *at(paths: Iterable<string>): AsyncGenerator<string> {
    const { files, root } = this.#deps
    const { tracked } = this.#deps.leftOut
    const all = [...new Set(Array.from(paths, (path) => tracked.unselectedRoot(path) ?? path))]
    this.#isSearched = new Map(all.map((path) => [path, false]))
    for (let at = 0; at < all.length; at += looksAtOnce) {
      const some = all.slice(at, at + looksAtOnce)
      const seen = await files.lookAll(some.map((path) => root.at(path)))
      const respelled = await this.#respelled(some.filter((path, at) => path !== '' && seen[at]))
      for (const [at, path] of some.entries()) {
        const now = respelled.has(path) ? undefined : seen[at]
        this.#deps.reports.problems.delete(path)
        yield* this.#databaseOf(path)
        yield* this.#differingFrom(path, now instanceof Error ? undefined : now)
      }
    }
  }

  /** The paths that `stat` finds only because the disk folds names: after a rename to `note`, `Note` seems untouched. */
  async #respelled(paths: readonly string[]): Promise<Set<string>> {
    const { volumes, looking } = this.#deps
    const folds = volumes.all.some(({ foldsCase, unicode }) => foldsCase || unicode !== 'distinct')
    const looked = folds ? await looking.at(paths) : []
    return new Set(looked.filter((each) => !isHidden(each) && !each.now).map(({ path }) => path))
  }

  async *#differingFrom(path: string, now: Seen | undefined): AsyncGenerator<string> {
    const { memory, leftOut } = this.#deps
    if (!leftOut.tracked.has(path)) return await this.#reportUnselected(path, now)
    if (path !== '' && (isTemporary(path) || leftOut.has(path, now?.kind === 'folder'))) return
    const known = path === '' ? undefined : memory.get(path)
    if (now?.kind === 'folder') {
      // What happens in a folder that is known is told by itself.
      if (path !== '' && known?.tag !== undefined && isUntouched(known.seen, now)) return
      if (path !== '' && (!isLeftBehind(known, now) || (await this.#isWorthIt(path, now)))) yield path
      yield* this.#differingIn(path, { isDeep: path !== '' && known?.seen.mark !== now.mark })
    } else if (known?.item.type === 'folder') yield* this.#allKnown(lainOf(known))
    else if (!(known?.tag !== undefined && now && isUntouched(known.seen, now)) || hasOtherInode(known.seen, now))
      yield path
  }

  /** What is not as it was, in a folder and, if `isDeep`, in all below; new folders are always looked through. */
  async *#differingIn(folder: string, { isDeep }: { isDeep: boolean }): AsyncGenerator<string> {
    const { memory, leftOut, reports } = this.#deps
    if (this.#isSearched.get(folder)) return
    const unknown = await this.#namesIn(folder)
    if (!unknown) return
    if (isDeep && this.#isSearched.has(folder)) this.#isSearched.set(folder, true)
    // Of what is as it was nothing is kept: a folder may have very many files.
    const gone: Lain[] = []
    for (const some of groupsOf(memory.in(folder), looksAtOnce)) {
      for (const known of some) if (known.losses) reports.note(known)
      const there = some.filter(({ path }) => unknown.delete(nameOf(path)))
      if (there.length < some.length) gone.push(...some.filter((known) => !there.includes(known)).map(lainOf))
      yield* this.#differingAmong(there, { isDeep })
    }
    // In any order, each batch of a large folder would write nearly all of its map anew.
    const added = (unknown.size > limits.folderEditsAtOnce ? inTreeOrder(unknown) : [...unknown]).reverse()
    unknown.clear()
    while (added.length > 0) {
      const names = added.splice(-looksAtOnce).reverse()
      yield* this.#differingAmong(
        names.map((name) => ({ path: pathIn(folder, name) })),
        { isDeep },
      )
    }
    for (const lain of gone) if (!leftOut.has(lain.path, lain.isFolder)) yield* this.#allKnown(lain)
  }

  /** Undefined if the folder cannot be listed. */
  async #namesIn(folder: string): Promise<Set<string> | undefined> {
    const { files, root, looking } = this.#deps
    const listed = await looking.list(folder).catch((error: unknown) => {
      // Gone since it was seen in the folder above; or it cannot be read, and then nothing in it is taken for deleted.
      if (codeOf(error) !== 'NOT_FOUND_PATH') this.#deps.reports.problems.set(folder, sentenceOf(error))
    })
    if (!listed) return undefined
    const { names, misnamed } = listed
    this.#deps.reports.problems.delete(folder)
    for (const name of misnamed)
      this.#deps.reports.problems.set(pathIn(folder, name), 'its name is not UTF-8: rename it')
    if (names.some(isTemporary)) await files.removeLeftovers(root.at(folder)).catch(() => {})
    return new Set(names)
  }

  /** The same of some that are in the folder now. */
  async *#differingAmong(
    some: readonly (Known | { path: string; item?: undefined })[],
    { isDeep }: { isDeep: boolean },
  ): AsyncGenerator<string> {
    const { files, root, leftOut, storage } = this.#deps
    await this.#options.makeWay?.()
    const seen = await files.lookAll(some.map(({ path }) => root.at(path)))
    for (const [at, each] of some.entries()) {
      const [{ path }, now] = [each, seen[at]]
      const known = each.item && each
      if (databaseOf(path) !== undefined) yield* this.#databaseOf(path)
      if (!leftOut.tracked.has(path)) await this.#reportUnselected(path, now)
      if (isTemporary(path) || leftOut.has(path, now instanceof Error || now?.kind === 'folder')) continue
      if (now instanceof Error) {
        this.#deps.reports.problems.set(path, sentenceOf(now))
        continue
      }
      if (now?.kind !== 'folder') this.files++
      if (known && !known.isMount && this.#mounts.has(root.at(path))) yield path
      if (now?.kind === 'other') this.#deps.reports.problems.set(path, specialReason)
      if (now?.kind === 'folder') {
        if (!(known?.tag && isUntouched(known.seen, now)) && (known?.tag || (await this.#isWorthIt(path, now))))
          yield path
        if ((isDeep || known?.item.type !== 'folder') && (await this.#mayEnter(path, known)))
          yield* this.#differingIn(path, { isDeep: true })
      } else if (known?.item.type === 'folder') yield* this.#allKnown(lainOf(known))
      else if (now && now.kind !== 'other' && known && isUntouched(known.seen, now)) {
        if (this.#options.checksStorage) storage.check(storage.at(path, known.item, known.seen))
        if (known.losses?.includes('early date')) yield path
      } else if (known || (now && now.kind !== 'other')) yield path
    }
  }

  async #reportUnselected(path: string, now: Seen | Error | undefined): Promise<void> {
    const { memory, reports } = this.#deps
    const database = databaseOf(path)
    const isJournal = database !== undefined && memory.get(database) !== undefined
    if (!isJournal && (await this.#hasUnignoredFile(path, now))) reports.problems.set(path, unselectedReason)
  }

  async #hasUnignoredFile(path: string, now: Seen | Error | undefined): Promise<boolean> {
    const { files, root, leftOut } = this.#deps
    const isFolder = !(now instanceof Error) && now?.kind === 'folder'
    if (!now || isTemporary(path) || leftOut.ignores(path, isFolder)) return false
    const listed = isFolder && (await files.list(root.at(path)).catch(() => undefined))
    if (!listed || listed.misnamed.length > 0) return true
    for (const below of listed.names.values().map((name) => pathIn(path, name)))
      if (await this.#hasUnignoredFile(below, (await files.lookAll([root.at(below)]))[0])) return true
    return false
  }

  /**
   * False for a directory that may have stayed behind when it was deleted elsewhere: it has only what is left out, or it is known to
   * have stayed and has been emptied since.
   */
  async #isWorthIt(folder: string, now: Seen, level = 0): Promise<boolean> {
    const { files, root, leftOut, memory } = this.#deps
    // It is on its way here, and so was not deleted.
    if (level === 0 && memory.wanted(folder)?.item?.type === 'folder') return true
    const listed = await files.list(root.at(folder)).catch(() => undefined)
    if (!listed || level >= diskLimits.leftoverLevelsMax) return true
    if (listed.names.length === 0) return !isLeftBehind(memory.get(folder), now)
    for (const name of listed.names) {
      const path = pathIn(folder, name)
      if (leftOut.has(path, false)) continue
      const [seen] = await files.lookAll([root.at(path)])
      if (seen instanceof Error || seen?.kind !== 'folder') return true
      if (!leftOut.has(path, true) && (await this.#isWorthIt(path, seen, level + 1))) return true
    }
    return false
  }

  /** What lay at and below a path, the deepest first: who forgets a folder must have forgotten what was in it. */
  async *#allKnown({ path, isFolder }: Lain): AsyncGenerator<string> {
    if (isFolder) for (const below of this.#deps.memory.in(path)) yield* this.#allKnown(lainOf(below))
    yield path
  }

  /** A commit changes the journal alone, and counts even if the rules ignore journals. */
  *#databaseOf(path: string): Generator<string> {
    const database = databaseOf(path)
    if (database !== undefined && this.#deps.memory.get(database)?.item.type === 'file') yield database
  }

  /** False for a mount point whose disk is missing or another one. */
  async #mayEnter(path: string, known: Known | undefined): Promise<boolean> {
    const { looking, root, reports } = this.#deps
    if (!known?.isMount && !this.#mounts.has(root.at(path))) return true
    const [looked] = await looking.at([path])
    if (isHidden(looked!)) reports.problems.set(looked.path, looked.why)
    return !isHidden(looked!)
  }
}

/**
 * On exFAT nothing else shows that a file was replaced by one of the same size and time. A remount changes every inode there, so
 * this counts only for paths that the watcher has named.
 */
export function hasOtherInode(before: Seen, now: Seen): boolean {
  return now.kind === 'file' && before.inode !== undefined && before.inode !== now.inode
}

/** The folder no longer has this directory, which could not be removed. */
function isLeftBehind(known: Known | undefined, now: Seen): boolean {
  return known?.item.type === 'folder' && known.tag === undefined && known.seen.mark === now.mark
}

export function* groupsOf<T>(items: Iterable<T>, size: number): Generator<T[]> {
  let group: T[] = []
  for (const item of items) {
    group.push(item)
    if (group.length < size) continue
    yield group
    group = []
  }
  if (group.length > 0) yield group
}
