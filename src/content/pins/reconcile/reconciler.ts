// Compares the copies on this machine with their records, and executes what decide.ts returns. A copy is either a
// *replica*, held for the cluster, or an *own* copy of what was pinned here. After this machine's long absence, a copy
// is *unconfirmed* until its record has been seen again, and an *orphan* if it turns out to have none.
//
// A copy is checked when a coordinator releases it, when no coordinator has asked for it lately, and after a member was
// lost. A release message alone deletes nothing. dormant-copies.ts finds the *dormant* copies to check: those that are
// not in memory.
//
// This worker also writes records for roots that have none, as after an import without a running peer.

import { decode, encode } from '@ipld/dag-cbor'
import type { CID } from 'multiformats/cid'
import type { Abortable } from '../../../base/abort.ts'
import { Breaks } from '../../../base/breaks.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { type StepResult, WakeableWorker, whileActive } from '../../../base/worker.ts'
import { Inconclusive } from '../../../core/inconclusive.ts'
import type { Reason } from '../../../core/roots.ts'
import { times } from '../../../core/times.ts'
import { counted } from '../../../core/units.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import type { Replica } from '../holder/copy-index.ts'
import { pinLimits, pinTimes } from '../limits.ts'
import type { CoordinatorReport } from '../messages.ts'
import {
  cidOfKey,
  decodePinOf,
  encodePin,
  hasRequest,
  isGroupKey,
  type Pin,
  pinKey,
  pinOf,
  registeredRow,
} from '../pin.ts'
import type { ReadRecord } from '../ports.ts'
import { restored } from '../trash.ts'
import {
  decide,
  decideWithoutRecord,
  isAccountedFor,
  isConclusive,
  type LocalCopies,
  type Release,
  type Ruling,
} from './decide.ts'
import { DormantCopies } from './dormant-copies.ts'
import { Handover, type HandoverDeps } from './handover.ts'
import { Orphans } from './orphans.ts'
import { reasonToRelease } from './release-proof.ts'

export interface ReconcilerDeps extends HandoverDeps {
  /** Writes a record for a root that this peer keeps. */
  register: (root: CID, signal: AbortSignal) => Promise<void>
}

interface Check {
  key: string
  /**
   * The time of the last request for the replica, as of when this check was queued. The replica is released only if
   * that time is still the same.
   */
  askedAtMs: number | undefined
  /** An admin's decision on an orphan. */
  ruling?: Ruling
}

type Copies = LocalCopies & { replica: Replica | undefined }

const ended: Reason = { kind: 'ended' }

/**
 * A check that assumes that no coordinator has asked for the replica. If one has, the replica is not released: the
 * record may not list this machine as a holder yet.
 */
const checkAssumingNoRequest = (key: string): Check => ({ key, askedAtMs: undefined })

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
  /** The keys of the checks that have begun and not ended. */
  readonly #running = new Set<ReadonlySet<string>>()
  /** By key, the checks for the next step. */
  #due = new Map<string, Check>()
  /** By key, the checks that are repeated after `pinTimes.proofRetryMs`. */
  readonly #retries = new Map<string, Check>()
  /** Monotonic time when `#retries` were last queued. */
  #retriedAtMs = Number.NEGATIVE_INFINITY
  /** Monotonic time of the last periodic check. */
  #checkedAtMs = Number.NEGATIVE_INFINITY
  /** Monotonic time when a member was last lost. Undefined once the resulting check has begun. */
  #lossAtMs: number | undefined
  #unregisteredCount = 0

  constructor(deps: ReconcilerDeps) {
    super()
    this.#deps = deps
    this.handover = new Handover(deps)
    this.orphans = new Orphans(deps)
    this.#dormant = new DormantCopies(deps, this.orphans.unconfirmed)
    // A check must see the requests for its replica that arrive after it was queued.
    deps.holdings.residency.keepWhile((key) => this.#hasCheck(key))
  }

  status(): string {
    if (this.#unregisteredCount === 0) return 'no local pin is waiting to be recorded in the cluster'

    return `${counted(this.#unregisteredCount, 'local pin is', 'local pins are')} not recorded in the cluster yet`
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
    for (const key of keys) if (holdings.hasCopy(key)) this.#due.set(key, this.#checkOf(key))
    if (this.#due.size > 0) this.wake()
  }

  /**
   * Applies an admin's decision to an orphan. The records are read again, and one that exists by now takes precedence.
   */
  async rule(id: string, ruling: Ruling, { signal }: Abortable): Promise<void> {
    const keys = this.orphans.list().find((orphan) => orphan.id === id)?.keys ?? []
    const checks = keys.map((key) => ({ ...this.#checkOf(key), ruling }))
    await this.#checkAll(checks, { signal })
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, membership } = this.#deps
    const nowMs = clock.monotonicMs()
    this.orphans.detectAbsence()

    // First the checks that were queued.
    await this.#checkAll(this.#takeDue(nowMs), { signal })

    // Then the periodic check of the copies in memory.
    const isLeaving = membership.member(membership.self)?.state === 'leaving'
    const { checkEveryMs, unaskedForMs } = scheduleOf({ isLeaving })
    if (nowMs - this.#checkedAtMs >= checkEveryMs) {
      this.#checkedAtMs = nowMs
      await this.#registerAll(signal)
      await this.#checkAll(this.#unaskedSince(nowMs - unaskedForMs), { signal })
    }

    // Some time after a member was lost, the copies that no coordinator has asked for since.
    if (this.#lossAtMs !== undefined && nowMs - this.#lossAtMs >= times.recheckAfterMs) {
      const checks = this.#unaskedSince(this.#lossAtMs)
      this.#lossAtMs = undefined
      await this.#checkAll(checks, { signal })
    }

    // Last, the next portion of the dormant copies.
    const dormantKeys = await this.#dormant.next({ everyMs: unaskedForMs, backlog: this.#retries.size, signal })
    await this.#checkAll(dormantKeys.map(checkAssumingNoRequest), { signal })

    await this.orphans.store()
    if (this.#due.size > 0) return { next: 'now' }

    if (isLeaving) await this.handover.prove({ signal })
    else this.handover.reset()

    return this.#nextStep({ isLeaving })
  }

  #nextStep({ isLeaving }: { isLeaving: boolean }): StepResult {
    const soonest = (delayMs: number): number => Math.min(delayMs, this.#dormant.delayMs)
    if (isLeaving || this.#lossAtMs !== undefined) return { next: 'later', delayMs: soonest(pinTimes.unsettledMs) }
    if (this.#retries.size > 0) return { next: 'later', delayMs: soonest(pinTimes.proofRetryMs) }

    const isUnfinished = this.#unregisteredCount > 0 || this.#dormant.isPassing
    return whileActive(soonest(pinTimes.pinsReconcileEveryMs), { unless: isUnfinished })
  }

  #hasCheck(key: string): boolean {
    return this.#due.has(key) || this.#retries.has(key) || this.#running.values().some((keys) => keys.has(key))
  }

  #checkOf(key: string): Check {
    return { key, askedAtMs: this.#askedAtMs(this.#deps.holdings.get(key)) }
  }

  #askedAtMs(replica: Replica | undefined): number | undefined {
    return replica && this.#deps.holder.stateOf(replica).askedAtMs
  }

  #takeDue(nowMs: number): Check[] {
    if (nowMs - this.#retriedAtMs >= pinTimes.proofRetryMs) {
      this.#retriedAtMs = nowMs
      for (const [key, check] of this.#retries) this.#due.set(key, check)
      this.#retries.clear()
    }

    const due = [...this.#due.values()]
    this.#due = new Map()
    return due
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

  /**
   * Writes a record for each local pin that has none. The table row `registeredRow` has the time at which all local
   * pins last had one. Pinning locally deletes that row.
   */
  async #registerAll(signal: AbortSignal): Promise<void> {
    const { holdings, roots, table, clock, register, log } = this.#deps

    // With more copies than fit in memory, skip the pass over all pins if a recent one was complete.
    const lastPass = table.get(registeredRow)
    const isRecent = lastPass && Math.abs(clock.nowMs() - Number(decode(lastPass))) < pinTimes.reviewEveryMs
    if (holdings.hasDormant && isRecent) return

    const breaks = new Breaks(clock)
    this.#unregisteredCount = 0
    for (const cid of roots.list()) {
      await breaks.due({ signal })
      if (!holdings.isUnregistered(pinKey(cid))) continue
      try {
        await register(cid, signal)
      } catch (error) {
        signal.throwIfAborted()
        this.#unregisteredCount++
        log.debug(`the local pin ${cid} was not recorded: ${sentenceOf(error)}`)
      }
    }

    if (this.#unregisteredCount > 0) return

    // Older versions of potluck would not delete `registeredRow` when they pin locally. So write it only once they
    // refuse to open this store, which they do when the summary of its rows is stored.
    if (!holdings.rows.isStored) return

    const value = encode(Math.max(0, Math.round(clock.nowMs())))
    await table.write([{ put: registeredRow, value }], { isDeferred: true })
  }

  async #checkAll(checks: readonly Check[], { signal }: Abortable): Promise<void> {
    const running = new Set(checks.map(({ key }) => key))
    this.#running.add(running)
    using _running = { [Symbol.dispose]: () => this.#running.delete(running) }

    for (const part of chunksOf(checks, pinLimits.perMessage)) {
      const keys = part.map(({ key }) => key)
      const reports = await askCoordinators(this.#deps, keys, { signal })
      const run = (check: Check): Promise<void> =>
        this.#check(check, reports.get(check.key), { signal }).catch((error: unknown) => {
          this.#retry(check)
          this.#deps.log.debug(`${check.key} was not compared with its record: ${sentenceOf(error)}`)
        })

      // Several at a time, since each may wait for a member that does not answer.
      for (const batch of chunksOf(part, pinLimits.writesInFlight)) {
        await Promise.all(batch.map(run))
        signal?.throwIfAborted()
      }

      for (const key of keys) running.delete(key)
    }
  }

  /** Schedules a check again, without its ruling: an admin's decision is applied at once or not at all. */
  #retry({ key, askedAtMs }: Check): void {
    this.#retries.set(key, { key, askedAtMs })
  }

  #copiesOf(key: string): Copies {
    const { holdings, membership } = this.#deps
    return { self: membership.self, replica: holdings.get(key), own: holdings.ownPin(key) }
  }

  async #check(check: Check, report: CoordinatorReport | undefined, { signal }: Abortable): Promise<void> {
    const { holdings, records } = this.#deps
    const { key } = check

    // Note the local copies before reading the record, so that a copy made later is not judged by an outdated record.
    const copies = this.#copiesOf(key)

    const reported = report && decodePinOf(key, report.pin)
    if (reported && copies.replica) await holdings.noteRecord(copies.replica, reported)

    const isAccounted = reported !== undefined && isAccountedFor(copies, reported)
    if (isAccounted && !this.orphans.unconfirmed.has(key)) return

    const record = await records.get(key, { ownersOnly: true, signal })
    if (record instanceof Inconclusive || !isConclusive(record)) {
      if (!isAccounted) this.#retry(check)
      return
    }
    if (copies.own && (await this.#withdrawUnwritten(key, pinOf(record)))) return
    if (record.siblings.length === 0) return await this.#checkWithoutRecord(check, copies, record, { signal })

    this.orphans.settle(key)
    await this.#checkAgainstRecord(check, copies, { record, report }, { signal })
  }

  /** Decides on copies whose record exists, and then publishes or releases them as decided. */
  async #checkAgainstRecord(
    check: Check,
    copies: Copies,
    { record, report }: { record: ReadRecord; report: CoordinatorReport | undefined },
    { signal }: Abortable,
  ): Promise<void> {
    const { holder, records } = this.#deps
    const { key } = check

    const isRequestedAgain = this.#askedAtMs(copies.replica) !== check.askedAtMs
    const isFull = copies.replica !== undefined && holder.stateOf(copies.replica).isFull
    const decision = decide({ ...copies, isFull }, record, { isReplicated: report?.enough === true, isRequestedAgain })

    if ('retries' in decision && decision.retries) this.#retry(check)
    if (decision.action === 'publish')
      await records.put(key, encodePin(decision.pin), { context: record.context, signal })
    if (decision.action !== 'release') return

    // Without `provenFor`, no audit is needed: the copy is no longer wanted, or the other local copy keeps the root.
    const { provenFor } = decision
    const reason = provenFor ? await reasonToRelease(this.#deps, provenFor, report, { signal }) : ended

    // A release without an audit may rely on the other local copy, so it is outdated if a copy has gone meanwhile.
    const hasLostCopy = this.#hasLostCopy(key, copies)
    const isOutdated = hasLostCopy && !provenFor
    if (reason && !isOutdated) await this.#release(check, copies, decision, reason)
    else this.#retry(check)
  }

  #hasLostCopy(key: string, { own, replica }: Copies): boolean {
    const { holdings } = this.#deps
    if (own && !holdings.ownPin(key)) return true

    return replica !== undefined && !holdings.has(replica)
  }

  async #checkWithoutRecord(check: Check, copies: Copies, record: ReadRecord, { signal }: Abortable): Promise<void> {
    const { records, clock, log } = this.#deps
    const { key, ruling } = check
    const wasAway = this.orphans.unconfirmed.has(key)

    // Look up the copies again: one that was released while the record was being read must not be published.
    const decision = decideWithoutRecord(this.#copiesOf(key), record, { wasAway, ruling })

    if (decision.action === 'orphan') this.orphans.add(key)
    if (decision.action === 'release') {
      const reason: Reason = ruling ? { kind: 'released' } : ended
      await this.#release(check, copies, decision, reason)
    }
    if (decision.action !== 'publish') return

    log.warn(`the record of ${decision.pin.cid} was lost; it is written again`)
    const pin = ruling ? withoutExpiry(restored(decision.pin, clock.nowMs())) : decision.pin
    await records.put(key, encodePin(pin), { context: 'none', signal })
    this.orphans.settle(key)
  }

  /** Each copy is released only if it has not been requested again since it was checked. */
  async #release({ key, askedAtMs }: Check, { replica, own }: Copies, release: Release, reason: Reason): Promise<void> {
    const { holdings, holder, store, roots } = this.#deps

    // Skip the garbage collection if a later root contains this one, as the next head of a feed does. It would free
    // nothing, and read the whole feed.
    const onReleased = (): void => {
      const extendingRoot = isGroupKey(key) ? undefined : store.whole?.above(cidOfKey(key))
      if (!extendingRoot || !roots.has(extendingRoot)) this.#deps.onReleased()
    }

    if (release.own && holdings.isOwn(key, own)) {
      await holdings.removeOwn(key, reason)
      onReleased()
    }

    if (release.replica && replica && this.#askedAtMs(replica) === askedAtMs) {
      await holder.release(replica, reason)
      onReleased()
    }
  }

  /**
   * Settles the pin requests that were being written when the last process ended. True if one had failed and was
   * withdrawn.
   */
  async #withdrawUnwritten(key: string, pin: Pin | undefined): Promise<boolean> {
    const { holdings } = this.#deps
    let hasWithdrawn = false
    for (const pending of holdings.interrupted(key)) {
      const isWritten = hasRequest(pin, pending.id)
      if (isWritten) await holdings.requestWritten(pending)
      else await holdings.withdraw(pending)
      hasWithdrawn ||= !isWritten
    }
    return hasWithdrawn
  }
}

/** Clears all expiry times. A request that expired during the absence would send a restored pin back to the trash. */
function withoutExpiry(pin: Pin): Pin {
  return { ...pin, pinRequests: pin.pinRequests.map((request) => ({ ...request, expiresMs: undefined })) }
}
