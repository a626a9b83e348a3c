// Counts files by the CID of their content. A measurement (losses.ts) uses the counts to tell a file that was moved or
// copied from one that was lost.
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../base/abort.ts'
import { Breaks } from '../../base/breaks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { BlockIndex } from '../../core/block-index.ts'
import type { Nodes } from '../map/nodes.ts'
import type { Directory, Summary } from '../map/types.ts'
import { type FileEntry, filesOf } from './compare.ts'

export interface LossesDeps {
  nodes: Nodes
  clock: Clock
  random: Random
}

export interface CopyOptions extends Abortable {
  /** A deletion is not a loss if a remaining file with the same content was written after this time. */
  copiedSinceMs?: number | undefined
}

/** Matches deleted files with recent copies of them. Each copy accounts for one deletion. */
export class DeletedCopies {
  readonly #deletedCounts: BlockIndex
  readonly #countCopies: () => Promise<BlockIndex>
  /** Counted only on first use: that may read the whole map, and a plain move does not need it. */
  #copyCounts: BlockIndex | undefined

  constructor(deps: LossesDeps, top: Directory | undefined, how: CopyOptions) {
    this.#deletedCounts = new BlockIndex(deps.random)
    this.#countCopies = () => countWritten(deps, top, how)
  }

  add({ item }: FileEntry): void {
    increment(this.#deletedCounts, item.cid)
  }

  /** True if the file's content has at least as many recent copies as deletions so far. Call `add` for it first. */
  async hasCopy({ item }: FileEntry): Promise<boolean> {
    this.#copyCounts ??= await this.#countCopies()
    return this.#deletedCounts.get(item.cid)! <= (this.#copyCounts.get(item.cid) ?? 0)
  }
}

export function increment(counts: BlockIndex, cid: CID): void {
  counts.set(cid, (counts.get(cid) ?? 0) + 1)
}

/** Decrements the count of an entry's content. False if none was left. */
export function decrement(counts: BlockIndex, { item }: FileEntry): boolean {
  const left = counts.get(item.cid) ?? 0
  if (left > 0) counts.set(item.cid, left - 1)
  return left > 0
}

/** How many files with each content were written since `copiedSinceMs`. */
async function countWritten(
  { nodes, clock, random }: LossesDeps,
  top: Directory | undefined,
  { copiedSinceMs: sinceMs = Number.POSITIVE_INFINITY, signal }: CopyOptions,
): Promise<BlockIndex> {
  const counts = new BlockIndex(random)
  const breaks = new Breaks(clock)
  const isRecent = ({ latestMs }: Summary): boolean => latestMs >= sinceMs

  const visit = async (directory: Directory | undefined): Promise<void> => {
    if (!directory?.files || !isRecent(directory)) return
    for await (const rows of nodes.groupsWhere(directory.names, isRecent)) {
      await breaks.due({ signal })
      for (const [, row] of rows) {
        for (const { item, atMs } of filesOf(row)) {
          if (atMs >= sinceMs) increment(counts, item.cid)
        }
        await visit(row.below)
      }
    }
  }

  await visit(top)
  return counts
}
