// Removes versions that are older than a folder's retention period from its state, once a day.
// The removal spreads to all machines, so it waits while the clocks of the others disagree.

import type { Clock } from '../base/clock.ts'
import type { StepResult, Worker } from '../base/worker.ts'
import { may } from '../core/rights.ts'
import { times } from '../core/times.ts'
import type { Head } from './records.ts'
import { ReleaseIntent } from './release-intent.ts'
import type { ReplicationDeps } from './replication/types.ts'
import type { Retention } from './retention.ts'
import type { SharedState } from './state.ts'

interface Folder {
  readonly state: SharedState
  readonly options: { name: string; id: string }
  readonly others: readonly Head[]
  readonly ids: readonly string[]
  readonly retention: Pick<Retention, 'enforcedMs'>
  refresh(signal: AbortSignal): Promise<void>
}

export class VersionExpiry implements Worker {
  readonly name: string
  readonly #folder: Folder
  readonly #clock: Clock
  readonly #deps: ReplicationDeps
  readonly #intent: ReleaseIntent
  /** The period that the holders were last told. */
  #claimedMs: number | undefined
  #wake = (): void => {}

  constructor(folder: Folder, deps: ReplicationDeps) {
    this.name = `versions of folder ${folder.options.name}`
    this.#folder = folder
    this.#clock = deps.clock
    this.#deps = deps
    this.#intent = new ReleaseIntent(deps, folder.options.id)
    folder.state.onChange(() => this.#wake())
  }

  onWork(wake: () => void): void {
    this.#wake = wake
  }

  status(): string {
    return 'removes versions when their retention period ends'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    // The period may have been extended while this machine was away.
    if (this.#expiredBeforeMs() !== undefined) {
      await this.#folder.refresh(signal)
      const beforeMs = this.#expiredBeforeMs()
      if (beforeMs !== undefined) await this.#folder.state.forget(beforeMs, { signal })
    }
    if (this.#deps.rights?.hasRoles) await this.#tellHolders(signal)
    return { next: 'later', delayMs: times.folderHeadsEveryMs }
  }

  async #tellHolders(signal: AbortSignal): Promise<void> {
    const { retention, ids } = this.#folder
    const keepMs = retention.enforcedMs(this.#clock.nowMs())
    if (this.#intent.awaitedKeepMs === keepMs && this.#expiredBeforeMs() === undefined)
      await this.#intent.setDue({ isExpiry: true })
    if (keepMs === this.#claimedMs || !Number.isFinite(keepMs)) return
    for (const id of ids) await this.#deps.pins.history.claimPeriod(id, keepMs, { signal })
    this.#claimedMs = keepMs
  }

  /** A member's clock must not decide while an admin has the folder open. */
  get #isLeftToAdmin(): boolean {
    const { rights, membership } = this.#deps
    if (!rights?.isRestricted || may(rights, membership.self, 'purgeVersions')) return false
    return this.#folder.others.some(({ peer }) => may(rights, peer, 'purgeVersions'))
  }

  /** Undefined if no versions are due for deletion. */
  #expiredBeforeMs(): number | undefined {
    const { state, others, retention } = this.#folder
    if (this.#isLeftToAdmin) return undefined
    const nowMs = this.#clock.nowMs()
    const beforeMs = forgettable(nowMs, retention.enforcedMs(nowMs), others)
    return beforeMs !== undefined && state.state.top && beforeMs > state.state.forgottenMs ? beforeMs : undefined
  }
}

/**
 * Versions that ended before this may be forgotten: whole days, so that it is done once a day. Undefined while another machine's
 * clock says that it is much earlier: one that is years ahead must not take anything away. Pure.
 */
export function forgettable(nowMs: number, keepMs: number, others: readonly { atMs: number }[]): number | undefined {
  const isAlone = others.length === 0
  if (!isAlone && !others.some(({ atMs }) => atMs >= nowMs - times.folderForgetEveryMs)) return undefined
  const beforeMs = Math.floor((nowMs - keepMs) / times.folderForgetEveryMs) * times.folderForgetEveryMs
  return beforeMs > 0 ? beforeMs : undefined
}
