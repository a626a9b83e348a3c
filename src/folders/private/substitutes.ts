// When a recovery lacks the content of a file, the newest earlier version that arrived stands in for it. That is an
// edit of the recovered folder, and is recorded, so that a later recovery replaces it with the newest version unless
// the user has changed the file. A *row* has the `live` and `past` entries of a path; a *dot* identifies one write.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import { chunksOf } from '../../base/parallel.ts'
import { incompleteFiles } from '../../content/files/read/incomplete.ts'
import { sha256 } from '../../core/block.ts'
import { limits } from '../../core/limits.ts'
import type { Table, TableOperation } from '../../core/ports.ts'
import { count, list, message, row as rowShape, type TypeOf, text } from '../../core/shapes.ts'
import { invalid } from '../errors.ts'
import { versionsIn } from '../map/contents.ts'
import { addEntry, contentKey, endEntries, hasSeen, isSameDot } from '../map/entries.ts'
import { changeRows, rowsAt } from '../map/paths.ts'
import { successorOf } from '../map/renames.ts'
import type { Dot, Entry, Row, State } from '../map/types.ts'
import type { OpenFolder } from '../open/open-folder.ts'

const dotShape = rowShape('dot', { writer: text('writer', limits.folderWriterCharactersMax), count: count('count') })
const substituteShape = rowShape('substitute', {
  path: text('path', Number.POSITIVE_INFINITY),
  /** The writes with which the recovery put earlier versions at this path. */
  own: list('dots', dotShape, Number.POSITIVE_INFINITY),
  /** The writes of the newest versions, whose content was missing. */
  replaced: list('dots', dotShape, Number.POSITIVE_INFINITY),
})
type Substitute = TypeOf<typeof substituteShape>
const substituteFormat = message(substituteShape, { refuse: invalid })

const tableKeyOf = (path: string): string =>
  `substitute/${Buffer.from(sha256(Buffer.from(path))).toString('base64url')}`
/** The range of all those keys: '0' is the character after '/'. */
const allTableKeys = { from: 'substitute/', to: 'substitute0' }

export interface SubstitutesDeps extends Abortable {
  folder: OpenFolder
  table: Table
  clock: Clock
}

/**
 * A file's earlier versions, newest first. Versions from before a deletion belong to another file and are omitted.
 * Pure.
 */
export function predecessorsIn(row: Row): Entry[] {
  const end = row.past.findIndex((version) => version.item.type === 'folder' || !successorOf(row, version))
  return row.past.slice(0, end === -1 ? undefined : end)
}

/** `source`: the merge of the states that the holders sent. Returns the paths at which an earlier version stands in. */
export async function substituteEarlier(deps: SubstitutesDeps, source: State): Promise<string[]> {
  const { folder, table, signal } = deps
  const tableRows = table.range(allTableKeys)
  const stored = Array.from(tableRows, ([, value]) => substituteFormat.decode(value))
  const substitutesByPath = new Map(stored.map((substitute) => [substitute.path, substitute]))
  const paths = new Set([...substitutesByPath.keys(), ...(await lackingPaths(deps))])
  if (paths.size === 0) return []

  const sourceRows = await rowsAt(folder.state.nodes, source.top, paths)
  const bestEntries = new Map<string, readonly Entry[]>()
  for (const path of paths) bestEntries.set(path, await bestOf(deps, sourceRows.get(path)))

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
          best: bestEntries.get(path)!,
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

/** What is known about one path. */
interface Situation {
  path: string
  /** The substitute that a previous recovery has recorded for the path, if any. */
  recorded: Substitute | undefined
  /** The merge of the states that the holders sent. */
  source: State
  /** The path's live entries in `source`. */
  newest: readonly Entry[]
  /** What the path should have: `newest`, or an earlier version if their content has not arrived. */
  best: readonly Entry[]
  writing: { next: () => Dot; nowMs: number }
}

/** Gives a row the best content that has arrived. Returns the new row, and its substitute if it has one afterwards. */
function substituteIn(row: Row, situation: Situation): { row: Row; substitute: Substitute | undefined } {
  const { path, recorded, source, newest, best, writing } = situation
  const { own: substituteDots = [], replaced: replacedDots = [] } = recorded ?? {}
  const isSubstitute = (entry: Entry): boolean => substituteDots.some((dot) => isSameDot(dot, entry.dot))

  const hasUserChangedIt = substituteDots.length > 0 && !row.live.some(isSubstitute)
  if (hasUserChangedIt) return { row, substitute: undefined }

  // Also leave a file alone that has writes which the holders' states lack.
  const otherDots = dotsOf(row.live.filter((entry) => !isSubstitute(entry)))
  const isKnownToSource = [...replacedDots, ...otherDots].every((dot) => hasSeen(source.vector, dot))
  if (!isKnownToSource) return { row, substitute: recorded }

  const newRow = withContents(row, best, writing)

  // Record a substitute if the row now has the content of an earlier version.
  const earlierVersions = best.filter((entry) => !newest.includes(entry))
  const standIns = newRow.live.filter((entry) => earlierVersions.some((version) => isAlike(version, entry)))
  if (standIns.length === 0) return { row: newRow, substitute: undefined }
  return { row: newRow, substitute: { path, own: dotsOf(standIns), replaced: dotsOf(newest) } }
}

const dotsOf = (entries: readonly Entry[]): Dot[] => entries.map(({ dot }) => dot)

const isAlike = (a: Entry, b: Entry): boolean => contentKey(a.item) === contentKey(b.item)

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
async function bestOf(deps: SubstitutesDeps, row: Row | undefined): Promise<readonly Entry[]> {
  if (!row?.live.length) return []

  const earlier = predecessorsIn(row)
  async function* files(): AsyncGenerator<{ cid: CID; entry: Entry }> {
    for (const entry of [...row!.live, ...earlier]) {
      if (entry.item.type !== 'folder') yield { cid: entry.item.cid, entry }
    }
  }

  const lacking = new Set(await Array.fromAsync(incomplete(deps, files()), ({ entry }) => entry))
  if (row.live.some((entry) => !lacking.has(entry))) return row.live

  const found = earlier.find((entry) => !lacking.has(entry))
  return found ? [{ ...found, isCopy: row.live[0]!.isCopy }] : row.live
}

/** Makes the live entries of a row have the contents of `wanted`. `next` supplies a new dot for each write. */
function withContents(row: Row, wanted: readonly Entry[], { next, nowMs }: { next: () => Dot; nowMs: number }): Row {
  const missingEntries = wanted.filter((entry) => !row.live.some((live) => isAlike(live, entry)))
  const isUnwanted = (live: Entry): boolean => !wanted.some((entry) => isAlike(entry, live))
  if (missingEntries.length === 0 && !row.live.some(isUnwanted)) return row

  // One write both ends the unwanted entries and adds the first new one.
  const first = next()
  let changed = endEntries(row, isUnwanted, first, nowMs)
  for (const [at, { item, isCopy }] of missingEntries.entries()) {
    const dot = at === 0 ? first : next()
    changed = addEntry(changed, { dot, item, atMs: nowMs, isCopy })
  }
  return changed
}

/**
 * Stores the list of substitutes before the state is stored. After a crash in between, the recorded writes are not in
 * the folder, and those files count as changed by the user.
 */
async function storeSubstitutes(
  table: Table,
  before: readonly Substitute[],
  now: ReadonlyMap<string, Substitute>,
): Promise<void> {
  const ended = before.filter(({ path }) => !now.has(path))
  const writes: TableOperation[] = [
    ...ended.map(({ path }) => ({ delete: tableKeyOf(path) })),
    ...now
      .values()
      .map((substitute) => ({ put: tableKeyOf(substitute.path), value: substituteFormat.encode(substitute) })),
  ]
  for (const batch of chunksOf(writes, limits.tableBatchMax)) await table.write(batch)
}
