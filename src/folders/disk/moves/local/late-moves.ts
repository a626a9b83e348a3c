// Recognizes moves that `Renames` (renames.ts) cannot. These are moves whose new path was shared before the old one
// vanished, as when files are copied or linked and then deleted, and moves of directories that were made again at the
// new path. To find them, it remembers recent additions, and searches those for a copy of each deleted file.
//
// An index entry is the last known state of a path, and its tag identifies the shared version.
import type { Clock } from '../../../../base/clock.ts'
import type { Edit } from '../../../types.ts'
import { isSameContent } from '../../decide.ts'
import type { Inspected } from '../../fs/inspected.ts'
import { type FileIndex, type IndexEntry, parentOf } from '../../index/file-index.ts'
import { diskLimits } from '../../limits.ts'
import type { Read } from '../../scan/reading.ts'
import { DirectoryVotes } from './directory-votes.ts'
import { type Addition, RecentAdditions, type Search } from './recent-additions.ts'

export interface LateMove {
  /** The entry at the new path. */
  entry: IndexEntry
  edit: Edit
}

interface Batch {
  /** The paths that have an edit. A late move adds its new path. */
  editedPaths: Set<string>
  /** The new paths of the renames that are known already, by their old ones. */
  knownRenames: ReadonlyMap<string, string>
  /** The edits that add a path, by that path. */
  newAdditions: ReadonlyMap<string, Edit>
}

export class LateMoves {
  readonly #deps: { index: FileIndex; clock: Clock }
  #additions: RecentAdditions
  #votes = new DirectoryVotes()
  #lastChangeMs = 0

  constructor(deps: { index: FileIndex; clock: Clock }) {
    this.#deps = deps
    this.#additions = new RecentAdditions(deps)
  }

  /** Forgets all additions and votes if nothing has changed for a while. Call it between passes. */
  expire(): void {
    if (this.#deps.clock.monotonicMs() - this.#lastChangeMs <= diskLimits.originsMs) return

    this.#additions = new RecentAdditions(this.#deps)
    this.#votes = new DirectoryVotes()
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
    if (this.#additions.isEmpty || gone.length === 0) return []

    const editedPaths = new Set(edits.map(({ path }) => path))
    return this.#matchDeletions(gone, { editedPaths, knownRenames, newAdditions })
  }

  /** Remembers the added paths that are not known to be renames, and returns their edits by path. */
  #rememberAdditions(reads: readonly Read[], edits: readonly Edit[], atMs: number): Map<string, Edit> {
    const newAdditions = new Map<string, Edit>()
    for (const [at, { inspected, item }] of reads.entries()) {
      const { path, entry, diskStat } = inspected
      const isNewPath = item && !entry
      if (!isNewPath || edits[at]!.from) continue

      newAdditions.set(path, edits[at]!)
      this.#additions.add(path, item, diskStat!, atMs)
    }
    return newAdditions
  }

  /** Looks for the new path of each deleted one. */
  #matchDeletions(gone: Inspected[], batch: Batch): LateMove[] {
    const moves: LateMove[] = []
    const inCopiedDirectory = this.#inCopiedDirectories(gone, batch.knownRenames)

    // Contents come first, since they vote on where their directory has gone.
    const longestFirst = gone.sort((a, b) => b.path.length - a.path.length)
    for (const inspected of longestFirst) {
      const oldEntry = inspected.entry!

      let newPath = batch.knownRenames.get(oldEntry.path)
      if (newPath === undefined) {
        const copy = this.#claimCopy(oldEntry, { mayBeNewer: inCopiedDirectory.has(inspected) })
        if (copy) newPath = this.#recordMove(oldEntry, copy.path, batch, moves)
      }
      this.#votes.add(oldEntry.path, newPath)
    }
    return moves
  }

  /**
   * Records that an entry has moved to `to`, in an edit of the batch or in `moves`. Returns the new path if it could.
   */
  #recordMove(oldEntry: IndexEntry, to: string, batch: Batch, moves: LateMove[]): string | undefined {
    const from = { path: oldEntry.path, tag: oldEntry.tag! }

    // If the new path is added in this batch, its edit only has to name the old one.
    const addingEdit = batch.newAdditions.get(to)
    if (addingEdit) addingEdit.from ??= from

    // If it was shared in an earlier batch, the move needs an edit of its own.
    const entry = batch.editedPaths.has(to) ? undefined : this.#entryLike(oldEntry, to)
    if (!entry) return addingEdit?.path

    moves.push({ entry, edit: { path: entry.path, before: entry.tag, now: entry.item, from, isLate: true } })
    batch.editedPaths.add(entry.path)
    return entry.path
  }

  /**
   * Returns the files of each deleted directory in which more than half the files have a copy elsewhere. The copies may
   * have newer times, as after `cp -r`. A few equal files prove no move, since unrelated projects have them too. Git's
   * refs are skipped, since a branch often equals its remote branch.
   */
  #inCopiedDirectories(gone: readonly Inspected[], knownRenames: ReadonlyMap<string, string>): Set<Inspected> {
    const hasCopy = ({ path, entry }: Inspected): boolean =>
      knownRenames.has(path) || this.#additions.copiesOf(entry!, path, { mayBeNewer: true }).length > 0

    const copied = new Set<Inspected>()
    for (const tree of filesByDeletedDirectory(gone)) {
      const isMostlyCopied = 2 * tree.filter(hasCopy).length > tree.length
      if (isMostlyCopied) for (const file of tree) copied.add(file)
    }
    return copied
  }

  /** Finds the addition to which a deleted entry was moved, and claims it, so that no other deletion gets it. */
  #claimCopy(oldEntry: IndexEntry, search: Search): Addition | undefined {
    const { path, item, stat } = oldEntry

    // A file is looked up by its old name. A directory is looked up by the path to which most of its entries have gone.
    const votedTarget = this.#votes.takeWinner(path)
    const lookupPath = item.type === 'folder' ? votedTarget : path
    if (lookupPath === undefined) return undefined

    // Prefer a copy with the same time, and then the one whose path ends most like the old path.
    const hasSameTime = ({ mtimeMs }: Addition): number => Number(mtimeMs === stat.mtimeMs)
    const bestFirst = (a: Addition, b: Addition): number =>
      hasSameTime(b) - hasSameTime(a) || commonSuffixLength(path, b.path) - commonSuffixLength(path, a.path)
    const [best] = this.#additions.copiesOf(oldEntry, lookupPath, search).sort(bestFirst)

    if (best) best.isClaimed = true
    return best
  }

  /** The shared entry at `path`, if it has no pending change and is still a copy of the deleted entry. */
  #entryLike({ item }: IndexEntry, path: string): IndexEntry | undefined {
    const { index } = this.#deps
    const entry = index.get(path)
    if (entry?.tag === undefined || index.wanted(path) || index.hold(path)) return undefined

    const isAlike = item.type === 'folder' ? entry.item.type === 'folder' : isSameContent(entry.item, item)
    return isAlike ? entry : undefined
  }
}

/** Groups the deleted files by the outermost deleted directory above them. Leaves out empty files and Git's refs. */
function filesByDeletedDirectory(gone: readonly Inspected[]): Iterable<Inspected[]> {
  // The top of a deleted tree is the path whose parent is still on the disk. `parent` is the stat of that parent.
  const parentExists = ({ parent }: Inspected): boolean => parent !== undefined
  const deletedTops = new Set(gone.filter(parentExists).map(({ path }) => path))
  const topOf = (path: string): string => (path === '' || deletedTops.has(path) ? path : topOf(parentOf(path)))

  const hasContent = ({ item }: IndexEntry): boolean => item.type !== 'folder' && item.sizeBytes > 0
  const inDeletedTrees = gone.filter((inspected) => !parentExists(inspected))
  const files = inDeletedTrees.filter(({ path, entry }) => hasContent(entry!) && !isGitRef(path))
  return Map.groupBy(files, ({ path }) => topOf(path)).values()
}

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
