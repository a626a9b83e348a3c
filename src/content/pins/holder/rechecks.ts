// Tracks which replicas must be checked again because the store may have lost some of their blocks. The holder checks a
// queued replica by fetching it, which also repairs it. Replicas that are not in memory are *dormant*; they are
// examined in slices, so that they are not all loaded at once.

import { sentenceOf } from '../../../base/errors.ts'
import { times } from '../../../core/times.ts'
import { BacklogGate } from '../backlog-gate.ts'
import type { Context } from '../context.ts'
import type { LossCheck } from '../loss-check.ts'
import type { Replica } from './copy-index.ts'

export class Rechecks {
  /** The replicas that wait for their check. The holder removes one when it starts to fetch it. */
  readonly queued = new Set<Replica>()
  readonly #deps: Context
  readonly #losses: LossCheck
  readonly #wakeHolder: () => void
  readonly #backlogGate: BacklogGate
  /** Set while the dormant replicas are examined. Each slice has the keys of those that need a check. */
  #dormantSlices: AsyncGenerator<string[]> | undefined
  /** Set while the timer of `addAllSoon` runs. */
  #cancelTimer: (() => void) | undefined
  /** The last value that `#savePending` has written. */
  #isSavedAsPending = false

  constructor(deps: Context, losses: LossCheck, wakeHolder: () => void) {
    this.#deps = deps
    this.#losses = losses
    this.#wakeHolder = wakeHolder
    this.#backlogGate = new BacklogGate(deps.clock)
  }

  get isExaminingDormant(): boolean {
    return this.#dormantSlices !== undefined
  }

  /** Queues a replica if its blocks count as present: it is complete, or is a group with a verified revision. */
  add(replica: Replica): void {
    if (replica.isHeld || replica.verified) this.queued.add(replica)
    this.#wakeHolder()
  }

  addAll(): void {
    this.#savePending(true)
    this.#deps.store.whole?.forget()
    for (const replica of this.#deps.holdings.all()) this.add(replica)
    if (!this.#deps.holdings.hasDormant) return

    this.#dormantSlices = this.#losses.unsoundDormant()
    this.#wakeHolder()
  }

  addAllSoon(): void {
    this.#savePending(true)
    this.#cancelTimer ??= this.#deps.clock.timer(times.recheckAfterMs, () => {
      this.#cancelTimer = undefined
      this.addAll()
    })
  }

  /**
   * Examines the next slice of dormant replicas. Returns false, and does nothing, while a loss is being checked or the
   * holder has too much other work. Call it only while `isExaminingDormant`.
   */
  async examineDormantSlice(): Promise<boolean> {
    const { holdings } = this.#deps
    if (this.#losses.isRunning || !this.#backlogGate.admits(this.queued.size + holdings.openCount)) return false

    const slices = this.#dormantSlices!
    const slice = await slices.next()
    if (slice.done) {
      // `addAll` may have begun a new pass meanwhile.
      if (this.#dormantSlices === slices) this.#dormantSlices = undefined
      return true
    }

    const replicas = slice.value.flatMap((key) => holdings.get(key) ?? [])
    for (const replica of replicas) this.add(replica)
    return true
  }

  /** Call when no fetch is running. If no check is left to do either, saves that the checks have finished. */
  noteNoFetches(): void {
    const hasWork = this.queued.size > 0 || this.#cancelTimer !== undefined || this.isExaminingDormant
    if (!hasWork) this.#savePending(false)
  }

  close(): void {
    this.#cancelTimer?.()
  }

  /**
   * Saves whether a check of all replicas is unfinished. The catalog no longer lists a lost block, so only this flag
   * leads to its repair after a crash.
   */
  #savePending(isPending: boolean): void {
    if (isPending === this.#isSavedAsPending) return

    this.#isSavedAsPending = isPending
    const { holdings, log, room } = this.#deps
    room.isRepairing = isPending

    holdings
      .noteRecheck(isPending)
      .catch((error: unknown) =>
        log.debug(`could not save whether a check of all replicas is pending: ${sentenceOf(error)}`),
      )
  }
}
