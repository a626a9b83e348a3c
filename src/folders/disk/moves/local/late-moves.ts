// Recognizes moves that `Renames` (renames.ts) cannot. These are moves whose new path was shared before the old one
// vanished, as when files are copied or linked and then deleted, and moves of directories that were made again at the
// new path. To find them, it remembers recent additions, and searches those for a copy of each deleted file.
//
// An index entry is the last known state of a path, and its tag identifies the shared version.
import type { Clock } from '../../../../base/clock.ts'
import { Lru } from '../../../../base/lru.ts'
import { keyOfBlock } from '../../../../core/block.ts'
import type { Edit, Item } from '../../../types.ts'
import { isSameContent } from '../../decide.ts'
import type { Inspected } from '../../fs/inspector.ts'
import type { FileStat } from '../../fs/user-files.ts'
import { type FileIndex, type IndexEntry, nameOf, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import type { Read } from '../../scan/read-items.ts'

export interface LateMove {
  /** The entry at the new path. */
  entry: IndexEntry
  edit: Edit
}

interface Addition {
  path: string
  /** The monotonic time of the addition. */
  atMs: number
  mtimeMs: number
  /** It has been matched with a deletion, and cannot be the new path of another. */
  isClaimed: boolean
}

interface Batch {
  edits: readonly Edit[]
  /** The new paths of the renames that are known already, by their old ones. */
  knownRenames: ReadonlyMap<string, string>
  /** The edits that add a path, by that path. */
  newAdditions: ReadonlyMap<string, Edit>
}

interface Search {
  /** Accept a copy whose modification time is later than the original's. */
  mayBeNewer: boolean
}

export class LateMoves {
  readonly #deps: { index: FileIndex; clock: Clock }
  /** Recently added paths that are not known to be renames, by the keys of `keysOf`, oldest first. */
  #recentAdditions = new Lru<string, Addition[]>(diskLimits.originsKept)
  /** For each directory, a majority vote on where its entries were moved: the leading target, and its lead. */
  #votes = new Lru<string, { to: string | undefined; lead: number }>(diskLimits.originsKept)
  #lastChangeMs = 0

  constructor(deps: { index: FileIndex; clock: Clock }) {
    this.#deps = deps
  }

  /** Forgets all additions and votes after `originsMs` without a change. Call it between passes. */
  expire(): void {
    if (this.#deps.clock.monotonicMs() - this.#lastChangeMs <= diskLimits.originsMs) return

    this.#recentAdditions = new Lru(diskLimits.originsKept)
    this.#votes = new Lru(diskLimits.originsKept)
  }

  /**
   * Matches deletions with added paths. Sets `from` on the additions in `edits`, and returns the moves to paths that
   * were added earlier. `edits[i]` must be the edit for `reads[i]`; further edits may follow.
   */
  link(reads: readonly Read[], edits: readonly Edit[]): LateMove[] {
    const atMs = this.#deps.clock.monotonicMs()
    const knownRenames = new Map<string, string>()
    for (const { path, from } of edits) if (from) knownRenames.set(from.path, path)

    const newAdditions = this.#rememberAdditions(reads, edits, atMs)
    const gone = reads.filter(isDeletionOfShared).map(({ inspected }) => inspected)
    if (newAdditions.size + gone.length > 0) this.#lastChangeMs = atMs
    if (this.#recentAdditions.size === 0 || gone.length === 0) return []

    return this.#matchDeletions(gone, { edits, knownRenames, newAdditions })
  }

  /** Remembers the added paths that are not known to be renames, and returns their edits by path. */
  #rememberAdditions(reads: readonly Read[], edits: readonly Edit[], atMs: number): Map<string, Edit> {
    const newAdditions = new Map<string, Edit>()
    for (const [at, { inspected, item }] of reads.entries()) {
      const { path, entry, diskStat } = inspected
      const isNewPath = item && !entry
      if (!isNewPath || edits[at]!.from) continue

      newAdditions.set(path, edits[at]!)
      this.#remember({ path, atMs, mtimeMs: diskStat!.mtimeMs, isClaimed: false }, keysOf(path, item, diskStat!))
    }
    return newAdditions
  }

  /** Looks for the new path of each deleted one. */
  #matchDeletions(gone: Inspected[], { edits, knownRenames, newAdditions }: Batch): LateMove[] {
    const moves: LateMove[] = []
    const editedPaths = new Set(edits.map(({ path }) => path))
    const inCopiedDirectory = this.#inCopiedDirectories(gone, knownRenames)

    // Contents come first, since they vote on where their directory has gone.
    for (const inspected of gone.sort((a, b) => b.path.length - a.path.length)) {
      const oldEntry = inspected.entry!
      const search = { mayBeNewer: inCopiedDirectory.has(inspected) }
      const to = knownRenames.has(oldEntry.path) ? undefined : this.#claim(oldEntry, search)
      if (to === undefined) {
        this.#vote(oldEntry.path, knownRenames.get(oldEntry.path))
        continue
      }

      // If the new path was shared in an earlier batch, the move needs an edit of its own.
      const from = { path: oldEntry.path, tag: oldEntry.tag! }
      const sharedCopy = editedPaths.has(to) ? undefined : this.#entryLike(oldEntry, to)
      if (sharedCopy) {
        const edit = {
          path: sharedCopy.path,
          before: sharedCopy.tag,
          now: sharedCopy.item,
          from,
          isLate: true,
        } as const
        moves.push({ entry: sharedCopy, edit })
        editedPaths.add(sharedCopy.path)
      }

      // If the new path is added in this batch, its edit only has to name the old one.
      const addingEdit = newAdditions.get(to)
      if (addingEdit) addingEdit.from ??= from

      const linkedPath = sharedCopy?.path ?? addingEdit?.path
      this.#vote(oldEntry.path, linkedPath)
    }
    return moves
  }

  #remember(addition: Addition, keys: readonly string[]): void {
    for (const key of keys) {
      const others = this.#recentAdditions.get(key)?.filter(({ path }) => path !== addition.path) ?? []
      const latest = others.slice(-(namesakesMax - 1))
      this.#recentAdditions.set(key, latest.concat(addition))
    }
  }

  /**
   * Returns the files of each deleted directory in which more than half the files have a copy elsewhere. The copies may
   * have newer times, as after `cp -r`. A few equal files prove no move, since unrelated projects have them too. Git's
   * refs are skipped, since a branch often equals its remote branch.
   */
  #inCopiedDirectories(gone: readonly Inspected[], knownRenames: ReadonlyMap<string, string>): Set<Inspected> {
    // The top of a deleted tree is the path whose parent still exists.
    const parentExists = ({ parent }: Inspected): boolean => parent !== undefined
    const deletedTops = new Set(gone.filter(parentExists).map(({ path }) => path))
    const topOf = (path: string): string => (path === '' || deletedTops.has(path) ? path : topOf(parentOf(path)))

    const hasContent = ({ item }: IndexEntry): boolean => item.type !== 'folder' && item.sizeBytes > 0
    const inDeletedTrees = gone.filter((inspected) => !parentExists(inspected))
    const files = inDeletedTrees.filter(({ path, entry }) => hasContent(entry!) && !isGitRef(path))
    const hasCopy = ({ path, entry }: Inspected): boolean =>
      knownRenames.has(path) || this.#candidates(entry!, path, { mayBeNewer: true }).length > 0

    const copied = new Set<Inspected>()
    for (const tree of Map.groupBy(files, ({ path }) => topOf(path)).values()) {
      const isMostlyCopied = 2 * tree.filter(hasCopy).length > tree.length
      if (isMostlyCopied) for (const file of tree) copied.add(file)
    }
    return copied
  }

  /** The added path to which a deleted entry was moved. Each added path is returned only once. */
  #claim(oldEntry: IndexEntry, search: Search): string | undefined {
    const { path, item, stat } = oldEntry
    const vote = this.#votes.get(path)
    this.#votes.delete(path)

    // A file is looked up by its old name. A directory is looked up by the path to which most of its entries have gone.
    const votedTarget = vote?.lead ? vote.to : undefined
    const lookupPath = item.type === 'folder' ? votedTarget : path
    if (lookupPath === undefined) return undefined

    // Prefer a copy with the same time, and then the one whose path ends most like the old path.
    const hasSameTime = ({ mtimeMs }: Addition): number => Number(mtimeMs === stat.mtimeMs)
    const bestFirst = (a: Addition, b: Addition): number =>
      hasSameTime(b) - hasSameTime(a) || commonSuffixLength(path, b.path) - commonSuffixLength(path, a.path)
    const [best] = this.#candidates(oldEntry, lookupPath, search).sort(bestFirst)

    if (best) best.isClaimed = true
    return best?.path
  }

  /** The recent, unclaimed additions that may be copies of a deleted entry. */
  #candidates({ path, item, stat }: IndexEntry, lookupPath: string, { mayBeNewer }: Search): Addition[] {
    const candidates = keysOf(lookupPath, item, stat).flatMap((key) => {
      const additions = this.#recentAdditions.get(key) ?? []
      // A file that was added before the deleted one is not its copy.
      const ownPosition = additions.findIndex((addition) => addition.path === path)
      const later = ownPosition < 0 ? additions : additions.slice(ownPosition + 1)
      if (item.type === 'folder') return later

      // A full list may have lost the real copy, so it needs an equal time. The latest addition comes first.
      const isListFull = additions.length >= namesakesMax
      const acceptsNewer = mayBeNewer && !isListFull
      const fits = ({ mtimeMs }: Addition): boolean =>
        mtimeMs === stat.mtimeMs || (acceptsNewer && mtimeMs > stat.mtimeMs)
      return later.filter(fits).reverse()
    })

    const isRecent = ({ atMs }: Addition): boolean => this.#deps.clock.monotonicMs() - atMs <= copyMostMs
    return candidates.filter((addition) => isRecent(addition) && !addition.isClaimed)
  }

  /** The shared entry at `path`, if it has no pending change and is still a copy of the deleted entry. */
  #entryLike({ item }: IndexEntry, path: string): IndexEntry | undefined {
    const { index } = this.#deps
    const entry = index.get(path)
    if (entry?.tag === undefined || index.wanted(path) || index.hold(path)) return undefined

    const isAlike = item.type === 'folder' ? entry.item.type === 'folder' : isSameContent(entry.item, item)
    return isAlike ? entry : undefined
  }

  /** Counts where an entry has gone towards the vote of its directory, by the Boyer-Moore algorithm. */
  #vote(from: string, target: string | undefined): void {
    const keepsName = target !== undefined && nameOf(target) === nameOf(from)
    const to = keepsName ? parentOf(target) : undefined

    const directory = parentOf(from)
    const vote = this.#votes.get(directory)
    if (!vote?.lead) this.#votes.set(directory, { to, lead: 1 })
    else if (vote.to === to) this.#votes.set(directory, { to, lead: vote.lead + 1 })
    else this.#votes.set(directory, { to: vote.to, lead: vote.lead - 1 })
  }
}

/** A copy that is older than this does not count as a move, even if constant changes keep `expire` from dropping it. */
const copyMostMs = 600_000

/** The most additions that are remembered for one name and content. */
const namesakesMax = 32

function isDeletionOfShared({ inspected, item }: Read): boolean {
  return !item && inspected.entry?.tag !== undefined
}

/** The number of names that two paths have in common at their ends. */
function commonSuffixLength(a: string, b: string): number {
  const left = a.split('/').reverse()
  const right = b.split('/').reverse()

  let count = 0
  while (count < left.length && left[count] === right[count]) count++
  return count
}

function isGitRef(path: string): boolean {
  return `/${path}`.includes('/refs/')
}

/**
 * The keys that match the old and the new path of a move. A file has one for its content, time and inode, and, unless
 * it is empty, one for its content and name. A directory's only key is the given path.
 */
function keysOf(path: string, item: Item, { mtimeMs, inode }: FileStat): string[] {
  if (item.type === 'folder') return [`directory ${path}`]

  const content = keyOfBlock(item.cid)
  const keys: string[] = []
  if (inode !== undefined) keys.push(`${content} ${mtimeMs} ${inode}`)
  if (item.sizeBytes > 0) keys.push(`${content}/${nameOf(path)}`)
  return keys
}
