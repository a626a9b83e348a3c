// Finds the versions that the files at and below a path have left under their earlier names, for a purge. It follows the
// links of renames.ts backwards. Unlike lineage.ts, it tells files apart that have had the same name, and follows all
// files of a directory with one search for each round of renames. Nothing here changes the map.
//
// A *chain* is the versions of one row that lead to each other through edits. Its last version was deleted or renamed.
// A file's *stay* under an earlier name consists of the chain that was renamed, and the deleted chains before it, back
// to the last time that another file moved away from that name.
import { isIntoTrash, isToBackup } from './discarded-paths.ts'
import { keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import { lineageOf } from './lineage.ts'
import type { Nodes } from './nodes.ts'
import { rowsAt, rowsWithin, searchRows } from './paths.ts'
import { departureOf, destinationsOf, lastOf, successorOf } from './renames.ts'
import type { Directory, Entry, Row, Summary, Version } from './types.ts'
import { type SwapLinks, unlinkedSwapsOf, withSwapsLinked } from './unlinked-swaps.ts'

/** An entry or version, and where it is. */
interface Placed<T extends Entry = Entry | Version> {
  path: string
  row: Row
  entry: T
}

export interface PurgeScope {
  /** The versions under earlier names, by path. Those at and below the purged path itself may be among them. */
  earlier: Map<string, Version[]>
  /** The versions at and below the path that belong to files that are elsewhere now: those paths, by dot key. */
  spared: Map<string, string>
  /** The file of which the path is a backup, if that still has the version that was backed up. */
  original: string | undefined
  /** The current entries and the versions that are not spared, under all names. */
  entries: Entry[]
  swaps: SwapLinks
}

/** Tells the versions of the files at and below a path from those of other files. */
export async function purgeScopeOf(nodes: Nodes, top: Directory | undefined, path: string): Promise<PurgeScope> {
  const swaps = await unlinkedSwapsOf(nodes, top)
  const search = new EarlierVersions(nodes, top, swaps)
  const spared = await search.ofDepartedFiles(path)
  const isOwn = ({ dot }: Entry): boolean => !spared.has(keyOfDot(dot))

  const own = (await search.ownEntries(path)).filter(({ entry }) => isOwn(entry))
  let entries = [...own, ...(await search.takeUnderFormerParent(path))]
  while (entries.length > 0) entries = await search.takeStaysBefore(entries, path)

  // A file that has returned to the path is not another file.
  const earlier = [...search.found.values()].flat()
  for (const { dot } of earlier) spared.delete(keyOfDot(dot))

  return {
    earlier: search.found,
    spared,
    swaps,
    original: search.originalOf(path),
    entries: [...own.map(({ entry }) => entry), ...earlier],
  }
}

class EarlierVersions {
  readonly found = new Map<string, Version[]>()
  readonly #nodes: Nodes
  readonly #top: Directory | undefined
  readonly #swaps: SwapLinks
  /** The dots of the versions in `found`. Each is followed once, which also ends cycles. */
  readonly #taken = new Set<string>()
  /** The versions whose rename was not followed because it made a backup, with the path of that backup. */
  readonly #backedUp: (Placed<Version> & { backup: string })[] = []

  constructor(nodes: Nodes, top: Directory | undefined, swaps: SwapLinks) {
    this.#nodes = nodes
    this.#top = top
    this.#swaps = swaps
  }

  /**
   * The versions that files have left at and below a path, if those files still exist elsewhere: their present paths, by
   * dot key. Whatever was at the path last is not among them, since that is what the path names.
   */
  async ofDepartedFiles(path: string): Promise<Map<string, string>> {
    const rows = await rowsWithin(this.#nodes, this.#top, path)
    const versions = await this.#versionsWithin(path)
    const isInUse = rows.values().some(({ live }) => live.length > 0)
    const lastEndMs = versions.reduce((ms, { entry }) => Math.max(ms, entry.untilMs), 0)

    const movedAway = await this.#movedAway(versions)
    const departures = versions.flatMap((renamed) => {
      const wasFollowed = isInUse || renamed.entry.untilMs < lastEndMs || mayPrecedePurged(renamed)
      const isFormer = movedAway.has(renamed) && wasFollowed
      const departure = isFormer && departureOf(renamed.row, renamed.entry)
      return departure ? [{ ...departure, path: renamed.path, renamed }] : []
    })

    const presentPaths = new Map<Placed<Version>, string>()
    const linked = (row: Row): Row => withSwapsLinked(row, this.#swaps)
    for (const [{ renamed }, { path: now }] of await destinationsOf(this.#nodes, this.#top, departures, linked)) {
      const isElsewhere = !`${now}/`.startsWith(`${path}/`)
      if (isElsewhere && !isIntoTrash(renamed.path, now)) presentPaths.set(renamed, now)
    }

    const departed = new Map<string, string>()
    for (const [renamed, stay] of await this.#staysEndedBy([...presentPaths.keys()])) {
      for (const { entry } of stay) departed.set(keyOfDot(entry.dot), presentPaths.get(renamed)!)
    }
    return departed
  }

  /** The entries at and below a path. Where a name is in use, those of files that have moved away are left out. */
  async ownEntries(path: string): Promise<Placed[]> {
    const versions = await this.#versionsWithin(path)
    const inUse = versions.filter(({ row }) => row.live.length > 0)
    const movedAway = await this.#movedAway(inUse)

    const rows = await rowsWithin(this.#nodes, this.#top, path)
    const live = rows
      .entries()
      .flatMap(([suffix, row]) => row.live.map((entry) => ({ path: path + suffix, row, entry })))
    return [...live, ...versions.filter((version) => !movedAway.has(version))]
  }

  /** If `a/x` was deleted and `a` was then renamed to `b`, `b/x` has no row, and its versions are those of `a/x`. */
  async takeUnderFormerParent(path: string): Promise<Placed[]> {
    const names = path.split('/')
    const ancestors = names.map((_, level) => names.slice(0, level + 1).join('/'))
    const rows = await rowsAt(this.#nodes, this.#top, ancestors)
    const nearest = ancestors.findLast((ancestor) => rows.has(ancestor))
    if (nearest === undefined || nearest === path) return []

    const candidates: Placed<Version>[] = []
    for (const stay of await lineageOf(this.#nodes, this.#top, nearest)) {
      const versions = await this.#versionsWithin(stay.path + path.slice(nearest.length))
      candidates.push(...versions.filter((version) => endOfChain(version) <= stay.untilMs))
    }

    const movedAway = await this.#movedAway(candidates)
    return this.#take(candidates.filter((version) => !movedAway.has(version)))
  }

  /** Follows one rename back from each of these entries. Returns the versions that were not found before. */
  async takeStaysBefore(entries: readonly Placed[], purgedPath: string): Promise<Placed[]> {
    const stays = await this.#staysEndedBy(await this.#origins(entries, purgedPath))
    return this.#take([...stays.values()].flat())
  }

  /** The path of a version that has not been found, and of which `path` is a backup. */
  originalOf(path: string): string | undefined {
    return this.#backedUp.find(({ backup, entry }) => backup === path && !this.#taken.has(keyOfDot(entry.dot)))?.path
  }

  /** For each renamed version, the versions of the stay that its rename has ended. */
  async #staysEndedBy(renames: readonly Placed<Version>[]): Promise<Map<Placed<Version>, Placed<Version>[]>> {
    const stays: { renamed: Placed<Version>; candidates: Placed<Version>[] }[] = []
    for (const renamed of renames) {
      // A directory also leaves the versions of the files that were deleted from it.
      const isDirectory = renamed.entry.item.type === 'folder'
      const versions = isDirectory ? await this.#versionsWithin(renamed.path) : versionsIn(renamed.path, renamed.row)
      stays.push({ renamed, candidates: versions.filter((version) => endOfChain(version) <= renamed.entry.untilMs) })
    }

    const movedAway = await this.#movedAway(stays.flatMap(({ candidates }) => candidates))
    return new Map(stays.map(({ renamed, candidates }) => [renamed, stayOf(renamed, candidates, movedAway)]))
  }

  /** The versions that were renamed to these entries. */
  async #origins(entries: readonly Placed[], purgedPath: string): Promise<Placed<Version>[]> {
    const pathByDot = new Map(entries.map(({ path, entry }) => [keyOfDot(entry.dot), path]))
    const origins = new Map<string, Placed<Version>>()

    const firstMs = entries.reduce((ms, { entry }) => Math.min(ms, entry.atMs), Number.POSITIVE_INFINITY)
    const lastMs = entries.reduce((ms, { entry }) => Math.max(ms, entry.atMs), 0)
    const mayHaveOrigin = ({ oldestMs, latestMs }: Summary): boolean =>
      oldestMs !== undefined && oldestMs <= lastMs + mapLimits.renameSkewMs && firstMs <= latestMs

    for await (const [path, stored] of searchRows(this.#nodes, this.#top, mayHaveOrigin, entries[0]!.path)) {
      const row = withSwapsLinked(stored, this.#swaps)
      for (const entry of row.past) {
        const newPath = entry.by && pathByDot.get(keyOfDot(entry.by))
        if (newPath === undefined || newPath === path) continue

        // An editor's backup is a copy: the file has kept its name. Editors do not use `x.old`, so that is the former `x`.
        // It counts as a copy only if the purge covers `x` too, where it must not override what is spared.
        const isFormerFile = newPath.endsWith('.old') && !path.startsWith(`${purgedPath}/`)
        const isBackup = isToBackup(path, newPath) && !isFormerFile && successorOf(row, entry) !== undefined
        if (isBackup) this.#backedUp.push({ path, row, entry, backup: newPath })
        else origins.set(keyOfDot(entry.dot), { path, row, entry })
      }
    }
    return [...origins.values()]
  }

  /** Those of the versions whose chain ends with a rename, other than to an editor's backup. */
  async #movedAway(versions: readonly Placed<Version>[]): Promise<Set<Placed>> {
    const moved = new Set<Placed>()
    const ended = versions.filter((version) => endOfChain(version) < Number.POSITIVE_INFINITY)
    if (ended.length === 0) return moved

    const byDeparture = Map.groupBy(ended, ({ row, entry }) => {
      const { by } = lastOf(row, entry) as Version
      return by && keyOfDot(by)
    })
    const firstMs = ended.reduce((ms, version) => Math.min(ms, endOfChain(version)), Number.POSITIVE_INFINITY)
    const mayHaveArrival = ({ latestMs }: Summary): boolean => latestMs >= firstMs - mapLimits.renameSkewMs

    for await (const [path, row] of searchRows(this.#nodes, this.#top, mayHaveArrival, ended[0]!.path)) {
      const arrived = [...row.live, ...row.past].flatMap(({ dot }) => byDeparture.get(keyOfDot(dot)) ?? [])
      for (const version of arrived) if (!isToBackup(version.path, path)) moved.add(version)
    }
    return moved
  }

  async #versionsWithin(path: string): Promise<Placed<Version>[]> {
    const rows = await rowsWithin(this.#nodes, this.#top, path)
    return [...rows].flatMap(([suffix, row]) => versionsIn(path + suffix, withSwapsLinked(row, this.#swaps)))
  }

  #take(versions: readonly Placed<Version>[]): Placed[] {
    const taken: Placed[] = []
    for (const version of versions) {
      const { path, entry } = version
      if (this.#taken.has(keyOfDot(entry.dot))) continue

      this.#taken.add(keyOfDot(entry.dot))
      this.found.set(path, [...(this.found.get(path) ?? []), entry])
      taken.push(version)
    }
    return taken
  }
}

function versionsIn(path: string, row: Row): Placed<Version>[] {
  return row.past.map((entry) => ({ path, row, entry }))
}

/** True if an earlier purge may have removed a later file from the row of a version. */
function mayPrecedePurged({ row, entry: { dot } }: Placed): boolean {
  return row.purged.some(({ writer, count }) => writer !== dot.writer || count > dot.count)
}

/** When the file of a version left its row. Infinite if it is still there. */
function endOfChain({ row, entry }: Placed): number {
  const last = lastOf(row, entry)
  return 'untilMs' in last ? last.untilMs : Number.POSITIVE_INFINITY
}

/** Those of the `candidates`, which are at or below the old path, that belong to the stay that `renamed` has ended. */
function stayOf(
  renamed: Placed<Version>,
  candidates: readonly Placed<Version>[],
  movedAway: ReadonlySet<Placed>,
): Placed<Version>[] {
  const isRenamed = ({ row, entry }: Placed): boolean =>
    keyOfDot(lastOf(row, entry).dot) === keyOfDot(renamed.entry.dot)

  const others = candidates.filter((version) => movedAway.has(version) && !isRenamed(version))
  const sinceMs = Math.max(-1, ...others.filter(({ path }) => path === renamed.path).map(endOfChain))

  return candidates.filter(
    (version) => isRenamed(version) || (!movedAway.has(version) && endOfChain(version) > sinceMs),
  )
}
