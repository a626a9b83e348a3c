// Tells deleted files from those that only have another path now. Nothing here changes the map. renames.ts explains how
// a rename is recorded: the write (`by`) that ended the old version has added an entry to another row.
import { posix } from 'node:path'
import type { Change } from './changes.ts'
import { newestFirst } from './changes.ts'
import { contentKey, isSameContent, isSameDot, keyOfDot, machineOf } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt, searchRows } from './paths.ts'
import { type Departure, departureOf, destinationsOf, lastOf } from './renames.ts'
import type { Directory, Entry, Row, Summary, Version } from './types.ts'

export interface Ended {
  path: string
  version: Version
}

/** `pause` is awaited for each row, so that the search of a large folder can yield to other work or be aborted. */
export interface Search {
  nodes: Nodes
  top: Directory | undefined
  pause?: () => Promise<void> | undefined
}

const isFile = ({ item }: Entry): boolean => item.type !== 'folder'
const hasVersions = ({ oldestMs }: Summary): boolean => oldestMs !== undefined

/**
 * The deletions of the files at and below a path that are still kept and whose names are free, newest first. It reads
 * the nodes that have versions, and those that have changed since the earliest deletion.
 */
export async function deletedFiles(search: Search, names: readonly string[]): Promise<Change[]> {
  const ended: Ended[] = []
  for await (const [path, row] of rowsWithVersions(search, names)) {
    await search.pause?.()
    if (row.live.some(isFile)) continue
    for (const version of lastDeletedVersions(row).filter(isFile)) ended.push({ path, version })
  }

  // A file that was in conflict has several versions, and is listed once.
  const moved = await movedAmong(search, ended)
  const byPath = new Map(ended.filter((one) => !moved.has(one.version)).map((one) => [one.path, deletionOf(one)]))
  return newestFirst([...byPath.values()])
}

async function* rowsWithVersions({ nodes, top }: Search, names: readonly string[]): AsyncGenerator<[string, Row]> {
  if (names.length === 0) return yield* searchRows(nodes, top, hasVersions, '')

  for (const [path, row] of await rowsAt(nodes, top, [names.join('/')])) {
    yield [path, row]
    for await (const [rest, inner] of searchRows(nodes, row.below, hasVersions, '')) yield [`${path}/${rest}`, inner]
  }
}

function deletionOf({ path, version: { untilMs, by } }: Ended): Change {
  return { path, what: 'deleted', atMs: untilMs, machine: by ? machineOf(by) : '', cid: undefined, sizeBytes: 0 }
}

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
 * Those of the versions that went to another path. Besides a recorded rename, that is a file whose content replaced
 * another file of its directory before it was removed, as when an upload is first stored under a numbered name.
 */
export async function movedAmong({ nodes, top, pause }: Search, ended: readonly Ended[]): Promise<Set<Version>> {
  const moved = new Set<Version>()
  if (ended.length === 0) return moved

  const byWrite = Map.groupBy(ended, ({ version: { by } }) => by && keyOfDot(by))
  const byContent = Map.groupBy(ended, ({ path, version }) => contentInDirectory(path, version))
  const firstMs = ended.reduce((ms, { version }) => Math.min(ms, version.untilMs), Number.POSITIVE_INFINITY)
  const mayHaveArrival = ({ latestMs }: Summary): boolean => latestMs >= firstMs - mapLimits.renameSkewMs

  for await (const [path, row] of searchRows(nodes, top, mayHaveArrival, '')) {
    await pause?.()

    for (const entry of [...row.live, ...row.past]) {
      for (const { version } of byWrite.get(keyOfDot(entry.dot)) ?? []) moved.add(version)

      const isReplacement = row.past.some(({ by }) => by && isSameDot(by, entry.dot))
      if (!isReplacement || entry.item.type !== 'file' || entry.item.sizeBytes === 0) continue

      for (const source of byContent.get(contentInDirectory(path, entry)) ?? []) {
        if (source.path !== path && isJustBeforeEnd(source.version, entry.atMs)) moved.add(source.version)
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
