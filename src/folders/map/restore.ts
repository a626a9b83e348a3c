// Restores a folder, or a part of it, to its content at an earlier time, and purges versions. The content that a
// restore replaces becomes a version, as with any other edit.
//
// The map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). A "holder" is
// a member that keeps some of the folder's groups, and its states are evidence against a falsified history. A second
// tree, the bucket tree, has the versions that S3 clients keep.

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
  const { atMs = 0, deletedOnly, evidence, source, redirects, writer } = how
  const { nodes } = deps
  const isByTime = how.atMs !== undefined && !source

  const witnessed = evidence && (await joinAll(deps, evidence.states))
  const when = { atMs, graceMs: deletedOnly ? bucketLimits.undoneTogetherMs : 0 }
  const versioned = isByTime ? await versionsAt(nodes, state, names, when) : undefined
  const formerNames = isByTime ? await formerPath(nodes, state.top, names, atMs) : names

  const restorer = new RowRestorer(state, how, { named: names.join('/'), witnessed, versioned })
  const { restore } = restorer
  const updating = { ...deps, form: state.form }

  let top = await restoreTree(updating, state.top, how, { names, formerNames, witnessed, restore })
  if (redirects?.size) top = await changeRedirected(updating, top, { names, redirects }, restore)
  // The S3 versions that are left belong to paths that the walk has not visited.
  if (versioned?.size) top = await changeRows(updating, top, versioned.keys(), (path, row) => restore(row, path, row))

  const { count, changed } = restorer
  if (count === (state.vector.get(writer) ?? 0)) return { state, changed }
  return { state: { ...state, vector: new Map(state.vector).set(writer, count), top }, changed }
}

interface TreeRestore {
  names: Names
  /** The path that `names` had at the restored time. */
  formerNames: Names
  /** The join of the holders' states. */
  witnessed: State | undefined
  restore: RowRestorer['restore']
}

/** Calls `restore` for the rows at and below a path that may have to change, and returns the new top directory. */
async function restoreTree(
  deps: UpdateDeps,
  top: Directory | undefined,
  { atMs = 0, source, redirects }: Restoring,
  { names, formerNames, witnessed, restore }: TreeRestore,
): Promise<Directory | undefined> {
  // The path has been renamed since, so its history is under its former name.
  const from = formerNames.join('/')
  const to = names.join('/')
  if (from !== to) return await changeRenamed(deps, { directory: top, snapshot: witnessed?.top }, { from, to }, restore)

  // A clock that was behind gives a later change an earlier time, so rows with versions are read too.
  const mayDiffer = ({ latestMs, oldestMs }: Summary): boolean => latestMs > atMs || oldestMs !== undefined

  // There is a snapshot, or the holders' states, to compare the rows with.
  if (source || witnessed) {
    const pair = { directory: top, snapshot: source ?? witnessed?.top }
    const change = (row: Row, path: string, seen: Row): Row => (redirects?.has(path) ? row : restore(row, path, seen))
    const mayHave = source ? () => false : mayDiffer
    return await changeAgainstSnapshot(deps, pair, names, change, mayHave)
  }

  // Each row is restored by its own history alone.
  return await changeBelow(deps, top, names, (row, path) => restore(row, path, row), mayDiffer)
}

interface RestoreSources {
  /** The path that the user has asked for. */
  named: string
  /** The join of the states in `Restoring.evidence`. */
  witnessed: State | undefined
  /** The S3 versions of that time, by path. Each is removed when its row is visited. */
  versioned: Map<string, VersionPeriod> | undefined
}

/** Restores single rows, and counts the writes and changes of one restore. */
class RowRestorer {
  /** The writer's total count of writes. */
  count: number
  /** The number of changed files and links. */
  changed = 0
  readonly #state: State
  readonly #how: Restoring
  readonly #sources: RestoreSources

  constructor(state: State, how: Restoring, sources: RestoreSources) {
    this.count = state.vector.get(how.writer) ?? 0
    this.#state = state
    this.#how = how
    this.#sources = sources
  }

  /**
   * Returns the restored row. `seen` is the row in the snapshot or in the holders' states, and `history` is the row of
   * the path that the file had at the restored time.
   */
  readonly restore = (row: Row, path: string, seen: Row, history = row): Row => {
    const { deletedOnly, source, omitsUnknown, allows } = this.#how
    const { named, versioned } = this.#sources

    const s3Version = versioned?.get(path)
    versioned?.delete(path)
    if (deletedOnly && row.live.length > 0) return row

    // Choose the entries that the row should have.
    const isNamed = path === named
    const { entries, gap }: Past = source
      ? { entries: seen.live }
      : this.#pastOf(row, { seen, history, kept: s3Version, isNamed })
    const ifUnknown = omitsUnknown ? [] : row.live
    let target = entries ?? ifUnknown
    if (entries && isNamed && !deletedOnly) {
      const choice = source ? {} : this.#how
      target = chooseAmongConflicts(entries, row, choice)
    }

    // Compare them with the live ones.
    const wanted = contentKeysOf(target)
    const present = contentKeysOf(row.live)
    const coming = target.filter(({ item }) => !present.has(contentKey(item)))
    const going = row.live.filter(({ item }) => !wanted.has(contentKey(item)))
    const isChange = coming.length + going.length > 0
    if (!isChange && (!gap || row.live.length === 0)) return row

    const isFile = target.some(isFileEntry) || row.live.some(isFileEntry)
    const isAllowed = !allows || allows({ path, coming, going, gap, isKnown: entries !== undefined, isFile })
    return isAllowed && isChange ? this.#write(row, coming, going) : row
  }

  #pastOf(
    row: Row,
    { seen, history, kept, isNamed }: { seen: Row; history: Row; kept: VersionPeriod | undefined; isNamed: boolean },
  ): Past {
    const { atMs = 0, evidence } = this.#how
    const { witnessed } = this.#sources

    const witness = witnessed && { row: seen, vector: witnessed.vector, completeMs: evidence!.completeMs }
    const fromHistory = targetOf(row, history, { ...this.#how, state: this.#state, witness, isNamed })
    return withS3Version(fromHistory, history, kept, atMs)
  }

  #write(row: Row, coming: readonly Entry[], going: readonly Entry[]): Row {
    const { nowMs } = this.#how
    this.changed += Math.max(coming.filter(isFileEntry).length, going.filter(isFileEntry).length)

    // Use one dot to end the old entries and add the new one, so that the history shows a change and not a deletion.
    const first = this.#nextDot()
    let restored = endEntries(row, (entry) => going.includes(entry), first, nowMs)
    for (const [at, { item, isCopy }] of coming.entries()) {
      const dot = at === 0 ? first : this.#nextDot()
      restored = addEntry(restored, { dot, item, atMs: nowMs, isCopy })
    }
    return restored
  }

  #nextDot(): Dot {
    this.count++
    return { writer: this.#how.writer, count: this.count }
  }
}

const isFileEntry = ({ item }: Entry): boolean => item.type !== 'folder'

const contentKeysOf = (entries: readonly Entry[]): Set<string> => new Set(entries.map(({ item }) => contentKey(item)))

/**
 * Chooses between the answer from the row's history and the S3 version for that time. The S3 version is used if that
 * answer is empty or uncertain, unless the row shows that the version had ended, as after a deletion on a disk. If the
 * S3 version itself had ended by `atMs`, it replaces only an answer that was written through S3 (a commit).
 */
function withS3Version(fromHistory: Past, { past }: Row, s3Version: VersionPeriod | undefined, atMs: number): Past {
  if (!s3Version) return fromHistory

  if (s3Version.untilMs <= atMs) {
    const isFromCommit = fromHistory.entries?.some(({ dot }) => isCommit(dot))
    return isFromCommit ? { entries: [s3Version.entry] } : fromHistory
  }

  if (!fromHistory.gap && fromHistory.entries?.length) return fromHistory
  const hadEnded = past.some((version) => version.by && version.atMs >= s3Version.entry.atMs && version.untilMs <= atMs)
  return hadEnded ? fromHistory : { entries: [s3Version.entry] }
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
  const isUnprovable = mayBeThinned(row.past, atMs) || (past.gap === 'clock' && entriesAt(row, atMs).length === 0)
  return isUnprovable ? past : { entries: verified }
}

/** Purges the versions at and below a path. Returns the new state and the number of purged versions. */
export async function purgeState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
  only?: (version: Version) => boolean,
): Promise<{ state: State; purged: number }> {
  const updating = { ...deps, form: state.form }
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

  // Purge the versions of the files.
  let purged = 0
  const forget = (row: Row) => {
    const going = only ? row.past.filter(only) : row.past
    if (going.length === 0) return row

    purged += going.length
    return only ? purgeSome(row, only, state.form) : purge(row, state.form)
  }
  const top = await changeBelow(updating, state.top, names, forget, hasVersions)

  // Purge the versions that S3 has deleted from the bucket tree.
  let deletedFromBucket = 0
  const forgetDeleted = (row: Row): Row => {
    const [last] = row.past
    if (row.live.length > 0 || !last) return row
    if (!isWithin(names, pathOfVersion(last, names)) || only?.(last) === false) return row

    if (last.item.type === 'file' && last.item.sizeBytes > 0) deletedFromBucket++
    return purge(row, state.form)
  }
  const bucket = await changeBelow({ ...updating, isBucketTree: true }, state.bucket, [], forgetDeleted, hasVersions)

  const isSame = purged === 0 && bucket === state.bucket
  // Take the maximum, not the sum: most versions that S3 has deleted are versions of files too.
  return { state: isSame ? state : withBucket({ ...state, top }, bucket), purged: Math.max(purged, deletedFromBucket) }
}

/** Applies `change` to all rows at and below a path, skipping subtrees whose summary fails `mayHave`. */
async function changeBelow(
  deps: UpdateDeps,
  directory: Directory | undefined,
  [first, ...others]: Names,
  change: (row: Row, path: string) => Row,
  mayHave: (summary: Summary) => boolean,
  pathPrefix = '',
): Promise<Directory | undefined> {
  if (!directory || !mayHave(directory)) return directory

  const { nodes } = deps
  const update = new DirectoryUpdate(deps, directory)
  const groups: AsyncIterable<Iterable<NamedRow>> | Iterable<NamedRow>[] =
    first === undefined ? nodes.groupsWhere(directory.names, mayHave) : [await nodes.rowsOf(directory.names, [first])]

  for await (const rows of groups) {
    for (const [name, row] of rows) {
      const own = others.length === 0 ? change(row, pathPrefix + name) : row
      const below = await changeBelow(deps, row.below, others, change, mayHave, `${pathPrefix}${name}/`)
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

/** A directory of the present state, and its counterpart in a snapshot or a holder's state. */
interface Compared {
  directory: Directory | undefined
  snapshot: Directory | undefined
}

/** Changes the rows at and below a renamed path, passing each its counterpart under the earlier path. */
async function changeRenamed(
  deps: UpdateDeps,
  { directory: top, snapshot }: Compared,
  { from, to }: { from: string; to: string },
  change: (row: Row, path: string, seen: Row, history?: Row) => Row,
): Promise<Directory | undefined> {
  const { nodes } = deps
  const earlier = await rowsWithin(nodes, top, from)
  const present = await rowsWithin(nodes, top, to)
  const ends = new Set([...earlier.keys(), ...present.keys()])

  const formerPaths = ends.values().map((end) => from + end)
  const seen = await rowsAt(nodes, snapshot, formerPaths)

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
  { directory, snapshot }: Compared,
  names: Names,
  change: (row: Row, path: string, seen: Row) => Row,
  mayHave: (summary: Summary) => boolean,
  pathPrefix = '',
): Promise<Directory | undefined> {
  const isSame = directory && snapshot ? directory.names.equals(snapshot.names) : directory === snapshot
  if (isSame)
    return await changeBelow(deps, directory, names, (row, path) => change(row, path, row), mayHave, pathPrefix)

  const update = new DirectoryUpdate(deps, directory)
  const others = names.slice(1)
  for await (const rows of rowsAgainstSnapshot(deps, { directory, snapshot }, names[0], mayHave)) {
    for (const [name, row = emptyRow, seen = emptyRow] of rows) {
      const own = others.length === 0 ? change(row, pathPrefix + name, seen) : row
      const pair = { directory: row.below, snapshot: seen.below }
      const below = await changeAgainstSnapshot(deps, pair, others, change, mayHave, `${pathPrefix}${name}/`)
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
  { directory, snapshot }: Compared,
  name: string | undefined,
  mayHave: (summary: Summary) => boolean,
): AsyncGenerator<readonly Difference[]> {
  if (name !== undefined) {
    yield [[name, await nodes.row(directory?.names, name), await nodes.row(snapshot?.names, name)]]
    return
  }

  const differing = new Set<string>()
  for await (const rows of nodes.differences(directory?.names, snapshot?.names)) {
    for (const [name] of rows) differing.add(name)
    yield rows
  }

  if (!directory) return
  for await (const rows of nodes.groupsWhere(directory.names, mayHave)) {
    const equal = rows.filter(([name]) => !differing.has(name))
    yield equal.map(([name, row]): Difference => [name, row, row])
  }
}

async function joinAll(deps: DirectoriesDeps, [first, ...others]: readonly State[]): Promise<State> {
  let joined = withBucket(first!, undefined)
  for (const other of others) joined = await joinStates(deps, joined, withBucket(other, undefined))
  return joined
}
