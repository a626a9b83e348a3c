// Restores a folder, or a part of it, to its content at an earlier time, and purges versions. The content that a
// restore replaces becomes a version, as with any other edit.

import type { Abortable } from '../../base/abort.ts'
import { bucketLimits } from '../bucket/limits.ts'
import { isWithin, pathOfVersion, type VersionPeriod, versionsAt } from '../bucket/past.ts'
import { isCommit } from '../state/writers.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import {
  addEntry,
  contentKey,
  emptyRow,
  endEntries,
  entriesAt,
  purge,
  purgeSome,
  unknownForgottenMs,
} from './entries.ts'
import { joinStates } from './join.ts'
import { formerPath } from './lineage.ts'
import { beforeLastChange, chooseAmongConflicts, type Gap, type Past, pastAt } from './past.ts'
import { changeRows, rowsAt, rowsWithin } from './paths.ts'
import { type Evidence, verifiedEntriesAt, type Witness } from './tampering.ts'
import { mayBeThinned } from './thinning.ts'
import { withBucket } from './trees.ts'
import type { Difference, Directory, Dot, Entry, NamedRow, Row, State, Summary, Version } from './types.ts'

export interface Restoring {
  /** The time to restore, by the writers' clocks. Undefined means before the first write. */
  atMs: number | undefined
  /** The content of a snapshot, to restore in place of what the versions say about `atMs`. */
  source?: Directory | undefined
  /** For files renamed since `source`: their entries in `source`, by their present paths. */
  redirects?: ReadonlyMap<string, readonly Entry[]> | undefined
  /** Restores only deleted files, and leaves existing ones as they are. */
  deletedOnly?: boolean | undefined
  /** For a single named file: reverts its last change, regardless of `atMs`, if the replaced version is kept. */
  undo?: boolean | undefined
  /** States that holders saw at `atMs`. They override the history of any row that contradicts them. */
  evidence?: Evidence | undefined
  /** The folder's retention period. */
  keepMs?: number | undefined
  /** For restoring to another location: omits a name whose history does not cover `atMs`, instead of keeping it. */
  omitsUnknown?: boolean | undefined
  /** Called for each name that would change or whose history has a gap. Returning false leaves that name as it is. */
  allows?: ((step: RestoreStep) => boolean) | undefined
  nowMs: number
  writer: string
}

export interface RestoreStep {
  path: string
  /** The entries to add, and the live entries to end. Both are empty if a gap prevents a change. */
  coming: readonly Entry[]
  going: readonly Entry[]
  gap: Gap | undefined
  /** False if no version could be chosen. */
  isKnown: boolean
  isFile: boolean
}

export type RestoreOptions = Abortable & Omit<Restoring, 'atMs' | 'nowMs' | 'writer'>

/** The components of a path; empty for the whole folder. */
export type Names = readonly string[]

/** Restores a path, following its renames. Returns the new state and the number of changed files and links. */
export async function restoreState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
  how: Restoring,
): Promise<{ state: State; changed: number }> {
  const { atMs = 0, deletedOnly, evidence, source, allows = () => true, nowMs, writer } = how
  let count = state.vector.get(writer) ?? 0
  let changed = 0
  const next = (): Dot => ({ writer, count: ++count })
  const snapshot = evidence && (await joinAll(deps, evidence.states))
  const named = names.join('/')
  const when = { atMs, graceMs: deletedOnly ? bucketLimits.undoneTogetherMs : 0 }
  const versioned = how.atMs === undefined || source ? undefined : await versionsAt(deps.nodes, state, names, when)
  const restore = (row: Row, path: string, seen: Row, history = row) => {
    const kept = versioned?.get(path)
    versioned?.delete(path)
    if (deletedOnly && row.live.length > 0) return row
    const witness = snapshot && { row: seen, vector: snapshot.vector, completeMs: evidence.completeMs }
    const { entries, gap }: Past = source
      ? { entries: seen.live }
      : completed(targetOf(row, history, { ...how, state, witness, isNamed: path === named }), history, kept, atMs)
    const isOneFile = entries && path === named && !deletedOnly
    const then = isOneFile
      ? chooseAmongConflicts(entries, row, source ? {} : how)
      : (entries ?? (how.omitsUnknown ? [] : row.live))
    const [wanted, present] = [then, row.live].map((entries) => new Set(entries.map(({ item }) => contentKey(item))))
    const coming = then.filter(({ item }) => !present!.has(contentKey(item)))
    const isOver = ({ item }: Entry) => !wanted!.has(contentKey(item))
    const going = row.live.filter(isOver)
    const isChange = coming.length + going.length > 0
    if (!isChange && (!gap || row.live.length === 0)) return row
    const isFile = [...then, ...row.live].some(({ item }) => item.type !== 'folder')
    if (!allows({ path, coming, going, gap, isKnown: entries !== undefined, isFile }) || !isChange) return row
    changed += Math.max(...[coming, going].map((some) => some.filter(({ item }) => item.type !== 'folder').length))
    // Use one dot to end the old entries and add the new one, so that the history shows a change and not a deletion.
    const dot = next()
    let restored = endEntries(row, isOver, dot, nowMs)
    for (const [at, { item, isCopy }] of coming.entries())
      restored = addEntry(restored, { dot: at === 0 ? dot : next(), item, atMs: nowMs, isCopy })
    return restored
  }
  const updating = { ...deps, form: state.form }
  // A clock that was behind gives a later change an earlier time, so rows with versions are read too.
  const mayDiffer = ({ latestMs, oldestMs }: Summary): boolean => latestMs > atMs || oldestMs !== undefined
  const former = how.atMs === undefined || source ? names : await formerPath(deps.nodes, state.top, names, atMs)
  let top =
    former.join('/') !== named
      ? await changeRenamed(updating, [state.top, snapshot?.top], [former.join('/'), named], restore)
      : source || snapshot
        ? await changeAgainstSnapshot(
            updating,
            [state.top, source ?? snapshot?.top],
            names,
            (row, path, seen) => (how.redirects?.has(path) ? row : restore(row, path, seen)),
            source ? () => false : mayDiffer,
          )
        : await changeBelow(updating, state.top, names, (row, path) => restore(row, path, row), mayDiffer)
  if (how.redirects?.size) top = await changeRedirected(updating, top, { names, redirects: how.redirects }, restore)
  if (versioned?.size) top = await changeRows(updating, top, versioned.keys(), (path, row) => restore(row, path, row))
  if (count === (state.vector.get(writer) ?? 0)) return { state, changed }
  return { state: { ...state, vector: new Map(state.vector).set(writer, count), top }, changed }
}

/**
 * Chooses between `own`, the answer from the row's history, and `kept`, the S3 version for that time. `kept` is used if
 * `own` is empty or uncertain, unless the row shows that it had ended, as after a deletion on a disk. If `kept` itself
 * had ended by `atMs`, it replaces only an answer that a commit wrote.
 */
function completed(own: Past, { past }: Row, kept: VersionPeriod | undefined, atMs: number): Past {
  if (kept && kept.untilMs <= atMs)
    return own.entries?.some(({ dot }) => isCommit(dot)) ? { entries: [kept.entry] } : own
  if (!kept || (!own.gap && own.entries?.length)) return own
  const hadEnded = past.some((one) => one.by && one.atMs >= kept.entry.atMs && one.untilMs <= atMs)
  return hadEnded ? own : { entries: [kept.entry] }
}

/** The entries that `present` should have after a restore. `row` is the row of the file's path at `how.atMs`. */
function targetOf(
  present: Row,
  row: Row,
  how: Restoring & { state: State; witness: Witness | undefined; isNamed: boolean },
): Past {
  const { atMs, undo, nowMs, state, witness, isNamed, keepMs = 0 } = how
  if (atMs === undefined) return { entries: [] }
  const undone = undo && isNamed && !present.below ? beforeLastChange(present) : []
  if (undone.length > 0) return { entries: undone }
  const completeSinceMs = state.forgottenMs === unknownForgottenMs ? nowMs - keepMs : state.forgottenMs
  const past = pastAt(row, atMs, {
    nowMs,
    forgottenMs: state.forgottenMs,
    completeSinceMs,
    isNamed: isNamed || how.omitsUnknown === true,
  })
  const lastDeleted = how.deletedOnly && past.gap === 'clock' ? beforeLastChange(present) : []
  if (lastDeleted.length > 0) return { entries: lastDeleted }
  if (!witness) return past
  const verified = verifiedEntriesAt(row, atMs, witness)
  if (verified.length > 0) return { entries: verified }
  // No verified entry means that the name did not exist, since the holder's state would reveal a purged one. It cannot
  // reveal versions that were thinned or misdated after it arrived, so in those cases use the row's own answer.
  const isOpen = mayBeThinned(row.past, atMs) || (past.gap === 'clock' && entriesAt(row, atMs).length === 0)
  return isOpen ? past : { entries: verified }
}

/** Purges the versions at and below a path. Returns the new state and the number of purged versions. */
export async function purgeState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
  only?: (version: Version) => boolean,
): Promise<{ state: State; purged: number }> {
  let purged = 0
  const forget = (row: Row) => {
    const going = only ? row.past.filter(only) : row.past
    purged += going.length
    return going.length === 0 ? row : only ? purgeSome(row, only, state.form) : purge(row, state.form)
  }
  const updating = { ...deps, form: state.form }
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined
  const top = await changeBelow(updating, state.top, names, forget, hasVersions)
  let deleted = 0
  const forgetDeleted = (row: Row): Row => {
    const [last] = row.past
    if (row.live.length > 0 || !last || !isWithin(names, pathOfVersion(last, names)) || only?.(last) === false)
      return row
    if (last.item.type === 'file' && last.item.sizeBytes > 0) deleted++
    return purge(row, state.form)
  }
  const bucket = await changeBelow({ ...updating, isBucketTree: true }, state.bucket, [], forgetDeleted, hasVersions)
  const isSame = purged === 0 && bucket === state.bucket
  // Take the maximum, not the sum: most versions that S3 has deleted are versions of files too.
  return { state: isSame ? state : withBucket({ ...state, top }, bucket), purged: Math.max(purged, deleted) }
}

/** Applies `change` to all rows at and below a path, skipping subtrees whose summary fails `mayHave`. */
async function changeBelow(
  deps: UpdateDeps,
  directory: Directory | undefined,
  [first, ...others]: Names,
  change: (row: Row, path: string) => Row,
  mayHave: (summary: Summary) => boolean,
  above = '',
): Promise<Directory | undefined> {
  if (!directory || !mayHave(directory)) return directory
  const { nodes } = deps
  const update = new DirectoryUpdate(deps, directory)
  const groups: AsyncIterable<Iterable<NamedRow>> | Iterable<NamedRow>[] =
    first === undefined ? nodes.groupsWhere(directory.names, mayHave) : [await nodes.rowsOf(directory.names, [first])]
  for await (const rows of groups) {
    for (const [name, row] of rows) {
      const own = others.length === 0 ? change(row, above + name) : row
      const below = await changeBelow(deps, row.below, others, change, mayHave, `${above}${name}/`)
      if (own !== row || below !== row.below) update.set(name, row, { ...own, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** Changes the redirected rows whose present paths are at or below `names`. */
function changeRedirected(
  deps: UpdateDeps,
  top: Directory | undefined,
  { names, redirects }: { names: Names; redirects: ReadonlyMap<string, readonly Entry[]> },
  change: (row: Row, path: string, seen: Row) => Row,
): Promise<Directory | undefined> {
  const within = names.map((name) => `${name}/`).join('')
  const paths = redirects.keys().filter((path) => `${path}/`.startsWith(within))
  return changeRows(deps, top, paths, (path, row) => change(row, path, { ...emptyRow, live: redirects.get(path)! }))
}

/** Changes the rows at and below a renamed path, passing each its counterpart under the earlier path. */
async function changeRenamed(
  deps: UpdateDeps,
  [top, snapshot]: [Directory | undefined, Directory | undefined],
  [from, to]: [string, string],
  change: (row: Row, path: string, seen: Row, history?: Row) => Row,
): Promise<Directory | undefined> {
  const { nodes } = deps
  const earlier = await rowsWithin(nodes, top, from)
  const present = await rowsWithin(nodes, top, to)
  const ends = new Set([...earlier.keys(), ...present.keys()])
  const seen = await rowsAt(
    nodes,
    snapshot,
    ends.values().map((end) => from + end),
  )
  const paths = ends.values().map((end) => to + end)
  return await changeRows(deps, top, paths, (path, row) => {
    const end = path.slice(to.length)
    return change(row, path, seen.get(from + end) ?? emptyRow, earlier.get(end))
  })
}

/**
 * Like `changeBelow`, but also visits every row that differs between `directory` and `snapshot` (a snapshot or a
 * holder's state), whatever times the row claims.
 */
async function changeAgainstSnapshot(
  deps: UpdateDeps,
  [directory, snapshot]: [Directory | undefined, Directory | undefined],
  names: Names,
  change: (row: Row, path: string, seen: Row) => Row,
  mayHave: (summary: Summary) => boolean,
  above = '',
): Promise<Directory | undefined> {
  if (directory && snapshot ? directory.names.equals(snapshot.names) : directory === snapshot)
    return await changeBelow(deps, directory, names, (row, path) => change(row, path, row), mayHave, above)
  const update = new DirectoryUpdate(deps, directory)
  const others = names.slice(1)
  for await (const rows of rowsAgainstSnapshot(deps, [directory, snapshot], names[0], mayHave)) {
    for (const [name, row = emptyRow, seen = emptyRow] of rows) {
      const own = others.length === 0 ? change(row, above + name, seen) : row
      const below = await changeAgainstSnapshot(
        deps,
        [row.below, seen.below],
        others,
        change,
        mayHave,
        `${above}${name}/`,
      )
      if (own !== row || below !== row.below) update.set(name, row, { ...own, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/**
 * Yields each name once, with its rows in `directory` and `snapshot`. If `name` is given, yields only that name.
 * Otherwise yields the names whose rows differ, and the names in nodes that pass `mayHave`.
 */
async function* rowsAgainstSnapshot(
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
  let joined = withBucket(first!, undefined)
  for (const other of others) joined = await joinStates(deps, joined, withBucket(other, undefined))
  return joined
}
