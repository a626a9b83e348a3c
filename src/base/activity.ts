// Whether anything has happened lately in one part of a peer. Polls that are only a precaution pause while their part is idle, and
// continue with the next event. An event also counts for the parts that depend on this one, and never the other way round.
import type { Clock } from './clock.ts'

export class Activity implements Disposable {
  readonly #clock: Clock
  readonly #quietMs: number
  readonly #dependents = new Set<Activity>()
  readonly #listeners = new Set<() => void>()
  readonly #pulseListeners = new Set<() => void>()
  #parent: Activity | undefined
  #idleFromMs: number
  #events = 0

  /** It begins active, and is idle after `quietMs` without an event. */
  constructor(clock: Clock, quietMs: number) {
    this.#clock = clock
    this.#quietMs = quietMs
    this.#idleFromMs = clock.monotonicMs() + quietMs
  }

  get isIdle(): boolean {
    return this.#clock.monotonicMs() >= this.#idleFromMs
  }

  /** Counts the events of the part that this one depends on. */
  get parentEvents(): number {
    return this.#parent ? this.#parent.#events : 0
  }

  /** Something has happened. */
  note(activeMs: number = this.#quietMs): void {
    const nowMs = this.#clock.monotonicMs()
    this.#events++
    const wasIdle = nowMs >= this.#idleFromMs
    this.#idleFromMs = Math.max(this.#idleFromMs, nowMs + activeMs)
    for (const dependent of this.#dependents) dependent.note(activeMs)
    if (wasIdle) for (const listener of [...this.#listeners]) listener()
  }

  /** Calls back whenever an idle time ends. The returned function stops that. */
  onResume(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Starts the checks that touch neither disk nor network, also in dependent parts. They share one timer, and idleness goes on. */
  pulse(): void {
    for (const dependent of this.#dependents) dependent.pulse()
    for (const listener of this.#pulseListeners) listener()
  }

  /** The returned function stops the calls. */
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
