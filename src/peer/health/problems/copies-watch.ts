// Checks the copies of all content in the background. A check queries every member, so checks are rare: shortly after
// an event such as a member's disconnection or a new problem, at growing intervals while some content has too few
// copies, and otherwise once an hour unless the cluster is idle.
import { withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import type { Config } from '../../home/config.ts'
import { problemLimits, soon } from './limits.ts'

interface CopiesWatchDeps {
  clock: Clock
  config: () => Config
  members: () => number
  /** The time until the next finding has lasted long enough to be a problem. One more check runs shortly before. */
  dueInMs: () => number
  /**
   * Runs one check. Returns true if all content has its copies, or if nothing can be learned until a member connects.
   */
  check: (signal: AbortSignal) => Promise<boolean>
}

/** Above this number of members the delay grows in proportion, because every member runs these checks. */
const householdMembers = 8

export class CopiesWatch extends WakeableWorker {
  readonly name = 'checking copies'
  readonly #deps: CopiesWatchDeps
  /** The monotonic time of the next check. */
  #dueMs = Number.POSITIVE_INFINITY
  /** How many checks have failed or found too few copies since the last `checkSoon`. The delay grows with it. */
  #unsettledCheckCount = 0
  /** True if `checkSoon` was called after the last check began. */
  #hasNewEvent = false
  /** True if the last check found nothing to do, and there has been no event since it began. */
  #mayPauseWhileIdle = false

  constructor(deps: CopiesWatchDeps) {
    super()
    this.#deps = deps
  }

  status(): string {
    return 'looks for content that has too few copies'
  }

  checkSoon(): void {
    this.#unsettledCheckCount = 0
    this.#hasNewEvent = true
    this.#mayPauseWhileIdle = false
    this.#dueMs = Math.min(this.#dueMs, this.#deps.clock.monotonicMs() + this.#firstDelayMs)
    this.wake()
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, check } = this.#deps

    if (clock.monotonicMs() >= this.#dueMs) {
      this.#dueMs = Number.POSITIVE_INFINITY
      this.#hasNewEvent = false

      // A check can fail when members connect or disconnect during it. It is then simply repeated.
      const isCalm = await withDeadline(clock, problemLimits.lookMs, this.name, check, { signal }).catch(() => false)
      this.#mayPauseWhileIdle = isCalm && !this.#hasNewEvent
      if (!isCalm) this.#unsettledCheckCount++

      // An event during the check may have set an earlier time already.
      const delayMs = this.#delayAfterCheckMs(isCalm)
      this.#dueMs = Math.min(this.#dueMs, clock.monotonicMs() + delayMs)
    }

    const waitMs = Math.min(this.#dueMs - clock.monotonicMs(), problemLimits.copiesMostMs)
    return this.#mayPauseWhileIdle ? whileActive(waitMs) : { next: 'later', delayMs: waitMs }
  }

  /** The usual delay, shortened if necessary so that a check runs just before a finding becomes a problem. */
  #delayAfterCheckMs(isCalm: boolean): number {
    const { copiesMostMs: mostMs } = problemLimits
    const firstMs = this.#firstDelayMs

    const usualMs = isCalm ? mostMs : backOffMs(this.#unsettledCheckCount, { firstMs, mostMs })
    const beforeProblemMs = Math.max(firstMs, this.#deps.dueInMs() - firstMs)
    return Math.min(usualMs, beforeProblemMs)
  }

  /** The delay between an event and its check. In a small cluster it is at most the setting `alerts.after`. */
  get #firstDelayMs(): number {
    const { config, members } = this.#deps
    const smallClusterMs = soon(problemLimits.copiesFirstMs, config())
    return smallClusterMs * Math.max(1, members() / householdMembers)
  }
}
