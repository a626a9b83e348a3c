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
  PathVersion,
  SharedLookup,
  Wanted,
} from '../../types.ts'
import { pathIn } from '../fs/inspector.ts'
import { nameOf, parentOf } from '../index/file-index.ts'
import { isAscii } from './spellings.ts'
import { localTagsOf, storedEditsOf } from './twin-edits.ts'
import { lookUpTwins, spellingsToTry, type TwinsDeps, wantedOf } from './twin-sets.ts'
import { isBlocked, isJoined, joinTags } from './twin-tags.ts'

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

    // Everything else is forwarded to the real state.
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
    if (isStale) this.#isQueueStale = true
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

    const twinSets = await lookUpTwins(this.#deps, [directory])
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
    const twinSets = await lookUpTwins(this.#deps, paths)
    const all = new Map<string, Wanted>()
    for (const changed of paths) {
      const twinSet = twinSets(changed)
      // First mark every spelling as absent, so that twins which are no longer blocked leave the queue.
      for (const path of [changed, ...twinSet.storedPaths]) all.set(path, { path, item: undefined, tag: undefined })
      for (const wanted of wantedOf(twinSet)) all.set(wanted.path, wanted)
    }
    return all.values()
  }

  async #edit(edits: readonly Edit[], options: EditOptions = {}): Promise<(string | undefined)[]> {
    const { state, spellings } = this.#deps
    const hasJoinedTag = ({ before, from }: Edit): boolean => isJoined(before) || isJoined(from?.tag)
    if (!spellings.foldsAnywhere && !edits.some(hasJoinedTag)) return await state.edit(edits, options)

    const newPaths = edits.filter(({ before }) => before === undefined).map(({ path }) => path)
    const twinSets = await lookUpTwins(this.#deps, newPaths)
    const storedEdits = edits.map((edit) => storedEditsOf(edit, twinSets))
    const commit: EditOptions['commit'] =
      options.commit && ((tags, commitWith) => options.commit!(localTagsOf(edits, storedEdits, tags), commitWith))
    const storedTags = await state.edit(storedEdits.flat(), { ...options, commit })
    return localTagsOf(edits, storedEdits, storedTags)
  }

  async #locateDirectories(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const { state, spellings } = this.#deps
    if (!spellings.foldsAnywhere) return await state.locateDirectories!(paths)

    const twinSets = await lookUpTwins(this.#deps, paths)
    const allSpellings = new Set(paths.flatMap((path) => spellingsToTry(path, twinSets)))
    const places = await state.locateDirectories!([...allSpellings])

    const located = new Map<string, string>()
    for (const path of paths) {
      const stored = spellingsToTry(path, twinSets).find((spelling) => places.has(spelling))
      if (stored !== undefined) located.set(path, spellings.local(places.get(stored)!))
    }
    return located
  }
}

/** The versions of a stored path, with the tags that they have at the local path. */
function withLocalTags(versions: readonly PathVersion[], storedPath: string, localPath: string): PathVersion[] {
  return versions.map((version) => ({
    ...version,
    tag: joinTags(localPath, [{ path: storedPath, tag: version.tag }])!,
  }))
}
