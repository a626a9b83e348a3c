// Completes a folder's history with the versions that S3 clients have written.
//
// A folder's state has two trees. The map (`state.top`) has a row for each file, with its recent versions. The *bucket
// tree* (`state.bucket`) has a directory for each S3 key, with a row for each version of that key. The bucket tree
// keeps a version even when the file's row has dropped it. If a client deletes a version, it stays there for the
// folder's retention period.
//
// A variable called `names` is a path, split at its slashes. The field `names` of a directory is the CID of its rows.

import { type Change, newestFirst } from '../map/changes.ts'
import { machineOf } from '../map/entries.ts'
import { historyOf } from '../map/history.ts'
import { lineageOf } from '../map/lineage.ts'
import { isLongName } from '../map/names.ts'
import type { Nodes } from '../map/nodes.ts'
import { rowsAt } from '../map/paths.ts'
import type { Directory, Entry, State } from '../map/types.ts'
import { placeOfKey } from '../objects/key-place.ts'
import { keyOfPath, pathOfKey } from '../objects/keys.ts'
import { placeAt } from '../objects/rows.ts'
import { decoded, versionRecords } from './formats.ts'
import { fileOf, versionOf } from './key-versions.ts'
import { nameOfKey, versionRows } from './sequence.ts'

/** An S3 version as an entry of the folder's map, with the time at which it was first replaced. */
export interface VersionPeriod {
  path: string
  entry: Entry
  untilMs: number
  /** It was deleted while it was current, so its predecessor took its place. */
  isWithdrawn: boolean
}

/**
 * The path of the file that an entry of the bucket tree is a version of. A key segment that is too long for a file name
 * is escaped in that path, unless it is listed in `unescaped`.
 */
export function pathOfVersion({ item }: Entry, unescaped: readonly string[] = []): string | undefined {
  const key = decoded(versionRecords, item.extension)?.key
  return key ? pathOfKey(key, unescaped).join('/') : undefined
}

/** True if `path` is at or below the path `names`. An empty `names` is the whole folder, and includes everything. */
export function isWithin(names: readonly string[], path: string | undefined): boolean {
  if (names.length === 0) return true

  return path !== undefined && `${path}/`.startsWith(`${names.join('/')}/`)
}

/**
 * Maps each path within `names` to the version that was current at `atMs`, or was withdrawn within `graceMs` before
 * then. If `names` is a directory, this reads every key of the bucket.
 */
export async function versionsAt(
  nodes: Nodes,
  state: State,
  names: readonly string[],
  { atMs, graceMs }: { atMs: number; graceMs: number },
): Promise<Map<string, VersionPeriod>> {
  const found = new Map<string, VersionPeriod>()
  if (!state.bucket) return found

  /** Adds at most one version of a key to `found`. */
  const searchKey = async (directory: Directory | undefined): Promise<void> => {
    for await (const period of periodsIn(nodes, state.top, directory)) {
      // All versions of a key have the same path, so the first one decides for the key.
      if (!isWithin(names, period.path)) return

      if (coversTime(period, atMs, graceMs)) {
        found.set(period.path, period)
        return
      }
    }
  }

  // If `names` is a single file with S3 versions, only its key must be searched.
  const place = names.length > 0 ? await placeAt(nodes, state.top, names) : undefined
  const keyDirectory = await keyDirectoryOf(nodes, state, names)
  const isDirectory = place?.row?.below !== undefined
  if (keyDirectory && !isDirectory) {
    await searchKey(keyDirectory)
    return found
  }

  for await (const rows of nodes.groups(state.bucket.names)) {
    for (const [, { below: versionsOfKey }] of rows) await searchKey(versionsOfKey)
  }
  return found
}

function coversTime({ entry, untilMs, isWithdrawn }: VersionPeriod, atMs: number, graceMs: number): boolean {
  const endMs = isWithdrawn ? untilMs + graceMs : untilMs
  return entry.atMs <= atMs && atMs < endMs
}

export async function* versionPeriodsOf(nodes: Nodes, { bucket, top }: State): AsyncGenerator<VersionPeriod> {
  for await (const rows of nodes.groups(bucket?.names)) {
    for (const [, { below: versionsOfKey }] of rows) yield* periodsIn(nodes, top, versionsOfKey)
  }
}

/** Like `historyOf`, but for a single file it adds the versions that only the bucket tree still has. */
export async function historyWithBucket(
  nodes: Nodes,
  state: State,
  query: { most: number; names: readonly string[] },
): Promise<Change[]> {
  const directory = await keyDirectoryOf(nodes, state, query.names)
  if (!directory) return await historyOf(nodes, state.top, query)

  // The map may have no row for the file any more, and `historyOf` can throw for such a path.
  const { row } = await placeAt(nodes, state.top, query.names)
  const fromMap = row ? await historyOf(nodes, state.top, query) : []
  const listedCids = new Set(fromMap.map(({ cid }) => cid?.toString()))

  const fromBucket: Change[] = []
  for await (const { path, entry } of periodsIn(nodes, state.top, directory)) {
    const { item, atMs, dot } = entry
    if (fromBucket.length >= query.most) break
    if (item.type === 'file' && !listedCids.has(item.cid.toString()))
      fromBucket.push({
        path,
        what: 'changed',
        atMs,
        machine: machineOf(dot),
        cid: item.cid,
        sizeBytes: item.sizeBytes,
        entry,
      })
  }

  return newestFirst([...fromMap, ...fromBucket]).slice(0, query.most)
}

/**
 * The entries behind the versions that `historyWithBucket` lists for a file, some of them twice. Those under its
 * present name come first, because the others need a search.
 */
export async function* entriesInHistory(
  nodes: Nodes,
  state: Pick<State, 'top' | 'bucket'>,
  names: readonly string[],
): AsyncGenerator<Entry> {
  if (names.length === 0) return
  const path = names.join('/')

  for (const [, row] of await rowsAt(nodes, state.top, [path])) yield* [...row.live, ...row.past]
  for (const { row } of await lineageOf(nodes, state.top, path)) yield* [...row.live, ...row.past]
  for await (const { entry } of periodsIn(nodes, state.top, await keyDirectoryOf(nodes, state, names))) yield entry
}

/** The directory of the bucket tree that holds the versions of the file at `names`. */
async function keyDirectoryOf(
  nodes: Nodes,
  { bucket }: Pick<State, 'bucket'>,
  names: readonly string[],
): Promise<Directory | undefined> {
  const key = keyOfPath(names)
  if (!key) return undefined

  const row = await nodes.row(bucket?.names, nameOfKey(key))
  return row?.below
}

/** The periods of one key's versions, newest first. Delete markers are skipped. */
async function* periodsIn(
  nodes: Nodes,
  top: Directory | undefined,
  directory: Directory | undefined,
): AsyncGenerator<VersionPeriod> {
  for await (const [id, { live, past }] of versionRows(nodes, directory, { withDeleted: true })) {
    // The row of a version has its entry in `live`, or in `past` once a client has deleted the version.
    const isDeleted = live.length === 0
    const storedEntry = live[0] ?? past[0]
    const version = versionOf(id, storedEntry)
    if (!storedEntry || !version) continue

    const item = fileOf(version)
    if (!item) continue

    // The period ends when a newer version replaces this one, or else when this one is deleted.
    const deletedMs = isDeleted ? past[0]!.untilMs : Number.POSITIVE_INFINITY
    const untilMs = version.replacedMs ?? deletedMs
    const isWithdrawn = isDeleted && version.replacedMs === undefined
    const entry = { dot: storedEntry.dot, item, atMs: version.writtenMs, isCopy: false }

    // The map may store a long key escaped or verbatim, so its path must be looked up.
    const place = isLongName(version.key) ? await placeOfKey(nodes, top, version.key) : undefined
    const names = place?.names ?? pathOfKey(version.key)

    yield { path: names.join('/'), entry, untilMs, isWithdrawn }
  }
}
