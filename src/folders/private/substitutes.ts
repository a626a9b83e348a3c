// When a recovery lacks the content of a file, the newest earlier version that arrived stands in for it. That is an
// edit of the recovered folder, and is recorded, so that a later recovery replaces it with the newest version unless
// the user has changed the file. A *row* has the `live` and `past` entries of a path; a *dot* identifies one write.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { incompleteFiles } from '../../content/files/read/incomplete.ts'
import type { Table } from '../../core/ports.ts'
import { versionsIn } from '../map/contents.ts'
import { changeRows, rowsAt } from '../map/paths.ts'
import { successorOf } from '../map/renames.ts'
import type { Dot, Entry, Row, State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'
import { type BestContent, substituteIn } from './substitute-edit.ts'
import { readSubstitutes, storeSubstitutes } from './substitute-table.ts'

export interface SubstitutesDeps extends Abortable {
  folder: OpenFolder
  table: Table
  clock: Clock
}

/** `source`: the merge of the states that the holders sent. Returns the paths at which an earlier version stands in. */
export async function substituteEarlier(deps: SubstitutesDeps, source: State): Promise<string[]> {
  const { folder, table, signal } = deps
  const stored = readSubstitutes(table)
  const substitutesByPath = new Map(stored.map((substitute) => [substitute.path, substitute]))

  // Consider the paths that had a substitute, whose newest version may have arrived now, and those that lack content.
  const paths = new Set([...substitutesByPath.keys(), ...(await lackingPaths(deps))])
  if (paths.size === 0) return []

  const sourceRows = await rowsAt(folder.state.nodes, source.top, paths)
  const bestByPath = new Map<string, BestContent>()
  for (const path of paths) bestByPath.set(path, await bestOf(deps, sourceRows.get(path)))

  // Edit all those paths in one change of the folder. Each write gets this machine's next dot.
  await folder.state.update(
    async (parts, state, { writer, nowMs }) => {
      let writeCount = state.vector.get(writer) ?? 0
      const next = (): Dot => ({ writer, count: ++writeCount })
      const changeRow = (path: string, row: Row): Row => {
        const newest = sourceRows.get(path)?.live ?? []
        const outcome = substituteIn(row, {
          path,
          recorded: substitutesByPath.get(path),
          source,
          newest,
          best: bestByPath.get(path)!,
          writing: { next, nowMs },
        })

        if (outcome.substitute) substitutesByPath.set(path, outcome.substitute)
        else substitutesByPath.delete(path)
        return outcome.row
      }

      const top = await changeRows({ ...parts, form: state.form }, state.top, paths, changeRow)
      await storeSubstitutes(table, stored, substitutesByPath)
      if (top === state.top) return state
      return { ...state, vector: new Map(state.vector).set(writer, writeCount), top }
    },
    { signal },
  )

  return [...substitutesByPath.keys()].sort()
}

/**
 * The paths of the current files that lack a block. Paths that exist on the disk are left out, because the file there
 * may be newer than any version that arrived.
 */
async function lackingPaths(deps: SubstitutesDeps): Promise<string[]> {
  const { folder, clock } = deps
  const { nodes, state } = folder.state
  async function* current(): AsyncGenerator<{ cid: CID; path: string }> {
    for await (const file of versionsIn(nodes, state.top, new Breaks(clock), deps)) {
      if (file.isCurrent) yield file
    }
  }

  const paths: string[] = []
  for await (const { path } of incomplete(deps, current())) {
    // Undefined if the disk does not offer `has`. The path is then left out too.
    const isOnDisk = await folder.disk.has?.(path)
    if (isOnDisk === false) paths.push(path)
  }
  return paths
}

function incomplete<T extends { cid: CID }>(
  { folder: { store }, signal }: SubstitutesDeps,
  files: AsyncIterable<T>,
): AsyncGenerator<T> {
  const absent = async (blocks: readonly CID[]): Promise<CID[]> => blocks.filter((cid) => !store.has(cid))
  return incompleteFiles({ reader: store, absent }, files, { signal })
}

/**
 * Returns the row's live entries. If they all lack blocks, returns instead the newest earlier version that is complete,
 * provided there is one.
 */
async function bestOf(deps: SubstitutesDeps, row: Row | undefined): Promise<BestContent> {
  if (!row?.live.length) return { entries: [], isEarlier: false }

  const earlier = predecessorsIn(row)
  async function* files(): AsyncGenerator<{ cid: CID; entry: Entry }> {
    for (const entry of [...row!.live, ...earlier]) {
      if (entry.item.type !== 'folder') yield { cid: entry.item.cid, entry }
    }
  }

  const lacking = new Set(await Array.fromAsync(incomplete(deps, files()), ({ entry }) => entry))
  const isComplete = (entry: Entry): boolean => !lacking.has(entry)
  const standIn = row.live.some(isComplete) ? undefined : earlier.find(isComplete)
  if (!standIn) return { entries: row.live, isEarlier: false }

  // The earlier version is marked as a conflict copy exactly if the entry that it stands in for is.
  return { entries: [{ ...standIn, isCopy: row.live[0]!.isCopy }], isEarlier: true }
}

/** A file's earlier versions, newest first. Versions from before a deletion belong to another file and are omitted. */
export function predecessorsIn(row: Row): Entry[] {
  const versions: Entry[] = []
  for (const version of row.past) {
    if (version.item.type === 'folder') break

    const wasDeleted = !successorOf(row, version)
    if (wasDeleted) break
    versions.push(version)
  }
  return versions
}
