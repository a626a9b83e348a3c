// Orders the paths of a pass so that renames are recognized, and keeps both ends of a large one in one batch. In several batches,
// other machines would first see a deletion.
import { limits } from '../../../core/limits.ts'
import type { Memory } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import { looksAtOnce } from '../fs/inspector.ts'
import { inodeKey } from './renames.ts'
import type { Root } from '../fs/root.ts'
import type { Seen, UserFiles } from '../fs/user-files.ts'
import { groupsOf } from './walk.ts'

interface Deps {
  files: UserFiles
  memory: Memory
  root: Root
}

/** A rename keeps the size and time of a file on every disk, and its inode on most. */
const keysOf = (seen: Seen): string[] => [inodeKey(seen), `${seen.sizeBytes} ${seen.mtimeMs}`]

/** An old path comes no later than a new one. The paths of a list belong in one batch. */
export async function* inRenameOrder(
  deps: Deps,
  paths: AsyncIterable<string> | string[],
): AsyncGenerator<string | string[]> {
  const [gone, added]: [string[], string[]] = [[], []]
  const known = new Map<string, Seen>()
  const departed = new Set<string>()
  async function* sift(): AsyncGenerator<string> {
    for await (const [path, now] of looks(deps, [...known.keys()])) {
      const before = known.get(path)!
      if (now?.kind === before.kind) yield path
      else {
        gone.push(path)
        for (const key of keysOf(before)) departed.add(key)
      }
    }
    known.clear()
  }
  async function* rest(): AsyncGenerator<string | string[]> {
    if (gone.length > 0 || known.size + added.length > limits.folderEditsAtOnce) yield* sift()
    yield* known.keys()
    known.clear()
    const moved = await arrivalsAmong(deps, added, departed)
    departed.clear()
    if (moved.size > 0) yield [...gone.splice(0), ...moved]
    yield* gone.splice(0)
    yield* added.splice(0).filter((path) => !moved.has(path))
  }
  for await (const path of paths) {
    const before = deps.memory.get(path)?.seen
    if (before) known.set(path, before)
    else added.push(path)
    if (known.size >= limits.folderEditsAtOnce) yield* sift()
    if (Math.max(gone.length, added.length) >= diskLimits.originsKept) yield* rest()
  }
  yield* rest()
}

/** The new paths that may have come from those that are gone, with all new directories. Empty if no file has. */
async function arrivalsAmong(
  deps: Deps,
  added: readonly string[],
  departed: ReadonlySet<string>,
): Promise<Set<string>> {
  const found = new Set<string>()
  let hasFile = false
  for await (const [path, now] of looks(deps, departed.size > 0 ? added : [])) {
    const isMoved = now !== undefined && now.kind !== 'folder' && keysOf(now).some((key) => departed.has(key))
    if (isMoved || now?.kind === 'folder') found.add(path)
    hasFile ||= isMoved
  }
  return hasFile ? found : new Set()
}

async function* looks({ files, root }: Deps, paths: readonly string[]): AsyncGenerator<[string, Seen | undefined]> {
  for (const some of groupsOf(paths, looksAtOnce)) {
    const seen = await files.lookAll(some.map((path) => root.at(path)))
    for (const [at, now] of seen.entries()) yield [some[at]!, now instanceof Error ? undefined : now]
  }
}
