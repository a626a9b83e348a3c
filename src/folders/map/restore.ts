// Going back: what a folder, or a part of it, had at a time becomes its present content. Nothing is lost by it: what is replaced
// becomes a version as with any other edit. And the other way: versions that nobody shall have any more are purged.

import type { Abortable } from '../../base/abort.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { addEntry, contentKey, emptyRow, endEntries, entriesAt, purge } from './entries.ts'
import { joinStates } from './join.ts'
import { type Evidence, verifiedEntriesAt } from './tampering.ts'
import type { Difference, Directory, Dot, Entry, NamedRow, Row, State, Summary } from './types.ts'

export interface Restoring {
  /** As the clocks of the machines that wrote said; undefined: before there was anything. */
  atMs: number | undefined
  /** Only what has been deleted since comes back: all that is there stays as it is. */
  deletedOnly?: boolean | undefined
  /** Rows that contradict it get its entries. */
  evidence?: Evidence | undefined
  nowMs: number
  writer: string
}

export type RestoreOptions = Abortable & Pick<Restoring, 'deletedOnly' | 'evidence'>

/** The path's directories; none: all of the folder. */
export type Names = readonly string[]

/** The state with the content of that time at a path, and how many files and links that changes. */
export async function restoreState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
  { atMs = 0, deletedOnly, evidence, nowMs, writer }: Restoring,
): Promise<{ state: State; changed: number }> {
  let count = state.vector.get(writer) ?? 0
  let changed = 0
  const next = (): Dot => ({ writer, count: ++count })
  const snapshot = evidence && (await joinAll(deps, evidence.states))
  const restore = (row: Row, seen: Row) => {
    if (deletedOnly && row.live.length > 0) return row
    const then = snapshot
      ? verifiedEntriesAt(row, atMs, { row: seen, vector: snapshot.vector, completeMs: evidence.completeMs })
      : entriesAt(row, atMs)
    const [wanted, present] = [then, row.live].map((entries) => new Set(entries.map(({ item }) => contentKey(item))))
    const missing = then.filter(({ item }) => !present!.has(contentKey(item)))
    const isOver = ({ item }: Entry) => !wanted!.has(contentKey(item))
    const over = row.live.filter(isOver)
    if (missing.length + over.length === 0) return row
    changed += Math.max(...[missing, over].map((some) => some.filter(({ item }) => item.type !== 'folder').length))
    // One write ends what is there and puts the other: that is a change, and no deletion.
    const dot = next()
    let restored = endEntries(row, isOver, dot, nowMs)
    for (const [at, { item, isCopy }] of missing.entries())
      restored = addEntry(restored, { dot: at === 0 ? dot : next(), item, atMs: nowMs, isCopy })
    return restored
  }
  const updating = { ...deps, form: state.form }
  const isLater = ({ latestMs }: Summary): boolean => latestMs > atMs
  const top = snapshot
    ? await changeBeside(updating, [state.top, snapshot.top], names, restore, isLater)
    : await changeBelow(updating, state.top, names, (row) => restore(row, row), isLater)
  if (count === (state.vector.get(writer) ?? 0)) return { state, changed }
  return { state: { ...state, vector: new Map(state.vector).set(writer, count), top }, changed }
}

/** The state without versions of what is at a path, and how many there were. */
export async function purgeState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
): Promise<{ state: State; purged: number }> {
  let purged = 0
  const forget = (row: Row) => {
    purged += row.past.length
    return row.past.length === 0 ? row : purge(row, state.form)
  }
  const top = await changeBelow(
    { ...deps, form: state.form },
    state.top,
    names,
    forget,
    ({ oldestMs }) => oldestMs !== undefined,
  )
  return { state: purged === 0 ? state : { ...state, top }, purged }
}

/** Changes all rows at and below a path, but not in directories that cannot have any to change. */
async function changeBelow(
  deps: UpdateDeps,
  directory: Directory | undefined,
  [first, ...others]: Names,
  change: (row: Row) => Row,
  mayHave: (summary: Summary) => boolean,
): Promise<Directory | undefined> {
  if (!directory || !mayHave(directory)) return directory
  const { nodes } = deps
  const update = new DirectoryUpdate(deps, directory)
  const groups: AsyncIterable<Iterable<NamedRow>> | Iterable<NamedRow>[] =
    first === undefined ? nodes.groupsWhere(directory.names, mayHave) : [await nodes.rowsOf(directory.names, [first])]
  for await (const rows of groups) {
    for (const [name, row] of rows) {
      const own = others.length === 0 ? change(row) : row
      const below = await changeBelow(deps, row.below, others, change, mayHave)
      if (own !== row || below !== row.below) update.set(name, row, { ...own, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** The same, but also for all rows that differ from those of a snapshot, whatever times they claim. */
async function changeBeside(
  deps: UpdateDeps,
  [directory, snapshot]: [Directory | undefined, Directory | undefined],
  names: Names,
  change: (row: Row, seen: Row) => Row,
  mayHave: (summary: Summary) => boolean,
): Promise<Directory | undefined> {
  if (directory && snapshot ? directory.names.equals(snapshot.names) : directory === snapshot)
    return await changeBelow(deps, directory, names, (row) => change(row, row), mayHave)
  const update = new DirectoryUpdate(deps, directory)
  const others = names.slice(1)
  for await (const rows of rowsBeside(deps, [directory, snapshot], names[0], mayHave)) {
    for (const [name, row = emptyRow, seen = emptyRow] of rows) {
      const own = others.length === 0 ? change(row, seen) : row
      const below = await changeBeside(deps, [row.below, seen.below], others, change, mayHave)
      if (own !== row || below !== row.below) update.set(name, row, { ...own, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** The rows of one name, or else all that differ and all that may have changed; each name once. */
async function* rowsBeside(
  { nodes }: DirectoriesDeps,
  [directory, snapshot]: [Directory | undefined, Directory | undefined],
  name: string | undefined,
  mayHave: (summary: Summary) => boolean,
): AsyncGenerator<readonly Difference[]> {
  if (name !== undefined) {
    yield [[name, await nodes.row(directory?.names, name), await nodes.row(snapshot?.names, name)]]
    return
  }
  const differing = new Set<string>()
  for await (const some of nodes.differences(directory?.names, snapshot?.names)) {
    for (const [name] of some) differing.add(name)
    yield some
  }
  if (!directory) return
  for await (const rows of nodes.groupsWhere(directory.names, mayHave))
    yield rows.flatMap(([name, row]): Difference[] => (differing.has(name) ? [] : [[name, row, row]]))
}

async function joinAll(deps: DirectoriesDeps, [first, ...others]: readonly State[]): Promise<State> {
  let joined = first!
  for (const other of others) joined = await joinStates(deps, joined, other)
  return joined
}
