// Removes versions that are older than a folder's retention period from its state, once a day. The removal spreads to
// all machines, so it goes only by time that has demonstrably passed here, and another machine's removal is accepted
// only if it is plausible. A state's `forgottenMs` is its cutoff: versions that ended before it have been removed.
//
// `pins.passed` measures the time that has demonstrably passed, which a jump of the wall clock does not advance.
// `retention.keepMs` is the period that is set. `enforcedMs` is the same, except that it is infinite for a while after
// a very short period was set, which may have been a typing mistake.

import { type StepResult, WakeableWorker, whileActive } from '../../base/worker.ts'
import { pausesDeletion } from '../../core/release.ts'
import { may } from '../../core/rights.ts'
import { times } from '../../core/times.ts'
import { folderLimits } from '../limits.ts'
import { unknownForgottenMs } from '../map/entries.ts'
import { oldestEndMs } from '../map/trees.ts'
import type { State } from '../map/types.ts'
import type { ReplicationDeps } from '../replication/types.ts'
import type { ExpiryChecks } from '../state/remote-states.ts'
import type { ExpiringFolder } from './expiring-folder.ts'
import { LateVersions, lateVersionsKey } from './late-versions.ts'
import { MisdatedVersions, misdatedKey } from './misdated-versions.ts'
import { ReleaseIntent } from './release-intent.ts'

export const expiryKeys = (id: string): string[] => [lateVersionsKey(id), misdatedKey(id)]

export class VersionExpiry extends WakeableWorker implements ExpiryChecks {
  readonly name: string
  readonly #folder: ExpiringFolder
  readonly #deps: ReplicationDeps
  /** Remembers that an admin shortened the period, so that holders may free the expired versions at once. */
  readonly #intent: ReleaseIntent
  readonly #lateVersions: LateVersions
  readonly #misdated: MisdatedVersions
  /** The retention period that was last announced to the holders. */
  #claimedMs: number | undefined
  /** The last `forgottenMs` of another machine that was not plausible yet. */
  #rejectedCutoffMs = 0

  constructor(folder: ExpiringFolder, deps: ReplicationDeps) {
    super()
    this.name = `versions of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
    this.#intent = new ReleaseIntent(deps, folder.options.id)
    this.#lateVersions = new LateVersions({ table: deps.table, time: deps.pins.passed }, folder.options.id)
    this.#misdated = new MisdatedVersions(folder, deps)
    folder.state.onChange(() => this.wake())
  }

  /** Notes that a version which ended at `endMs` has arrived. One that arrives late is kept for a whole period. */
  async noteArrival(endMs: number): Promise<void> {
    if (endMs < this.#deps.clock.nowMs() - times.folderClockSlackMs)
      await this.#lateVersions.note(endMs, this.#folder.retention.keepMs)
  }

  status(): string {
    return 'removes versions when their retention period ends'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { state } = this.#folder
    if (pausesDeletion(this.#deps.membership)) return { next: 'later', delayMs: folderLimits.retryMs }

    // Reset a cutoff that lies in the future. Then adopt another machine's cutoff if it has become plausible.
    if (state.state.forgottenMs > this.#deps.clock.nowMs()) await state.distrustForgotten({ signal })
    if (this.#rejectedCutoffMs > state.state.forgottenMs && this.accepts(this.#rejectedCutoffMs))
      await state.forget(this.#rejectedCutoffMs, { signal })

    // Read the retention period again before removing versions: it may have been extended while this machine was
    // offline.
    if ((await this.#expiredBeforeMs()) !== undefined) {
      const isCertain = await this.#folder.refresh(signal)
      if (isCertain) await state.forget(() => this.#expiredBeforeMs(), { signal })
    }

    if (!this.#isLeftToAdmin) await this.#misdated.expire(signal)
    if (this.#deps.rights?.hasRoles) await this.#announceRetention(signal)

    // The next step may wait while the peer is idle, unless a new period has yet to take effect.
    const { retention } = this.#folder
    const isPeriodPending = retention.enforcedMs(this.#deps.clock.nowMs()) !== retention.keepMs
    return whileActive(folderLimits.headsEveryMs, { unless: isPeriodPending })
  }

  /** Whether another machine's cutoff is plausible. If not, it is remembered, and `step` adopts it once it is. */
  accepts(forgottenMs: number): boolean {
    const { state, retention } = this.#folder
    const isAccepted = isPlausible(forgottenMs, state.state, this.#deps.clock.nowMs(), retention.keepMs)
    if (!isAccepted) this.#rejectedCutoffMs = forgottenMs
    return isAccepted
  }

  /** Tells the holders the retention period, and lets them give up what a shortened period has removed. */
  async #announceRetention(signal: AbortSignal): Promise<void> {
    const { retention, ids } = this.#folder
    const keepMs = retention.enforcedMs(this.#deps.clock.nowMs())

    // A shortened period has been applied once it is enforced and no version is left to expire.
    const enforcesShortenedPeriod = this.#intent.awaitedKeepMs === keepMs
    const isApplied = enforcesShortenedPeriod && (await this.#expiredBeforeMs()) === undefined
    if (isApplied) await this.#intent.setDue({ isExpiry: true })

    if (keepMs === this.#claimedMs || !Number.isFinite(keepMs)) return
    for (const id of ids) await this.#deps.pins.history.claimPeriod(id, keepMs, { signal })
    this.#claimedMs = keepMs
  }

  /**
   * True if this machine must not expire versions by its own clock: it is not an admin, and an admin has the folder
   * open.
   */
  get #isLeftToAdmin(): boolean {
    const { rights, membership } = this.#deps
    if (!rights?.isRestricted || may(rights, membership.self, 'purgeVersions')) return false
    return this.#folder.others.some(({ peer }) => may(rights, peer, 'purgeVersions'))
  }

  /** The cutoff: versions that ended before it have expired. Undefined if none are due for deletion. */
  async #expiredBeforeMs(): Promise<number | undefined> {
    const { state, retention } = this.#folder
    const { clock, pins } = this.#deps
    const keepMs = retention.enforcedMs(clock.nowMs())
    if (this.#isLeftToAdmin || !Number.isFinite(keepMs)) return undefined

    // A version that arrived late is kept for a whole period, so the cutoff must not pass its end.
    const earliestLateEndMs = await this.#lateVersions.earliestEndMs(keepMs)
    const expiredMs = pins.passed.expiredBeforeMs(keepMs) - times.folderClockSlackMs
    return forgettable(state.state, Math.min(expiredMs, earliestLateEndMs))
  }
}

/** The new expiry cutoff: the last midnight (UTC) up to `expiredMs`. Undefined if the state needs none. Pure. */
export function forgettable(state: State, expiredMs: number): number | undefined {
  const { forgottenMs } = state
  const beforeMs = Math.floor(expiredMs / times.folderForgetEveryMs) * times.folderForgetEveryMs
  const isNeeded = oldestEndMs(state) < beforeMs || forgottenMs === unknownForgottenMs
  return isNeeded && beforeMs > forgottenMs ? beforeMs : undefined
}

/** True if another machine's `forgottenMs` removes nothing here, or only what has expired by this clock too. Pure. */
export function isPlausible(forgottenMs: number, state: State, nowMs: number, keepMs: number): boolean {
  const expiredMs = nowMs - keepMs
  const harmlessMs = Math.min(nowMs, oldestEndMs(state))
  return forgottenMs <= Math.max(expiredMs, harmlessMs)
}
