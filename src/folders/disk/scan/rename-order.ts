// Orders the changed paths of a scan so that renames are recognized, and keeps a rename's old and new paths in one
// batch. If they were in separate batches, other machines would first see a deletion.

import { chunksOf } from '../../../base/parallel.ts'
import { folderLimits } from '../../limits.ts'
import { statsAtOnce } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { RenameParts } from './rename-parts.ts'
import { inodeKey } from './renames.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
}

/**
 * The keys that match a renamed file. A rename keeps the size and time of a file on every disk, and its inode on most.
 */
const keysOf = (stat: FileStat): string[] => [inodeKey(stat), `${stat.sizeBytes} ${stat.mtimeMs}`]

/** A single path, a list of paths that belong in one batch, or the batches (`parts`) of one large rename. */
type Ordered = string | string[] | { parts: Iterable<string[]> }

/**
 * Yields the paths so that the old path of a rename does not come after its new path, up to `renamedPathsMax` paths.
 */
export async function* inRenameOrder(deps: Deps, paths: AsyncIterable<string> | string[]): AsyncGenerator<Ordered> {
  const [gone, added]: [string[], string[]] = [[], []]
  const indexed = new Map<string, FileStat>()
  const departed = new Set<string>()
  const replacements = new Replacements()
  async function* sift(): AsyncGenerator<string> {
    for await (const [path, now] of statsOf(deps, [...indexed.keys()])) {
      const before = indexed.get(path)!
      replacements.note(before, now)
      // A file may have left with its directory although its path still exists.
      if (replacements.isHolding && now && departed.size < 2 * diskLimits.originsKept)
        for (const key of keysOf(before)) departed.add(key)
      if (now?.kind === before.kind) yield* replacements.pass(path)
      else {
        gone.push(path)
        if (gone.length <= diskLimits.originsKept) for (const key of keysOf(before)) departed.add(key)
      }
    }
    indexed.clear()
  }
  async function* rest(): AsyncGenerator<Ordered> {
    if (gone.length > 0 || replacements.isHolding || indexed.size + added.length > folderLimits.editsAtOnce)
      yield* sift()
    yield* indexed.keys()
    indexed.clear()
    if (gone.length > diskLimits.originsKept && added.length > 0) {
      departed.clear()
      yield* replacements.release()
      return yield* inParts(deps, gone.splice(0), added.splice(0))
    }
    const moved = await arrivalsAmong(deps, added, departed, replacements)
    departed.clear()
    const { hasMove } = replacements
    if (!hasMove) yield* replacements.release()
    if (hasMove || moved.size > 0) yield [...replacements.release(), ...gone.splice(0), ...moved]
    yield* gone.splice(0)
    yield* added.splice(0).filter((path) => !moved.has(path))
  }
  for await (const path of paths) {
    const before = deps.index.get(path)?.stat
    if (before) indexed.set(path, before)
    else added.push(path)
    if (indexed.size >= folderLimits.editsAtOnce) yield* sift()
    if (Math.max(gone.length, added.length) >= diskLimits.renamedPathsMax) yield* rest()
  }
  yield* rest()
}

/**
 * Holds back the paths at which one directory has replaced another, since they may be part of a rename. The changed
 * paths after them are held back too: one of them may now have an ignored file of the moved directory, and that file
 * must not be read before the move is known.
 */
class Replacements {
  readonly #held: string[] = []
  /** The fingerprints of the directories that have left a path. */
  readonly #left = new Set<string>()
  /** The fingerprints of the directories that have arrived at a path. */
  readonly #come = new Set<string>()
  /** Both fingerprints of each replacement. */
  readonly #involved = new Set<string>()

  get isHolding(): boolean {
    return this.#involved.size > 0
  }

  /**
   * True if a replaced or replacing directory was moved. False if the directories were only made again, as by restoring
   * a backup.
   */
  get hasMove(): boolean {
    return this.#involved.values().some((one) => this.#left.has(one) && this.#come.has(one))
  }

  note(before: FileStat | undefined, now: FileStat | undefined): void {
    if (now?.isFingerprintWeak || before?.fingerprint === now?.fingerprint) return
    if (before?.kind === 'folder') this.#left.add(before.fingerprint)
    if (now?.kind === 'folder') this.#come.add(now.fingerprint)
    if (before?.kind === 'folder' && now?.kind === 'folder') this.#involved.add(before.fingerprint).add(now.fingerprint)
  }

  /** Takes a changed path, and returns the paths to process now. */
  pass(path: string): string[] {
    if (!this.isHolding) return [path]
    return this.#held.push(path) < diskLimits.originsKept ? [] : this.release()
  }

  release(): string[] {
    for (const all of [this.#left, this.#come, this.#involved]) all.clear()
    return this.#held.splice(0)
  }
}

async function* inParts(deps: Deps, gone: string[], added: string[]): AsyncGenerator<Ordered> {
  const parts = new RenameParts()
  for await (const [path, now] of statsOf(deps, added)) parts.addNew(path, now)
  const withNewPaths = (some: string[]): string[] =>
    some.concat(parts.take(some.map((path) => [path, deps.index.get(path)?.stat])))
  yield { parts: chunksOf(gone, diskLimits.renamePartPaths).map(withNewPaths) }
  yield* parts.unmatched
}

/** The added files that match a vanished file, plus all new directories. Empty if nothing was moved. */
async function arrivalsAmong(
  deps: Deps,
  added: readonly string[],
  departed: ReadonlySet<string>,
  replacements: Replacements,
): Promise<Set<string>> {
  const found = new Set<string>()
  let hasFile = false
  for await (const [path, now] of statsOf(deps, departed.size > 0 || replacements.isHolding ? added : [])) {
    replacements.note(undefined, now)
    const isMoved = now !== undefined && now.kind !== 'folder' && keysOf(now).some((key) => departed.has(key))
    if (isMoved || now?.kind === 'folder') found.add(path)
    hasFile ||= isMoved
  }
  return hasFile || replacements.hasMove ? found : new Set()
}

async function* statsOf(
  { files, root }: Deps,
  paths: readonly string[],
): AsyncGenerator<[string, FileStat | undefined]> {
  for (const some of chunksOf(paths, statsAtOnce)) {
    const stats = await files.statAll(some.map((path) => root.at(path)))
    for (const [at, now] of stats.entries()) yield [some[at]!, now instanceof Error ? undefined : now]
  }
}
