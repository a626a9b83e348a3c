// Tracks whether one part of a peer has had an event recently. Polls that are only a precaution pause while their part
// is idle, and resume with the next event. Activities form a tree: an event also keeps the dependents of a part active,
// but never its parent.
import type { Clock } from './clock.ts'

export class Activity implements Disposable {
  /** How long the workers of this part pause after each step, to leave the processor to others. Not inherited. */
  restMs = (): number => 0
  readonly #clock: Clock
  readonly #quietMs: number
  readonly #dependents = new Set<Activity>()
  readonly #resumeListeners = new Set<() => void>()
  readonly #pulseListeners = new Set<() => void>()
  #parent: Activity | undefined
  #idleFromMs: number
  #eventCount = 0

  /** A new activity is active, and becomes idle after `quietMs` without an event. */
  constructor(clock: Clock, quietMs: number) {
    this.#clock = clock
    this.#quietMs = quietMs
    this.#idleFromMs = clock.monotonicMs() + quietMs
  }

  get isIdle(): boolean {
    return this.#clock.monotonicMs() >= this.#idleFromMs
  }

  /** The number of events that the parent has recorded; 0 without a parent. */
  get parentEvents(): number {
    return this.#parent ? this.#parent.#eventCount : 0
  }

  /** Records an event, which keeps this part and its dependents active for `activeMs`. */
  note(activeMs: number = this.#quietMs): void {
    const nowMs = this.#clock.monotonicMs()
    const wasIdle = nowMs >= this.#idleFromMs
    this.#eventCount++
    this.#idleFromMs = Math.max(this.#idleFromMs, nowMs + activeMs)

    for (const dependent of this.#dependents) dependent.note(activeMs)
    if (wasIdle) {
      for (const listener of [...this.#resumeListeners]) listener()
    }
  }

  /** Calls the listener whenever this part goes from idle to active. The returned function unsubscribes. */
  onResume(listener: () => void): () => void {
    this.#resumeListeners.add(listener)
    return () => this.#resumeListeners.delete(listener)
  }

  /**
   * Calls the `onPulse` listeners of this part and its dependents, so that periodic checks that use neither disk nor
   * network can share one timer. A pulse does not end the idle state.
   */
  pulse(): void {
    for (const dependent of this.#dependents) dependent.pulse()
    for (const listener of this.#pulseListeners) listener()
  }

  /** Calls the listener on every pulse. The returned function unsubscribes. */
  onPulse(listener: () => void): () => void {
    this.#pulseListeners.add(listener)
    return () => this.#pulseListeners.delete(listener)
  }

  dependent(): Activity {
    const dependent = new Activity(this.#clock, this.#quietMs)
    dependent.#parent = this
    this.#dependents.add(dependent)
    return dependent
  }

  [Symbol.dispose](): void {
    if (this.#parent) this.#parent.#dependents.delete(this)
  }
}
