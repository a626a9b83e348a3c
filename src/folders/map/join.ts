// Joining what two machines know of a folder. Only what differs is read, and where both know the same nothing is. The result does
// not depend on who joins, nor on the order in which any number of states are joined.

import { limits } from '../../core/limits.ts'
import { Seen } from '../../files/read/dag.ts'
import { invalid } from '../errors.ts'
import { changeDirectory, type DirectoriesDeps } from './directories.ts'
import { emptyRow, forget, hasSeen, joinRows, joinVectors } from './entries.ts'
import type { Directory, Row, State, Vector } from './types.ts'

export const emptyState: State = { vector: new Map(), forgottenMs: 0, top: undefined }

/** Throws FOLDER_INVALID if `other` is nothing that anybody can have, and what reading and writing blocks throw. */
export async function joinStates(deps: DirectoriesDeps, one: State, other: State): Promise<State> {
  const forgottenMs = Math.max(one.forgottenMs, other.forgottenMs)
  const { top } = await forgetVersions(deps, one, forgottenMs)
  const joining = { ...deps, forgottenMs, seen: new Seen() }
  const [a, b] = [
    { ...one, directory: top },
    { ...other, directory: other.top },
  ]
  return {
    vector: joinVectors(one.vector, other.vector),
    forgottenMs,
    top: await joinDirectories(joining, a, b, 0),
  }
}

/** True if everything that `other` has seen is in `state`. */
export function includes(state: State, other: State): boolean {
  return [...other.vector].every(([writer, count]) => hasSeen(state.vector, { writer, count }))
}

/** The state without versions that ended before a time. */
export async function forgetVersions(deps: DirectoriesDeps, state: State, beforeMs: number): Promise<State> {
  if (state.forgottenMs >= beforeMs) return state
  return { ...state, forgottenMs: beforeMs, top: await forgetIn(deps, state.top, beforeMs) }
}

async function forgetIn(
  deps: DirectoriesDeps,
  directory: Directory | undefined,
  beforeMs: number,
): Promise<Directory | undefined> {
  if (directory?.oldestMs === undefined || directory.oldestMs >= beforeMs) return directory
  const changes = new Map<string, Row>()
  for (const [name, row] of await deps.nodes.rows(directory.names)) {
    const below = await forgetIn(deps, row.below, beforeMs)
    const left = forget(row, beforeMs)
    if (left !== row || below !== row.below) changes.set(name, { ...left, below })
  }
  return await changeDirectory(deps, directory, changes)
}

interface Side {
  directory: Directory | undefined
  vector: Vector
}

interface Joining extends DirectoriesDeps {
  forgottenMs: number
  /** Directories of the other state. */
  seen: Seen
}

/** `b` is what somebody else tells, and may be anything. */
async function joinDirectories(joining: Joining, a: Side, b: Side, depth: number): Promise<Directory | undefined> {
  const { nodes, forgottenMs, seen } = joining
  // Each write is at one place. A few directories that are in each other twice would have more paths than anybody can read.
  if (b.directory && (!seen.add(b.directory.names) || depth > limits.folderLevelsMax))
    throw invalid('directories that lead nowhere')
  const changes = new Map<string, Row>()
  for await (const some of nodes.differences(a.directory?.names, b.directory?.names))
    for (const [name, left = emptyRow, right = emptyRow] of some) {
      const joined = joinRows({ row: left, vector: a.vector }, { row: right, vector: b.vector })
      const below =
        (left.below ?? right.below) &&
        (await joinDirectories(
          joining,
          { directory: left.below, vector: a.vector },
          { directory: right.below, vector: b.vector },
          depth + 1,
        ))
      changes.set(name, forget({ ...joined, below }, forgottenMs))
    }
  return await changeDirectory(joining, a.directory, changes)
}
