// Limits the blocks that many walks hold in advance, such as those of all requests to a gateway. The block that a walk
// needs now is not counted, so an exhausted budget slows walks down and never stops one.
import type { Clock } from '../../../base/clock.ts'
import type { BlockReader, ReadAheadBudget, ReadAheadShare } from '../../../core/ports.ts'

/** A walk whose consumer takes longer than this for one block gains nothing from reading ahead. */
const idleMs = 1_000

interface Holder {
  blocks: number
  /** When its consumer last asked for more, on the monotonic clock. */
  stepMs: number
  drop(): void
}

/** A reader whose walks keep within the budget. */
export function budgeted(reader: BlockReader, readAhead: ReadAheadBudget | undefined): BlockReader {
  return { get: (cid, options) => reader.get(cid, options), readAhead }
}

export class SharedReadAhead implements ReadAheadBudget {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #blocksMax: number
  /** The walks that have blocks. */
  readonly #holders = new Set<Holder>()
  #blocks = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>, blocksMax: number) {
    this.#clock = clock
    this.#blocksMax = blocksMax
  }

  get blocks(): number {
    return this.#blocks
  }

  join(drop: () => void): ReadAheadShare {
    const holder = { blocks: 0, stepMs: this.#clock.monotonicMs(), drop }
    let isFast = true

    return {
      noteStep: () => {
        const nowMs = this.#clock.monotonicMs()
        isFast = nowMs - holder.stepMs < idleMs
        holder.stepMs = nowMs
      },
      take: () => {
        // Slow walks must not reclaim, or they would keep discarding each other's blocks.
        if (this.#blocks >= this.#blocksMax && isFast) this.#reclaim(holder.stepMs)
        if (this.#blocks >= this.#blocksMax) return false

        this.#add(holder, 1)
        return true
      },
      giveBack: (blocks) => this.#add(holder, -blocks),
    }
  }

  #add(holder: Holder, blocks: number): void {
    holder.blocks += blocks
    this.#blocks += blocks

    if (holder.blocks > 0) this.#holders.add(holder)
    else this.#holders.delete(holder)
  }

  #reclaim(nowMs: number): void {
    const idle = this.#holders.values().find(({ stepMs }) => nowMs - stepMs >= idleMs)
    idle?.drop()
  }
}
