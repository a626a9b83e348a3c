// A leftover is a local directory that is no longer in the folder: another machine deleted or moved it while it had
// ignored files here, or while files were being written into it. A leftover is removed once it is empty, and its
// ignored files follow a move. Only a local change inside it makes it shared again.
import type { Turns } from '../../../../base/turns.ts'
import { withAncestors } from '../../../map/moved-directories.ts'
import type { FolderState, Warning } from '../../../types.ts'
import { type Inspected, type Inspector, isInaccessible } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { UserFiles } from '../../fs/user-files.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import type { Exclusions } from '../../scan/exclusions.ts'
import type { Destinations } from './destinations.ts'
import type { DiskFollowers, MakeDirectory } from './followers.ts'

interface LeftoversDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  inspector: Inspector
  exclusions: Exclusions
  destinations: Destinations
  followers: DiskFollowers
  state: Pick<FolderState, 'locateDirectories'>
  turns: Turns
}

/**
 * True for an indexed directory that has no version tag and is still the same directory on disk. It is a leftover
 * unless the folder's state has a directory at that path.
 */
export function isUnversioned(entry: IndexEntry | undefined, diskStat = entry?.stat): boolean {
  return entry?.item.type === 'folder' && entry.tag === undefined && entry.stat.fingerprint === diskStat?.fingerprint
}

export class Leftovers {
  /** Directories that the puller is creating and has not indexed yet. */
  readonly making = new Set<string>()
  readonly #deps: LeftoversDeps
  readonly #due = new Set<string>()
  /** For each examined leftover, the ignored paths that could not be moved to the directory's new path. */
  readonly #examined = new Map<string, string[]>()

  constructor(deps: LeftoversDeps) {
    this.#deps = deps

    deps.index.onWrite((change) => {
      if ('forget' in change) this.#forget(change.forget)
      if (!('entry' in change)) return

      if (isUnversioned(change.entry)) this.#due.add(change.entry.path)
      else this.#forget(change.entry.path)
    })
  }

  get isDue(): boolean {
    return this.#due.size > 0
  }

  get warnings(): Warning[] {
    const paths = [...this.#examined.values()].flat().slice(0, diskLimits.problemsShown)
    return paths.map((path) => ({ path, losses: ['left behind'] }))
  }

  /** Schedules a directory without a version for `tidy`, unless it is non-empty and was already fully handled. */
  note(path: string, { isEmpty = false } = {}): void {
    if (isEmpty || this.#examined.get(path)?.length !== 0) this.#due.add(path)
  }

  /** Filters out the changes that would share a leftover or its ignored files. Call it under the `turns` lock. */
  async screen(changed: Inspected[]): Promise<Inspected[]> {
    const { index, destinations, exclusions } = this.#deps
    const added = changed.filter(({ entry, diskStat }) => diskStat && entry?.tag === undefined)
    if (added.length === 0) return changed

    // The user did not add these directories: the puller has made them, or has left them over.
    const isPullers = ({ path, diskStat }: Inspected): boolean =>
      diskStat!.kind === 'folder' && (this.making.has(path) || isUnversioned(index.get(path), diskStat))
    const ofPuller = new Set(added.filter(isPullers).map(({ path }) => path))

    const bases = this.#indexedAncestors(added.map(({ path }) => parentOf(path)))
    const directories = new Set([...ofPuller, ...bases.values()])
    directories.delete('')
    const places = await destinations.locate([...directories])

    // Test the ignore rules against the path that the entry would have in the moved directory, because a rule that
    // names the directory may have been updated along with the move.
    const isIgnored = ({ path, diskStat }: Inspected): boolean => {
      const base = bases.get(parentOf(path))!
      const to = places.get(base) ?? base
      return to !== base && exclusions.ignores(to + path.slice(base.length), diskStat!.kind === 'folder')
    }
    const ignored = new Set(added.filter(isIgnored))
    const rest = changed.filter((inspected) => !ignored.has(inspected))
    if (ofPuller.size === 0) return rest

    const ofUser = added.filter((inspected) => !ofPuller.has(inspected.path) && !ignored.has(inspected))
    const filled = withAncestors(ofUser.map(({ path }) => path))
    return rest.filter(({ path }) => !ofPuller.has(path) || filled.has(path) || places.get(path) === path)
  }

  /**
   * Moves ignored files and queues the removal of empty leftovers; true if it queued any. No download may be running.
   */
  async tidy(makeDirectory: MakeDirectory): Promise<boolean> {
    const { files, index, root, state, turns, inspector, destinations } = this.#deps

    const isLeft = (path: string): boolean => isUnversioned(index.get(path)) && !index.wanted(path)
    const deepestFirst = [...this.#due].filter(isLeft).sort().reverse()
    this.#due.clear()
    if (deepestFirst.length === 0 || !state.locateDirectories) return false

    const places = await destinations.locate(deepestFirst)
    const departed = deepestFirst.filter((path) => places.get(path) !== path)

    const empty: string[] = []
    for (const inspected of await inspector.at(departed)) {
      if (isInaccessible(inspected) || !inspected.diskStat || !isUnversioned(inspected.entry, inspected.diskStat))
        continue

      const { path } = inspected
      const to = places.get(path)
      const staying = to === undefined ? [] : await this.#follow(path, to, makeDirectory)
      this.#examined.set(path, staying)

      // A directory that cannot be listed does not count as empty, so it stays.
      const listed = await files.list(root.at(path)).catch(() => undefined)
      if (listed && listed.names.length + listed.misnamed.length === 0) empty.push(path)
    }
    if (empty.length === 0) return false

    const removalOf = (path: string) => ({ wanted: { path, item: undefined, tag: undefined } })
    await turns.run(() => index.write(empty.filter(isLeft).map(removalOf)))
    return true
  }

  #forget(path: string): void {
    this.#due.delete(path)
    this.#examined.delete(path)
  }

  /** Maps each directory to itself if it is indexed, and otherwise to its nearest indexed ancestor. */
  #indexedAncestors(directories: readonly string[]): Map<string, string> {
    const bases = new Map([['', '']])

    for (const path of [...withAncestors(directories)].sort()) {
      const base = this.#deps.index.get(path) ? path : bases.get(parentOf(path))!
      bases.set(path, base)
    }
    return bases
  }

  /** Has the ignored entries of a leftover follow its move. Returns the paths that stay behind. */
  async #follow(from: string, to: string, makeDirectory: MakeDirectory): Promise<string[]> {
    const { index, followers } = this.#deps
    const found = await followers.find(new Map([[from, to]]))

    for (const path of found.indexed) {
      const hasStayingFiles = Boolean(this.#examined.get(path)?.length)
      if (isUnversioned(index.get(path)) && !hasStayingFiles) this.#due.add(path)
    }

    // `screen` keeps the entries from being shared only until another directory takes the leftover's path.
    await followers.hold(found)
    return await followers.move(found, makeDirectory)
  }
}
