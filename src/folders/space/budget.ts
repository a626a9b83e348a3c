// Keeps the earlier versions of a folder within the size that an admin has set. history-size.ts chooses which to purge.

import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { pausesDeletion } from '../../core/release.ts'
import { equalRights, may } from '../../core/rights.ts'
import { folderLimits } from '../limits.ts'
import { keyOfDot } from '../map/entries.ts'
import type { State } from '../map/types.ts'
import type { OwningFolder, ReplicationDeps } from '../replication/types.ts'
import { ReleaseIntent } from '../versions/release-intent.ts'
import { historyOfFolder, overBudget } from './history-size.ts'

/** The largest fraction of the time that the worker spends measuring the size of the versions. */
const timeShare = 1 / 20

export class HistoryBudget implements Worker {
  readonly name: string
  readonly #folder: OwningFolder
  readonly #deps: ReplicationDeps
  /** The state and budget of the last completed check. */
  #checked: { state: State; budgetBytes: number } | undefined
  /** The monotonic time before which no further measurement begins. */
  #dueMs = 0

  constructor(folder: OwningFolder, deps: ReplicationDeps) {
    this.name = `history budget of folder ${folder.options.name}`
    this.#folder = folder
    this.#deps = deps
  }

  onWork(wake: () => void): void {
    const { state, retention } = this.#folder
    state.onChange(() => {
      if (retention.historyMaxBytes !== undefined) wake()
    })
    retention.onChange = wake
  }

  status(): string {
    return 'if earlier versions exceed their size limit, removes the oldest versions of the files with the largest histories'
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, rights = equalRights, membership } = this.#deps
    const { state, retention, options } = this.#folder
    const idle: StepResult = whileActive(folderLimits.spaceRecheckMs)

    const budgetBytes = retention.historyMaxBytes
    if (budgetBytes === undefined || !may(rights, membership.self, 'purgeVersions')) return idle
    if (this.#checked?.state === state.state && this.#checked.budgetBytes === budgetBytes) return idle

    const startMs = clock.monotonicMs()
    const measured = state.state
    if (startMs < this.#dueMs) return { next: 'later', delayMs: this.#dueMs - startMs }

    const history = await historyOfFolder(this.#folder, { signal })
    const idsToPurge = overBudget(history, budgetBytes)
    const endMs = clock.monotonicMs()
    this.#dueMs = endMs + Math.max(folderLimits.echoMs, (endMs - startMs) / timeShare)

    if (idsToPurge.size > 0) {
      if (pausesDeletion(membership)) return { next: 'later', delayMs: folderLimits.retryMs }

      // Wait while a mass deletion may be under way, since undoing it needs these versions.
      const mayRemove = await this.#folder.kept.watch.allowsRemoval(signal)
      if (!mayRemove) return { next: 'later', delayMs: folderLimits.retryMs }

      // Read the setting again before purging: the budget may have been raised while this machine was offline.
      const isCertain = await this.#folder.refresh(signal)
      if (!isCertain) return idle
      if (retention.historyMaxBytes !== budgetBytes) return { next: 'now' }

      await state.purge([], { only: ({ dot }) => idsToPurge.has(keyOfDot(dot)), signal })
      // Let the holders give up the purged content instead of keeping it for the retention period.
      if (rights.hasRoles) await new ReleaseIntent(this.#deps, options.id).setDue()
    }

    this.#checked = { state: measured, budgetBytes }
    return idle
  }
}
