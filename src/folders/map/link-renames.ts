// Records renames in the map. A *change* (one batch of edits by one writer) first applies each rename as a deletion and
// an addition. To *link* the rename is to set the deleted version's `by` to the dot of the added entry.
// renames.ts explains rows and dots, and follows these links.

import type { Edit } from '../types.ts'
import type { UpdateDeps } from './directories.ts'
import { addEntry, endEntries, isSameDot, keyOfDot } from './entries.ts'
import { changeRows } from './paths.ts'
import { departureOf, type Stranded, successorOf } from './renames.ts'
import { isShown } from './shown.ts'
import { parseTag } from './tags.ts'
import type { Directory, Dot, Entry, Row, Version } from './types.ts'

/** An edit with `from`, and the entry that it added. */
export interface Rename {
  from: NonNullable<Edit['from']>
  entry: Entry
}

/** The change whose renames are being linked. */
interface Linking {
  nowMs: number
  /** The writer's count of writes before this change. */
  countBefore: number
  nextDot: () => Dot
  /** True for a write from the same disk as this change. */
  isOwn: (dot: Dot) => boolean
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

/** One rename, seen from its old path. */
interface Move {
  path: string
  /** The row of the old path. */
  row: Row
  /** The ended versions in that row that the renaming disk had there, the most recently ended first. */
  versions: readonly Version[]
  /** The entry that the rename has added at the new path. */
  renamed: Entry
  /** The disk had a directory there that existed only through its contents. */
  isImplied: boolean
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

    const move = { path, row, versions, renamed, isImplied: from.tag.startsWith('@') }
    return renamed.item.type === 'folder' ? this.#linkDirectory(move) : this.#linkVersions(move)
  }

  #linkDirectory(move: Move): Row {
    const { path, row, versions, renamed } = move

    // The old path still has an entry. The directory has left only if this change has put another one there.
    if (row.live.length > 0 && !this.#isReplacedByDirectory(move)) return row

    const hasFilesLeftBehind = row.live.length === 0 && isShown(row)
    if (hasFilesLeftBehind) this.stranded.push({ path, by: renamed.dot, atMs: this.#linking.nowMs, base: undefined })

    return versions.length === 0 ? this.#linkImplied(move) : this.#linkVersions(move)
  }

  #isReplacedByDirectory({ row, versions, renamed, isImplied }: Move): boolean {
    const isNewDirectory = ({ dot, item }: Entry): boolean => item.type === 'folder' && this.#isOfChange(dot, renamed)
    return (versions.length > 0 || isImplied) && row.live.every(isNewDirectory)
  }

  /** A directory can exist through its contents alone, without an entry. This adds a version that carries its link. */
  #linkImplied({ row, renamed }: Move): Row {
    const { nextDot, nowMs } = this.#linking

    const implied = impliedEntry(nextDot(), renamed.item, nowMs)
    return endEntries(addEntry(row, implied), (entry) => entry === implied, renamed.dot, nowMs)
  }

  /** What happens depends on which write has ended the latest version at the old path. */
  #linkVersions(move: Move): Row {
    const { row, versions, renamed } = move
    const { nowMs } = this.#linking
    const [latest] = versions
    if (!latest?.by) return row

    // The usual case: this change has removed the old path.
    if (this.#isOfChange(latest.by, renamed)) return withEndedBy(row, versions, renamed.dot, nowMs)

    // An earlier change has replaced the version, so there is nothing to link.
    if (successorOf(row, latest)) {
      this.#noteEditElsewhere(move, latest)
      return row
    }

    // An earlier change has recorded the version as deleted, and other machines may have that deletion. A merge keeps
    // the later of two end times, so date the rename after it.
    return withEndedBy(row, versions, renamed.dot, Math.max(nowMs, latest.untilMs + 1))
  }

  /** Another machine may have edited `a` while this one renamed it to `b`. That edit is noted as stranded at `a`. */
  #noteEditElsewhere({ path, row, renamed }: Move, base: Version): void {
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

/** An entry that stands for a directory without one, and is ended at once. */
export function impliedEntry(dot: Dot, item: Entry['item'], nowMs: number): Entry {
  // A version that lasted less than this would be taken as the sign of a wrong clock.
  const shortestLifeMs = 2
  return { dot, item, atMs: Math.max(0, nowMs - shortestLifeMs), isCopy: false }
}

/** The row with a new `by` and end time for some of its versions. */
function withEndedBy(row: Row, versions: readonly Version[], by: Dot, untilMs: number): Row {
  const isAffected = ({ dot }: Entry): boolean => versions.some((version) => isSameDot(version.dot, dot))
  const otherVersions = row.past.filter((version) => !isAffected(version))

  // `endEntries` keeps the history in order, but only ends live entries. So pass the versions to it as live ones.
  const revived = { ...row, live: [...row.live, ...versions], past: otherVersions }
  return endEntries(revived, isAffected, by, untilMs)
}
