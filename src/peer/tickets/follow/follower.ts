// The background work for one directory that follows another person's link. It asks that owner for the current
// version, more rarely while nothing changes.

import type { Got } from '../../../api/content.ts'
import type { FollowInfo } from '../../../api/tickets.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { loggedUnlessAborted } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import type { StepResult, Worker } from '../../../base/worker.ts'
import { timeOf } from '../../../core/units.ts'
import { guestTimes } from '../limits.ts'
import type { Followed } from './followed.ts'

export interface FollowerDeps {
  clock: Clock
  log: Log
  /** A time that certainly lies at least `periodMs` in the past, whatever the wall clock says. */
  expiredBeforeMs: (periodMs: number) => number
}

export class LinkFollower implements Worker {
  readonly name = 'following a link'
  /** The result of the last check. */
  standing: Pick<FollowInfo, 'state' | 'checked' | 'why'> = { state: 'unchecked' }
  readonly #deps: FollowerDeps
  readonly #followed: Followed
  readonly #path: string
  /** The checks since the last update, which set the delay before the next. */
  #quietChecks = 0
  #tidiedAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: FollowerDeps, followed: Followed, path: string) {
    this.#deps = deps
    this.#followed = followed
    this.#path = path
  }

  status(): string {
    return `${this.#path}: ${this.standing.state}`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const onProgress = (): void => {
      this.standing = { state: 'updating' }
    }

    try {
      this.#noteChecked(await this.#followed.update({ signal, onProgress }))
      await this.#tidy(signal).catch(
        loggedUnlessAborted(this.#deps.log, 'empty the trash of a followed directory', signal),
      )
    } catch (error) {
      signal.throwIfAborted()
      if (codeOf(error) === 'REF_NOT_FOUND') return { next: 'never' }
      this.#noteFailure(error)
    }

    this.#quietChecks++
    return { next: 'later', delayMs: backOffMs(this.#quietChecks, guestTimes.poll) }
  }

  #noteChecked(got: Got | undefined): void {
    const { clock, log } = this.#deps
    this.standing = { state: 'current', checked: timeOf(clock.nowMs()) }
    if (!got) return

    this.#quietChecks = 0
    log.info(`${this.#path} was updated from its link`)
    for (const path of got.setAside ?? [])
      log.warn(`the owner's version needed the place of yours, which is now ${JSON.stringify(path)}`)
  }

  #noteFailure(error: unknown): void {
    const state = ['LINK_ENDED', 'LINK_PASSWORD'].includes(codeOf(error) ?? '') ? 'ended' : 'waiting'
    const why = sentenceOf(error)
    if (state !== this.standing.state) this.#deps.log.warn(`${this.#path} is not updated: ${why}`)

    this.standing = { state, why }
  }

  /** It runs only after a successful check, so that an ended link deletes nothing. */
  async #tidy(signal: AbortSignal): Promise<void> {
    const { clock, expiredBeforeMs } = this.#deps
    if (clock.monotonicMs() - this.#tidiedAtMs < guestTimes.tidyEveryMs) return

    this.#tidiedAtMs = clock.monotonicMs()
    await this.#followed.tidy(expiredBeforeMs(guestTimes.keepMs), { signal })
  }
}
