// Joins (merges) two states of a folder, reading only the nodes that differ. The result depends neither on the machine
// that joins nor on the order in which states are joined.
//
// A state has a tree with one *row* for each name, and a version vector that says which writes it has seen. A write is
// identified by a *dot*. A row has the name's current entries, its `past` versions, and the directory `below` it.
// entries.ts joins single rows. Versions that ended before a state's `forgottenMs` have expired. Besides the tree of
// files (`top`), a state may have a second one for S3 (`bucket`). Its `form` is the revision of its format.

import { Seen } from '../../content/files/read/dag.ts'
import { invalid } from '../errors.ts'
import { folderLimits } from '../limits.ts'
import { type DirectoriesDeps, DirectoryUpdate, type UpdateDeps } from './directories.ts'
import { emptyRow, forget, hasSeen, joinRows, joinVectors, keyOfDot } from './entries.ts'
import { isSameRow } from './same.ts'
import { joinSnapshots } from './snapshots.ts'
import { oldestEndMs, withBucket } from './trees.ts'
import type { Directory, Dot, Form, Row, State, Summary, Vector, Version } from './types.ts'

export const emptyState: State = { form: 1, vector: new Map(), forgottenMs: 0, top: undefined }

/** Whether a version that is old enough may expire, given the write that replaced or deleted it. */
type MayExpire = (endedBy: Dot) => boolean

interface JoinDeps extends DirectoriesDeps {
  /**
   * Called with the end time of each version that the local state did not have. The caller must give these versions a
   * full retention period, so those dated before `forgottenMs` are kept too.
   */
  onArrival?: ((untilMs: number) => void) | undefined
}

/** Throws FOLDER_INVALID if `other` is malformed, and the errors of reading and writing blocks. */
export async function joinStates(deps: JoinDeps, local: State, other: State): Promise<State> {
  const forgottenMs = Math.max(local.forgottenMs, other.forgottenMs)
  const form = Math.max(local.form, other.form) as Form

  // Normally a version expires by its date alone. With `onArrival`, it also needs both states to have seen the write
  // that ended it. Otherwise it is new to one of them, and has not had its retention period there.
  const mayExpire = (endedBy: Dot): boolean => {
    if (!deps.onArrival) return true
    return hasSeen(local.vector, endedBy) && hasSeen(other.vector, endedBy)
  }

  // Only `local` needs upgrading. The join takes only rows from `other`, so its form does not affect the result.
  const upgraded = await upgradeState(deps, local, form)
  const prepared = await forgetVersions(deps, upgraded, forgottenMs, mayExpire)

  const hasSeenMore = includes(local, other) && !includes(other, local)
  const isAhead = hasSeenMore && hasNoVersionBefore(prepared, forgottenMs)
  const joining: Joining = { ...deps, form, isAhead, forgottenMs, mayExpire, visited: new Seen() }

  const join = (tree: 'top' | 'bucket'): Promise<Directory | undefined> => {
    const localSide = { directory: prepared[tree], vector: local.vector }
    const otherSide = { directory: other[tree], vector: other.vector }
    return joinDirectories({ ...joining, isBucketTree: tree === 'bucket' }, localSide, otherSide, 0)
  }

  const hasBucket = prepared.bucket !== undefined || other.bucket !== undefined
  const bucket = hasBucket ? await join('bucket') : undefined
  return {
    form,
    vector: joinVectors(local.vector, other.vector),
    forgottenMs,
    top: await join('top'),
    ...joinSnapshots(local, other),
    ...(bucket && { bucket }),
  }
}

function hasNoVersionBefore(state: State, cutoffMs: number): boolean {
  return oldestEndMs(state) >= cutoffMs
}

/**
 * The same content in a later form (format revision); the state itself if it has that form already. Leaving form 1
 * reads the whole map. A potluck that does not know the form refuses the result, and every state joined with it.
 */
export async function upgradeState(deps: DirectoriesDeps, state: State, form: Form = 2): Promise<State> {
  if (state.form >= form) return state
  // Later forms only add optional fields and longer names to form 2.
  if (state.form >= 2) return { ...state, form }
  return { ...state, form, top: await rewriteDirectory({ nodes: deps.nodes, form }, state.top) }
}

async function rewriteDirectory(deps: UpdateDeps, directory: Directory | undefined): Promise<Directory | undefined> {
  const update = new DirectoryUpdate(deps, undefined)
  for await (const rows of deps.nodes.groups(directory?.names)) {
    for (const [name, row] of rows) {
      const rewritten = row.below ? { ...row, below: await rewriteDirectory(deps, row.below) } : row
      update.set(name, undefined, rewritten)
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** True if everything that `other` has seen is in `state`. */
export function includes(state: State, other: State): boolean {
  return [...other.vector].every(([writer, count]) => hasSeen(state.vector, { writer, count }))
}

/** The state without versions that ended before a time. */
export async function forgetVersions(
  deps: JoinDeps,
  state: State,
  beforeMs: number,
  mayExpire?: MayExpire,
): Promise<State> {
  if (state.forgottenMs >= beforeMs) return state

  const forgetting = { ...deps, form: state.form, mayExpire }
  const top = await forgetIn(forgetting, state.top, beforeMs)
  const bucket = await forgetIn({ ...forgetting, isBucketTree: true }, state.bucket, beforeMs)
  return withBucket({ ...state, forgottenMs: beforeMs, top }, bucket)
}

interface Forgetting extends UpdateDeps, JoinDeps {
  mayExpire: MayExpire | undefined
}

async function forgetIn(
  deps: Forgetting,
  directory: Directory | undefined,
  beforeMs: number,
): Promise<Directory | undefined> {
  const hasExpired = ({ oldestMs }: Summary) => oldestMs !== undefined && oldestMs < beforeMs
  if (!directory || !hasExpired(directory)) return directory

  const update = new DirectoryUpdate(deps, directory)
  for await (const rows of deps.nodes.groupsWhere(directory.names, hasExpired)) {
    for (const [name, row] of rows) {
      const below = row.below && (await forgetIn(deps, row.below, beforeMs))

      // A version that may not expire yet stays, with `beforeMs` as its new end time. That counts as an arrival.
      const remaining = forget(row, beforeMs, deps.mayExpire)
      noteArrivals(deps, row, remaining)
      if (remaining !== row || below !== row.below) update.set(name, row, { ...remaining, below })
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

interface Side {
  directory: Directory | undefined
  vector: Vector
}

interface Joining extends UpdateDeps, JoinDeps {
  forgottenMs: number
  mayExpire: MayExpire
  /**
   * The local state has seen more than the other, including all its deletions, and has no expired versions. Rows that
   * the other lacks then stay as they are and need not be read.
   */
  isAhead: boolean
  /** The directories of the other state that have been visited. */
  visited: Seen
}

/** `other` comes from another machine and is untrusted. */
async function joinDirectories(
  joining: Joining,
  local: Side,
  other: Side,
  depth: number,
): Promise<Directory | undefined> {
  const { nodes, forgottenMs, keptSinceMs, visited } = joining

  // A valid map contains each directory once, since each write has one path. Repeated ones could give exponentially
  // many paths.
  if (other.directory) {
    const isRepeated = !visited.add(other.directory.names)
    if (isRepeated || depth > folderLimits.levelsMax)
      throw invalid(`a directory appears twice in the file list, or is more than ${folderLimits.levelsMax} levels deep`)
  }

  const update = new DirectoryUpdate(joining, local.directory)

  // Both methods list the rows that differ, but `differencesIn` only for the names that `other` has.
  const roots = [local.directory?.names, other.directory?.names] as const
  const differences = joining.isAhead ? nodes.differencesIn(...roots) : nodes.differences(...roots)

  for await (const rows of differences) {
    for (const [name, localRow = emptyRow, otherRow = emptyRow] of rows) {
      // Both states still have all versions that ended after `keptSinceMs`.
      const joined = joinRows(
        { row: localRow, vector: local.vector },
        { row: otherRow, vector: other.vector },
        keptSinceMs,
      )

      let below: Directory | undefined
      if (localRow.below || otherRow.below) {
        const localBelow = { directory: localRow.below, vector: local.vector }
        const otherBelow = { directory: otherRow.below, vector: other.vector }
        below = await joinDirectories(joining, localBelow, otherBelow, depth + 1)
      }

      const row = forget({ ...joined, below }, forgottenMs, joining.mayExpire)
      noteArrivals(joining, localRow, row)
      if (!isSameRow(localRow, row)) update.set(name, localRow, row)
    }
    await update.writeIfFull()
  }
  return await update.finish()
}

/** Reports the versions of `after` that are new or have a new end time, if `by` says which write ended them. */
function noteArrivals({ onArrival }: JoinDeps, before: Row, after: Row): void {
  if (!onArrival || after.past.length === 0) return

  const keyOf = ({ dot, untilMs }: Version): string => `${keyOfDot(dot)} ${untilMs}`
  const previousKeys = new Set(before.past.map(keyOf))
  for (const version of after.past) {
    if (version.by && !previousKeys.has(keyOf(version))) onArrival(version.untilMs)
  }
}
