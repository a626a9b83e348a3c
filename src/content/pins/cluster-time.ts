// Cluster time: the median of the members' clocks, whose readings arrive with their answers. Pins expire by wall time,
// and one clock that is a day ahead must not expire them a day early. With an even number of clocks, the earlier of the
// two middle readings is used. When the local clock jumps, because it was set or the machine slept, all earlier
// readings are discarded. When a reading would make cluster time jump ahead, only recent ones may support it: a clock
// that was wrong may have been corrected since it was read.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { SleepWatch } from '../../base/sleep.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'

/** A reading counts as recent for this long. Cluster time *jumps* if one reading advances it by more than this. */
const toleranceMs = 60_000

interface Reading {
  /** How far the member's clock is ahead of the local one. */
  aheadMs: number
  /** Monotonic. */
  takenMs: number
}

export class ClusterTime {
  readonly #clock: Clock
  #readings = new Lru<PeerId, Reading>(limits.membersMax)
  readonly #sleep: SleepWatch

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sleep = new SleepWatch(clock, times.sleptMs)
  }

  noteReading(from: PeerId, nowMs: number): void {
    this.#noticeJump()
    const takenMs = this.#clock.monotonicMs()
    const aheadMs = nowMs - this.#clock.nowMs()

    // Only a clock that is far ahead can cause a jump, so the medians are not computed for other readings.
    const beforeMs = aheadMs > toleranceMs ? this.#medianAheadMs() : undefined
    this.#readings.set(from, { aheadMs, takenMs })
    if (beforeMs === undefined || this.#medianAheadMs() - beforeMs <= toleranceMs) return

    // Cluster time would jump ahead. Discard the old readings that support the jump.
    for (const [peer, reading] of this.#readings) {
      const supportsJump = reading.aheadMs > beforeMs + toleranceMs
      const isOld = takenMs - reading.takenMs > toleranceMs
      if (supportsJump && isOld) this.#readings.delete(peer)
    }
  }

  /** True if another member's clock has been read since the local clock last jumped. */
  get hasReading(): boolean {
    this.#noticeJump()
    return this.#readings.size > 0
  }

  nowMs(): number {
    return this.atMs(this.#clock.nowMs())
  }

  /** Converts a local wall time to cluster time. */
  atMs(wallMs: number): number {
    this.#noticeJump()
    return wallMs + this.#medianAheadMs()
  }

  #medianAheadMs(): number {
    // The local clock takes part as the 0.
    const offsetsMs = [0, ...Array.from(this.#readings.values(), ({ aheadMs }) => aheadMs)].sort((a, b) => a - b)
    const lowerMiddle = Math.ceil(offsetsMs.length / 2) - 1
    return offsetsMs[lowerMiddle]!
  }

  #noticeJump(): void {
    if (this.#sleep.take()) this.#readings = new Lru(limits.membersMax)
  }
}
