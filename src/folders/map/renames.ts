// Records renames in the map (a folder's tree of names), and follows them in both directions.
//
// A row has the current entries (`live`) and the earlier versions (`past`) of one name. A dot identifies one write, and
// a version's `by` is the write that ended it. After the write 7 has renamed `a` to `b`:
//
//   row a:  past [{ dot: 3, by: 7 }]
//   row b:  live [{ dot: 7 }]
//
// So a version was edited if its `by` is in the same row, renamed if it is in another row, and otherwise deleted. To
// *link* a rename is to set that `by`. A search for the other row reads only nodes that changed around or after then.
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

/** The *change* (one batch of edits by one writer) whose renames are being linked. */
interface Linking {
  nowMs: number
  /** The writer's count of writes before this change. */
  countBefore: number
  nextDot: () => Dot
  /** True for a write from the same disk as this change. */
  isOwn: (dot: Dot) => boolean
}

/**
 * The directories into which desktops, file servers and programs like Obsidian and digiKam move deleted files, such as
 * `.Trash/`, `.Trashes/`, `.Trash-1000/`, `.dtrash/`, `#recycle/` and `$RECYCLE.BIN/`.
 */
const inTrash = /(^|\/)([._]?d?trash(es|-\d+)?|[.#@$]recycle(\.bin)?)\//i
/**
 * The names that editors and office suites give the old file during a save, such as `a.txt~`, `a.bak`,
 * `a.txt___jb_old___` and `~a.doc`. They delete or replace it afterwards.
 */
const asBackup = /(~|\.(tmp|temp|bak|old|orig|backup)|___jb_old___|\/~[^/]*)$/i

const hasBackupName = (path: string): boolean => asBackup.test(`/${path}`)

export const isIntoTrash = (from: string, to: string): boolean => inTrash.test(to) && !inTrash.test(from)

export const isToBackup = (from: string, to: string): boolean => hasBackupName(to) && !hasBackupName(from)

/** True for a move into the trash, to a backup name, or into a directory with a backup name. */
export function isDiscarded(from: string, to: string): boolean {
  if (isIntoTrash(from, to)) return true

  const oldNames = new Set(from.split('/'))
  return to.split('/').some((name) => !oldNames.has(name) && hasBackupName(name))
}

/** Links the versions that have ended at the old paths to their new entries. */
export async function linkRenames(
  deps: UpdateDeps,
  top: Directory | undefined,
  renames: readonly Rename[],
  linking: Linking,
): Promise<{ top: Directory | undefined; stranded: Stranded[] }> {
  const byPath = Map.groupBy(renames, oldRowPathOf)

  const linker = new RenameLinker(linking)
  const linkAll = (path: string, row: Row): Row => {
    let linked = row
    for (const rename of byPath.get(path)!) linked = linker.link(path, linked, rename)
    return linked
  }

  return { top: await changeRows(deps, top, byPath.keys(), linkAll), stranded: linker.stranded }
}

/** The path of the row that a rename starts from. For a conflict copy, that is the row of its original. */
function oldRowPathOf({ from }: Rename): string {
  const directoryPrefix = from.path.slice(0, from.path.lastIndexOf('/') + 1)
  return directoryPrefix + parseTag(from.tag).row
}

/** Links the renames of one change, and collects the writes of other machines that they leave behind. */
class RenameLinker {
  readonly stranded: Stranded[] = []
  readonly #linking: Linking

  constructor(linking: Linking) {
    this.#linking = linking
  }

  /** Returns the row of a rename's old path, with its ended versions pointing to the new entry. */
  link(path: string, row: Row, { from, entry: renamed }: Rename): Row {
    // The tag lists the dots of what the disk had at the old path.
    const { dots } = parseTag(from.tag)
    const versions = row.past.filter((version) => dots.has(keyOfDot(version.dot)))

    if (renamed.item.type === 'folder') return this.#linkDirectory(path, row, versions, renamed)
    return this.#linkVersions(path, row, versions, renamed)
  }

  /** Links a directory only if it has left: its row is vacant, or this change has put another directory there. */
  #linkDirectory(path: string, row: Row, versions: readonly Version[], renamed: Entry): Row {
    const isVacant = row.live.length === 0
    if (!isVacant) {
      const isNewDirectory = ({ dot, item }: Entry): boolean => item.type === 'folder' && this.#isOfChange(dot, renamed)
      const isReplaced = versions.length > 0 && row.live.every(isNewDirectory)
      return isReplaced ? this.#linkVersions(path, row, versions, renamed) : row
    }

    // A vacant row is still shown if there are files below it that did not move with the directory.
    if (isShown(row)) this.stranded.push({ path, by: renamed.dot, atMs: this.#linking.nowMs, base: undefined })

    if (versions.length === 0) return this.#linkImplied(row, renamed)
    return this.#linkVersions(path, row, versions, renamed)
  }

  /** Links a directory that had no entry of its own, by making a version to carry the link. */
  #linkImplied(row: Row, { dot, item }: Entry): Row {
    const { nextDot, nowMs } = this.#linking

    // Date its start 2 ms back, since a shorter version would be taken as the sign of a wrong clock.
    const implied: Entry = { dot: nextDot(), item, atMs: Math.max(0, nowMs - 2), isCopy: false }
    return endEntries(addEntry(row, implied), (entry) => entry === implied, dot, nowMs)
  }

  #linkVersions(path: string, row: Row, versions: readonly Version[], renamed: Entry): Row {
    const { nowMs } = this.#linking
    const [latest] = versions
    if (!latest?.by) return row

    // The usual case: this change has removed the old path.
    if (this.#isOfChange(latest.by, renamed)) return withEndedBy(row, versions, renamed.dot, nowMs)

    // An earlier change has replaced the version, so there is nothing to link.
    if (successorOf(row, latest)) {
      this.#noteEditElsewhere(path, row, latest, renamed)
      return row
    }

    // An earlier change has recorded the version as deleted, and other machines may have that deletion. A merge keeps
    // the later of two end times, so date the rename after it.
    return withEndedBy(row, versions, renamed.dot, Math.max(nowMs, latest.untilMs + 1))
  }

  /** If only other machines have written what is now at a renamed file's old path, notes their edit as stranded. */
  #noteEditElsewhere(path: string, row: Row, base: Version, renamed: Entry): void {
    const { nowMs, isOwn } = this.#linking
    const isOfOthers = ({ dot }: Entry): boolean => !isOwn(dot) && !this.#isOfChange(dot, renamed)
    const isEditedElsewhere = row.live.length > 0 && row.live.every(isOfOthers)
    if (!isEditedElsewhere || renamed.item.type === 'folder') return

    const backup = departureOf(row, base)
    this.stranded.push({ path, by: renamed.dot, atMs: nowMs, base, entries: row.live, backup })
  }

  /** True if a write belongs to the present change, which has also written the entry `renamed`. */
  #isOfChange({ writer, count }: Dot, renamed: Entry): boolean {
    return writer === renamed.dot.writer && count > this.#linking.countBefore
  }
}

/** The row with a new `by` and end time for some of its versions. */
function withEndedBy(row: Row, versions: readonly Version[], by: Dot, untilMs: number): Row {
  const isAffected = ({ dot }: Entry): boolean => versions.some((version) => isSameDot(version.dot, dot))
  const otherVersions = row.past.filter((version) => !isAffected(version))

  // `endEntries` keeps the history in order, but only ends live entries. So pass the versions to it as live ones.
  const revived = { ...row, live: [...row.live, ...versions], past: otherVersions }
  return endEntries(revived, isAffected, by, untilMs)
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
  const isVersionOrOlder = (dot: Dot): boolean => dot.writer === version.dot.writer && dot.count <= version.dot.count
  const isAddedBySameChange = ({ dot, atMs }: Entry): boolean =>
    atMs === untilMs && dot.writer === by.writer && !isVersionOrOlder(dot)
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

/**
 * Follows renames forward: finds where departed files and directories are now, after any number of renames and edits.
 * Deleted ones are left out.
 */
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
