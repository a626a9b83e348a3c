// A follower is an ignored entry of a directory that another machine has moved. It is not shared, so only this machine
// can take it to the new path. This module finds the followers in a synchronized directory, observes what could keep
// them from moving, and carries out the plan of folders/moves/plan.ts. No rename replaces an entry.
import { sep } from 'node:path'
import { isTemporary } from '../../../../content/files/write/temporary.ts'
import { companionsOf, type Follower, type FollowerMove, obstacleOf, planMoves } from '../../../moves/plan.ts'
import { isAsidePath } from '../../apply/aside-places.ts'
import { isInaccessible } from '../../fs/inspected.ts'
import { type Inspector, pathIn } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { FileStat, UserFiles } from '../../fs/user-files.ts'
import { type FileIndex, parentOf } from '../../index/file-index.ts'
import type { Exclusions } from '../../scan/exclusions.ts'
import { hasIdentity } from '../moved-ignores.ts'
import { inUseAmong } from './entries-in-use.ts'

interface FollowersDeps {
  files: UserFiles
  index: FileIndex
  root: Root
  home: string
  inspector: Inspector
  exclusions: Exclusions
}

interface FoundEntry extends FollowerMove {
  kind: FileStat['kind']
  isMount: boolean
  /** See `identityOf`. */
  identity: string | undefined
}

export interface FoundFollowers {
  entries: FoundEntry[]
  /** The unshared directories that contain the entries, deepest first. */
  directories: string[]
  /** The indexed paths that the search has passed over. */
  indexed: string[]
}

export type MakeDirectory = (path: string) => Promise<void>

export class DiskFollowers {
  readonly #deps: FollowersDeps

  constructor(deps: FollowersDeps) {
    this.#deps = deps
  }

  /** Finds the followers of moved directories, given their new paths by their old ones. */
  async find(moved: ReadonlyMap<string, string>): Promise<FoundFollowers> {
    const found: FoundFollowers = { entries: [], directories: [], indexed: [] }
    for (const [from, to] of moved) await this.#search(from, to, found)

    return found
  }

  /** Keeps the entries ignored at their old paths, even after a crash. Call it before `move`. */
  hold({ entries }: FoundFollowers): Promise<void> {
    // `origin` is the path whose ignore rules also apply to the entry. Here that is the path that it is about to get.
    const held = entries.map(({ path, target, kind }) => ({ path, origin: target, isFolder: kind === 'folder' }))
    return this.#deps.exclusions.keepLeftBehind(held)
  }

  /** Moves the entries that may follow, and removes the directories that this empties. Returns the paths that stay. */
  async move({ entries, directories }: FoundFollowers, makeDirectory: MakeDirectory): Promise<string[]> {
    const { files, index, root, exclusions } = this.#deps
    if (entries.length === 0) return []

    // `rounds` has the moves in an order that frees each target first. `cycles` are entries that block each other.
    const { rounds, cycles } = planMoves(await this.#observe(entries))
    const staying = new Map(entries.map((entry) => [entry.path, entry]))
    // The old paths that are empty now, so that `hold` can end for them. A later move may fill one again.
    const vacated = new Set<string>()

    for (const { path, target } of rounds.flat()) {
      const isMoved = await this.#rename(staying.get(path)!, makeDirectory).catch(() => false)
      if (!isMoved) continue

      staying.delete(path)
      vacated.add(path)
      vacated.delete(target)
    }

    // A disk can exchange two entries in one step. A longer cycle stays, since a crash could interrupt it.
    for (const pair of cycles.filter((cycle) => cycle.length === 2)) {
      const [first, second] = pair.map(({ path }) => staying.get(path)!)
      const isSwapped = await this.#exchange(first!, second!).catch(() => false)
      if (isSwapped) for (const { path } of pair) staying.delete(path)
    }

    for (const path of directories) {
      if (!index.get(path)) await files.removeFolder(root.at(path)).catch(() => false)
    }
    await exclusions.releaseVacated([...vacated])

    return [...staying.keys()]
  }

  /** Adds the followers below `from` to `found`. */
  async #search(from: string, to: string, found: FoundFollowers): Promise<void> {
    const { index, inspector } = this.#deps
    const { names } = await inspector.list(from).catch(() => ({ names: [] }))

    const unshared: string[] = []
    for (const name of names) {
      const path = pathIn(from, name)
      if (index.get(path)) found.indexed.push(path)
      else if (!isTemporary(path) && !isAsidePath(path)) unshared.push(path)
    }

    for (const inspected of await inspector.at(unshared)) {
      if (isInaccessible(inspected) || !inspected.diskStat) continue

      const { path, isMount } = inspected
      const { kind } = inspected.diskStat
      const target = to + path.slice(from.length)
      const isFolder = kind === 'folder'

      if (this.#isIgnoredAtEither(path, target, isFolder)) {
        found.entries.push({ path, target, kind, isMount, identity: identityOf(inspected.diskStat) })
      } else if (isFolder && !isMount) {
        // This directory may contain only ignored files, and so was never shared.
        const countBefore = found.entries.length
        await this.#search(path, target, found)
        if (found.entries.length > countBefore) found.directories.push(path)
      }
    }
  }

  /** True if an entry is ignored at its old path, or would be at its new one. */
  #isIgnoredAtEither(path: string, target: string, isFolder: boolean): boolean {
    const { index, exclusions } = this.#deps

    // A path with a queued remote change may be a shared file that was just written and is not indexed yet.
    const hasQueuedChange = index.wanted(path) !== undefined
    if (!hasQueuedChange && exclusions.ignores(target, isFolder)) return true

    return exclusions.ignores(path, isFolder)
  }

  /** False if the entry has stayed. */
  async #rename(entry: FoundEntry, makeDirectory: MakeDirectory): Promise<boolean> {
    const { files, root } = this.#deps
    if (!(await this.#areStillMovable([entry]))) return false

    await makeDirectory(parentOf(entry.target))

    const from = root.at(entry.path)
    const to = root.at(entry.target)
    if (entry.kind !== 'folder') return await files.move(from, to)

    // `move` refuses an existing target by itself, but takes no directories.
    return !(await files.stat(to)) && (await files.rename(from, to))
  }

  /** False if both entries have stayed. */
  async #exchange(first: FoundEntry, second: FoundEntry): Promise<boolean> {
    const { files, root } = this.#deps
    if (!(await this.#areStillMovable([first, second]))) return false

    return await files.exchange(root.at(first.path), root.at(second.path))
  }

  /** Programs keep running while the plan is carried out, so each move is checked again just before it is made. */
  async #areStillMovable(entries: readonly FoundEntry[]): Promise<boolean> {
    const followers = await this.#observe(entries)
    return followers.every((follower) => obstacleOf(follower) === undefined)
  }

  /** Gathers the facts about each entry from which the plan decides whether it may move. */
  async #observe(entries: readonly FoundEntry[]): Promise<Follower[]> {
    const { files, index, root, exclusions } = this.#deps
    // The target must be ignored for good. It is not enough that `hold` keeps another follower ignored there.
    const isTargetIgnored = ({ target, kind }: FoundEntry): boolean =>
      exclusions.ignoresWithoutMoves(target, kind === 'folder')

    // Reading a whole directory is costly, so skip those that stay anyway.
    const candidates = entries.filter((entry) => isTargetIgnored(entry) && !this.#isImmovable(entry))
    const pathsInUse = await inUseAmong(this.#deps, candidates)

    const followers: Follower[] = []
    for (const entry of entries) {
      const { path, target, kind } = entry
      // Companions are files that must stay together with this one, such as a database and its journals.
      const companions = companionsOf(entry)
      const places = [target, ...companions].map((place) => root.at(place))
      const [occupant, ...companionStats] = await files.statAll(places)
      const awaitsCompanion = companions.some((other) => index.wanted(other)?.item)

      followers.push({
        path,
        target,
        isFile: kind === 'file',
        isTargetIgnored: isTargetIgnored(entry),
        isTargetOccupied: occupant !== undefined,
        isImmovable: this.#isImmovable(entry),
        isInUse: pathsInUse.has(path),
        hasCompanion: companionStats.some(Boolean) || awaitsCompanion,
      })
    }
    return followers
  }

  #isImmovable({ path, target, isMount }: FoundEntry): boolean {
    const { index, root, home, exclusions } = this.#deps
    const containsHome = `${home}${sep}`.startsWith(`${root.at(path)}${sep}`)
    // Moving an entry that was shared since the search would delete it on the other machines.
    const isShared = index.get(path) !== undefined

    return isMount || containsHome || isShared || !exclusions.selected.has(parentOf(target))
  }
}

/** Identifies an entry across renames and edits. Undefined if its disk has no stable inodes. */
function identityOf(stat: FileStat): string | undefined {
  if (!hasIdentity(stat)) return undefined
  if (stat.kind === 'folder') return stat.fingerprint
  if (stat.inode === undefined) return undefined

  return `${stat.inode} ${stat.bornMs ?? ''}`
}

/** True only if it is certain that `stat` describes the entry that was found. */
export function isSameEntry({ identity }: Pick<FoundEntry, 'identity'>, stat: FileStat | undefined): boolean {
  return identity !== undefined && stat !== undefined && identityOf(stat) === identity
}
