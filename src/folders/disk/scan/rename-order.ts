// Orders the changed paths of a scan so that renames are recognized, and keeps a rename's old and new paths in one
// batch. If they were in separate batches, other machines would first see a deletion.
import { folderLimits } from '../../limits.ts'
import { statsAtOnce } from '../fs/inspector.ts'
import type { Root } from '../fs/root.ts'
import type { FileStat, UserFiles } from '../fs/user-files.ts'
import type { FileIndex } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { RenameParts } from './rename-parts.ts'
import { inodeKey } from './renames.ts'
import { groupsOf } from './walk.ts'

interface Deps {
  files: UserFiles
  index: FileIndex
  root: Root
}

/** A rename keeps the size and time of a file on every disk, and its inode on most. */
const keysOf = (stat: FileStat): string[] => [inodeKey(stat), `${stat.sizeBytes} ${stat.mtimeMs}`]

/** The paths of a list belong in one batch. `parts` are the batches of one rename. */
type Ordered = string | string[] | { parts: Iterable<string[]> }

/** Yields the paths so that the old path of a rename never comes after its new path. */
export async function* inRenameOrder(deps: Deps, paths: AsyncIterable<string> | string[]): AsyncGenerator<Ordered> {
  const [gone, added]: [string[], string[]] = [[], []]
  const indexed = new Map<string, FileStat>()
  const departed = new Set<string>()
  async function* sift(): AsyncGenerator<string> {
    for await (const [path, now] of statsOf(deps, [...indexed.keys()])) {
      const before = indexed.get(path)!
      if (now?.kind === before.kind) yield path
      else {
        gone.push(path)
        if (gone.length <= diskLimits.originsKept) for (const key of keysOf(before)) departed.add(key)
      }
    }
    indexed.clear()
  }
  async function* rest(): AsyncGenerator<Ordered> {
    if (gone.length > 0 || indexed.size + added.length > folderLimits.editsAtOnce) yield* sift()
    yield* indexed.keys()
    indexed.clear()
    if (gone.length > diskLimits.originsKept && added.length > 0) {
      departed.clear()
      return yield* inParts(deps, gone.splice(0), added.splice(0))
    }
    const moved = await arrivalsAmong(deps, added, departed)
    departed.clear()
    if (moved.size > 0) yield [...gone.splice(0), ...moved]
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

async function* inParts(deps: Deps, gone: string[], added: string[]): AsyncGenerator<Ordered> {
  const parts = new RenameParts()
  for await (const [path, now] of statsOf(deps, added)) parts.addNew(path, now)
  const withNewPaths = (some: string[]): string[] =>
    some.concat(parts.take(some.map((path) => [path, deps.index.get(path)?.stat])))
  yield { parts: groupsOf(gone, diskLimits.renamePartPaths).map(withNewPaths) }
  yield* parts.unmatched
}

/** The added files that match a vanished file, plus all new directories. Empty if no file matches. */
async function arrivalsAmong(
  deps: Deps,
  added: readonly string[],
  departed: ReadonlySet<string>,
): Promise<Set<string>> {
  const found = new Set<string>()
  let hasFile = false
  for await (const [path, now] of statsOf(deps, departed.size > 0 ? added : [])) {
    const isMoved = now !== undefined && now.kind !== 'folder' && keysOf(now).some((key) => departed.has(key))
    if (isMoved || now?.kind === 'folder') found.add(path)
    hasFile ||= isMoved
  }
  return hasFile ? found : new Set()
}

async function* statsOf(
  { files, root }: Deps,
  paths: readonly string[],
): AsyncGenerator<[string, FileStat | undefined]> {
  for (const some of groupsOf(paths, statsAtOnce)) {
    const stats = await files.statAll(some.map((path) => root.at(path)))
    for (const [at, now] of stats.entries()) yield [some[at]!, now instanceof Error ? undefined : now]
  }
}
