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

/** A reading is recent for this long, and a smaller step of cluster time is no jump. */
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

    const beforeMs = aheadMs > toleranceMs ? this.#medianAheadMs() : undefined
    this.#readings.set(from, { aheadMs, takenMs })
    if (beforeMs === undefined || this.#medianAheadMs() - beforeMs <= toleranceMs) return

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
    const all = [0, ...Array.from(this.#readings.values(), ({ aheadMs }) => aheadMs)].sort((a, b) => a - b)
    return all[Math.ceil(all.length / 2) - 1]!
  }

  #noticeJump(): void {
    if (this.#sleep.take()) this.#readings = new Lru(limits.membersMax)
  }
}
