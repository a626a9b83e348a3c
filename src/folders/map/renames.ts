// Follows renames in the map (a folder's tree of names), in both directions. link-renames.ts records them.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and
// a version's `by` is the write that ended it. After the write 7 has renamed `a` to `b`:
//
//   row a:  past [{ dot: 3, by: 7 }]
//   row b:  live [{ dot: 7 }]
//
// So a version was edited if its `by` is in the same row, renamed if it is in another row, and otherwise deleted.
//
// Finding the other row takes a search. The `Summary` of each subtree lets it skip most of them: `latestMs` is the time
// of the subtree's last change, and `oldestMs` is the earliest time at which one of its versions ended.
import { posix } from 'node:path'
import { mayBeCopyName } from './conflict-names.ts'
import { isSameDot, keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { searchRows } from './paths.ts'
import type { Directory, Dot, Entry, Row, Summary, Version } from './types.ts'

/** A write to a path by a machine that did not know that the path had been renamed. */
export interface Stranded {
  path: string
  /** The write that renamed the file or directory. It may turn out to be a deletion. */
  by: Dot
  atMs: number
  /** The version that was edited. Undefined for a directory, all of whose contents are stranded. */
  base: Entry | undefined
  /** The entries at the path that belong to the file. Default: all. */
  entries?: readonly Entry[] | undefined
  /**
   * Set if the machine that wrote the entries also renamed `base`, as an editor does that saves `a` by moving the old
   * file to `a~` and writing a new one. This is that rename.
   */
  backup?: Pick<Departure, 'by' | 'atMs'> | undefined
}

/** The write that took a file or directory away from a path: a rename or a deletion. */
export type Departure = Pick<Stranded, 'path' | 'by' | 'atMs'>

export interface Located<T> {
  path: string
  row: Row
  found: T
}

function entryOf({ live, past }: Row, dot: Dot): Entry | Version | undefined {
  const hasDot = (entry: Entry): boolean => isSameDot(entry.dot, dot)
  return live.find(hasDot) ?? past.find(hasDot)
}

/** The entry that took the place of a version in its row, if any. */
export function successorOf(row: Row, version: Version): Entry | undefined {
  const { by, untilMs } = version
  if (!by) return undefined

  const edited = entryOf(row, by)
  if (edited) return edited

  // An editor may save `a` by renaming it to `a~` and writing a new `a`. Then `by` leads to `a~`, and the successor is
  // the entry that the same writer added to this row at the same moment.
  const isAddedBySameChange = ({ dot, atMs }: Entry): boolean => {
    if (atMs !== untilMs || dot.writer !== by.writer) return false

    // The version itself and its predecessors may have the same time too.
    const isVersionOrOlder = dot.writer === version.dot.writer && dot.count <= version.dot.count
    return !isVersionOrOlder
  }
  return row.live.find(isAddedBySameChange) ?? row.past.find(isAddedBySameChange)
}

/** Follows the edits of an entry within its row, to one that is live, deleted or renamed. */
export function lastOf(row: Row, entry: Entry | Version): Entry | Version {
  let last = entry

  // Bounded, because a row from another machine may contain a cycle.
  for (let stepsLeft = row.past.length; stepsLeft > 0 && 'by' in last && last.by; stepsLeft--) {
    const next = entryOf(row, last.by)
    if (!next) break
    last = next
  }
  return last
}

/** The write that took a version out of its row: a deletion or a rename. */
export function departureOf(row: Row, entry: Entry | Version): Pick<Stranded, 'by' | 'atMs'> | undefined {
  if (!('by' in entry) || !entry.by) return undefined

  const wasEdited = entryOf(row, entry.by) !== undefined
  return wasEdited ? undefined : { by: entry.by, atMs: entry.untilMs }
}

/** Follows renames backward. For each of these entries that a rename has added, finds the old version, by dot key. */
export async function originsOf(
  nodes: Nodes,
  top: Directory | undefined,
  path: string,
  entries: readonly Entry[],
): Promise<Map<string, Located<Version>>> {
  const timeByDot = new Map(entries.map(({ dot, atMs }) => [keyOfDot(dot), atMs]))
  const isWanted = (summary: Summary): boolean => timeByDot.values().some((atMs) => mayHaveEndAt(summary, atMs))

  const origins = new Map<string, Located<Version>>()
  for await (const [otherPath, row] of searchRows(nodes, top, isWanted, path)) {
    const versions = otherPath === path ? [] : row.past
    for (const found of versions) {
      const key = found.by && keyOfDot(found.by)
      if (key === undefined || !timeByDot.has(key)) continue

      timeByDot.delete(key)
      origins.set(key, { path: otherPath, row, found })
    }
    if (timeByDot.size === 0) break
  }
  return origins
}

/** True if a subtree may have a version that was ended at this time, allowing for clocks that differ. */
function mayHaveEndAt({ oldestMs, latestMs }: Summary, atMs: number): boolean {
  const hasVersions = oldestMs !== undefined
  return hasVersions && oldestMs <= atMs + mapLimits.renameSkewMs && atMs <= latestMs
}

/** True if the apparent rename only gave a conflict copy its own row, while the file kept its name. */
function isConflictCopyOf(from: string, to: string, { isCopy }: Entry): boolean {
  return isCopy && posix.dirname(from) === posix.dirname(to) && mayBeCopyName(posix.basename(to))
}

/**
 * Follows renames forward: finds where departed files and directories are now, after any number of renames and edits.
 * Deleted ones are left out. `linked` may add links to each row that is read.
 */
export async function destinationsOf<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly T[],
  linked = (row: Row): Row => row,
): Promise<Map<T, Located<Entry>>> {
  const destinations = new Map<T, Located<Entry>>()

  // Each hop follows every departure through one more rename.
  let leads: Lead<T>[] = departures.map((first) => ({ first, path: first.path, by: first.by, atMs: first.atMs }))
  for (let hop = 0; leads.length > 0 && hop < mapLimits.renamesFollowedMax; hop++) {
    leads = await followLeads(nodes, top, leads, { destinations, isFirstHop: hop === 0, linked })
  }
  return destinations
}

/** Follows one rename: finds the entry that a departure's write has added. Undefined for a deletion. */
export async function arrivalOf(
  nodes: Nodes,
  top: Directory | undefined,
  { path: from, by, atMs }: Departure,
): Promise<Located<Entry | Version> | undefined> {
  const isWanted = ({ latestMs }: Summary): boolean => latestMs >= atMs - mapLimits.renameSkewMs

  for await (const [path, row] of searchRows(nodes, top, isWanted, from)) {
    const found = entryOf(row, by)
    if (found) return isConflictCopyOf(from, path, found) ? undefined : { path, row, found }
  }
  return undefined
}

/** The latest known departure of a file or directory. `first` is the departure with which its search began. */
interface Lead<T> extends Departure {
  first: T
}

interface Hop<T> {
  destinations: Map<T, Located<Entry>>
  isFirstHop: boolean
  linked: (row: Row) => Row
}

/**
 * Finds the entry that each lead's write has added. If that file is still there, adds it to `destinations`. If it has
 * left that path too, its next departure is among the returned leads.
 */
async function followLeads<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  leads: readonly Lead<T>[],
  { destinations, isFirstHop, linked }: Hop<T>,
): Promise<Lead<T>[]> {
  const leadsByDot = Map.groupBy(leads, ({ by }) => keyOfDot(by))
  const sinceMs = leads.reduce((least, { atMs }) => Math.min(least, atMs), Number.POSITIVE_INFINITY)
  const isWanted = ({ latestMs }: Summary): boolean => latestMs >= sinceMs - mapLimits.renameSkewMs

  const nextLeads: Lead<T>[] = []
  const follow = (first: T, path: string, row: Row, arrived: Entry): void => {
    if (isFirstHop && isConflictCopyOf(first.path, path, arrived)) return

    const found = lastOf(row, arrived)
    const nextDeparture = departureOf(row, found)
    if (nextDeparture) nextLeads.push({ first, path, ...nextDeparture })
    else if (row.live.includes(found)) destinations.set(first, { path, row, found })
  }

  for await (const [path, stored] of searchRows(nodes, top, isWanted, leads[0]!.path)) {
    const row = linked(stored)
    for (const entry of [...row.live, ...row.past]) {
      const key = keyOfDot(entry.dot)
      for (const { first } of leadsByDot.get(key) ?? []) follow(first, path, row, entry)
      leadsByDot.delete(key)
    }
    if (leadsByDot.size === 0) break
  }
  return nextLeads
}
