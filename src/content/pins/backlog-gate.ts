// Paces a pass over dormant pins or copies by the work that its earlier slices have caused, so that few are in memory at
// a time. Work that is stuck only slows the pass, since the remaining pins may need repair too.
import type { Clock } from '../../base/clock.ts'
import { pinLimits, pinTimes } from './limits.ts'

export class BacklogGate {
  readonly #clock: Clock
  #last = { backlog: 0, movedAtMs: 0 }

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** True if the next slice may begin, while `backlog` pins or copies are being worked on. */
  admits(backlog: number): boolean {
    const nowMs = this.#clock.monotonicMs()
    const isAdmitted = backlog < pinLimits.workingMax || nowMs - this.#last.movedAtMs >= pinTimes.slicesStuckMs

    const hasMoved = isAdmitted || backlog < this.#last.backlog
    this.#last = { backlog, movedAtMs: hasMoved ? nowMs : this.#last.movedAtMs }
    return isAdmitted
  }
}
