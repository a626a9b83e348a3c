// A leftover is a local directory that is no longer in the folder: another machine deleted or moved it while it had
// ignored files here, or while files were being written into it. A leftover is removed once it is empty, and its
// ignored files follow a move. Only a local change inside it makes it shared again.
import { sep } from 'node:path'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { Turns } from '../../../base/turns.ts'
import { isTemporary } from '../../../content/files/write/temporary.ts'
import type { MovedPath } from '../../ignore/moved-paths.ts'
import { withAncestors } from '../../map/moved-directories.ts'
import type { FolderState, Warning } from '../../types.ts'
import { type Inspected, type Inspector, isInaccessible, pathIn } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Exclusions } from '../scan/exclusions.ts'
import { databaseOf } from '../sqlite/journals.ts'
import { isAsidePath } from './aside-places.ts'

interface LeftoversDeps {
  log: Log
  files: UserFiles
  index: FileIndex
  root: Root
  home: string
  inspector: Inspector
  exclusions: Exclusions
  state: Pick<FolderState, 'locateDirectories'>
  turns: Turns
}

type MakeDirectory = (path: string) => Promise<void>

/**
 * True for an indexed directory that has no version tag and is still the same directory on disk. It is a leftover
 * unless the folder's state has a directory at that path.
 */
export function isUnversioned(entry: IndexEntry | undefined, now = entry?.stat): boolean {
  return entry?.item.type === 'folder' && entry.tag === undefined && entry.stat.fingerprint === now?.fingerprint
}

export class Leftovers {
  /** Directories that the puller is creating and has not indexed yet. */
  readonly making = new Set<string>()
  readonly #deps: LeftoversDeps
  readonly #due = new Set<string>()
  /** For each examined leftover, the ignored paths that could not be moved to the directory's new path. */
  readonly #examined = new Map<string, string[]>()
  /** Ignored paths that stayed behind when their directory was moved and replaced (replaced-directories.ts). */
  readonly #leftBehind = new Set<string>()

  constructor(deps: LeftoversDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('entry' in change && isUnversioned(change.entry)) this.#due.add(change.entry.path)
      else if ('entry' in change || 'forget' in change)
        for (const all of [this.#due, this.#examined]) all.delete('entry' in change ? change.entry.path : change.forget)
    })
  }

  get isDue(): boolean {
    return this.#due.size > 0
  }

  get warnings(): Warning[] {
    const paths = [...this.#examined.values(), ...this.#leftBehind].flat().slice(0, diskLimits.problemsShown)
    return paths.map((path) => ({ path, losses: ['left behind'] }))
  }

  /** Warns about the first `problemsShown` of these paths until they vanish or the folder is closed. */
  noteLeftBehind(paths: IteratorObject<string>): void {
    for (const path of paths.take(diskLimits.problemsShown)) this.#leftBehind.add(path)
  }

  /** Schedules a directory without a version for `tidy`, unless it is non-empty and was already fully handled. */
  note(path: string, { isEmpty = false } = {}): void {
    if (isEmpty || this.#examined.get(path)?.length !== 0) this.#due.add(path)
  }

  /** Filters out the changes that would share a leftover or its ignored files. Call it under the `turns` lock. */
  async screen(changed: Inspected[]): Promise<Inspected[]> {
    const { index, exclusions } = this.#deps
    const added = changed.filter(({ entry, now }) => now && entry?.tag === undefined)
    if (added.length === 0) return changed
    const isOwn = ({ path, now }: Inspected): boolean =>
      now!.kind === 'folder' && (this.making.has(path) || isUnversioned(index.get(path), now))
    const own = new Set(added.filter(isOwn).map(({ path }) => path))
    const bases = new Map([['', '']])
    for (const path of [...withAncestors(added.map(({ path }) => parentOf(path)))].sort())
      bases.set(path, index.get(path) ? path : bases.get(parentOf(path))!)
    const places = await this.#locate([...new Set([...own, ...bases.values()])].filter(Boolean))
    // Test the ignore rules against the path that the entry would have in the moved directory, because a rule that
    // names the directory may have been updated along with the move.
    const isIgnored = ({ path, now }: Inspected): boolean => {
      const base = bases.get(parentOf(path))!
      const to = places.get(base) ?? base
      return to !== base && exclusions.ignores(to + path.slice(base.length), now!.kind === 'folder')
    }
    const ignored = new Set(added.filter(isIgnored))
    const rest = changed.filter((each) => !ignored.has(each))
    if (own.size === 0) return rest
    const filled = withAncestors(
      added.filter((each) => !own.has(each.path) && !ignored.has(each)).map(({ path }) => path),
    )
    return rest.filter(({ path }) => !own.has(path) || filled.has(path) || places.get(path) === path)
  }

  /**
   * Moves ignored files and queues the removal of empty leftovers; true if it queued any. No download may be running.
   */
  async tidy(makeDirectory: MakeDirectory): Promise<boolean> {
    const { files, index, root, state, turns, inspector } = this.#deps
    for (const path of this.#leftBehind) if (!(await root.has(path))) this.#leftBehind.delete(path)
    const isLeft = (path: string): boolean => isUnversioned(index.get(path)) && !index.wanted(path)
    const due = [...this.#due].filter(isLeft).sort().reverse()
    this.#due.clear()
    if (due.length === 0 || !state.locateDirectories) return false
    const places = await this.#locate(due)
    const empty: string[] = []
    for (const each of await inspector.at(due.filter((path) => places.get(path) !== path))) {
      if (isInaccessible(each) || !each.now || !isUnversioned(each.entry, each.now)) continue
      const { path } = each
      const to = places.get(each.path)
      const left = to === undefined ? [] : await this.#follow(path, to, makeDirectory)
      // Record the files that stay behind, so that they remain ignored. `screen` keeps them from being shared only
      // until another directory takes the leftover's path.
      await this.#deps.exclusions.keepLeftBehind(left)
      this.#examined.set(
        path,
        left.map((one) => one.path),
      )
      // A directory that cannot be listed does not count as empty, so it stays.
      const listed = await files.list(root.at(path)).catch(() => undefined)
      if (listed && listed.names.length + listed.misnamed.length === 0) empty.push(path)
    }
    if (empty.length === 0) return false
    await turns.run(() =>
      index.write(empty.filter(isLeft).map((path) => ({ wanted: { path, item: undefined, tag: undefined } }))),
    )
    return true
  }

  async #locate(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    return (paths.length > 0 && (await this.#deps.state.locateDirectories?.(paths))) || new Map()
  }

  /** Moves the entries of `from` that would be ignored in `to`. Returns the ignored paths that stay behind. */
  async #follow(from: string, to: string, makeDirectory: MakeDirectory): Promise<MovedPath[]> {
    const { files, index, root, exclusions, inspector, log } = this.#deps
    const { names } = await inspector.list(from).catch(() => ({ names: [] }))
    const left: MovedPath[] = []
    const vacated: string[] = []
    for (const each of await inspector.at(names.map((name) => pathIn(from, name)))) {
      if (isInaccessible(each) || !each.now || isTemporary(each.path) || isAsidePath(each.path)) continue
      const { path, entry, now, isMount } = each
      const target = to + path.slice(from.length)
      const isFolder = now.kind === 'folder'
      if (entry) {
        if (isUnversioned(entry) && !this.#examined.get(path)?.length) this.#due.add(path)
      } else if (exclusions.ignores(target, isFolder)) {
        const isMoved = await this.move(path, target, now, makeDirectory).catch(() => false)
        if (isMoved) vacated.push(path)
        else left.push({ path, origin: target, isFolder })
      } else if (exclusions.ignores(path, isFolder)) left.push({ path, origin: target, isFolder })
      else if (
        isFolder &&
        !isMount &&
        (await files.list(root.at(path)).catch(logged(log, 'list a directory')))?.names.length
      ) {
        // Descend into this unindexed directory. It may contain only ignored files, and so was never shared.
        for (const inner of await this.#follow(path, target, makeDirectory)) left.push(inner)
        if (!index.get(path)) await files.removeFolder(root.at(path)).catch(() => false)
      }
    }
    await exclusions.releaseVacated(vacated)
    return left
  }

  /** Moves an ignored entry. False if `mayMove` refuses or the target exists. */
  async move(path: string, target: string, now: FileStat, makeDirectory: MakeDirectory): Promise<boolean> {
    const { files, root } = this.#deps
    const from = root.at(path)
    const to = root.at(target)
    if (!(await this.mayMove(path, target, now))) return false
    await makeDirectory(parentOf(target))
    return now.kind === 'folder'
      ? !(await files.stat(to)) && (await files.rename(from, to))
      : await files.move(from, to)
  }

  async mayMove(path: string, target: string, { kind }: FileStat): Promise<boolean> {
    const { files, root, home, exclusions } = this.#deps
    const from = root.at(path)
    const database = databaseOf(path)
    if (!exclusions.selected.has(parentOf(target)) || `${home}${sep}`.startsWith(`${from}${sep}`)) return false
    if (kind === 'file') {
      // Do not move a journal, a database that has one, or a file in use. A database must stay with its journal, and
      // SQLite would keep creating journals at the old path.
      const journals = await files.statAll([`${from}-wal`, `${from}-journal`])
      if (database !== undefined || journals.some(Boolean) || (await files.inUse([from])).size > 0) return false
    }
    return kind !== 'folder' || !(await this.#hasFileInUse(path))
  }

  /** True if a file below a directory is in use or has a journal. */
  async #hasFileInUse(top: string): Promise<boolean> {
    const { files, root } = this.#deps
    const directories = [top]
    const found = new Set<string>()
    for (const directory of directories) {
      const paths = (await files.list(root.at(directory))).names.map((name) => pathIn(directory, name))
      for (const [at, now] of (await files.statAll(paths.map((path) => root.at(path)))).entries()) {
        if (now instanceof Error) throw now
        if (now?.kind === 'folder') directories.push(paths[at]!)
        else if (now?.kind === 'file') found.add(root.at(paths[at]!))
      }
    }
    const hasJournal = (path: string): boolean => found.has(`${path}-wal`) || found.has(`${path}-journal`)
    return found.values().some(hasJournal) || (await files.inUse([...found])).size > 0
  }
}
