// The background work for one directory that follows another person's link. It asks that owner for the current
// version, more rarely while nothing changes.

import * as commands from '../../../../advice/commands.ts'
import type { Got } from '../../../../api/content.ts'
import type { FollowInfo } from '../../../../api/tickets.ts'
import { backOffMs } from '../../../../base/backoff.ts'
import type { Clock } from '../../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../../base/errors.ts'
import { type CountingLog, loggedUnlessAborted } from '../../../../base/failures.ts'
import type { Setback } from '../../../../base/setbacks.ts'
import { runningStep, type StepProgress, stallTexts } from '../../../../base/step-progress.ts'
import type { StepResult, Worker } from '../../../../base/worker.ts'
import { IncompleteError } from '../../../../content/files/write/missing.ts'
import { timeOf } from '../../../../core/units.ts'
import { guestTimes } from '../limits.ts'
import type { Followed } from './followed.ts'
import { reportOf } from './local-edits.ts'

export interface FollowerDeps {
  clock: Clock
  log: CountingLog
  /** A time that certainly lies at least `periodMs` in the past, whatever the wall clock says. */
  expiredBeforeMs: (periodMs: number) => number
}

type Standing = Pick<FollowInfo, 'state' | 'checked' | 'why' | 'edited'>

export class LinkFollower implements Worker {
  readonly name = 'following a link'
  /** The result of the last check. */
  #standing: Standing = { state: 'unchecked' }
  /** Set during a check. */
  #progress: StepProgress | undefined
  readonly #deps: FollowerDeps
  readonly #followed: Followed
  readonly #path: string
  /** The checks since the last update, which set the delay before the next. */
  #quietChecks = 0
  /** Why the last check failed. Unlike `standing`, it stays while the next attempt runs. */
  #setback: Setback | undefined
  #tidiedAtMs = Number.NEGATIVE_INFINITY
  #repairedAtMs: number

  constructor(deps: FollowerDeps, followed: Followed, path: string) {
    this.#deps = deps
    this.#followed = followed
    this.#path = path
    this.#repairedAtMs = deps.clock.monotonicMs()
  }

  get standing(): Standing {
    const stall = this.#progress?.stall
    if (!stall) return this.#standing

    return { ...this.#standing, state: 'waiting', why: `the update ${stallTexts[stall]}` }
  }

  status(): string {
    return `${this.#path}: ${this.standing.state}`
  }

  setbacks(): Setback[] {
    return this.#setback ? [this.#setback] : []
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const onProgress = (): void => {
      this.#standing = { state: 'updating' }
    }

    // Some disks do not update the times of directories, so everything is compared from time to time.
    const nowMs = this.#deps.clock.monotonicMs()
    const repairs = nowMs - this.#repairedAtMs >= guestTimes.tidyEveryMs

    this.#progress = runningStep()
    try {
      this.noteChecked(await this.#followed.update({ signal, onProgress, repairs }))
      if (repairs) this.#repairedAtMs = nowMs
      await this.#tidy(signal).catch(
        loggedUnlessAborted(this.#deps.log, 'empty the trash of a followed directory', signal),
      )
    } catch (error) {
      signal.throwIfAborted()
      if (codeOf(error) === 'REF_NOT_FOUND') return { next: 'never' }
      this.#noteFailure(error)
    } finally {
      this.#progress = undefined
    }

    this.#quietChecks++
    return { next: 'later', delayMs: backOffMs(this.#quietChecks, guestTimes.poll) }
  }

  /** Takes the result of an update that has not failed. */
  noteChecked(got: Got | undefined): void {
    const { clock, log } = this.#deps
    const { missing, edits, isSnapshot } = this.#followed
    const checked = timeOf(clock.nowMs())

    const edited = reportOf(edits, this.#path)
    if (missing.listed.length === 0) {
      this.#standing = { state: isSnapshot ? 'snapshot' : 'current', checked, ...edited?.standing }
      this.#setback = edited?.setback
    } else {
      const why = sentenceOf(new IncompleteError(missing))
      const setback = this.#incompleteSetback(why)
      if (setback.what !== this.#setback?.what) log.warn(setback.what)

      this.#standing = { ...edited?.standing, state: 'incomplete', checked, why }
      this.#setback = setback
    }
    if (!got) return

    this.#quietChecks = 0
    log.info(`${this.#path} was updated from its link`)
    for (const path of got.setAside ?? [])
      log.warn(`the owner's version needed the place of yours, which is now ${JSON.stringify(path)}`)
  }

  #noteFailure(error: unknown): void {
    const state = ['LINK_ENDED', 'LINK_PASSWORD'].includes(codeOf(error) ?? '') ? 'ended' : 'waiting'
    const why = sentenceOf(error)
    if (state !== this.#standing.state) this.#deps.log.warn(`${this.#path} is not updated: ${why}`)

    this.#standing = { state, why }
    this.#setback = this.#setbackOf(error)
  }

  #incompleteSetback(why: string): Setback {
    return {
      subject: `follow ${this.#path}`,
      what: `the followed directory ${this.#path} is incomplete: ${why}`,
      mend: 'ask its owner to rename or replace these entries, or follow onto another disk; other changes still arrive',
      summary: 'a directory that follows a ticket is incomplete',
      cause: 'local',
    }
  }

  #setbackOf(error: unknown): Setback {
    const stopCommand = `'${commands.followRm(this.#path)}' stops following, and keeps the files`
    const isOwnerAway = ['LINK_UNAVAILABLE', 'TIMED_OUT'].includes(codeOf(error) ?? '')
    const advice =
      this.#standing.state === 'ended' ? 'ask its owner for a new ticket' : 'it is tried again automatically'

    return {
      subject: `follow ${this.#path}`,
      what: `the followed directory ${this.#path} is not updated: ${sentenceOf(error)}`,
      mend: `${advice}; ${stopCommand}`,
      summary: 'a directory that follows a ticket is not updated',
      cause: isOwnerAway ? 'stranger' : 'local',
    }
  }

  /** It runs only after a successful check, so that an ended link deletes nothing. */
  async #tidy(signal: AbortSignal): Promise<void> {
    const { clock, expiredBeforeMs } = this.#deps
    if (clock.monotonicMs() - this.#tidiedAtMs < guestTimes.tidyEveryMs) return

    this.#tidiedAtMs = clock.monotonicMs()
    await this.#followed.tidy(expiredBeforeMs(guestTimes.keepMs), { signal })
  }
}
