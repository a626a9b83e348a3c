// Recognizes moves that `Renames` cannot: those whose new path was shared before the old one vanished, as when files are copied or
// linked and then deleted, and those of directories that were made again at the new path.
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { keyOfBlock } from '../../../core/block.ts'
import type { Edit, Item } from '../../types.ts'
import { isSameContent } from '../decide.ts'
import type { Inspected } from '../fs/inspector.ts'
import type { FileStat } from '../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../index/file-index.ts'
import { diskLimits } from '../limits.ts'
import type { Read } from './read-items.ts'

export interface LateMove {
  /** The entry at the new path. */
  entry: IndexEntry
  edit: Edit
}

interface Addition {
  path: string
  /** The monotonic time of the addition; negative infinity once it has been matched with a deletion. */
  atMs: number
  mtimeMs: number
}

export class LateMoves {
  readonly #deps: { index: FileIndex; clock: Clock }
  /** Recently added paths that have no origin, by the keys of `keysOf`, oldest first. */
  #added = new Lru<string, Addition[]>(diskLimits.originsKept)
  /** For each directory, a majority vote on where its entries were moved: the leading target, and its lead. */
  #votes = new Lru<string, { to: string | undefined; lead: number }>(diskLimits.originsKept)
  #changedMs = 0

  constructor(deps: { index: FileIndex; clock: Clock }) {
    this.#deps = deps
  }

  /** Forgets all additions and votes after `originsMs` without a change. Call it between passes. */
  expire(): void {
    if (this.#deps.clock.monotonicMs() - this.#changedMs <= diskLimits.originsMs) return
    this.#added = new Lru(diskLimits.originsKept)
    this.#votes = new Lru(diskLimits.originsKept)
  }

  /**
   * Matches deletions with added paths. Sets `from` on the additions in `edits`, and returns the moves to paths that
   * were added earlier. `edits` must begin with one edit for each of `edited`.
   */
  link(edited: readonly Read[], edits: readonly Edit[]): LateMove[] {
    const atMs = this.#deps.clock.monotonicMs()
    const linked = new Map(edits.flatMap(({ path, from }) => (from ? [[from.path, path]] : [])))
    const fresh = new Map<string, Edit>()
    const gone = [] as Inspected[]
    for (const [at, { inspected, item }] of edited.entries()) {
      const { path, entry, now } = inspected
      if (!item && entry?.tag !== undefined) gone.push(inspected)
      if (!item || entry || edits[at]!.from) continue
      fresh.set(path, edits[at]!)
      const addition = { path, atMs, mtimeMs: now!.mtimeMs }
      for (const key of keysOf(path, item, now!)) {
        const others = this.#added.get(key)?.filter((one) => one.path !== path) ?? []
        this.#added.set(key, others.slice(1 - namesakesMax).concat(addition))
      }
    }
    if (fresh.size + gone.length > 0) this.#changedMs = atMs
    if (this.#added.size === 0 || gone.length === 0) return []
    const moves = [] as LateMove[]
    const taken = new Set(edits.map(({ path }) => path))
    const copied = this.#inCopiedDirectories(gone, linked)
    for (const inspected of gone.sort((a, b) => b.path.length - a.path.length)) {
      const old = inspected.entry!
      const to = linked.has(old.path) ? undefined : this.#claim(old, { mayBeNewer: copied.has(inspected) })
      const from = { path: old.path, tag: old.tag! }
      const entry = to === undefined || taken.has(to) ? undefined : this.#entryLike(old, to)
      if (entry)
        moves.push({ entry, edit: { path: entry.path, before: entry.tag, now: entry.item, from, isLate: true } })
      if (entry) taken.add(entry.path)
      const edit = to === undefined ? undefined : fresh.get(to)
      if (edit) edit.from ??= from
      this.#vote(old.path, (entry ?? edit)?.path ?? linked.get(old.path))
    }
    return moves
  }

  /**
   * Returns the files of each deleted directory in which more than half the files have a copy elsewhere. The copies may
   * have newer times, as after `cp -r`. A few equal files prove no move, since unrelated projects have them too. Git's
   * refs are skipped, since a branch often equals its remote branch.
   */
  #inCopiedDirectories(gone: readonly Inspected[], linked: ReadonlyMap<string, string>): Set<Inspected> {
    const tops = new Set(gone.flatMap(({ path, parent }) => (parent ? path : [])))
    const topOf = (path: string): string => (path === '' || tops.has(path) ? path : topOf(parentOf(path)))
    const files = gone.filter(
      ({ path, parent, entry }) =>
        !parent && entry!.item.type !== 'folder' && entry!.item.sizeBytes > 0 && !`/${path}`.includes('/refs/'),
    )
    const hasCopy = ({ path, entry }: Inspected): boolean =>
      linked.has(path) || this.#candidates(entry!, path, { mayBeNewer: true }).length > 0
    const trees = Map.groupBy(files, ({ path }) => topOf(path)).values()
    return new Set(trees.flatMap((tree) => (2 * tree.filter(hasCopy).length > tree.length ? tree : [])))
  }

  /** The added path to which a deleted entry was moved. Each added path is returned only once. */
  #claim(old: IndexEntry, options: { mayBeNewer: boolean }): string | undefined {
    const { path, item, stat } = old
    const { to, lead = 0 } = this.#votes.get(path) ?? {}
    this.#votes.delete(path)
    if (item.type === 'folder' && (to === undefined || lead === 0)) return undefined
    const [found] = this.#candidates(old, item.type === 'folder' ? to! : path, options).sort(
      (a, b) =>
        Number(b.mtimeMs === stat.mtimeMs) - Number(a.mtimeMs === stat.mtimeMs) ||
        commonEnd(path, b.path) - commonEnd(path, a.path),
    )
    if (found) found.atMs = Number.NEGATIVE_INFINITY
    return found?.path
  }

  /**
   * The unclaimed additions that may be copies of a deleted entry. `sought` is the path that is passed to `keysOf`: a
   * file's old path, or a directory's presumed new path.
   */
  #candidates({ path, item, stat }: IndexEntry, sought: string, { mayBeNewer }: { mayBeNewer: boolean }): Addition[] {
    const candidates = keysOf(sought, item, stat).flatMap((key) => {
      const all = this.#added.get(key) ?? []
      const fits = ({ mtimeMs }: Addition): boolean =>
        mtimeMs === stat.mtimeMs || (mayBeNewer && mtimeMs > stat.mtimeMs && all.length < namesakesMax)
      // A file that was added before the deleted one is not its copy.
      const later = all.slice(all.findIndex((one) => one.path === path) + 1)
      return item.type === 'folder' ? later : later.filter(fits).reverse()
    })
    return candidates.filter(({ atMs }) => this.#deps.clock.monotonicMs() - atMs <= copyMostMs)
  }

  #entryLike({ item }: IndexEntry, path: string): IndexEntry | undefined {
    const { index } = this.#deps
    const entry = index.get(path)
    if (entry?.tag === undefined || index.wanted(path) || index.hold(path)) return undefined
    return (item.type === 'folder' ? entry.item.type === 'folder' : isSameContent(entry.item, item)) ? entry : undefined
  }

  #vote(from: string, target: string | undefined): void {
    const to = target !== undefined && nameOf(target) === nameOf(from) ? parentOf(target) : undefined
    const last = this.#votes.get(parentOf(from))
    this.#votes.set(
      parentOf(from),
      last?.lead ? { ...last, lead: last.lead + (last.to === to ? 1 : -1) } : { to, lead: 1 },
    )
  }
}

/** A copy that is older than this does not count as a move, even if constant changes keep `expire` from dropping it. */
const copyMostMs = 600_000

/** The most additions that are remembered for one name and content. A full list may have lost the real copy. */
const namesakesMax = 32

/** The number of names that two paths have in common at their ends. */
function commonEnd(a: string, b: string): number {
  const left = a.split('/')
  const right = b.split('/')
  let count = 0
  while (left.length > 0 && left.pop() === right.pop()) count++
  return count
}

/**
 * The keys that match the old and the new path of a move. A file has one for its content, time and inode, and, unless
 * it is empty, one for its content and name. A directory's only key is the given path.
 */
function keysOf(path: string, item: Item, { mtimeMs, inode }: FileStat): string[] {
  if (item.type === 'folder') return [`directory ${path}`]
  const content = keyOfBlock(item.cid)
  return [
    ...(inode === undefined ? [] : [`${content} ${mtimeMs} ${inode}`]),
    ...(item.sizeBytes > 0 ? [`${content}/${nameOf(path)}`] : []),
  ]
}
