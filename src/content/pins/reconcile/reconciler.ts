// Schedules the checks that compare the copies on this machine with their records (copy-checker.ts). A copy is either a
// *replica*, held for the cluster, or an *own* copy of what was pinned here. After this machine's long absence, a copy
// is *unconfirmed* until its record has been seen again, and an *orphan* if it turns out to have none.
//
// A copy is checked when a coordinator releases it, when no coordinator has asked for it lately, and after a member was
// lost. A release message alone deletes nothing. dormant-copies.ts finds the *dormant* copies to check: those that are
// not in memory.
//
// This worker also writes records for roots that have none, as after an import without a running peer.

import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import type { Deferrable } from '../../../core/ports.ts'
import { pausesDeletion } from '../../../core/release.ts'
import type { Reason } from '../../../core/roots.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { pinTimes } from '../limits.ts'
import { cidOfKey, isGroupKey, pinOf } from '../pin.ts'
import { type Check, CheckQueue, checkAssumingNoRequest } from './check-queue.ts'
import { askedAtMsOf, type Copies, CopyChecker } from './copy-checker.ts'
import { decide, type Release, type Ruling } from './decide.ts'
import { DormantCopies } from './dormant-copies.ts'
import { Handover, type HandoverDeps } from './handover.ts'
import { Orphans } from './orphans.ts'
import { Registrar, type RegistrarDeps } from './registrar.ts'

export type ReconcilerDeps = HandoverDeps & RegistrarDeps

/**
 * How often the periodic check runs, and for how long no coordinator must have asked for a replica for it to be
 * included. Both are short while this machine is leaving, which would otherwise have to wait for that check: a holder
 * that was removed while it was offline is never notified.
 */
function scheduleOf({ isLeaving }: { isLeaving: boolean }): { checkEveryMs: number; unaskedForMs: number } {
  if (isLeaving) return { checkEveryMs: pinTimes.proofRetryMs, unaskedForMs: pinTimes.proofRetryMs }
  return { checkEveryMs: pinTimes.pinsReconcileEveryMs, unaskedForMs: times.pinsConfirmedMs }
}

export class Reconciler extends WakeableWorker {
  readonly name = 'comparing what is here with the pins'
  readonly handover: Handover
  readonly orphans: Orphans
  readonly #deps: ReconcilerDeps
  readonly #dormant: DormantCopies
  readonly #queue = new CheckQueue()
  readonly #checker: CopyChecker
  readonly #registrar: Registrar
  /** Monotonic time of the last periodic check. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  /** Monotonic time when a member was last lost. Undefined once the resulting check has begun. */
  #lossAtMs: number | undefined

  constructor(deps: ReconcilerDeps) {
    super()
    this.#deps = deps
    this.handover = new Handover(deps)
    this.orphans = new Orphans(deps)
    this.#dormant = new DormantCopies(deps, this.orphans.unconfirmed)
    this.#registrar = new Registrar(deps)
    this.#checker = new CopyChecker(deps, {
      queue: this.#queue,
      orphans: this.orphans,
      release: (check, copies, decision, reason) => this.#release(check, copies, decision, reason),
    })

    // Keep a replica in memory while it has a check, so that the check sees requests that arrive after it was queued.
    deps.holdings.residency.keepWhile((key) => this.#queue.has(key))
  }

  status(): string {
    if (this.#registrar.unregisteredCount === 0) return 'no local pin is waiting to be recorded in the cluster'

    return `${counted(this.#registrar.unregisteredCount, 'local pin is', 'local pins are')} not recorded in the cluster yet`
  }

  /** Records may have been lost with their owners, so every copy is checked soon. */
  onMembersLost(): void {
    this.#lossAtMs = this.#deps.clock.monotonicMs()
    this.#dormant.compareSoon()
    this.wake()
  }

  /** True after a long absence and a loss of members, until it is known which copies still have records. */
  get isSeekingOrphans(): boolean {
    return this.#lossAtMs !== undefined && this.orphans.unconfirmed.size > 0
  }

  /** Queues a check of copies that may no longer be needed. */
  release(keys: readonly string[]): void {
    const { holdings } = this.#deps
    for (const key of keys) if (holdings.hasCopy(key)) this.#queue.add(this.#checkOf(key))
    if (this.#queue.hasDue) this.wake()
  }

  /**
   * Like `release`, for a record of which this machine is the sole owner, and which can therefore be read without a
   * delay. The changes are deferred: after a crash, the record leads to them again.
   */
  async checkNow(key: string): Promise<void> {
    const { holdings, records, self, log } = this.#deps
    const check = this.#checkOf(key)
    const copies = { self, replica: holdings.get(key), own: holdings.ownPin(key) }
    const record = { ...records.stored!.peek(key), acks: 1, wanted: 1 }
    const pin = pinOf(record)
    const decision = decide(copies, record, { isReplicated: false, isRequestedAgain: false })

    try {
      if (decision.action === 'release' && pin?.pinRequests.length === 0)
        return await this.#release(check, copies, decision, { kind: 'ended' }, { isDeferred: true })

      if (decision.action === 'keep' && !decision.retries && pin && copies.replica)
        return await holdings.noteRecord(copies.replica, pin, { isDeferred: true })
    } catch (error) {
      log.debug(`${key} was not compared with its record: ${sentenceOf(error)}`)
    }

    this.release([key])
  }

  /**
   * Applies an admin's decision to an orphan. The records are read again, and one that exists by now takes precedence.
   */
  async rule(id: string, ruling: Ruling, { signal }: Abortable): Promise<void> {
    const keys = this.orphans.list().find((orphan) => orphan.id === id)?.keys ?? []
    const checks = keys.map((key) => ({ ...this.#checkOf(key), ruling }))
    await this.#checker.checkAll(checks, { signal })
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, membership } = this.#deps
    const nowMs = clock.monotonicMs()
    this.orphans.detectAbsence()

    // First the checks that were queued.
    await this.#checker.checkAll(this.#queue.takeDue(nowMs), { signal })

    // Then the periodic check of the copies in memory.
    const isLeaving = membership.member(membership.self)?.state === 'leaving'
    const { checkEveryMs, unaskedForMs } = scheduleOf({ isLeaving })
    if (nowMs - this.#checkedAtMs >= checkEveryMs) {
      this.#checkedAtMs = nowMs
      await this.#registrar.registerAll(signal)
      await this.#checker.checkAll(this.#unaskedSince(nowMs - unaskedForMs), { signal })
    }

    // Some time after a member was lost, the copies that no coordinator has asked for since.
    if (this.#lossAtMs !== undefined && nowMs - this.#lossAtMs >= times.recheckAfterMs) {
      const checks = this.#unaskedSince(this.#lossAtMs)
      this.#lossAtMs = undefined
      await this.#checker.checkAll(checks, { signal })
    }

    // Last, the next portion of the dormant copies.
    const dormantKeys = await this.#dormant.next({ everyMs: unaskedForMs, backlog: this.#queue.retryCount, signal })
    await this.#checker.checkAll(dormantKeys.map(checkAssumingNoRequest), { signal })

    await this.orphans.store()
    if (this.#queue.hasDue) return { next: 'now' }

    if (isLeaving) await this.handover.prove({ signal })
    else this.handover.reset()

    return this.#nextStep({ isLeaving })
  }

  #nextStep({ isLeaving }: { isLeaving: boolean }): StepResult {
    const soonest = (delayMs: number): number => Math.min(delayMs, this.#dormant.delayMs)
    if (isLeaving || this.#lossAtMs !== undefined) return { next: 'later', delayMs: soonest(pinTimes.unsettledMs) }
    if (this.#queue.retryCount > 0) return { next: 'later', delayMs: soonest(pinTimes.proofRetryMs) }

    // The next step may wait while the peer is idle, unless pins lack records or a pass over dormant copies has begun.
    const isUnfinished = this.#registrar.unregisteredCount > 0 || this.#dormant.isPassing
    return whileActive(soonest(pinTimes.pinsReconcileEveryMs), { unless: isUnfinished })
  }

  #checkOf(key: string): Check {
    return { key, askedAtMs: askedAtMsOf(this.#deps, this.#deps.holdings.get(key)) }
  }

  /**
   * Builds checks for the replicas that no coordinator has asked for since `sinceMs`, and for all own copies and
   * unconfirmed keys.
   */
  #unaskedSince(sinceMs: number): Check[] {
    const { holdings } = this.#deps
    const alwaysChecked = [
      ...holdings.ownKeys(),
      ...this.orphans.unconfirmed.values().filter((key) => !holdings.isDormant(key)),
    ]

    const checks = new Map<string, Check>(alwaysChecked.map((key) => [key, checkAssumingNoRequest(key)]))
    for (const { key } of [...holdings.all()]) {
      const check = this.#checkOf(key)
      if (check.askedAtMs === undefined || check.askedAtMs < sinceMs) checks.set(key, check)
    }

    return [...checks.values()]
  }

  /** Each copy is released only if it has not been requested again since it was checked. */
  async #release(
    check: Check,
    { replica, own }: Copies,
    release: Release,
    reason: Reason,
    options?: Deferrable,
  ): Promise<void> {
    const { holdings, holder, membership } = this.#deps
    const { key, askedAtMs } = check
    if (pausesDeletion(membership)) return this.#queue.retry(check)

    if (release.own && holdings.isOwn(key, own)) {
      await holdings.removeOwn(key, reason, options)
      this.#collectAfterRelease(key)
    }

    if (release.replica && replica && askedAtMsOf(this.#deps, replica) === askedAtMs) {
      await holder.release(replica, reason, options)
      this.#collectAfterRelease(key)
    }
  }

  /**
   * Asks for a garbage collection, unless a root that is still kept contains the released DAG, as the next head of a
   * feed does. A collection would then free nothing, and read the whole feed.
   */
  #collectAfterRelease(key: string): void {
    const { store, roots } = this.#deps
    const containingRoot = isGroupKey(key) ? undefined : store.whole?.above(cidOfKey(key))
    const isStillKept = containingRoot && roots.has(containingRoot)
    if (!isStillKept) this.#deps.onReleased()
  }
}
