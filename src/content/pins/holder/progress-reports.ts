// Tells the coordinators how far this holder is with their replicas, and in particular when a complete copy has turned
// out to be damaged.

import { sentenceOf } from '../../../base/errors.ts'
import type { Context } from '../context.ts'
import type { LossCheck } from '../loss-check.ts'
import type { HolderProgress, KeyedProgress } from '../messages.ts'
import type { Replica } from './copy-index.ts'
import { progressOf } from './decide.ts'
import type { FetchStates } from './fetch-states.ts'

export interface HolderDeps extends Context {
  /** Sends progress to the coordinators of these pins. It never rejects. */
  sendProgress: (progress: readonly KeyedProgress[]) => Promise<void>
}

interface ReportParts {
  states: FetchStates
  losses: LossCheck
  /** Wakes the holder, so that it fetches what is missing. */
  wake: () => void
}

export class ProgressReports {
  readonly #deps: HolderDeps
  readonly #holder: ReportParts
  /** Resolves when all reports of `setIncomplete` so far have been sent. */
  #incompleteReports = Promise.resolve()

  constructor(deps: HolderDeps, holder: ReportParts) {
    this.#deps = deps
    this.#holder = holder
  }

  /**
   * The progress to report. A complete copy shows as `fetching` while a loss is being checked, or if its locks could
   * not be stored. The coordinator asks again.
   */
  progressOf(replica: Replica, { hasUnsavedLocks = false } = {}): HolderProgress {
    const progress = progressOf(replica, this.#holder.states.of(replica))
    const isWithheld = replica.isHeld && (hasUnsavedLocks || this.#holder.losses.isRunning)
    return isWithheld ? { ...progress, state: 'fetching' } : progress
  }

  send(replicas: readonly Replica[]): Promise<void> {
    return this.#deps.sendProgress(replicas.map((replica) => ({ key: replica.key, ...this.progressOf(replica) })))
  }

  /**
   * Marks replicas as incomplete and reports that. Resolves when this report and all earlier ones have been sent to the
   * coordinators. The report does not wait for the disk, which may be failing.
   */
  async setIncomplete(replicas: readonly Replica[]): Promise<void> {
    const { holdings, log } = this.#deps
    const heldReplicas = replicas.filter(({ isHeld }) => isHeld)
    if (heldReplicas.length === 0) return await this.#incompleteReports

    // The store remembers which DAGs were recently found complete, which may no longer be true.
    this.#deps.store.whole?.forget()
    for (const replica of heldReplicas) this.#holder.states.update(replica, { doneBytes: 0 })
    const storing = Promise.all(heldReplicas.map((replica) => holdings.incomplete(replica))).catch((error: unknown) =>
      log.debug(`could not mark damaged copies as incomplete on disk: ${sentenceOf(error)}`),
    )

    this.#incompleteReports = Promise.all([this.#incompleteReports, this.send(heldReplicas)]).then(() => {})
    await Promise.all([storing.then(() => this.#holder.wake()), this.#incompleteReports])
  }
}
