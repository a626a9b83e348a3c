// Tracks a folder's recent losses (deleted or rewritten files), each with a checkpoint: a state from before the loss.
// Decides which checkpoint a mass deletion or rewrite began with. Pure; times are monotonic.
//
// A `Dot` is the ID of one write to a file. A state's `vector` says which writes that state has seen.
import type { CID } from 'multiformats/cid'
import { hasSeen } from '../map/entries.ts'
import type { Dot, State } from '../map/types.ts'
import { massLimits } from './limits.ts'
import { massThreshold } from './losses.ts'

export interface Stored {
  cid: CID
  state: State
}

export interface Checkpoint extends Stored {
  /** When the first loss after this state was noticed. `lastMs` is the same for the latest loss. */
  firstMs: number
  lastMs: number
  /** The IDs (dots) of the writes that were replaced, deleted or moved between this checkpoint and the next. */
  lost: Dot[]
}

/** A pause is long if it is more than this many times as long as every later one. */
const longPauseFactor = 4

/** How many losses before a long pause may be ordinary edits: a tenth of all losses, and at least two. */
const ordinaryEditsAmong = (lostCount: number): number => Math.max(2, lostCount / 10)

const filesIn = ({ state }: Stored): number => state.top?.files ?? 0

export class LossWindow {
  checkpoints: Checkpoint[] = []

  /** Records the losses of one change. `before` is the state in which the `lost` writes were still current. */
  add(before: Stored, lost: readonly Dot[], nowMs: number): void {
    const last = this.checkpoints.at(-1)
    if (!last || !belongsToCheckpoint(last, { before, lost, nowMs }))
      this.checkpoints.push({ ...before, firstMs: nowMs, lastMs: nowMs, lost: [] })

    const newest = this.checkpoints.at(-1)!
    extend(newest, { lastMs: nowMs, lost: lost.filter((dot) => hasSeen(newest.state.vector, dot)) })
    if (this.checkpoints.length > massLimits.checkpointsMax) this.#thin()
  }

  get losses(): number {
    return this.checkpoints.reduce((sum, { lost }) => sum + lost.length, 0)
  }

  expire(nowMs: number): void {
    this.checkpoints = this.checkpoints.filter(({ lastMs }) => nowMs - lastMs < massLimits.windowMs)
  }

  /** Forgets the losses that have turned out to be moves. */
  retain(isLost: (dot: Dot) => boolean): void {
    for (const checkpoint of this.checkpoints) checkpoint.lost = checkpoint.lost.filter(isLost)
    this.checkpoints = this.checkpoints.filter(({ lost }) => lost.length > 0)
  }

  /**
   * The checkpoint at which a mass change began: the latest one that still has all the lost files, or as many as any
   * other. Undefined if they are too few for a mass change.
   *
   * If a few losses came long before the rest, they count as ordinary edits. For example, after 3 deletions, a long
   * pause and 100 more deletions, the start is the checkpoint before the 100, although the earlier one has lost 103.
   */
  get start(): Checkpoint | undefined {
    const lostCounts = this.#lostCounts
    const mostLost = Math.max(...lostCounts)

    return this.checkpoints.findLast((checkpoint, at) => {
      const ordinaryEdits = this.#followsLongPause(at) ? ordinaryEditsAmong(mostLost) : 0
      const lostCount = lostCounts[at]!
      const coversWholeChange = lostCount >= mostLost - ordinaryEdits
      return coversWholeChange && lostCount >= massThreshold(filesIn(checkpoint))
    })
  }

  /** True if the pause before a checkpoint is much longer than every pause after it. */
  #followsLongPause(at: number): boolean {
    let longestLaterMs = 0
    for (let later = at + 1; later < this.checkpoints.length; later++)
      longestLaterMs = Math.max(longestLaterMs, this.#pauseBefore(later))

    return this.#pauseBefore(at) > Math.max(massLimits.pauseMs, longPauseFactor * longestLaterMs)
  }

  /** True while a mass change may be building up: several files were lost, the last one recently. */
  isBuilding(nowMs: number): boolean {
    const isRecent = this.checkpoints.some(({ lastMs }) => nowMs - lastMs < massLimits.buildingMs)
    return isRecent && Math.max(...this.#lostCounts) >= massLimits.buildingFiles
  }

  /** For each checkpoint, how many of the files in its state have been lost since. */
  get #lostCounts(): number[] {
    return this.checkpoints.map(({ state }, at) => {
      let count = 0
      for (const { lost } of this.checkpoints.slice(at))
        count += lost.filter((dot) => hasSeen(state.vector, dot)).length
      return count
    })
  }

  #pauseBefore(at: number): number {
    return at === 0 ? 0 : this.checkpoints[at]!.firstMs - this.checkpoints[at - 1]!.lastMs
  }

  /**
   * Drops one checkpoint. Those after a pause or after files were added are dropped last, since mass changes begin
   * there.
   */
  #thin(): void {
    const all = this.checkpoints

    // The first and the last checkpoint are never merged into their predecessors.
    let cheapestAt: number | undefined
    let lowestCost = Number.POSITIVE_INFINITY
    for (let at = 1; at < all.length - 1; at++) {
      const cost = this.#costOfMerging(at)
      if (cost < lowestCost) {
        cheapestAt = at
        lowestCost = cost
      }
    }

    if (cheapestAt === undefined) {
      // No merge is allowed, so drop the oldest checkpoint.
      all.shift()
      return
    }

    const [dropped] = all.splice(cheapestAt, 1)
    extend(all[cheapestAt - 1]!, dropped!)
  }

  /**
   * How likely a mass change is to begin at a checkpoint, so that merging it into its predecessor would lose that
   * start. It is measured as a pause in milliseconds. Infinite if the merged one would span more than a quarter of the
   * window.
   */
  #costOfMerging(at: number): number {
    const before = this.checkpoints[at - 1]!
    const checkpoint = this.checkpoints[at]!
    if (checkpoint.lastMs - before.firstMs > massLimits.windowMs / 4) return Number.POSITIVE_INFINITY

    const addedFiles = Math.max(0, filesIn(checkpoint) - filesIn(before))
    const costOfAddedFilesMs = massLimits.checkpointMs * addedFiles
    return this.#pauseBefore(at) + costOfAddedFilesMs
  }
}

/** True if new losses continue those of the last checkpoint, and need none of their own. */
function belongsToCheckpoint(
  last: Checkpoint,
  { before, lost, nowMs }: { before: Stored; lost: readonly Dot[]; nowMs: number },
): boolean {
  const isSoon = nowMs - last.lastMs < massLimits.pauseMs && nowMs - last.firstMs < massLimits.checkpointMs
  const hasGrown = filesIn(before) > filesIn(last)
  if (!isSoon || hasGrown) return false

  // Start a new checkpoint if several of the lost files were written after the last one, as by a rename. That
  // checkpoint does not have them, so it could not count their loss.
  const writtenSince = lost.filter((dot) => !hasSeen(last.state.vector, dot))
  return writtenSince.length < massLimits.buildingFiles
}

function extend(checkpoint: Checkpoint, { lastMs, lost }: Pick<Checkpoint, 'lastMs' | 'lost'>): void {
  checkpoint.lastMs = lastMs
  checkpoint.lost = [...checkpoint.lost, ...lost].slice(0, massLimits.lossesMax)
}
