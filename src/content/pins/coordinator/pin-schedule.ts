// Chooses the pins on which the coordinator decides in each step. A pin becomes *due* in three ways: the coordinator
// marks it after an event, it is *unsettled* (has work left) and is polled, or a periodic sweep takes all pins. Pins
// that do not fit into one step are postponed. Times are monotonic.
import { times } from '../../../core/times.ts'
import { pinTimes } from '../limits.ts'
import { isGroupKey } from '../pin.ts'
import { isSmall } from '../small-pins.ts'
import type { TrackedPin } from './tracked-pin.ts'

/**
 * The most ungrouped pins that one step takes from those newly due; it takes as many again from `#postponed`. A step
 * over 100,000 pins would block this peer until others declared it dead, and its return would make all pins due again.
 */
const pinsPerStep = 1_000

interface PinScheduleDeps {
  /** The pins and groups in memory, by key. */
  pins: ReadonlyMap<string, TrackedPin>
  /** True while this peer is idle. Sweeps after the first wait until it is active again. */
  isPeerIdle: () => boolean
}

export class PinSchedule {
  /** The keys of the pins with work left. */
  readonly unsettled = new Set<string>()
  readonly #deps: PinScheduleDeps
  /** The keys of the pins to decide on in the next step. */
  #due = new Set<string>()
  /** Keys that were due when a step was full. */
  readonly #postponed = new Set<string>()
  #pollEveryMs: number = pinTimes.unsettledMs
  /** When the unsettled pins were last polled. */
  #polledAtMs = Number.NEGATIVE_INFINITY
  /** When a poll last included the small pins. */
  #smallPolledAtMs = Number.NEGATIVE_INFINITY
  #sweptAtMs: number | undefined

  constructor(deps: PinScheduleDeps) {
    this.#deps = deps
  }

  get hasDue(): boolean {
    return this.#due.size > 0
  }

  get hasPostponed(): boolean {
    return this.#postponed.size > 0
  }

  /** A measure of the work that is waiting. */
  get backlog(): number {
    return this.unsettled.size + this.#postponed.size + this.#due.size
  }

  /** The interval at which unsettled pins are polled. It doubles with each poll, until `resetPolling` is called. */
  get pollEveryMs(): number {
    return this.#pollEveryMs
  }

  isDueOrPostponed(key: string): boolean {
    return this.#due.has(key) || this.#postponed.has(key)
  }

  markDue(key: string): void {
    this.#due.add(key)
  }

  /** Like `markDue`, and also resets the polling. */
  markChanged(key: string): void {
    this.markDue(key)
    this.resetPolling()
  }

  resetPolling(): void {
    this.#pollEveryMs = pinTimes.unsettledMs
  }

  forget(key: string): void {
    this.unsettled.delete(key)
    this.#due.delete(key)
  }

  /** The keys for this step: those marked as due, and those that a sweep or a poll adds. */
  takeDue(nowMs: number): Set<string> {
    const due = this.#due
    this.#due = new Set()

    if (this.#isSweepDue(nowMs)) {
      this.#sweptAtMs = nowMs
      for (const key of this.#deps.pins.keys()) due.add(key)
    }

    if (nowMs - this.#polledAtMs >= this.#pollEveryMs) {
      this.#polledAtMs = nowMs
      this.#pollEveryMs = Math.min(2 * this.#pollEveryMs, pinTimes.unsettledMostMs)
      for (const key of this.#unsettledToPoll(nowMs)) due.add(key)
    }

    return this.#limitToOneStep(due)
  }

  #isSweepDue(nowMs: number): boolean {
    if (this.#sweptAtMs === undefined) return true
    return nowMs - this.#sweptAtMs >= times.pinsConfirmedMs && !this.#deps.isPeerIdle()
  }

  /**
   * The unsettled pins to check now. With N unsettled pins, the small ones are included at most every N milliseconds,
   * so that a large backlog takes a bounded share of the time.
   */
  #unsettledToPoll(nowMs: number): Iterable<string> {
    const includesSmall = nowMs - this.#smallPolledAtMs >= this.unsettled.size
    if (!includesSmall) return this.unsettled.values().filter((key) => this.#isLarge(key))

    this.#smallPolledAtMs = nowMs
    return this.unsettled
  }

  /**
   * Limits a step to `pinsPerStep` newly due pins, plus as many that were postponed. Groups are never postponed, and
   * small pins are postponed first.
   */
  #limitToOneStep(due: Set<string>): Set<string> {
    if (due.size > pinsPerStep) {
      const ungrouped = [...due].filter((key) => !isGroupKey(key))
      const large = ungrouped.filter((key) => this.#isLarge(key))
      const small = ungrouped.filter((key) => !this.#isLarge(key))
      const surplus = [...large, ...small].slice(pinsPerStep)
      for (const key of surplus) {
        due.delete(key)
        this.#postponed.add(key)
      }
    }

    for (const key of this.#postponed.values().take(pinsPerStep)) due.add(key)
    for (const key of due) this.#postponed.delete(key)
    return due
  }

  /** True for a pin in memory that is not small. */
  #isLarge(key: string): boolean {
    const tracked = this.#deps.pins.get(key)
    return tracked !== undefined && !isSmall(tracked.pin)
  }
}
