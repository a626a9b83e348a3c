// Orders the changed paths of a scan so that renames are recognized, and keeps a rename's old and new paths in one
// batch. If they were in separate batches, other machines would first see a deletion.
//
// The index has the last known stat of each path. A changed path that is in the index may be the old path of a rename,
// and one that is not may be the new path.

import { chunksOf } from '../../../../base/parallel.ts'
import { folderLimits } from '../../../limits.ts'
import { statsAtOnce } from '../../fs/inspector.ts'
import type { Root } from '../../fs/root.ts'
import type { FileStat, UserFiles } from '../../fs/user-files.ts'
import type { FileIndex } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import { RenameParts } from './rename-parts.ts'
import { inodeKey } from './renames.ts'
import { Replacements } from './replacements.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
}

/**
 * The keys that match a renamed file. A rename keeps the size and time of a file on every disk, and its inode on most.
 */
const keysOf = (stat: FileStat): string[] => [inodeKey(stat), `${stat.sizeBytes} ${stat.mtimeMs}`]

/** `keysOf` returns this many keys. */
const keysPerFile = 2

/** A single path, a list of paths that belong in one batch, or the batches (`parts`) of one large rename. */
type Ordered = string | string[] | { parts: Iterable<string[]> }

/**
 * Yields the paths so that the old path of a rename does not come after its new path, up to `renamedPathsMax` paths.
 */
export async function* inRenameOrder(deps: Deps, paths: AsyncIterable<string> | string[]): AsyncGenerator<Ordered> {
  const pending = new PendingPaths(deps)

  for await (const path of paths) {
    pending.add(path)
    if (pending.shouldExamine) yield* pending.examine()
    if (pending.isFull) yield* pending.flush()
  }
  yield* pending.flush()
}

/** The changed paths that wait until it is known whether they belong to a rename. */
class PendingPaths {
  readonly #deps: Deps
  /** Indexed paths that have not been examined yet, with their indexed stats. */
  readonly #unexamined = new Map<string, FileStat>()
  /** Indexed paths at which nothing of the indexed kind is left. They may be the old paths of renames. */
  readonly #gone: string[] = []
  /** Paths that are not indexed. They may be the new paths of renames. */
  readonly #added: string[] = []
  /** The keys (`keysOf`) of the files that may have left their paths. */
  readonly #departedKeys = new Set<string>()
  readonly #replacements = new Replacements()

  constructor(deps: Deps) {
    this.#deps = deps
  }

  get shouldExamine(): boolean {
    return this.#unexamined.size >= folderLimits.editsAtOnce
  }

  get isFull(): boolean {
    return Math.max(this.#gone.length, this.#added.length) >= diskLimits.renamedPathsMax
  }

  add(path: string): void {
    const indexedStat = this.#deps.index.get(path)?.stat
    if (indexedStat) this.#unexamined.set(path, indexedStat)
    else this.#added.push(path)
  }

  /** Examines the indexed paths. Keeps those that may belong to a rename, and yields the others. */
  async *examine(): AsyncGenerator<string> {
    for await (const [path, stat] of statsOf(this.#deps, [...this.#unexamined.keys()])) {
      const indexedStat = this.#unexamined.get(path)!
      this.#replacements.noteChange(indexedStat, stat)

      // Once a directory has been replaced, a file may have left with it although its path exists in the new directory.
      const mayHaveLeft = this.#replacements.isHolding && stat !== undefined
      const hasRoomForKeys = this.#departedKeys.size < keysPerFile * diskLimits.originsKept
      if (mayHaveLeft && hasRoomForKeys) this.#noteDeparted(indexedStat)

      if (stat?.kind === indexedStat.kind) {
        yield* this.#replacements.holdOrPass(path)
      } else {
        this.#gone.push(path)
        if (this.#gone.length <= diskLimits.originsKept) this.#noteDeparted(indexedStat)
      }
    }
    this.#unexamined.clear()
  }

  /** Yields all waiting paths, with those of renames in one batch or in parts. */
  async *flush(): AsyncGenerator<Ordered> {
    const gone = this.#gone
    const added = this.#added
    const replacements = this.#replacements

    // A few paths need no examination if nothing suggests a rename, since they end up in one batch anyway.
    const fitsOneBatch = this.#unexamined.size + added.length <= folderLimits.editsAtOnce
    if (gone.length > 0 || replacements.isHolding || !fitsOneBatch) yield* this.examine()
    yield* this.#unexamined.keys()
    this.#unexamined.clear()

    // Only `originsKept` vanished files are remembered, so a larger rename cannot be one batch.
    const isLargeRename = gone.length > diskLimits.originsKept && added.length > 0
    if (isLargeRename) {
      this.#departedKeys.clear()
      yield* replacements.release()
      yield* inParts(this.#deps, takeAll(gone), takeAll(added))
      return
    }

    const arrivals = await arrivalsAmong(this.#deps, added, this.#departedKeys, replacements)
    this.#departedKeys.clear()

    // The held paths are part of a rename only if a directory was really moved. Otherwise they are yielded singly.
    const movedDirectory = replacements.hasMove
    if (!movedDirectory) yield* replacements.release()

    const hasRename = movedDirectory || arrivals.size > 0
    if (hasRename) {
      const renameBatch = [...replacements.release(), ...takeAll(gone), ...arrivals]
      yield renameBatch
    }

    // What is left are plain deletions and additions, which are yielded singly.
    yield* takeAll(gone)
    yield* takeAll(added).filter((path) => !arrivals.has(path))
  }

  #noteDeparted(stat: FileStat): void {
    for (const key of keysOf(stat)) this.#departedKeys.add(key)
  }
}

/** Empties a list, and returns what it had. */
function takeAll(paths: string[]): string[] {
  return paths.splice(0)
}

/** Divides a very large rename into parts, each with old paths and the matching new ones. */
async function* inParts(deps: Deps, gone: string[], added: string[]): AsyncGenerator<Ordered> {
  const parts = new RenameParts()
  for await (const [path, stat] of statsOf(deps, added)) parts.addNew(path, stat)

  const withNewPaths = (oldPaths: string[]): string[] => {
    const withStats = oldPaths.map((path) => ({ path, stat: deps.index.get(path)?.stat }))
    return oldPaths.concat(parts.take(withStats))
  }

  yield { parts: chunksOf(gone, diskLimits.renamePartPaths).map(withNewPaths) }
  yield* parts.unmatched
}

/**
 * The added files that match a vanished file, plus all new directories. Empty if nothing was moved. It also reports the
 * new directories to `replacements`, whose `hasMove` depends on them.
 */
async function arrivalsAmong(
  deps: Deps,
  added: readonly string[],
  departed: ReadonlySet<string>,
  replacements: Replacements,
): Promise<Set<string>> {
  const mayHaveMove = departed.size > 0 || replacements.isHolding
  const candidates = mayHaveMove ? added : []

  const arrivedPaths = new Set<string>()
  let hasMovedFile = false
  for await (const [path, stat] of statsOf(deps, candidates)) {
    replacements.noteChange(undefined, stat)
    if (!stat) continue

    const isMovedFile = stat.kind !== 'folder' && keysOf(stat).some((key) => departed.has(key))
    if (isMovedFile || stat.kind === 'folder') arrivedPaths.add(path)
    hasMovedFile ||= isMovedFile
  }

  return hasMovedFile || replacements.hasMove ? arrivedPaths : new Set()
}

async function* statsOf(
  { files, root }: Deps,
  paths: readonly string[],
): AsyncGenerator<[string, FileStat | undefined]> {
  for (const chunk of chunksOf(paths, statsAtOnce)) {
    const stats = await files.statAll(chunk.map((path) => root.at(path)))
    for (const [at, stat] of stats.entries()) yield [chunk[at]!, stat instanceof Error ? undefined : stat]
  }
}
