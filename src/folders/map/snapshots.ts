// The snapshots of a state and their schedule: a set of entries. Joining two states takes the union of their sets. An
// entry is identified by its hash, so no writer can alter or displace another's. src/folders/snapshots/removals.ts says
// which entries an admin has removed.
import type { CID } from 'multiformats/cid'
import { type Block, sha256Text } from '../../core/block.ts'
import { DirectoryUpdate, type UpdateDeps } from './directories.ts'
import type { Author } from './edits.ts'
import { decodeState, snapshotEntries } from './encoding.ts'
import { compareTexts } from './entries.ts'
import { mapLimits } from './limits.ts'
import { trees } from './trees.ts'
import type { Directory, Dot, Snapshot, SnapshotEntry, State, Summary } from './types.ts'

const ids = new WeakMap<SnapshotEntry, string>()

export function idOf(entry: SnapshotEntry): string {
  const id = ids.get(entry) ?? sha256Text(snapshotEntries.encode(entry), 'hex').slice(0, mapLimits.snapshotIdDigits)
  ids.set(entry, id)
  return id
}

export function snapshotsOf({ snapshots = [] }: Pick<State, 'snapshots'>): Snapshot[] {
  return snapshots.filter((entry) => entry.kind !== 'schedule')
}

/** The entries without duplicates and in the order of their IDs, so that equal sets have equal bytes. */
function setOf(entries: readonly SnapshotEntry[]): Pick<State, 'snapshots'> {
  const byId = new Map(entries.map((entry) => [idOf(entry), entry]))
  const sorted = [...byId].sort(([a], [b]) => compareTexts(a, b))
  return sorted.length > 0 ? { snapshots: sorted.map(([, entry]) => entry) } : {}
}

export function withEntries({ snapshots: _, ...state }: State, entries: readonly SnapshotEntry[]): State {
  return { ...state, ...setOf(entries) }
}

export function joinSnapshots(one: State, other: State): Pick<State, 'snapshots'> {
  return setOf([...(other.snapshots ?? []), ...(one.snapshots ?? [])])
}

/**
 * Adds a snapshot or schedule. `make` gets the *dot* that identifies this write: its writer and that writer's count.
 *
 * The write is counted in the version vector, like an edit of a file. Otherwise a state without the entry could seem to
 * include this one, and a compaction that keeps only that state would drop the snapshot's blocks.
 */
export function addSnapshotEntry(state: State, { writer }: Author, make: (dot: Dot) => SnapshotEntry): State {
  const count = (state.vector.get(writer) ?? 0) + 1
  const written = { ...state, vector: new Map(state.vector).set(writer, count) }
  return withEntries(written, [...(state.snapshots ?? []), make({ writer, count })])
}

/** Drops the snapshot entries with these IDs. Returns the same object if the state has none of them. */
export function withoutEntries(state: State, removed: ReadonlySet<string>): State {
  const remaining = state.snapshots?.filter((entry) => !removed.has(idOf(entry)))
  return remaining && remaining.length < state.snapshots!.length ? withEntries(state, remaining) : state
}

/** Wraps `linksOf` so that a walk from the state block `root` skips the snapshots. */
export function currentLinksOf(root: CID, linksOf: (block: Block) => CID[]): (block: Block) => CID[] {
  return (block) => {
    if (!block.cid.equals(root)) return linksOf(block)

    // Follow only the state's current trees. A tree's `names` is the CID of its root node.
    const state = decodeState(block.bytes)
    return trees.flatMap((tree) => state[tree]?.names ?? [])
  }
}

/**
 * Strips the earlier versions of all files from a tree. A directory has one *row* for each name, with its earlier
 * versions (`past`) and its subdirectory (`below`). Nodes without versions are not read, and stay shared with the
 * folder.
 */
export async function withoutVersions(
  deps: UpdateDeps,
  directory: Directory | undefined,
): Promise<Directory | undefined> {
  // `oldestMs` is when the oldest version in a subtree ended, so it is undefined if there is none.
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined
  if (!directory || !hasVersions(directory)) return directory

  const update = new DirectoryUpdate(deps, directory)
  for await (const rows of deps.nodes.groupsWhere(directory.names, hasVersions)) {
    for (const [name, row] of rows) {
      const below = await withoutVersions(deps, row.below)
      if (row.past.length > 0 || below !== row.below) update.set(name, row, { ...row, past: [], below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}
