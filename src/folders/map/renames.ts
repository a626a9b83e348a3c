// In the map, a rename is one write that ends a version in one row and adds an entry to another: the version's `by` is
// the entry's dot. This file records such links and follows them in both directions. A search reads only nodes that
// changed around or after the rename.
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

/** The directories into which desktops, file servers and applications such as Obsidian, Logseq and digiKam move deleted files. */
const inTrash = /(^|\/)([._]?d?trash(es|-\d+)?|[.#@$]recycle(\.bin)?)\//i
/** The names that editors and office suites give the old file during a save. They delete or replace it afterwards. */
const asBackup = /(~|\.(tmp|temp|bak|old|orig|backup)|___jb_old___|\/~[^/]*)$/i

export const isIntoTrash = (from: string, to: string): boolean => inTrash.test(to) && !inTrash.test(from)

export const isToBackup = (from: string, to: string): boolean => asBackup.test(`/${to}`) && !asBackup.test(`/${from}`)

/** True for a move into the trash, to a backup name, or into a directory with a backup name. */
export function isDiscarded(from: string, to: string): boolean {
  const kept = new Set(from.split('/'))
  return isIntoTrash(from, to) || to.split('/').some((name) => !kept.has(name) && isToBackup('', name))
}

/** Links the versions that have ended at the old paths to their new entries. */
export async function linkRenames(
  deps: UpdateDeps,
  top: Directory | undefined,
  renames: readonly Rename[],
  { nowMs, earlier, next, isOwn }: Linking,
): Promise<{ top: Directory | undefined; stranded: Stranded[] }> {
  const stranded: Stranded[] = []
  const link = (path: string, row: Row, { from, entry: { dot, item } }: Rename): Row => {
    const { dots } = parseTag(from.tag)
    const versions = row.past.filter((version) => dots.has(keyOfDot(version.dot)))
    const isEnded = (one: Entry): boolean => versions.some((version) => isSameDot(version.dot, one.dot))
    const isFolder = item.type === 'folder'
    const isOfChange = ({ writer, count }: Dot): boolean => writer === dot.writer && count > earlier
    const isReplacement = (one: Entry): boolean =>
      one.item.type === 'folder' && isOfChange(one.dot) && versions.length > 0
    if (isFolder && !row.live.every(isReplacement)) return row
    if (isFolder && row.live.length === 0 && isShown(row))
      stranded.push({ path, by: dot, atMs: nowMs, base: undefined })
    if (isFolder && versions.length === 0) {
      // The directory had no entry of its own, so make a version to carry the link. Date its start 2 ms back, since a
      // shorter version would be taken as the sign of a wrong clock.
      const own: Entry = { dot: next(), item, atMs: Math.max(0, nowMs - 2), isCopy: false }
      return endEntries(addEntry(row, own), (one) => one === own, dot, nowMs)
    }
    const [first] = versions
    if (!first?.by) return row
    const isNew = isOfChange(first.by)
    if (!isNew && successorOf(row, first)) {
      const isOthers = row.live.length > 0 && row.live.every((one) => !isOwn(one.dot) && !isOfChange(one.dot))
      if (isOthers && !isFolder)
        stranded.push({ path, by: dot, atMs: nowMs, base: first, entries: row.live, backup: departureOf(row, first) })
      return row
    }
    // Other machines may already have recorded this version as deleted. A join keeps the later of two end times, so
    // date the rename after that deletion.
    const untilMs = isNew ? nowMs : Math.max(nowMs, first.untilMs + 1)
    const revived = { ...row, live: [...row.live, ...versions], past: row.past.filter((one) => !isEnded(one)) }
    return endEntries(revived, isEnded, dot, untilMs)
  }
  const byPath = Map.groupBy(renames, ({ from }) => from.path.replace(/[^/]*$/, () => parseTag(from.tag).row))
  const linkAll = (path: string, row: Row): Row => byPath.get(path)!.reduce((now, one) => link(path, now, one), row)
  return { top: await changeRows(deps, top, byPath.keys(), linkAll), stranded }
}

function entryOf({ live, past }: Row, dot: Dot): Entry | Version | undefined {
  return live.find((one) => isSameDot(one.dot, dot)) ?? past.find((one) => isSameDot(one.dot, dot))
}

/**
 * The entry that replaced a version in its row, even if the same change renamed the version, as editors do for backups.
 */
export function successorOf(row: Row, { dot: own, by, untilMs }: Version): Entry | undefined {
  if (!by) return undefined
  const isAtOnce = ({ dot, atMs }: Entry): boolean =>
    atMs === untilMs && dot.writer === by.writer && !(dot.writer === own.writer && dot.count <= own.count)
  return entryOf(row, by) ?? row.live.find(isAtOnce) ?? row.past.find(isAtOnce)
}

/** Follows the edits of an entry within its row, to one that is live, deleted or renamed. */
export function lastOf(row: Row, entry: Entry | Version): Entry | Version {
  let last = entry
  // Bounded, because a row from another machine may contain a cycle.
  for (let left = row.past.length; left > 0 && 'by' in last && last.by; left--) {
    const next = entryOf(row, last.by)
    if (!next) break
    last = next
  }
  return last
}

/** The write that took a version out of its row: a deletion or a rename. */
export function departureOf(row: Row, entry: Entry | Version): Pick<Stranded, 'by' | 'atMs'> | undefined {
  return 'by' in entry && entry.by && !entryOf(row, entry.by) ? { by: entry.by, atMs: entry.untilMs } : undefined
}

/** The versions that some entries of one path were renamed from, by the keys of those entries' dots. */
export async function originsOf(
  nodes: Nodes,
  top: Directory | undefined,
  path: string,
  entries: readonly Entry[],
): Promise<Map<string, Located<Version>>> {
  const pending = new Map(entries.map(({ dot, atMs }) => [keyOfDot(dot), atMs]))
  const isWanted = ({ oldestMs, latestMs }: Summary): boolean =>
    oldestMs !== undefined &&
    pending.values().some((atMs) => latestMs >= atMs && oldestMs <= atMs + mapLimits.renameSkewMs)
  const origins = new Map<string, Located<Version>>()
  for await (const [other, row] of searchRows(nodes, top, isWanted, path)) {
    for (const found of other === path ? [] : row.past)
      if (found.by && pending.delete(keyOfDot(found.by))) origins.set(keyOfDot(found.by), { path: other, row, found })
    if (pending.size === 0) break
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
  let steps = departures.map((first) => ({ first, path: first.path, by: first.by, atMs: first.atMs }))
  for (let hop = 0; steps.length > 0 && hop < mapLimits.renamesFollowedMax; hop++) {
    const pending = Map.groupBy(steps, ({ by }) => keyOfDot(by))
    const sinceMs = steps.reduce((least, { atMs }) => Math.min(least, atMs), Number.POSITIVE_INFINITY)
    const isWanted = ({ latestMs }: Summary): boolean => latestMs >= sinceMs - mapLimits.renameSkewMs
    const search = searchRows(nodes, top, isWanted, steps[0]!.path)
    steps = []
    for await (const [path, row] of search) {
      for (const entry of [...row.live, ...row.past]) {
        for (const { first } of pending.get(keyOfDot(entry.dot)) ?? []) {
          if (hop === 0 && isConflictCopyOf(first.path, path, entry)) continue
          const found = lastOf(row, entry)
          const further = departureOf(row, found)
          if (further) steps.push({ first, path, ...further })
          else if (row.live.includes(found)) destinations.set(first, { path, row, found })
        }
        pending.delete(keyOfDot(entry.dot))
      }
      if (pending.size === 0) break
    }
  }
  return destinations
}
