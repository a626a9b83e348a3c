// In the map, a rename is one write that ends a version in one row and adds an entry to another: the version's `by` is
// the entry's dot. This file records such links and follows them in both directions. A search reads only nodes that
// changed around or after the rename.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and
// a tag lists the dots of one version.
import { posix } from 'node:path'
import type { Edit } from '../types.ts'
import { mayBeCopyName } from './conflict-names.ts'
import type { UpdateDeps } from './directories.ts'
import { addEntry, endEntries, isSameDot, keyOfDot } from './entries.ts'
import { mapLimits } from './limits.ts'
import type { Nodes } from './nodes.ts'
import { changeRows, searchRows } from './paths.ts'
import { isShown } from './shown.ts'
import { parseTag } from './tags.ts'
import type { Directory, Dot, Entry, Row, Summary, Version } from './types.ts'

/** An edit with `from`, and the entry that it added. */
export interface Rename {
  from: NonNullable<Edit['from']>
  entry: Entry
}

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
  /** Set if the editor renamed `base` as it wrote the entries, as when a save keeps a backup. */
  backup?: Pick<Departure, 'by' | 'atMs'> | undefined
}

export type Departure = Pick<Stranded, 'path' | 'by' | 'atMs'>

export interface Located<T> {
  path: string
  row: Row
  found: T
}

interface Linking {
  nowMs: number
  /** The writer's count of writes before the present change. */
  earlier: number
  next: () => Dot
  isOwn: (dot: Dot) => boolean
}

/** The directories into which desktops, file servers and programs like Obsidian and digiKam move deleted files. */
const inTrash = /(^|\/)([._]?d?trash(es|-\d+)?|[.#@$]recycle(\.bin)?)\//i
/** The names that editors and office suites give the old file during a save. They delete or replace it afterwards. */
const asBackup = /(~|\.(tmp|temp|bak|old|orig|backup)|___jb_old___|\/~[^/]*)$/i

export const isIntoTrash = (from: string, to: string): boolean => inTrash.test(to) && !inTrash.test(from)

export const isToBackup = (from: string, to: string): boolean => asBackup.test(`/${to}`) && !asBackup.test(`/${from}`)

/** True for a move into the trash, to a backup name, or into a directory with a backup name. */
export function isDiscarded(from: string, to: string): boolean {
  if (isIntoTrash(from, to)) return true

  const oldNames = new Set(from.split('/'))
  return to.split('/').some((name) => !oldNames.has(name) && isToBackup('', name))
}

/** Links the versions that have ended at the old paths to their new entries. */
export async function linkRenames(
  deps: UpdateDeps,
  top: Directory | undefined,
  renames: readonly Rename[],
  linking: Linking,
): Promise<{ top: Directory | undefined; stranded: Stranded[] }> {
  // A conflict copy is stored in the row of its original, which its tag names.
  const rowPathOf = ({ from }: Rename): string => from.path.replace(/[^/]*$/, () => parseTag(from.tag).row)
  const byPath = Map.groupBy(renames, rowPathOf)

  const linker = new RenameLinker(linking)
  const linkAll = (path: string, row: Row): Row => {
    let linked = row
    for (const rename of byPath.get(path)!) linked = linker.link(path, linked, rename)
    return linked
  }

  return { top: await changeRows(deps, top, byPath.keys(), linkAll), stranded: linker.stranded }
}

/** Links the renames of one change, and collects the writes of other machines that they leave behind. */
class RenameLinker {
  readonly stranded: Stranded[] = []
  readonly #linking: Linking

  constructor(linking: Linking) {
    this.#linking = linking
  }

  /** Returns the row of a rename's old path, with its ended versions pointing to the new entry. */
  link(path: string, row: Row, { from, entry }: Rename): Row {
    const { dots } = parseTag(from.tag)
    const versions = row.past.filter((version) => dots.has(keyOfDot(version.dot)))

    // Link a directory only if it has left: its row is vacant, or this change has put another directory there.
    if (entry.item.type === 'folder') {
      const isReplacement = ({ dot, item }: Entry): boolean =>
        item.type === 'folder' && this.#isOfChange(dot, entry) && versions.length > 0
      if (!row.live.every(isReplacement)) return row

      const hasContentsLeft = row.live.length === 0 && isShown(row)
      if (hasContentsLeft) this.stranded.push({ path, by: entry.dot, atMs: this.#linking.nowMs, base: undefined })
      if (versions.length === 0) return this.#linkImplied(row, entry)
    }

    return this.#linkVersions(path, row, versions, entry)
  }

  /** Links a directory that had no entry of its own, by making a version to carry the link. */
  #linkImplied(row: Row, { dot, item }: Entry): Row {
    const { next, nowMs } = this.#linking

    // Date its start 2 ms back, since a shorter version would be taken as the sign of a wrong clock.
    const implied: Entry = { dot: next(), item, atMs: Math.max(0, nowMs - 2), isCopy: false }
    return endEntries(addEntry(row, implied), (entry) => entry === implied, dot, nowMs)
  }

  #linkVersions(path: string, row: Row, versions: readonly Version[], renamed: Entry): Row {
    const { nowMs, isOwn } = this.#linking
    const [first] = versions
    if (!first?.by) return row

    // If an earlier change has replaced the version, there is nothing to link. Another machine's edit of it is
    // stranded.
    const hasJustEnded = this.#isOfChange(first.by, renamed)
    if (!hasJustEnded && successorOf(row, first)) {
      const isOfOthers = ({ dot }: Entry): boolean => !isOwn(dot) && !this.#isOfChange(dot, renamed)
      const isEditedElsewhere = row.live.length > 0 && row.live.every(isOfOthers)
      if (isEditedElsewhere && renamed.item.type !== 'folder') {
        const backup = departureOf(row, first)
        this.stranded.push({ path, by: renamed.dot, atMs: nowMs, base: first, entries: row.live, backup })
      }
      return row
    }

    // Other machines may already have recorded this version as deleted. A join keeps the later of two end times, so
    // date the rename after that deletion.
    const untilMs = hasJustEnded ? nowMs : Math.max(nowMs, first.untilMs + 1)

    // End the versions again, this time by the dot of the new entry.
    const isRenamed = ({ dot }: Entry): boolean => versions.some((version) => isSameDot(version.dot, dot))
    const otherVersions = row.past.filter((version) => !isRenamed(version))
    const revived = { ...row, live: [...row.live, ...versions], past: otherVersions }
    return endEntries(revived, isRenamed, renamed.dot, untilMs)
  }

  /** True if a write belongs to the present change, which has also written the entry `renamed`. */
  #isOfChange({ writer, count }: Dot, renamed: Entry): boolean {
    return writer === renamed.dot.writer && count > this.#linking.earlier
  }
}

function entryOf({ live, past }: Row, dot: Dot): Entry | Version | undefined {
  const hasDot = (entry: Entry): boolean => isSameDot(entry.dot, dot)
  return live.find(hasDot) ?? past.find(hasDot)
}

/**
 * The entry that replaced a version in its row, even if the same change renamed the version, as editors do for backups.
 */
export function successorOf(row: Row, { dot: own, by, untilMs }: Version): Entry | undefined {
  if (!by) return undefined

  const isEarlier = (dot: Dot): boolean => dot.writer === own.writer && dot.count <= own.count
  const isSimultaneous = ({ dot, atMs }: Entry): boolean =>
    atMs === untilMs && dot.writer === by.writer && !isEarlier(dot)

  return entryOf(row, by) ?? row.live.find(isSimultaneous) ?? row.past.find(isSimultaneous)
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

/** The versions that some entries of one path were renamed from, by the keys of those entries' dots. */
export async function originsOf(
  nodes: Nodes,
  top: Directory | undefined,
  path: string,
  entries: readonly Entry[],
): Promise<Map<string, Located<Version>>> {
  const timeByDot = new Map(entries.map(({ dot, atMs }) => [keyOfDot(dot), atMs]))
  // A node can have an origin only if versions in it ended around the time at which one of the entries was written.
  const isWanted = ({ oldestMs, latestMs }: Summary): boolean =>
    oldestMs !== undefined &&
    timeByDot.values().some((atMs) => latestMs >= atMs && oldestMs <= atMs + mapLimits.renameSkewMs)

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

/** True if the apparent rename only gave a conflict copy its own row, while the file kept its name. */
function isConflictCopyOf(from: string, to: string, { isCopy }: Entry): boolean {
  return isCopy && posix.dirname(from) === posix.dirname(to) && mayBeCopyName(posix.basename(to))
}

/** Where departed files and directories are now, after any number of renames and edits. Deleted ones are left out. */
export async function destinationsOf<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  departures: readonly T[],
): Promise<Map<T, Located<Entry>>> {
  const destinations = new Map<T, Located<Entry>>()

  // Each hop follows every departure through one more rename.
  let leads: Lead<T>[] = departures.map((first) => ({ first, path: first.path, by: first.by, atMs: first.atMs }))
  for (let hop = 0; leads.length > 0 && hop < mapLimits.renamesFollowedMax; hop++) {
    leads = await followLeads(nodes, top, leads, { destinations, isFirstHop: hop === 0 })
  }
  return destinations
}

/** The latest known departure of a file or directory. `first` is the departure with which its search began. */
interface Lead<T> extends Departure {
  first: T
}

/**
 * Finds the entry that each lead's write has added. If that file is still there, adds it to `destinations`. If it has
 * left that path too, its next departure is among the returned leads.
 */
async function followLeads<T extends Departure>(
  nodes: Nodes,
  top: Directory | undefined,
  leads: readonly Lead<T>[],
  { destinations, isFirstHop }: { destinations: Map<T, Located<Entry>>; isFirstHop: boolean },
): Promise<Lead<T>[]> {
  const leadsByDot = Map.groupBy(leads, ({ by }) => keyOfDot(by))
  const sinceMs = leads.reduce((least, { atMs }) => Math.min(least, atMs), Number.POSITIVE_INFINITY)
  const isWanted = ({ latestMs }: Summary): boolean => latestMs >= sinceMs - mapLimits.renameSkewMs

  const nextLeads: Lead<T>[] = []
  for await (const [path, row] of searchRows(nodes, top, isWanted, leads[0]!.path)) {
    for (const entry of [...row.live, ...row.past]) {
      const key = keyOfDot(entry.dot)
      for (const { first } of leadsByDot.get(key) ?? []) {
        if (isFirstHop && isConflictCopyOf(first.path, path, entry)) continue

        const found = lastOf(row, entry)
        const further = departureOf(row, found)
        if (further) nextLeads.push({ first, path, ...further })
        else if (row.live.includes(found)) destinations.set(first, { path, row, found })
      }
      leadsByDot.delete(key)
    }
    if (leadsByDot.size === 0) break
  }
  return nextLeads
}
