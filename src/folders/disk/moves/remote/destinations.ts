// Finds where another machine has moved the directories of this disk. Several directories may have left one path, so
// each is identified by the version tag that its index entry had here (map/moved-directories.ts).
import type { FolderState, TaggedPath, Wanted } from '../../../types.ts'
import type { FileIndex, IndexChange } from '../../index/file-index.ts'
import type { Spellings } from '../../unicode/spellings.ts'
import { splitTag } from '../../unicode/twin-tags.ts'

interface DestinationsDeps {
  index: FileIndex
  spellings: Spellings
  state: Pick<FolderState, 'locateDirectories' | 'locateDeparted' | 'locateReplaced'>
}

type LocateByTag = (directories: readonly TaggedPath[]) => Promise<ReadonlyMap<string, string>> | undefined

export class Destinations {
  readonly #deps: DestinationsDeps
  /**
   * The version tags of directories whose removal was queued, by path. A directory that contains ignored files is not
   * removed, but its index entry loses its tag. The tag is kept here, because those files still have to follow the
   * move, even if another directory takes the path in the meantime.
   */
  readonly #lastTags = new Map<string, string>()

  constructor(deps: DestinationsDeps) {
    this.#deps = deps

    deps.index.onWrite((change) => this.#noteIndexChange(change))
  }

  /**
   * The present path of each directory: its own path if the folder has a directory there, and otherwise the one to
   * which it has moved. A deleted directory is left out.
   */
  async locate(paths: readonly string[]): Promise<ReadonlyMap<string, string>> {
    const { state } = this.#deps
    if (paths.length === 0) return new Map()

    // First look up the paths alone. If several directories have left a path, this guesses the one that left last.
    const guesses = new Map(await state.locateDirectories?.(paths))
    const movedOrDeleted = paths.filter((path) => guesses.get(path) !== path)
    if (movedOrDeleted.length === 0) return guesses

    // Then correct the guesses for the directories whose tags are known. After a restart, some may not be.
    const exact = await this.#locateByTag(movedOrDeleted, (directories) => state.locateDeparted?.(directories))
    return new Map([...guesses, ...exact])
  }

  /** The present paths of those directories that were moved, and whose old paths other directories have taken. */
  locateReplaced(paths: readonly string[]): Promise<Map<string, string>> {
    return this.#locateByTag(paths, (directories) => this.#deps.state.locateReplaced?.(directories))
  }

  /** Keeps a tag from when a removal is queued until the path leaves the index or gets a tag of its own again. */
  #noteIndexChange(change: IndexChange): void {
    if ('wanted' in change) this.#noteQueued(change.wanted)
    else if ('forget' in change) this.#lastTags.delete(change.forget)
    else if ('entry' in change && change.entry.tag !== undefined) this.#lastTags.delete(change.entry.path)
  }

  #noteQueued({ path, item }: Wanted): void {
    const isRemoval = !item
    if (!isRemoval) return

    const entry = this.#deps.index.get(path)
    if (entry?.item.type === 'folder' && entry.tag !== undefined) this.#lastTags.set(path, entry.tag)
  }

  /**
   * Calls `locate` with each path's tag, and returns the new paths. The shared state and this disk may spell a name in
   * different Unicode forms, so the paths are converted in both directions.
   */
  async #locateByTag(localPaths: readonly string[], locate: LocateByTag): Promise<Map<string, string>> {
    const { index, spellings } = this.#deps

    const storedByLocalPath = new Map<string, TaggedPath>()
    for (const localPath of localPaths) {
      const tag = index.get(localPath)?.tag ?? this.#lastTags.get(localPath)
      if (tag === undefined) continue

      // One local path may stand for several spellings in the shared state, whose tags are then joined. Use the first.
      const [stored] = splitTag(localPath, tag)
      storedByLocalPath.set(localPath, stored!)
    }

    const storedTargets = await locate([...storedByLocalPath.values()])

    const localTargets = new Map<string, string>()
    for (const [localPath, stored] of storedByLocalPath) {
      const storedTarget = storedTargets?.get(stored.path)
      if (storedTarget !== undefined) localTargets.set(localPath, spellings.local(storedTarget))
    }
    return localTargets
  }
}
