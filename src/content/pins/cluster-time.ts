// Cluster time: the median of the members' clocks, whose readings arrive with their answers. Pins expire by wall time,
// and one clock that is a day ahead must not expire them a day early. With an even number of clocks, the earlier of the
// two middle readings is used. When the local clock jumps, because it was set or the machine slept, all earlier
// readings are discarded.
import type { Clock } from '../../base/clock.ts'
import { Lru } from '../../base/lru.ts'
import { SleepWatch } from '../../base/sleep.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import { times } from '../../core/times.ts'

export class ClusterTime {
  readonly #clock: Clock
  /** How far each member's clock is ahead of the local one, in milliseconds. */
  #ahead = new Lru<PeerId, number>(limits.membersMax)
  readonly #sleep: SleepWatch

  constructor(clock: Clock) {
    this.#clock = clock
    this.#sleep = new SleepWatch(clock, times.sleptMs)
  }

  noteReading(from: PeerId, nowMs: number): void {
    this.#noticeJump()
    this.#ahead.set(from, nowMs - this.#clock.nowMs())
  }

  /** True if another member's clock has been read since the local clock last jumped. */
  get hasReading(): boolean {
    this.#noticeJump()
    return this.#ahead.size > 0
  }

  nowMs(): number {
    return this.atMs(this.#clock.nowMs())
  }

  /** Converts a local wall time to cluster time. */
  atMs(wallMs: number): number {
    this.#noticeJump()
    const all = [0, ...this.#ahead.values()].sort((a, b) => a - b)
    return wallMs + all[Math.ceil(all.length / 2) - 1]!
  }

  #noticeJump(): void {
    if (this.#sleep.take()) this.#ahead = new Lru(limits.membersMax)
  }
}
