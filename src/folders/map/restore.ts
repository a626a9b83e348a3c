// Restores a folder, or a part of it, to its content at an earlier time, and purges versions. The content that a
// restore replaces becomes a version, as with any other edit.
//
// The folder's map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). A
// restore visits the rows (row-walks.ts), and decides for each which entries it should have. It has these sources:
// - The row's own history. That can have a *gap*: versions are missing, or their times cannot be right (past.ts).
// - A snapshot, which is used instead of any history.
// - The states that *holders*, the members that keep copies of the folder, saw at the time. A writer can falsify the
//   history but not those states, so they win where the two disagree.
// - The *bucket tree*, a second tree with the versions that S3 clients keep. It fills gaps in the history.

import type { Abortable } from '../../base/abort.ts'
import { bucketLimits } from '../bucket/limits.ts'
import { isWithin, pathOfVersion, type VersionPeriod, versionsAt } from '../bucket/past.ts'
import { isCommit } from '../state/writers.ts'
import type { DirectoriesDeps, UpdateDeps } from './directories.ts'
import { addEntry, contentKey, endEntries, entriesAt, purge, purgeSome, unknownForgottenMs } from './entries.ts'
import { joinStates } from './join.ts'
import { formerPath } from './lineage.ts'
import { beforeLastChange, chooseAmongConflicts, type Gap, type Past, pastAt } from './past.ts'
import { changeRows } from './paths.ts'
import { changeAgainstReference, changeBelow, changeRedirected, changeRenamed } from './row-walks.ts'
import { type Evidence, verifiedEntriesAt, type Witness } from './tampering.ts'
import { mayBeThinned } from './thinning.ts'
import { withBucket } from './trees.ts'
import type { Directory, Dot, Entry, Row, State, Summary, Version } from './types.ts'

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

  const holdersState = evidence && (await joinAll(deps, evidence.states))
  const when = { atMs, graceMs: deletedOnly ? bucketLimits.undoneTogetherMs : 0 }
  const unvisitedS3Versions = isByTime ? await versionsAt(nodes, state, names, when) : undefined
  const formerNames = isByTime ? await formerPath(nodes, state.top, names, atMs) : names

  const restorer = new RowRestorer(state, how, { namedPath: names.join('/'), holdersState, unvisitedS3Versions })
  const { restore } = restorer
  const updating = { ...deps, form: state.form }

  let top = await restoreTree(updating, state.top, how, { names, formerNames, holdersState, restore })
  if (redirects?.size) top = await changeRedirected(updating, top, { names, redirects }, restore)
  if (unvisitedS3Versions?.size)
    top = await changeRows(updating, top, unvisitedS3Versions.keys(), (path, row) => restore(row, path, row))

  const { count, changed } = restorer
  const hasWritten = count !== (state.vector.get(writer) ?? 0)
  if (!hasWritten) return { state, changed }

  return { state: { ...state, vector: new Map(state.vector).set(writer, count), top }, changed }
}

interface TreeRestore {
  names: Names
  /** The path that `names` had at the restored time. */
  formerNames: Names
  holdersState: State | undefined
  restore: RowRestorer['restore']
}

/** Calls `restore` for the rows at and below a path that may have to change, and returns the new top directory. */
async function restoreTree(
  deps: UpdateDeps,
  top: Directory | undefined,
  { atMs = 0, source, redirects }: Restoring,
  { names, formerNames, holdersState, restore }: TreeRestore,
): Promise<Directory | undefined> {
  // If the path has been renamed since, its history is under its former name.
  const from = formerNames.join('/')
  const to = names.join('/')
  if (from !== to)
    return await changeRenamed(deps, { directory: top, reference: holdersState?.top }, { from, to }, restore)

  // A clock that was behind gives a later change an earlier time, so rows with versions are read too.
  const mayHaveChanged = ({ latestMs, oldestMs }: Summary): boolean => latestMs > atMs || oldestMs !== undefined

  if (source || holdersState) {
    const trees = { directory: top, reference: source ?? holdersState?.top }
    // The caller restores the redirected paths afterwards.
    const change = (row: Row, path: string, referenceRow: Row): Row =>
      redirects?.has(path) ? row : restore(row, path, referenceRow)
    // A row that equals its row in a snapshot needs no visit. One that equals the holders' row may still have to
    // change.
    const visitsEqualRows = source ? () => false : mayHaveChanged
    return await changeAgainstReference(deps, trees, names, change, visitsEqualRows)
  }

  // Each row is restored by its own history alone.
  return await changeBelow(deps, top, names, (row, path) => restore(row, path, row), mayHaveChanged)
}

interface RestoreSources {
  /** The path that the user has asked for. */
  namedPath: string
  /** The states in `Restoring.evidence`, merged into one. */
  holdersState: State | undefined
  /** The S3 versions of that time, by path. `restore` removes each from this map when it visits that path. */
  unvisitedS3Versions: Map<string, VersionPeriod> | undefined
}

/** What is known about the file whose row is being restored. */
interface FileRows {
  /** The row at the file's present path. */
  row: Row
  /** The row at the path that the file had at the restored time. It is `row` unless the file has been renamed. */
  formerRow: Row
  /** The file's row in the snapshot or in the holders' state. */
  referenceRow: Row
  /** True if the user has asked for this very path, and not for a directory above it. */
  isNamed: boolean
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

  /** Returns the restored row. `FileRows` describes the three rows. */
  readonly restore = (row: Row, path: string, referenceRow: Row, formerRow = row): Row => {
    const { deletedOnly, allows } = this.#how
    const { namedPath, unvisitedS3Versions } = this.#sources

    const s3Version = unvisitedS3Versions?.get(path)
    unvisitedS3Versions?.delete(path)
    if (deletedOnly && row.live.length > 0) return row

    // Choose the entries that the row should have.
    const file = { row, formerRow, referenceRow, isNamed: path === namedPath }
    const { entries, gap } = this.#pastOf(file, s3Version)
    const target = this.#targetOf(file, entries)

    // Compare them with the live ones.
    const wanted = contentKeysOf(target)
    const present = contentKeysOf(row.live)
    const coming = target.filter(({ item }) => !present.has(contentKey(item)))
    const going = row.live.filter(({ item }) => !wanted.has(contentKey(item)))
    const isChange = coming.length + going.length > 0

    // `allows` is also told of an existing name that stays as it is although its history has a gap.
    const hasGapToReport = gap !== undefined && row.live.length > 0
    if (!isChange && !hasGapToReport) return row

    const isFile = target.some(isFileEntry) || row.live.some(isFileEntry)
    const isAllowed = !allows || allows({ path, coming, going, gap, isKnown: entries !== undefined, isFile })
    return isAllowed && isChange ? this.#write(row, coming, going) : row
  }

  /** The entries that the file had at the restored time, according to all sources. */
  #pastOf(file: FileRows, s3Version: VersionPeriod | undefined): Past {
    const { atMs = 0, source } = this.#how
    if (source) return { entries: file.referenceRow.live }

    return withS3Version(this.#pastInHistory(file), file.formerRow, s3Version, atMs)
  }

  #pastInHistory({ row, formerRow, referenceRow, isNamed }: FileRows): Past {
    const { atMs, nowMs, undo, deletedOnly, omitsUnknown, evidence, keepMs = 0 } = this.#how
    const { holdersState } = this.#sources
    const { forgottenMs } = this.#state

    // Nothing existed before the first write.
    if (atMs === undefined) return { entries: [] }

    const undoesThisFile = undo && isNamed && !row.below
    const undone = undoesThisFile ? beforeLastChange(row) : []
    if (undone.length > 0) return { entries: undone }

    // Versions that ended before `forgottenMs` have expired. If that time is unknown, go by the retention period.
    const completeSinceMs = forgottenMs === unknownForgottenMs ? nowMs - keepMs : forgottenMs
    const acceptsUncertain = isNamed || omitsUnknown === true
    const past = pastAt(formerRow, atMs, { nowMs, forgottenMs, completeSinceMs, isNamed: acceptsUncertain })

    // If a wrong clock has made the times useless, a deleted file gets back what its last deletion removed.
    const lastDeleted = deletedOnly && past.gap === 'clock' ? beforeLastChange(row) : []
    if (lastDeleted.length > 0) return { entries: lastDeleted }

    if (!holdersState) return past

    const witness = { row: referenceRow, vector: holdersState.vector, completeMs: evidence!.completeMs }
    return checkedAgainstHolders(past, formerRow, witness, atMs)
  }

  /** The entries to restore, given those that the file had then. `pastEntries` is undefined if they are unknown. */
  #targetOf({ row, isNamed }: FileRows, pastEntries: readonly Entry[] | undefined): readonly Entry[] {
    const { atMs, undo, deletedOnly, source, omitsUnknown } = this.#how
    if (!pastEntries) return omitsUnknown ? [] : row.live
    if (!isNamed || deletedOnly) return pastEntries

    // The user has named this file, so choose among its entries if they were in conflict. The requested time and `undo`
    // guide that choice, but do not apply to a snapshot.
    const hints = source ? {} : { atMs, undo }
    return chooseAmongConflicts(pastEntries, row, hints)
  }

  #write(row: Row, coming: readonly Entry[], going: readonly Entry[]): Row {
    const { nowMs } = this.#how
    this.changed += Math.max(coming.filter(isFileEntry).length, going.filter(isFileEntry).length)

    // A dot is the ID of one write. End the old entries and add the first new one with the same dot, so that the
    // history shows a change and not a deletion.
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

/** Chooses between the answer from the row's history and the S3 version for the time `atMs`. */
function withS3Version(fromHistory: Past, { past }: Row, s3Version: VersionPeriod | undefined, atMs: number): Past {
  if (!s3Version) return fromHistory
  const fromS3 = { entries: [s3Version.entry] }

  // A version that had ended by then is offered only to undo its deletion (see `graceMs` in `restoreState`). It
  // replaces an answer that was written through S3, and no other.
  if (s3Version.untilMs <= atMs) {
    const wasWrittenThroughS3 = fromHistory.entries?.some(({ dot }) => isCommit(dot))
    return wasWrittenThroughS3 ? fromS3 : fromHistory
  }

  const hasCertainAnswer = !fromHistory.gap && fromHistory.entries?.length
  if (hasCertainAnswer) return fromHistory

  // Use the S3 version, unless the row shows that a write had ended it or a later version by then, as when the file was
  // deleted on a disk.
  const hadEnded = past.some(
    ({ by, atMs: writtenMs, untilMs }) => by && writtenMs >= s3Version.entry.atMs && untilMs <= atMs,
  )
  return hadEnded ? fromHistory : fromS3
}

/** Corrects the answer from a row's history by what the holders saw (`witness`). */
function checkedAgainstHolders(fromHistory: Past, row: Row, witness: Witness, atMs: number): Past {
  const verified = verifiedEntriesAt(row, atMs, witness)
  if (verified.length > 0) return { entries: verified }

  // Neither the row nor the holders show an entry, so the name did not exist: the holders would still have a purged
  // one. But they cannot reveal a later version that was thinned out or misdated, so in those cases keep the row's
  // answer.
  if (mayBeThinned(row.past, atMs)) return fromHistory

  const mayBeMisdated = fromHistory.gap === 'clock' && entriesAt(row, atMs).length === 0
  return mayBeMisdated ? fromHistory : { entries: verified }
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

/** Merges states into one, leaving out their bucket trees. */
async function joinAll(deps: DirectoriesDeps, [first, ...others]: readonly State[]): Promise<State> {
  let joined = withBucket(first!, undefined)
  for (const other of others) joined = await joinStates(deps, joined, withBucket(other, undefined))
  return joined
}
