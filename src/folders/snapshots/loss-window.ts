// Tracks a folder's recent losses (deleted or rewritten files), each with a checkpoint: a state from before the loss.
// Decides which checkpoint a mass deletion or rewrite began with. Pure; times are monotonic.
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
   * The checkpoint at which a mass change began: the one that has lost the most files, if they are enough for a mass
   * change. If a few losses came long before the rest, they count as ordinary edits, and a later checkpoint is chosen.
   */
  get start(): Checkpoint | undefined {
    const lostCounts = this.#lostCounts
    const mostLost = Math.max(...lostCounts)

    return this.checkpoints.findLast((checkpoint, at) => {
      // A checkpoint after a long pause may have lost a few files less than the maximum: two, or a tenth.
      const toleratedCount = this.#followsLongPause(at) ? Math.max(2, mostLost / 10) : 0
      const lostCount = lostCounts[at]!
      return lostCount >= mostLost - toleratedCount && lostCount >= massThreshold(filesIn(checkpoint))
    })
  }

  /** True if the pause before a checkpoint is much longer than every pause after it. */
  #followsLongPause(at: number): boolean {
    let longestLaterMs = 0
    for (let later = at + 1; later < this.checkpoints.length; later++)
      longestLaterMs = Math.max(longestLaterMs, this.#pauseBefore(later))

    return this.#pauseBefore(at) > Math.max(massLimits.pauseMs, 4 * longestLaterMs)
  }

  /** True while several files are being lost, which may become a mass change. */
  isBuilding(nowMs: number): boolean {
    const isRecent = this.checkpoints.some(({ lastMs }) => nowMs - lastMs < massLimits.buildingMs)
    return isRecent && Math.max(...this.#lostCounts) >= massLimits.buildingFiles
  }

  /** How many of its files each checkpoint has lost. */
  get #lostCounts(): number[] {
    const all = this.checkpoints
    return all.map(({ state }, at) => {
      const countKnown = (lost: Dot[]): number => lost.filter((dot) => hasSeen(state.vector, dot)).length
      return all.slice(at).reduce((sum, { lost }) => sum + countKnown(lost), 0)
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

    // The first and the last checkpoint are not candidates, so `costs[0]` belongs to `all[1]`.
    const costs = all.slice(1, -1).map((_, at) => this.#costOfMerging(at + 1))
    const lowestCost = Math.min(...costs)
    if (!Number.isFinite(lowestCost)) {
      // No merge is allowed, so drop the oldest checkpoint.
      all.shift()
      return
    }

    const at = costs.indexOf(lowestCost) + 1
    const [dropped] = all.splice(at, 1)
    extend(all[at - 1]!, dropped!)
  }

  /** The cost of merging a checkpoint into its predecessor. The merged one may span at most a quarter of the window. */
  #costOfMerging(at: number): number {
    const before = this.checkpoints[at - 1]!
    const checkpoint = this.checkpoints[at]!
    if (checkpoint.lastMs - before.firstMs > massLimits.windowMs / 4) return Number.POSITIVE_INFINITY

    const addedFiles = Math.max(0, filesIn(checkpoint) - filesIn(before))
    return this.#pauseBefore(at) + massLimits.checkpointMs * addedFiles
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
