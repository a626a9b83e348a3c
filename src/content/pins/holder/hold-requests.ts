// Answers a coordinator's request to hold a pin. It refuses the request, or creates or updates the replica, which
// holder.ts then fetches.

import { sentenceOf } from '../../../base/errors.ts'
import { Lru } from '../../../base/lru.ts'
import type { Context } from '../context.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { HolderProgress, HoldRequest } from '../messages.ts'
import { decodePinOf, type Pin } from '../pin.ts'
import type { Replica } from './copy-index.ts'
import { admit, isAddedAgain, noObstacle } from './decide.ts'
import type { FetchStates } from './fetch-states.ts'
import type { ProgressReports } from './progress-reports.ts'
import type { Rechecks } from './rechecks.ts'

/** Why this holder gave up a copy for lack of space. It applies only while `room.changes` still equals `changes`. */
interface Refusal {
  changes: number
  why: string
}

interface HoldRequestsParts {
  states: FetchStates
  reports: ProgressReports
  rechecks: Rechecks
  wake: () => void
  /** Has the holder release a replica that it will not complete. */
  giveUp: (replica: Replica) => Promise<void>
}

export class HoldRequests {
  readonly #deps: Context
  readonly #holder: HoldRequestsParts
  /** The latest refusal of each key. */
  readonly #refused = new Lru<string, Refusal>(pinLimits.holdRefusalsMax)

  constructor(deps: Context, holder: HoldRequestsParts) {
    this.#deps = deps
    this.#holder = holder
  }

  /** Refuses further requests for a copy that was given up, until the available space changes. */
  noteGivenUp(key: string, why: string): void {
    this.#refused.set(key, { changes: this.#deps.room.changes, why })
  }

  /** Decides whether to hold the pin. If so, it creates or updates the replica, which the worker then fetches. */
  async accept(request: HoldRequest): Promise<HolderProgress> {
    const { key, others } = request
    const { holdings, membership, room } = this.#deps
    const pin = decodePinOf(key, request.pin)

    const existing = holdings.get(key)
    const lastRefusal = this.#refused.get(key)
    const isStillRefused = lastRefusal?.changes === room.changes
    const refusal = isStillRefused ? lastRefusal.why : undefined
    const admission = admit({ pin, others }, existing, { self: membership.self, space: room, refusal })
    if (admission.action === 'refuse') {
      if (existing && admission.releases) await this.#holder.giveUp(existing)
      return { state: 'full', doneBytes: 0, why: admission.why, root: undefined }
    }

    const mayNotFit = admission.needsSpace && room.verdict(holdings.openBytes + pin.sizeBytes) !== 'fits'
    const becomesPreferred = existing && admission.isPreferred && !existing.isPreferred
    if (becomesPreferred) this.#holder.states.update(existing, { retryAtMs: 0 })

    // Note the count of rewrites before this request updates the replica.
    const rewritesBefore = existing?.pin.group?.rewrites ?? 0
    const replica = await holdings.take(key, pin)
    if (isAddedAgain(replica, this.#holder.states.of(replica), pin))
      this.#holder.states.restart(replica, 'the content was added again', noObstacle)
    if (mayNotFit) this.#markFullUntilMeasured(replica, pin, lastRefusal)

    const wasRewritten = pin.group !== undefined && pin.group.rewrites > rewritesBefore
    return await this.#applyRequest(replica, pin, request, { wasRewritten })
  }

  /**
   * Reports `full` until the fetch has measured how much of the content is here already. Meanwhile the coordinator may
   * choose another member.
   */
  #markFullUntilMeasured(replica: Replica, pin: Pin, lastRefusal: Refusal | undefined): void {
    const why = lastRefusal?.why ?? 'checking which blocks are already stored'
    const isUndecided = !lastRefusal || this.#deps.room.mayFitLater(pin.sizeBytes)
    this.#holder.states.update(replica, { isFull: true, isUndecided, why })
  }

  /** Stores the pin of an accepted request, schedules the work that it asks for, and returns the answer. */
  async #applyRequest(
    replica: Replica,
    pin: Pin,
    { key, others, from, again: hasFailedAudit }: HoldRequest,
    { wasRewritten }: { wasRewritten: boolean },
  ): Promise<HolderProgress> {
    const { holdings, clock, log } = this.#deps

    // Tolerate a failed write, because an unwritable disk may still hold the content. But if the group has locks, do
    // not report the copy as complete until they are stored.
    let hasUnsavedLocks = false
    await holdings.noteRecord(replica, pin).catch((error: unknown) => {
      hasUnsavedLocks = pin.group?.locks !== undefined
      log.debug(`could not save the state of ${key}: ${sentenceOf(error)}`)
    })

    const { readAtMs } = this.#holder.states.update(replica, { others, from, askedAtMs: clock.monotonicMs() })

    // After a failed audit, the coordinator sets `again` in every request until the next audit. One full read of the
    // replica answers them all, so do not repeat a recent one. A group is then only checked for missing blocks.
    if (hasFailedAudit && clock.monotonicMs() - readAtMs > pinTimes.rereadLeastMs) {
      await this.#holder.reports.setIncomplete([replica])
      holdings.unverify(replica)
    } else if (hasFailedAudit && pin.group) {
      this.#holder.rechecks.add(replica)
    }

    // The running fetch may be waiting for a block that the rewritten group no longer needs.
    if (wasRewritten) this.#holder.states.abort(replica, 'the group was rewritten')

    if (!replica.isHeld) this.#holder.wake()
    return this.#holder.reports.progressOf(replica, { hasUnsavedLocks })
  }
}
