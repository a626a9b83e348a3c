// A leftover is a local directory that is no longer in the folder: another machine deleted or moved it while it had
// ignored files here, or while files were being written into it. A leftover is removed once it is empty, and its
// ignored files follow a move. Only a local change inside it makes it shared again.
//
// The puller applies remote changes. The index has the last known state of each path, and queues those changes.
import type { Turns } from '../../../../base/turns.ts'
import type { FolderState, Warning } from '../../../types.ts'
import { type Inspected, isInaccessible } from '../../fs/inspected.ts'
import type { Inspector } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { UserFiles } from '../../fs/user-files.ts'
import type { FileIndex, IndexEntry } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import type { Exclusions } from '../../scan/exclusions.ts'
import type { Destinations } from './destinations.ts'
import type { DiskFollowers, MakeDirectory } from './followers.ts'
import { withoutLeftovers } from './leftover-filter.ts'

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
 * True for an indexed directory that has no version tag. It is a leftover unless the folder's state has a directory at
 * that path. If `diskStat` is given, it must also still be the same directory on disk.
 */
export function isUnversioned(entry: IndexEntry | undefined, diskStat = entry?.stat): boolean {
  return entry?.item.type === 'folder' && entry.tag === undefined && entry.stat.fingerprint === diskStat?.fingerprint
}

export class Leftovers {
  /** Directories that the puller is creating and has not indexed yet. */
  readonly making = new Set<string>()
  readonly #deps: LeftoversDeps
  /** The directories that the next `tidy` examines. */
  readonly #due = new Set<string>()
  /** For each examined leftover, the ignored paths that could not be moved to the directory's new path. */
  readonly #stayingByLeftover = new Map<string, string[]>()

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
    const paths = [...this.#stayingByLeftover.values()].flat().slice(0, diskLimits.problemsShown)
    return paths.map((path) => ({ path, losses: ['left behind'] }))
  }

  /** Schedules a directory without a version for `tidy`. One whose files need no move is due again only once empty. */
  note(path: string, { isEmpty = false } = {}): void {
    const staying = this.#stayingByLeftover.get(path)
    const mayHaveFilesToMove = staying === undefined || staying.length > 0
    if (isEmpty || mayHaveFilesToMove) this.#due.add(path)
  }

  /** Filters out the local changes that would share a leftover or its ignored files. Call it under the `turns` lock. */
  screen(changed: Inspected[]): Promise<Inspected[]> {
    return withoutLeftovers(this.#deps, changed, (addition) => this.#isFromPuller(addition))
  }

  /** True for a directory that the user did not add: the puller has made it, or has left it over. */
  #isFromPuller({ path, diskStat }: Inspected): boolean {
    if (diskStat?.kind !== 'folder') return false
    return this.making.has(path) || isUnversioned(this.#deps.index.get(path), diskStat)
  }

  /**
   * Moves ignored files and queues the removal of empty leftovers; true if it queued any. No download may be running.
   */
  async tidy(makeDirectory: MakeDirectory): Promise<boolean> {
    const { files, index, root, state, turns, inspector, destinations } = this.#deps

    const hasQueuedChange = (path: string): boolean => Boolean(index.wanted(path))
    const isLeftBehind = (path: string): boolean => isUnversioned(index.get(path)) && !hasQueuedChange(path)
    const deepestFirst = [...this.#due].filter(isLeftBehind).sort().reverse()
    this.#due.clear()
    if (deepestFirst.length === 0 || !state.locateDirectories) return false

    const currentPaths = await destinations.locate(deepestFirst)
    const departed = deepestFirst.filter((path) => currentPaths.get(path) !== path)

    const empty: string[] = []
    for (const inspected of await inspector.at(departed)) {
      if (isInaccessible(inspected) || !inspected.diskStat) continue
      if (!isUnversioned(inspected.entry, inspected.diskStat)) continue

      const { path } = inspected
      const to = currentPaths.get(path)
      const staying = to === undefined ? [] : await this.#follow(path, to, makeDirectory)
      this.#stayingByLeftover.set(path, staying)

      // A directory that cannot be listed does not count as empty, so it stays.
      const listed = await files.list(root.at(path)).catch(() => undefined)
      if (listed && listed.names.length + listed.misnamed.length === 0) empty.push(path)
    }
    if (empty.length === 0) return false

    const removalOf = (path: string) => ({ wanted: { path, item: undefined, tag: undefined } })
    await turns.run(() => index.write(empty.filter(isLeftBehind).map(removalOf)))
    return true
  }

  #forget(path: string): void {
    this.#due.delete(path)
    this.#stayingByLeftover.delete(path)
  }

  /** Has the ignored entries of a leftover follow its move. Returns the paths that stay behind. */
  async #follow(from: string, to: string, makeDirectory: MakeDirectory): Promise<string[]> {
    const { index, followers } = this.#deps
    const found = await followers.find(new Map([[from, to]]))

    // The search skips indexed paths. Schedule those that are leftovers too, unless their files are known to be stuck.
    for (const path of found.indexed) {
      const hasStayingFiles = Boolean(this.#stayingByLeftover.get(path)?.length)
      if (isUnversioned(index.get(path)) && !hasStayingFiles) this.#due.add(path)
    }

    // `hold` keeps the entries ignored at their old paths. Without it, they would be shared as soon as the folder gets
    // another directory at the leftover's path.
    await followers.hold(found)
    return await followers.move(found, makeDirectory)
  }
}
