// Adapts the shared state to a disk that treats the Unicode forms of a name as one (it "folds" them). For example,
// `café` can end in the single character é, or in e followed by an accent. The shared state may have both spellings,
// but such a disk can have only one. A "stored" path is spelled as in the shared state, and a "local" path as on this
// disk. "Twins" are stored paths that differ only in form.
//
// Twin directories are merged, and so are twin files with the same content. Of other twins, one is written, and the
// rest are "blocked": they stay queued and are reported. Local changes keep the stored spellings.
//
// The index has the last known state of each path on disk, and a queue of remote changes. A tag identifies a version.
// The index entry of merged twins has a "joined" tag, which lists them all (twin-tags.ts).
import { folderLimits } from '../../limits.ts'
import type {
  Changes,
  ChangesOptions,
  Edit,
  EditOptions,
  FolderState,
  Item,
  PathVersion,
  SharedLookup,
  Wanted,
} from '../../types.ts'
import { isSameContent } from '../decide.ts'
import { pathIn } from '../fs/inspector.ts'
import { type FileIndex, nameOf, parentOf } from '../index/file-index.ts'
import { isAscii, type Spellings } from './spellings.ts'
import { blockedTag, isBlocked, isJoined, joinTags, type StoredVersion, splitTag } from './twin-tags.ts'

interface TwinsDeps {
  state: FolderState
  index: FileIndex
  spellings: Spellings
}

type Twin = StoredVersion & { item: Item }

/** The stored paths that are one path on this disk. */
interface TwinSet {
  /** The path as the index spells it. */
  local: string
  /** The twins that currently exist. The first is written to the disk. */
  twins: Twin[]
  /** The twins' paths, followed by any other stored paths in the index entry's tag. */
  stored: string[]
}

/** Returns the twin set of a path that has been looked up. Any other path stands only for itself. */
type TwinSets = (path: string) => TwinSet

export class Twins {
  readonly #deps: TwinsDeps
  /** True if a queued path is spelled differently in the index, as when a user has created it after it was queued. */
  #isQueueStale = false
  /** Paths that have left the index since the last listing. The spelling of queued paths below them is now unknown. */
  readonly #forgotten = new Set<string>()

  constructor(deps: TwinsDeps) {
    this.#deps = deps
    deps.index.onWrite((change) => {
      if ('forget' in change) this.#noteForgotten(change.forget)
    })
  }

  /** Remembers a path that has left the index, if queued paths may depend on its spelling. */
  #noteForgotten(path: string): void {
    const { index, spellings } = this.#deps
    if (isAscii(nameOf(path)) || !spellings.foldsAnywhere) return

    const queued = index.missing
    const hasQueuedChanges = queued.files + queued.others > 0
    if (hasQueuedChanges) this.#forgotten.add(path)
  }

  /** The state in local spellings. The disk must use only this view, since the real state cannot read joined tags. */
  view(): FolderState {
    const overrides: Partial<FolderState> = { changes: this.#changes.bind(this), edit: this.#edit.bind(this) }
    if (this.#deps.state.locateDirectories) overrides.locateDirectories = this.#locateDirectories.bind(this)
    return new Proxy(this.#deps.state, {
      get(state, key: keyof FolderState) {
        const value = overrides[key] ?? state[key]
        return typeof value === 'function' ? value.bind(state) : value
      },
    })
  }

  /**
   * False if a queued change must not be applied: it is blocked by a twin with other content, or this disk spells its
   * path differently. In the second case, the next listing of changes corrects the queue.
   */
  admit({ path, tag }: Wanted): boolean {
    if (isBlocked(tag)) return false
    const isStale = this.#deps.spellings.local(path) !== path
    this.#isQueueStale ||= isStale
    return !isStale
  }

  /** The versions that the shared folder has of each name, under any spelling of the name and of its directory. */
  async versionsIn(
    shared: SharedLookup,
    directory: string,
    names: readonly string[],
  ): Promise<Map<string, PathVersion[]>> {
    const { spellings } = this.#deps
    if (!spellings.foldsIn(directory)) return await shared.versionsIn(directory, names)

    const twinSets = await this.#twinSetsOf([directory])
    const parents = new Set(spellingsToTry(directory, twinSets))
    const versionsByName = new Map(names.map((name): [string, PathVersion[]] => [name, []]))

    for (const parent of parents) {
      const allSpellings = names.flatMap((name) => spellings.of(directory, name))
      const found = await shared.versionsIn(parent, allSpellings)

      for (const [name, versions] of versionsByName) {
        for (const spelling of spellings.of(directory, name)) {
          const storedVersions = found.get(spelling) ?? []
          versions.push(...withLocalTags(storedVersions, pathIn(parent, spelling), pathIn(directory, name)))
        }
      }
    }

    return versionsByName
  }

  #changes(options: ChangesOptions = {}): Changes {
    const { state, spellings } = this.#deps
    if (!spellings.foldsAnywhere) return state.changes(options)

    this.#isQueueStale ||= this.#isQueuedBelowForgotten()
    this.#forgotten.clear()

    // A listing of all paths, changed or not, replaces the stale spellings in the queue.
    const changes = state.changes(this.#isQueueStale ? { ...options, isAll: true } : options)
    this.#isQueueStale = false
    return { ...changes, wanted: this.#merged(changes.wanted) }
  }

  #isQueuedBelowForgotten(): boolean {
    const isForgotten = (path: string): boolean =>
      path !== '' && (this.#forgotten.has(path) || isForgotten(parentOf(path)))
    return this.#forgotten.size > 0 && this.#deps.index.queuedWrites().some(({ path }) => isForgotten(parentOf(path)))
  }

  /**
   * Translates changes of stored paths into changes of local ones. Paths that may have twins are looked up in batches.
   */
  async *#merged(all: AsyncIterable<Wanted>): AsyncGenerator<Wanted> {
    const paths: string[] = []
    for await (const wanted of all) {
      if (isAscii(wanted.path)) {
        yield wanted
        continue
      }

      paths.push(wanted.path)
      if (paths.length >= folderLimits.editsAtOnce) yield* await this.#wantedAt(paths.splice(0))
    }
    yield* await this.#wantedAt(paths)
  }

  async #wantedAt(paths: readonly string[]): Promise<Iterable<Wanted>> {
    const twinSets = await this.#twinSetsOf(paths)
    const all = new Map<string, Wanted>()
    for (const changed of paths) {
      const twinSet = twinSets(changed)
      // First mark every spelling as absent, so that twins which are no longer blocked leave the queue.
      for (const path of [changed, ...twinSet.stored]) all.set(path, { path, item: undefined, tag: undefined })
      for (const wanted of wantedOf(twinSet)) all.set(wanted.path, wanted)
    }
    return all.values()
  }

  async #edit(edits: readonly Edit[], options?: EditOptions): Promise<(string | undefined)[]> {
    const { state, spellings } = this.#deps
    const hasJoinedTag = ({ before, from }: Edit): boolean => isJoined(before) || isJoined(from?.tag)
    if (!spellings.foldsAnywhere && !edits.some(hasJoinedTag)) return await state.edit(edits, options)

    const newPaths = edits.filter(({ before }) => before === undefined).map(({ path }) => path)
    const twinSets = await this.#twinSetsOf(newPaths)
    const storedEdits = edits.map((edit) => storedEditsOf(edit, twinSets))
    const storedTags = await state.edit(storedEdits.flat(), options)
    return localTagsOf(edits, storedEdits, storedTags)
  }

  async #locateDirectories(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const { state, spellings } = this.#deps
    if (!spellings.foldsAnywhere) return await state.locateDirectories!(paths)

    const twinSets = await this.#twinSetsOf(paths)
    const allSpellings = new Set(paths.flatMap((path) => spellingsToTry(path, twinSets)))
    const places = await state.locateDirectories!([...allSpellings])

    const located = new Map<string, string>()
    for (const path of paths) {
      const stored = spellingsToTry(path, twinSets).find((spelling) => places.has(spelling))
      if (stored !== undefined) located.set(path, spellings.local(places.get(stored)!))
    }
    return located
  }

  /**
   * Looks up paths and their parents from the top down, because the possible spellings of a path depend on those that
   * were found for its parent. ASCII paths have no twins, and are not looked up.
   */
  async #twinSetsOf(paths: readonly string[]): Promise<TwinSets> {
    const { state, spellings } = this.#deps
    const setsByPath = new Map<string, TwinSet>()
    const twinSets: TwinSets = (path) => setsByPath.get(path) ?? { local: path, twins: [], stored: [path] }

    // Each spelling of the name, in each stored spelling of the parent. The parent's level is in `setsByPath` by then.
    const candidatesOf = (path: string): string[] => {
      const parent = twinSets(parentOf(path))
      const names = spellings.of(parent.local, nameOf(path))
      return names.flatMap((name) => parent.stored.map((directory) => pathIn(directory, name)))
    }

    for (const level of nonAsciiByLevel(paths)) {
      const current = await state.currentAt([...new Set(level.flatMap(candidatesOf))])
      for (const path of level) {
        const existing = candidatesOf(path).filter((candidate) => current.has(candidate))
        const twins = existing.map((stored) => ({ path: stored, ...current.get(stored)! }))
        const directory = twinSets(parentOf(path)).local
        setsByPath.set(path, this.#twinSetOf(directory, nameOf(existing[0] ?? path), twins))
      }
    }

    return twinSets
  }

  #twinSetOf(directory: string, name: string, twins: Twin[]): TwinSet {
    const { index, spellings } = this.#deps
    const local = pathIn(directory, spellings.known(directory, name) ?? name)
    const tag = index.get(local)?.tag
    const indexed = tag === undefined ? [] : splitTag(local, tag).map(({ path }) => path)

    // The first twin is written to the disk. Prefer a directory, as in any conflict, and then the twin that the disk
    // already has.
    const rankOf = ({ path, item }: Twin): number => {
      const directoryRank = item.type === 'folder' ? 2 : 0
      return indexed.includes(path) ? directoryRank + 1 : directoryRank
    }
    twins.sort((a, b) => rankOf(b) - rankOf(a))

    const stored = new Set([...twins.map(({ path }) => path), ...indexed])
    return { local, twins, stored: [...stored] }
  }
}

/** The spellings that a path may have in the shared state: those of its twins, its own, and NFC and NFD. */
function spellingsToTry(path: string, twinSets: TwinSets): string[] {
  return [...twinSets(path).stored, path, path.normalize(), path.normalize('NFD')]
}

/** The paths and their ancestors that are not pure ASCII, grouped by depth, with the topmost group first. */
function nonAsciiByLevel(paths: readonly string[]): string[][] {
  const nonAscii = new Set<string>()
  for (const start of paths) {
    for (let path = start; !isAscii(path) && !nonAscii.has(path); path = parentOf(path)) nonAscii.add(path)
  }

  const byDepth = Map.groupBy(nonAscii, (path) => path.split('/').length)
  const depths = [...byDepth.keys()].sort((a, b) => a - b)
  return depths.map((depth) => byDepth.get(depth)!)
}

/** The versions of a stored path, with the tags that they have at the local path. */
function withLocalTags(versions: readonly PathVersion[], storedPath: string, localPath: string): PathVersion[] {
  return versions.map((version) => ({
    ...version,
    tag: joinTags(localPath, [{ path: storedPath, tag: version.tag }])!,
  }))
}

const isAlike = (a: Item, b: Item): boolean => (a.type === 'folder' && b.type === 'folder') || isSameContent(a, b)

/** What the disk should have for a set of twins: the first twin at the local path, and the blocked twins. */
function wantedOf({ local, twins }: TwinSet): Wanted[] {
  const [written] = twins
  if (!written) return [{ path: local, item: undefined, tag: joinTags(local, []) }]

  const merged = twins.filter(({ item }) => isAlike(written.item, item))
  const wanted: Wanted[] = [{ path: local, item: written.item, tag: joinTags(local, merged) }]

  for (const { path, item, tag } of twins) {
    if (isAlike(written.item, item)) continue
    // The queue has one entry per path, and the written twin has taken `local`. So a blocked twin with that spelling is
    // queued under the written twin's stored spelling, which is free.
    const queuedPath = path === local ? written.path : path
    wanted.push({ path: queuedPath, item, tag: blockedTag(tag) })
  }
  return wanted
}

/** Translates a local edit into one edit for each stored path that it affects. */
function storedEditsOf(edit: Edit, twinSets: TwinSets): Edit[] {
  const { path: localPath, before, now, from } = edit
  // A rename has one origin for each twin at the old path. The first two cases below pair them with the twins at the
  // new path by position.
  const origins = from ? splitTag(from.path, from.tag) : [undefined]

  // The path is in the index, so the edit applies to every twin that its tag lists.
  if (before !== undefined) {
    const indexedTwins = splitTag(localPath, before)
    return indexedTwins.map(({ path, tag }, at) => ({ ...edit, path, before: tag, from: origins[at] }))
  }

  // The path is new on this disk, but the shared state has twins that are like it. The edit applies to those.
  const alikeTwins = twinSets(localPath).twins.filter(({ item }) => now && isAlike(item, now))
  if (alikeTwins.length > 0) return alikeTwins.map(({ path }, at) => ({ ...edit, path, from: origins[at] }))

  // Otherwise choose a stored path for each origin. Origins that get the same path share one edit.
  const originsByPath = Map.groupBy(origins, (origin) => storedPathOf(localPath, origin?.path ?? '', twinSets))
  return Array.from(originsByPath, ([path, sharedOrigins]) => {
    // `from` takes only one origin. A directory lists the others in `alsoFrom`.
    const otherOrigins = sharedOrigins.slice(0, -1).filter((origin) => origin !== undefined)
    const alsoFrom = now?.type === 'folder' ? otherOrigins : undefined
    return { ...edit, path, from: sharedOrigins.at(-1), alsoFrom }
  })
}

/**
 * The new tag of each local edit, joined from the tags of its stored edits. `storedEdits` has one list for each local
 * edit, while `storedTags` is flat and has one tag for each stored edit.
 */
function localTagsOf(
  edits: readonly Edit[],
  storedEdits: readonly Edit[][],
  storedTags: readonly (string | undefined)[],
): (string | undefined)[] {
  const localTags: (string | undefined)[] = []
  let tagIndex = 0

  for (const [editIndex, edit] of edits.entries()) {
    const versions: StoredVersion[] = []
    for (const { path } of storedEdits[editIndex]!) {
      const tag = storedTags[tagIndex]
      tagIndex++
      if (tag !== undefined) versions.push({ path, tag })
    }
    localTags.push(joinTags(edit.path, versions))
  }
  return localTags
}

/**
 * The stored path for a new entry. Each name keeps the spelling that the shared state already has for it. Failing that,
 * it keeps its spelling in `origin`, the entry's path before a move.
 */
function storedPathOf(path: string, origin: string, twinSets: TwinSets): string {
  const { stored } = twinSets(path)
  if (stored.length > 0) return stored.find((storedPath) => nameOf(storedPath) === nameOf(origin)) ?? stored[0]!

  const isNameKept = nameOf(origin).normalize() === nameOf(path).normalize()
  const name = isNameKept ? nameOf(origin) : nameOf(path)
  const parent = storedPathOf(parentOf(path), parentOf(origin), twinSets)
  return pathIn(parent, name)
}
