// Tells deleted files from those that only have another path now. Nothing here changes the map. renames.ts explains how
// a rename is recorded: the write (`by`) that ended the old version has added an entry to another row.
import { posix } from 'node:path'
import { type Change, compareChanges } from './changes.ts'
import { DirectoryTrail } from './directory-trail.ts'
import { contentKey, isSameContent, isSameDot, keyOfDot, machineOf } from './entries.ts'
import { mapLimits } from './limits.ts'
import { isFile, leaversOf } from './lives.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt, searchRows } from './paths.ts'
import { type Departure, departureOf, destinationsOf, lastOf } from './renames.ts'
import type { Directory, Entry, Row, Summary, Version } from './types.ts'

export interface Ended {
  path: string
  version: Version
}

/** `entry` is the version that was deleted. */
export type Deletion = Change & { entry: Entry }

/** `pause` is awaited for each row, so that the search of a large folder can yield to other work or be aborted. */
export interface Search {
  nodes: Nodes
  top: Directory | undefined
  pause?: () => Promise<void> | undefined
}

const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

/**
 * The deletions of the files that are still kept and belong at or below a path, newest first. It reads the nodes that
 * have versions, and those that have changed since the earliest deletion.
 */
export async function deletedFiles(search: Search, names: readonly string[]): Promise<Deletion[]> {
  const { files, directories } = await endedIn(search)
  const moved = await movedAmong(search, [...files, ...directories])
  const trail = trailOf(directories, moved)

  const sought = `${names.join('/')}/`
  const isWithin = (path: string): boolean => names.length === 0 || `${path}/`.startsWith(sought)
  const isFormerPath = names.length > 0 && !(await search.nodes.shownAt(search.top, names))

  // Several machines may have written the same content, and a file may have been deleted twice. Each is listed once.
  const deletions = new Map<string, Deletion>()
  for (const { path, version } of files) {
    if (moved.has(version)) continue

    const presentPath = trail.presentPath(path, version.untilMs)
    const key = `${contentKey(version.item)} ${presentPath}`
    const isLatest = version.untilMs > (deletions.get(key)?.atMs ?? -1)
    const isSought = isWithin(presentPath) || (isFormerPath && isWithin(path))
    if (isLatest && isSought) deletions.set(key, deletionOf({ path, version }, presentPath))
  }

  const returned = await returnedAmong(search, [...deletions.values()], trail)
  return [...deletions.values()].filter((deletion) => !returned.has(deletion)).sort(compareChanges)
}

/** The path of a deleted file after the renames of its directories. */
export async function presentPathOf(search: Search, { path, version }: Ended): Promise<string> {
  if (!path.includes('/')) return path

  const { directories } = await endedIn(search)
  const later = directories.filter((directory) => directory.version.untilMs >= version.untilMs)
  return trailOf(later, await movedAmong(search, later)).presentPath(path, version.untilMs)
}

/** The versions with which files and directories have left their paths, by a deletion or a rename. */
async function endedIn({ nodes, top, pause }: Search): Promise<{ files: Ended[]; directories: Ended[] }> {
  const files: Ended[] = []
  const directories: Ended[] = []

  for await (const [path, row] of searchRows(nodes, top, hasVersions, '')) {
    await pause?.()

    // While the name is free, its last versions count even if the history does not say what has ended them.
    const last = row.live.some(isFile) ? [] : lastDeletedVersions(row).filter(isFile)
    for (const version of new Set([...last, ...leaversOf(row)])) files.push({ path, version })

    for (const version of row.past) {
      if (!isFile(version) && departureOf(row, version)) directories.push({ path, version })
    }
  }
  return { files, directories }
}

function trailOf(directories: readonly Ended[], moved: ReadonlyMap<Version, string>): DirectoryTrail {
  const departures = directories.map(({ path, version }) => ({
    from: path,
    to: moved.get(version),
    atMs: version.untilMs,
  }))
  return new DirectoryTrail(departures)
}

function deletionOf({ path, version }: Ended, presentPath: string): Deletion {
  const { untilMs: atMs, by } = version
  const machine = by ? machineOf(by) : ''
  const deletion: Deletion = { path, what: 'deleted', atMs, machine, cid: undefined, sizeBytes: 0, entry: version }

  return presentPath === path ? deletion : { ...deletion, presentPath }
}

/** The deletions whose content was written to their directory again, under its name or a numbered one. */
async function returnedAmong(
  { nodes, top, pause }: Search,
  deletions: readonly Deletion[],
  trail: DirectoryTrail,
): Promise<Set<Deletion>> {
  const returned = new Set<Deletion>()
  const keyOf = (path: string, { item }: Entry): string => `${contentKey(item)} ${withoutNumbers(path)}`
  const byKey = Map.groupBy(deletions, ({ path, presentPath = path, entry }) => keyOf(presentPath, entry))
  const firstMs = deletions.reduce((ms, { atMs }) => Math.min(ms, atMs), Number.POSITIVE_INFINITY)

  for await (const [path, row] of searchRows(nodes, top, ({ latestMs }) => latestMs > firstMs, '')) {
    await pause?.()

    for (const entry of [...row.live, ...row.past]) {
      if (entry.atMs <= firstMs) continue

      for (const deletion of byKey.get(keyOf(trail.presentPath(path, entry.atMs + 1), entry)) ?? []) {
        if (entry.atMs > deletion.atMs) returned.add(deletion)
      }
    }
  }
  return returned
}

/** `a/b.txt` for `a/b (2).txt`. */
const withoutNumbers = (path: string): string => path.replace(/ \(\d+\)(?=[^/]*$)/g, '')

/** The versions that the most recent deletion or rename of this name removed: several if they were in conflict. */
export function lastDeletedVersions({ live, past }: Row): Version[] {
  // `by` is the write that ended a version. If that write made another entry of this name, it was not a deletion.
  const writes = new Set([...live, ...past].map(({ dot }) => keyOfDot(dot)))
  const isOverwritten = ({ by }: Version) => by && writes.has(keyOfDot(by))
  const deleted = past.filter((version) => !isOverwritten(version))

  // `past` lists the most recently ended versions first.
  const latestMs = deleted[0]?.untilMs
  return deleted.filter(({ untilMs }) => untilMs === latestMs)
}

/**
 * Those of the versions that went to another path, each with that path. Besides a recorded rename, that is a file whose
 * content replaced another file of its directory before it was removed, as when an upload is first stored under a
 * numbered name.
 */
export async function movedAmong(
  { nodes, top, pause }: Search,
  ended: readonly Ended[],
): Promise<Map<Version, string>> {
  const moved = new Map<Version, string>()
  if (ended.length === 0) return moved

  const byWrite = Map.groupBy(ended, ({ version: { by } }) => by && keyOfDot(by))
  const byContent = Map.groupBy(ended, ({ path, version }) => contentInDirectory(path, version))
  const firstMs = ended.reduce((ms, { version }) => Math.min(ms, version.untilMs), Number.POSITIVE_INFINITY)
  const mayHaveArrival = ({ latestMs }: Summary): boolean => latestMs >= firstMs - mapLimits.renameSkewMs

  for await (const [path, row] of searchRows(nodes, top, mayHaveArrival, '')) {
    await pause?.()

    for (const entry of [...row.live, ...row.past]) {
      for (const { version } of byWrite.get(keyOfDot(entry.dot)) ?? []) moved.set(version, path)

      const isReplacement = row.past.some(({ by }) => by && isSameDot(by, entry.dot))
      if (!isReplacement || entry.item.type !== 'file' || entry.item.sizeBytes === 0) continue

      for (const source of byContent.get(contentInDirectory(path, entry)) ?? []) {
        if (source.path !== path && isJustBeforeEnd(source.version, entry.atMs)) moved.set(source.version, path)
      }
    }
  }
  return moved
}

const contentInDirectory = (path: string, { item }: Entry): string => `${posix.dirname(path)}/${contentKey(item)}`

function isJustBeforeEnd({ atMs, untilMs }: Version, timeMs: number): boolean {
  return Math.max(atMs, untilMs - mapLimits.renameSkewMs) <= timeMs && timeMs <= untilMs
}

/**
 * Takes entries of an earlier state by their paths. Returns the present paths of those that were moved and still have
 * that content. One that was also rewritten, as by ransomware, is lost and not merely moved.
 */
export async function intactMoves(
  { nodes, top }: Search,
  earlier: ReadonlyMap<string, readonly Entry[]>,
): Promise<Map<string, string>> {
  const departures: (Departure & { entry: Entry })[] = []
  for (const [path, row] of await rowsAt(nodes, top, earlier.keys())) {
    const [entry, conflicting] = earlier.get(path)!
    const version = entry && !conflicting && row.past.find(({ dot }) => isSameDot(dot, entry.dot))
    const departure = version && departureOf(row, lastOf(row, version))
    if (departure) departures.push({ ...departure, path, entry })
  }

  const moves = new Map<string, string>()
  for (const [{ path, entry }, destination] of await destinationsOf(nodes, top, departures)) {
    if (isSameContent(entry.item, destination.found.item)) moves.set(path, destination.path)
  }
  return moves
}
