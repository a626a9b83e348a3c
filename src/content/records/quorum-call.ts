// Runs one quorum call: asks the members of a plan, collects their answers, and returns as soon as quorum.ts decides
// the outcome or the time is up. Outstanding requests continue in the background, because a write should reach all
// owners; `drained` waits for them. All calls check their timeouts on one shared timer.
import { abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { PeerId } from '../../core/peer.ts'
import { RecordsError } from './errors.ts'
import { recordTimes } from './limits.ts'
import type { Answer } from './messages.ts'
import { decide, isEnough, type Plan } from './quorum.ts'

/** A shared periodic timer that runs only while it has callbacks. */
export class Ticker {
  readonly #clock: Clock
  readonly #waiting = new Set<() => void>()
  #cancel: (() => void) | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Calls `tick` every `recordTimes.tickMs`; the returned function stops that. */
  add(tick: () => void): () => void {
    this.#waiting.add(tick)
    this.#cancel ??= this.#clock.timer(recordTimes.tickMs, () => this.#tick())
    return () => this.#waiting.delete(tick)
  }

  #tick(): void {
    this.#cancel = this.#waiting.size === 0 ? undefined : this.#clock.timer(recordTimes.tickMs, () => this.#tick())
    for (const tick of [...this.#waiting]) tick()
  }
}

export interface QuorumCallDeps {
  clock: Clock
  ticker: Ticker
  ask: (peer: PeerId) => Promise<Answer>
}

export interface QuorumCallOptions {
  plan: Plan
  /** Answers that were obtained before the call. */
  known?: ReadonlyMap<PeerId, Answer>
  /** Time after which the call ends if at least one member has answered. */
  settleForMs: number
  /** Time after which the call ends in any case. */
  limitMs: number
  signal?: AbortSignal | undefined
}

export class QuorumCall {
  readonly answers: Map<PeerId, Answer>
  readonly #deps: QuorumCallDeps
  readonly #options: QuorumCallOptions
  readonly #asked: Set<PeerId>
  readonly #failed = new Set<PeerId>()
  readonly #begunMs: number
  readonly #outcome = Promise.withResolvers<boolean>()
  readonly #drained = Promise.withResolvers<void>()
  #hasEnded = false
  #inFlight = 0
  /** Called whenever a request has been answered or has failed. `until` adds them. */
  readonly #onSettled = new Set<() => void>()

  constructor(deps: QuorumCallDeps, options: QuorumCallOptions) {
    this.#deps = deps
    this.#options = options
    this.answers = new Map(options.known)
    this.#asked = new Set(this.answers.keys())
    this.#begunMs = deps.clock.monotonicMs()
  }

  /** Returns true if the plan's quorums were met. Throws RING_CHANGED if a request does, and the signal's reason. */
  async run(): Promise<boolean> {
    const stop = this.#deps.ticker.add(() => this.#tick())
    try {
      this.#step()
      return await abortable(this.#outcome.promise, this.#options.signal)
    } finally {
      this.#hasEnded = true
      stop()
    }
  }

  /** Resolves when every request has been answered or has failed. */
  async drained(): Promise<void> {
    if (this.#inFlight > 0) await this.#drained.promise
  }

  /** Waits until the answers satisfy `isMet`, no request is outstanding, or `mostMs` has passed. */
  async until(isMet: (answers: ReadonlyMap<PeerId, Answer>) => boolean, mostMs: number): Promise<void> {
    const isOver = (): boolean => isMet(this.answers) || this.#inFlight === 0
    if (isOver()) return

    const { promise, resolve } = Promise.withResolvers<void>()
    const check = (): void => {
      if (isOver()) resolve()
    }
    this.#onSettled.add(check)
    const cancel = this.#deps.clock.timer(mostMs, resolve)

    await promise
    cancel()
    this.#onSettled.delete(check)
  }

  get #elapsedMs(): number {
    return this.#deps.clock.monotonicMs() - this.#begunMs
  }

  // Until `hedgeMs` has passed and further members may be asked, only answers and failures advance the call.
  #tick(): void {
    if (this.#elapsedMs >= recordTimes.hedgeMs) this.#step()
  }

  #step(): void {
    if (this.#hasEnded) return

    const { plan, settleForMs, limitMs } = this.#options
    const elapsedMs = this.#elapsedMs
    const isLate = elapsedMs >= recordTimes.hedgeMs
    const { answers: answered } = this
    const { state, ask } = decide(plan, { asked: this.#asked, answered, failed: this.#failed, isLate })
    for (const peer of ask) void this.#ask(peer)

    const isOutOfTime = elapsedMs >= limitMs || (elapsedMs >= settleForMs && answered.size > 0)
    if (state === 'done') this.#finish(true)
    else if (state === 'exhausted' || isOutOfTime) this.#finish(false)
  }

  #finish(isDone: boolean): void {
    this.#hasEnded = true
    this.#outcome.resolve(isDone)
  }

  async #ask(peer: PeerId): Promise<void> {
    this.#asked.add(peer)
    this.#inFlight++

    let hasAnswered = false
    try {
      this.answers.set(peer, await this.#deps.ask(peer))
      hasAnswered = true
    } catch (error) {
      this.#failed.add(peer)
      const hasRingChanged = error instanceof RecordsError && error.code === 'RING_CHANGED'
      if (hasRingChanged && !this.#hasEnded) this.#outcome.reject(error)
    }
    this.#inFlight--

    // While other requests are outstanding, a successful answer never requires a new one, so only check the quorum.
    if (!hasAnswered || this.#inFlight === 0) this.#step()
    else if (!this.#hasEnded && isEnough(this.#options.plan, this.answers)) this.#finish(true)

    if (this.#inFlight === 0) this.#drained.resolve()
    for (const check of this.#onSettled) check()
  }
}
