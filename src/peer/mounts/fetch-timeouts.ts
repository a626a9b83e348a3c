// Fails the block fetches of a mount (block-source.ts) that receive no data. Time is counted in *ticks* of a timer. A
// fetch without data counts as stalled after `stalledTicks`, and fails after `failedTicks`. A *patient* fetch fails
// only after `patientTicks`, because a machine that stores the blocks (a *holder*) was connected and may only have
// paused.

import type { Clock } from '../../base/clock.ts'
import { ExchangeError } from '../../network/exchange/errors.ts'
import { readLimits } from '../fuse/read-limits.ts'

/** A fetch of one block that is in progress. */
export interface Wait {
  /** Ticks since the session of this fetch last received data. */
  quietTicks: number
  /** Selects the longer timeout. */
  isPatient: boolean
  controller: AbortController
}

export interface WaitingConditions {
  /** A machine that may have the blocks is connected. */
  hasHolder(): boolean
  /** This machine has a network. */
  isOnline(): boolean
  /** Calls back before the system sleeps, until the returned function is called. */
  beforeSleep(onSleep: () => void): () => void
}

export class FetchTimeouts {
  readonly #clock: Clock
  readonly #patience: WaitingConditions | undefined
  /** The fetches in progress, of all requests and in all sessions. */
  readonly #allWaits = new Set<Wait>()
  #ticksWithoutAnyData = 0
  #cancelSleepListener: (() => void) | undefined
  /** Until then new fetches fail at once, because the machine is about to sleep. */
  #sleepsUntilMs = 0

  constructor(clock: Clock, patience: WaitingConditions | undefined) {
    this.#clock = clock
    this.#patience = patience
  }

  get hasFetches(): boolean {
    return this.#allWaits.size > 0
  }

  isStalled(request: { waits: ReadonlySet<Wait> } | undefined): boolean {
    if (!request) return this.#ticksWithoutAnyData >= readLimits.stalledTicks

    const isWaitStalled = ({ quietTicks }: Wait): boolean =>
      Math.max(quietTicks, this.#ticksWithoutAnyData) >= readLimits.stalledTicks
    return request.waits.values().some(isWaitStalled)
  }

  /** Starts timing a fetch. `controller` is aborted if it times out. */
  begin(controller: AbortController): Wait {
    const wait = { quietTicks: 0, isPatient: this.#deservesPatience(), controller }
    const isAboutToSleep = this.#clock.monotonicMs() < this.#sleepsUntilMs
    if (isAboutToSleep) controller.abort(noAnswerError())

    this.#allWaits.add(wait)
    return wait
  }

  end(wait: Wait): void {
    this.#allWaits.delete(wait)
    if (this.#allWaits.size === 0) this.#ticksWithoutAnyData = 0
  }

  /** Call when the session of these fetches has received data. */
  noteData(waits: Iterable<Wait>): void {
    this.#ticksWithoutAnyData = 0
    for (const wait of waits) wait.quietTicks = 0
  }

  tick(): void {
    this.#ticksWithoutAnyData++
    for (const wait of this.#allWaits) wait.quietTicks++
    this.#abortOverdueFetches()
  }

  stopWatchingForSleep(): void {
    this.#cancelSleepListener?.()
    this.#cancelSleepListener = undefined
  }

  /** A new fetch is patient if a holder is connected, or if another fetch is already waiting patiently for one. */
  #deservesPatience(): boolean {
    const isOtherWaiting = this.#allWaits.values().some((other) => other.isPatient && other.quietTicks > 0)
    return isOtherWaiting || this.#patience?.hasHolder() === true
  }

  /** Spares the patient fetches until their longer timeout, as long as this machine has a network. */
  #abortOverdueFetches(): void {
    const overdueWaits = [...this.#allWaits].filter(({ quietTicks }) => quietTicks >= readLimits.failedTicks)
    if (overdueWaits.length === 0) return

    const mayWait = this.#patience?.isOnline()
    for (const { isPatient, quietTicks, controller } of overdueWaits) {
      const keepsWaiting = mayWait && isPatient && quietTicks < readLimits.patientTicks
      if (!keepsWaiting) controller.abort(noAnswerError())
    }

    // A read that hangs would keep the machine from sleeping, so the patient fetches must fail before it does.
    if (mayWait && overdueWaits.some(({ isPatient }) => isPatient))
      this.#cancelSleepListener ??= this.#patience!.beforeSleep(() => this.#failBeforeSleep())
  }

  #failBeforeSleep(): void {
    this.#sleepsUntilMs = this.#clock.monotonicMs() + readLimits.suspendMs
    for (const { controller } of this.#allWaits) controller.abort(noAnswerError())
  }
}

const noAnswerError = (): Error =>
  new ExchangeError('NO_PROVIDERS', 'no machine that has its content answers', { retryable: true })
