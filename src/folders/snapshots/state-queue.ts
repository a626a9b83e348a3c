// The states of a folder that mass-watch.ts has yet to compare. To stay short, the queue keeps only the latest state
// and the *peaks* in the number of files. If 100 files are added and then deleted, only the peak shows their loss.
import { includes } from '../map/join.ts'
import { massLimits } from './limits.ts'
import type { Stored } from './loss-window.ts'

export const filesIn = ({ state }: Stored): number => state.top?.files ?? 0

export class StateQueue {
  /** The last examined state, followed by the states that have yet to be examined. */
  #states: Stored[]

  constructor(current: Stored | undefined) {
    this.#states = current ? [current] : []
  }

  get first(): Stored | undefined {
    return this.#states[0]
  }

  /** Queues a new state. It replaces the one before it, unless that is a peak or the last examined state. */
  add(now: Stored): void {
    const states = this.#states

    const [before, last] = states.slice(-2)
    if (before && last) {
      const isPeak = filesIn(last) > filesIn(before) && filesIn(now) <= filesIn(last)
      const isFull = states.length > massLimits.checkpointsMax
      if (!isPeak || isFull) states.pop()
    }

    states.push(now)
  }

  prepend(earlier: readonly Stored[]): void {
    this.#states.unshift(...earlier)
  }

  /** Makes `start` the first state, and drops those that do not include all its writes. */
  restartAt(start: Stored): void {
    const later = this.#states.filter(({ state }) => includes(state, start.state))
    this.#states = [start, ...later]
  }

  /** Returns all states. The last one stays queued, so that the next change can be compared with it. */
  take(): Stored[] {
    const states = this.#states
    this.#states = states.slice(-1)
    return states
  }
}
