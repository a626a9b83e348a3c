// Looking at paths of a folder without being led astray: a link above a path leads out of the folder, and where a disk was mounted that
// is not mounted now, nothing can be said of what is below.
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import type { Capabilities } from '../../../content/files/system/capabilities.ts'
import { type Databases, type Journals, noJournals, withJournal } from '../sqlite/databases.ts'
import { folderOf, type Known, type Memory, nameOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { ReadOnlyDirectories } from '../apply/read-only.ts'
import type { Root } from './root.ts'
import { databaseOf, hasDatabaseSize } from '../sqlite/journals.ts'
import type { Seen, UserFiles } from './user-files.ts'
import type { Volumes } from './volumes.ts'

/** A path as it is remembered, and as it is now. */
export interface Looked {
  path: string
  known: Known | undefined
  now: Seen | undefined
  /** True for a folder on which another disk is mounted. */
  isMount: boolean
  /** What is there has another name, which this disk takes for the same. */
  isTaken: boolean
  /** Undefined if what is above is no folder now: a link there would lead elsewhere. */
  parent: Seen | undefined
  volume: Capabilities
  /** Those beside it, if it is a database. */
  journals: Journals
  /** It is, or was, the journal of a database. */
  isJournal: boolean
}

/** Why nothing can be said of a path now. */
export interface Hidden {
  path: string
  why: string
}

type Above = Pick<Looked, 'parent' | 'volume'> | Hidden

/** What has been looked at in one call. */
interface Call {
  earlier?: ReadonlyMap<string, Looked> | undefined
  aboves: Map<string, Promise<Above>>
  /** Of what is in a folder. */
  names: Map<string, Promise<ReadonlySet<string> | undefined>>
  mounts: { has(path: string): boolean }
  /** Deep directories, which are looked at together. */
  seen: Map<string, Seen | undefined | Error>
  /** Shared with the calls of the last moment. */
  deep: Map<string, { parent: Seen; volume: Capabilities }>
}

/** Paths that are looked at together. */
export const looksAtOnce = 1_000

interface LookingDeps {
  files: UserFiles
  memory: Memory
  root: Root
  volumes: Volumes
  databases: Databases
  readOnly: ReadOnlyDirectories
  clock: Clock
}

export class Looking {
  readonly #deps: LookingDeps
  /** Deep directories whose whole path was checked since `sinceMs`. */
  #deep: { sinceMs: number; checked: Call['deep'] } = { sinceMs: Number.NEGATIVE_INFINITY, checked: new Map() }

  constructor(deps: LookingDeps) {
    this.#deps = deps
  }

  /** In the order of the paths. `earlier`: looks of the same turn, whose rows need not be read again. Throws FOLDER_PAUSED. */
  async at(paths: readonly string[], earlier?: ReadonlyMap<string, Looked>): Promise<(Looked | Hidden)[]> {
    const { files, root, databases } = this.#deps
    const call = { ...(await this.#call()), earlier }
    const found: (Looked | Hidden)[] = []
    for (let at = 0; at < paths.length; at += looksAtOnce) {
      const some = paths.slice(at, at + looksAtOnce)
      await this.#seeDeep(new Set(some.map(folderOf)), call)
      const aboves = await Promise.all(some.map((path) => this.#above(folderOf(path), call)))
      const hasParent = aboves.some((above) => !isHidden(above) && above.parent)
      const seen = hasParent ? await files.lookAll(some.map((path) => root.at(path))) : []
      for (const [at, path] of some.entries()) found.push(await this.#looked(path, aboves[at]!, seen[at], call))
    }
    await this.#confirmMissing(found)
    const sized = found.filter(
      (each): each is Looked => !isHidden(each) && each.now?.kind === 'file' && hasDatabaseSize(each.now),
    )
    const journals = await databases.journalsOf(sized.map(({ path }) => path))
    for (const each of sized) {
      each.journals = journals.get(each.path) ?? noJournals
      each.now = withJournal(each.now!, each.journals)
    }
    return found
  }

  async #call(): Promise<Call> {
    const { files, clock } = this.#deps
    if (clock.monotonicMs() - this.#deep.sinceMs > diskLimits.deepCheckedMs)
      this.#deep = { sinceMs: clock.monotonicMs(), checked: new Map() }
    return {
      aboves: new Map(),
      names: new Map(),
      seen: new Map(),
      deep: this.#deep.checked,
      mounts: await files.mountPoints(),
    }
  }

  /** One request for the deep directories that `#above` will check: a request costs many times more than its system call. */
  async #seeDeep(folders: Iterable<string>, call: Call): Promise<void> {
    const { files, root } = this.#deps
    const needed = new Set<string>()
    for (let folder of folders)
      for (; !needed.has(folder) && !call.aboves.has(folder) && isDeep(folder); folder = folderOf(folder)) {
        needed.add(folder)
        if (call.deep.has(folder)) break
      }
    if (needed.size === 0) return
    const paths = [...needed].sort()
    const seen = await files.lookAll(paths.map((path) => root.at(path)))
    for (const [at, path] of paths.entries()) call.seen.set(path, seen[at])
  }

  async #see(folder: string, { seen }: Call): Promise<Seen | undefined | Error> {
    const { files, root } = this.#deps
    return seen.has(folder) ? seen.get(folder) : (await files.lookAll([root.at(folder)]))[0]
  }

  /** A disk may have been unmounted after the directories above a path were checked, and before the path itself was. */
  async #confirmMissing(found: (Looked | Hidden)[]): Promise<void> {
    let call: Call | undefined
    for (const [at, each] of found.entries()) {
      if (isHidden(each) || !each.known || each.now) continue
      call ??= await this.#call()
      const above = await this.#above(folderOf(each.path), call)
      if (isHidden(above)) found[at] = above
    }
  }

  /** The names in a directory as the folder spells them, also where the disk rewrites them to another Unicode form. */
  async list(folder: string): ReturnType<UserFiles['list']> {
    const { files, root, memory, volumes } = this.#deps
    const listed = await files.list(root.at(folder))
    if (volumes.containing(folder)?.unicode !== 'rewritten') return listed
    const spellings = new Map(Array.from(memory.in(folder), ({ path }) => [nameOf(path).normalize(), nameOf(path)]))
    const isExpected = (name: string): boolean => memory.wanted(pathIn(folder, name))?.item !== undefined
    const names = listed.names.map(
      (name) => spellings.get(name.normalize()) ?? (isExpected(name) ? name : name.normalize()),
    )
    return { ...listed, names }
  }

  /** The paths that must not be replaced or deleted now, because a program is using the file. */
  async inUse(looked: readonly Looked[]): Promise<Set<string>> {
    const { files, root } = this.#deps
    const placesOf = ({ path, journals }: Looked): string[] => [path, ...journals.paths].map((each) => root.at(each))
    const present = looked.filter(({ now }) => now?.kind === 'file')
    const open = await files.inUse(present.flatMap(placesOf))
    // Where programs may be out of sight, a log with commits is the only sign of them.
    const isUsed = (each: Looked): boolean =>
      each.journals.isHot ||
      (each.journals.wal !== undefined && (each.volume.remote || each.volume.type === 'unknown')) ||
      placesOf(each).some((place) => open.has(place))
    return new Set(present.filter(isUsed).map(({ path }) => path))
  }

  /** The folder at a path, with a memory, since many paths have it above them. */
  #above(folder: string, call: Call): Promise<Above> {
    const { root, volumes } = this.#deps
    const cached = call.aboves.get(folder)
    if (cached) return cached
    const look = async (): Promise<Above> => {
      if (folder === '') {
        const parent = await root.require()
        return { parent, volume: await volumes.at('', parent) }
      }
      const recalled = call.deep.has(folder) && (await this.#recall(folder, call))
      if (recalled) return recalled
      const above = await this.#above(folderOf(folder), call)
      if (isHidden(above) || !above.parent) return await this.#aboveOf(folder, above, undefined, call)
      return await this.#aboveOf(folder, above, await this.#see(folder, call), call)
    }
    const looking = look()
    call.aboves.set(folder, looking)
    return looking
  }

  async #aboveOf(folder: string, above: Above, seen: Seen | undefined | Error, call: Call): Promise<Above> {
    const looked = await this.#looked(folder, above, seen, call)
    if (isHidden(looked)) return looked
    const { now, volume } = looked
    if (now?.kind !== 'folder') return { parent: undefined, volume }
    if (now.mark !== '' && isDeep(folder)) call.deep.set(folder, { parent: now, volume })
    return { parent: now, volume }
  }

  /**
   * Checking every level for every path would cost the square of the depth. If the path still leads to the very directory that
   * was checked a moment ago, no link or mount above it leads anywhere else.
   */
  async #recall(folder: string, call: Call): Promise<Above | undefined> {
    const { readOnly } = this.#deps
    const { parent, volume } = call.deep.get(folder)!
    const seen = await this.#see(folder, call)
    if (seen instanceof Error || seen?.kind !== 'folder') return undefined
    const isSame = seen.mark === parent.mark && seen.device === parent.device
    return isSame ? { parent: readOnly.shown(folder, seen), volume } : undefined
  }

  async #looked(path: string, above: Above, seen: Seen | undefined | Error, call: Call): Promise<Looked | Hidden> {
    if (isHidden(above)) return above
    const { memory, root, volumes, databases, readOnly } = this.#deps
    const { parent } = above
    const { known } = call.earlier?.get(path) ?? { known: memory.get(path) }
    let now: Seen | undefined
    let isTaken = false
    if (parent && seen) {
      if (seen instanceof Error) return { path, why: seen.message }
      isTaken = !(await this.#isSpeltSo(path, above.volume, call))
      if (!isTaken) now = readOnly.shown(path, seen)
    }
    const isMount =
      now !== undefined && (call.mounts.has(root.at(path)) || (now.kind === 'folder' && now.device !== parent?.device))
    if (known?.isMount && !isMount) {
      root.isAway(path)
      volumes.forget(path)
      return { path, why: `the disk that was mounted at '${path}' is not there` }
    }
    const mounted = isMount && now?.kind === 'folder' ? now : undefined
    if (mounted && known && !(await root.isSame(path, known.seen, mounted)))
      return { path, why: `another disk is mounted at '${path}', and has none of the files that were there` }
    const volume = mounted ? await volumes.at(path, mounted) : above.volume
    const isJournal =
      databaseOf(path) !== undefined &&
      ((!now && known?.losses?.includes('journal')) || (parent !== undefined && (await databases.isJournal(path))))
    return { path, known, now, isMount, isTaken, parent, volume, journals: noJournals, isJournal }
  }

  /**
   * False if what was found has a name that only this disk takes for the same: who gives `Photo` the name `photo` has not two of them, and
   * when one of the two is deleted elsewhere the other must stay. Only the listing tells: two spellings need not share an inode.
   */
  async #isSpeltSo(path: string, { foldsCase, unicode }: Capabilities, { names }: Call): Promise<boolean> {
    if (!foldsCase && unicode === 'distinct') return true
    const folder = folderOf(path)
    // Who may not list a folder has to believe what is found in it.
    const listed =
      names.get(folder) ??
      this.list(folder).then(
        (all) => new Set(all.names),
        (error: unknown) => (codeOf(error) === 'NOT_FOUND_PATH' ? new Set<string>() : undefined),
      )
    names.set(folder, listed)
    return (await listed)?.has(nameOf(path)) ?? true
  }
}

export function isDeep(path: string): boolean {
  return path.split('/', diskLimits.levelsAlwaysChecked + 1).length > diskLimits.levelsAlwaysChecked
}

export function isHidden(looked: Looked | Above): looked is Hidden {
  return 'why' in looked
}

export function pathIn(folder: string, name: string): string {
  return folder === '' ? name : `${folder}/${name}`
}

export function inUse(path: string): FilesError {
  return new FilesError('FILE_IN_USE', `'${path}' is in use by a program, and is updated once that has closed it`, {
    retryable: true,
  })
}
