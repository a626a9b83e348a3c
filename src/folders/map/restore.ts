// Restores a folder, or a part of it, to its content at an earlier time, and purges versions. The content that a
// restore replaces becomes a version, as with any other edit.
//
// The folder's map has one row for each name, with its current entries (`live`) and its earlier versions (`past`). This
// file chooses the rows to visit. restore-sources.ts finds what a row had at the time, and row-restorer.ts writes it.
// *Holders* are the members that keep copies of the folder.

import type { Abortable } from '../../base/abort.ts'
import { bucketLimits } from '../bucket/limits.ts'
import { isWithin, pathOfVersion, versionsAt } from '../bucket/past.ts'
import { purgeOfBackup } from '../errors.ts'
import type { DirectoriesDeps, UpdateDeps } from './directories.ts'
import { purgeScopeOf } from './earlier-versions.ts'
import { keyOfDot, purge, purgeSome } from './entries.ts'
import { joinStates } from './join.ts'
import { formerPath } from './lineage.ts'
import { changeRows } from './paths.ts'
import type { RowRestoring } from './restore-types.ts'
import { RowRestorer } from './row-restorer.ts'
import { changeAgainstReference, changeBelow, changeRedirected, changeRenamed } from './row-walks.ts'
import { pathsWithSameContent } from './same-content.ts'
import { withBucket } from './trees.ts'
import type { Directory, Entry, Row, State, Summary, Version } from './types.ts'
import { withSwapsRecorded } from './unlinked-swaps.ts'

export interface Restoring extends RowRestoring {
  /** For files renamed since `source`: their entries in `source`, by their present paths. */
  redirects?: ReadonlyMap<string, readonly Entry[]> | undefined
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
  const isByTime = how.atMs !== undefined && !source && !how.entry

  const holdersState = evidence && (await joinAll(deps, evidence.states))
  const when = { atMs, graceMs: deletedOnly ? bucketLimits.undoneTogetherMs : 0 }
  const unvisitedS3Versions = isByTime ? await versionsAt(nodes, state, names, when) : undefined
  const formerNames = isByTime ? await formerPath(nodes, state.top, names, atMs) : names

  const restorer = new RowRestorer(state, how, { namedPath: names.join('/'), holdersState, unvisitedS3Versions })
  const updating = { ...deps, form: state.form }

  let top = await restoreTree(updating, state.top, how, { names, formerNames, holdersState, restorer })
  if (redirects?.size) top = await changeRedirected(updating, top, { names, redirects }, restorer.restore)

  // The restorer has removed each path that it visited from the map. Visit the paths that are left.
  if (unvisitedS3Versions?.size) {
    top = await changeRows(updating, top, unvisitedS3Versions.keys(), (path, row) => restorer.restoreAlone(row, path))
  }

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
  restorer: RowRestorer
}

/** Restores the rows at and below a path that may have to change, and returns the new top directory. */
async function restoreTree(
  deps: UpdateDeps,
  top: Directory | undefined,
  { atMs = 0, source, redirects, entry }: Restoring,
  { names, formerNames, holdersState, restorer }: TreeRestore,
): Promise<Directory | undefined> {
  const { restore, restoreAlone } = restorer
  if (entry) return await changeRows(deps, top, [names.join('/')], (path, row) => restoreAlone(row, path))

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
  return await changeBelow(deps, top, names, restoreAlone, mayHaveChanged)
}

export interface Purge {
  /** The number of purged versions. */
  purged: number
  /** The earlier paths under which versions were purged. */
  earlierPaths: string[]
  /** The present paths of the files that have moved away, and whose versions at the purged path were kept. */
  sparedPaths: string[]
  /** The other paths that still have a version with the purged or current content. */
  sameContentPaths: string[]
}

/**
 * Purges the versions at and below a path, and those that its files have left under earlier names. It spares
 * those of files that have moved away. With `only`, it purges those at and below the path that pass that test.
 * Throws REQUEST_INVALID for a backup whose content is in the history of its original.
 */
export async function purgeState(
  deps: DirectoriesDeps,
  state: State,
  names: Names,
  only?: (version: Version) => boolean,
): Promise<Purge & { state: State }> {
  const updating = { ...deps, form: state.form }
  const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

  // Follow the renames first, since the purge deletes their links.
  const followsRenames = names.length > 0 && !only
  const scope = followsRenames ? await purgeScopeOf(deps.nodes, state.top, names.join('/')) : undefined
  if (scope?.original !== undefined) throw purgeOfBackup(names.join('/'), scope.original)

  const earlier = new Map([...(scope?.earlier ?? [])].filter(([path]) => !isWithin(names, path)))
  const isGoing = only ?? (({ dot }: Version): boolean => !scope?.spared.has(keyOfDot(dot)))

  // Purge the versions of the files.
  let purged = 0
  const linked = (row: Row): Row => (scope ? withSwapsRecorded(row, scope.swaps) : row)
  const forget = (stored: Row) => {
    const row = linked(stored)
    const going = row.past.filter(isGoing)
    if (going.length === 0 && row === stored) return row

    purged += going.length
    return only || going.length < row.past.length ? purgeSome(row, isGoing, state.form) : purge(row, state.form)
  }
  const forgetEarlier = (path: string, row: Row): Row => {
    const going = new Set(earlier.get(path)!.map(({ dot }) => keyOfDot(dot)))

    purged += going.size
    return purgeSome(linked(row), ({ dot }) => going.has(keyOfDot(dot)), state.form)
  }
  const withoutOwn = await changeBelow(updating, state.top, names, forget, hasVersions)
  const top = earlier.size > 0 ? await changeRows(updating, withoutOwn, earlier.keys(), forgetEarlier) : withoutOwn

  // Purge the versions that S3 has deleted from the bucket tree.
  let deletedFromBucket = 0
  const forgetDeleted = (row: Row): Row => {
    const [last] = row.past
    if (row.live.length > 0 || !last) return row

    // The whole bucket tree is visited, so skip the versions of other paths.
    const path = pathOfVersion(last, names)
    const isEarlier = path !== undefined && earlier.get(path)?.some(({ item }) => hasSameCid(item, last.item))
    if (!isWithin(names, path) && !isEarlier) return row
    if (only && !only(last)) return row

    if (last.item.type === 'file' && last.item.sizeBytes > 0) deletedFromBucket++
    return purge(row, state.form)
  }
  const bucket = await changeBelow({ ...updating, isBucketTree: true }, state.bucket, [], forgetDeleted, hasVersions)

  const isSame = purged === 0 && bucket === state.bucket
  // Take the maximum, not the sum: most versions that S3 has deleted are versions of files too.
  return {
    state: isSame ? state : withBucket({ ...state, top }, bucket),
    purged: Math.max(purged, deletedFromBucket),
    earlierPaths: [...earlier.keys()].sort(),
    sparedPaths: [...new Set(scope?.spared.values())].sort(),
    sameContentPaths: await pathsWithSameContent(deps.nodes, top, names, scope?.entries ?? []),
  }
}

function hasSameCid(a: Entry['item'], b: Entry['item']): boolean {
  return a.type === 'file' && b.type === 'file' && a.cid.equals(b.cid)
}

/** Merges states into one, leaving out their bucket trees. */
async function joinAll(deps: DirectoriesDeps, [first, ...others]: readonly State[]): Promise<State> {
  let joined = withBucket(first!, undefined)
  for (const other of others) joined = await joinStates(deps, joined, withBucket(other, undefined))
  return joined
}
