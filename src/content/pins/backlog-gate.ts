// Paces a pass over the dormant pins or copies, which are those that are not kept in memory. The pass loads them in
// slices, and the next slice waits until the *backlog* (the loaded ones that still need work) is small. If the backlog
// stops shrinking, a slice is admitted after a while anyway, because the remaining pins may need repair too.
import type { Clock } from '../../base/clock.ts'
import { pinLimits, pinTimes } from './limits.ts'

export class BacklogGate {
  readonly #clock: Clock
  /** The backlog at the last call, and when it last shrank or a slice was admitted. */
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
