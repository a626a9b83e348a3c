// Runs the reconciler's checks. For each key it asks the pin's coordinator, reads the record if the answer does not
// settle the matter, and does what decide.ts returns: it keeps or releases the copies, or writes the record again.
import type { Abortable } from '../../../base/abort.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { Inconclusive } from '../../../core/inconclusive.ts'
import type { Reason } from '../../../core/roots.ts'
import { askCoordinators } from '../coordinator/reports.ts'
import type { Replica } from '../holder/copy-index.ts'
import { pinLimits } from '../limits.ts'
import type { CoordinatorReport } from '../messages.ts'
import { decodePinOf, encodePin, hasRequest, type Pin, pinOf } from '../pin.ts'
import type { ReadRecord } from '../ports.ts'
import { restored } from '../trash.ts'
import type { Check, CheckQueue } from './check-queue.ts'
import { decide, decideWithoutRecord, isAccountedFor, isConclusive, type LocalCopies, type Release } from './decide.ts'
import type { HandoverDeps } from './handover.ts'
import type { Orphans } from './orphans.ts'
import { reasonToRelease } from './release-proof.ts'

export type Copies = LocalCopies & { replica: Replica | undefined }

interface CheckerParts {
  queue: CheckQueue
  orphans: Orphans
  /** Releases the copies that `decision` names. */
  release: (check: Check, copies: Copies, decision: Release, reason: Reason) => Promise<void>
}

const ended: Reason = { kind: 'ended' }

/** When a coordinator last asked this machine to hold the replica. Undefined if none has, or there is no replica. */
export function askedAtMsOf(
  { holder }: Pick<HandoverDeps, 'holder'>,
  replica: Replica | undefined,
): number | undefined {
  return replica && holder.stateOf(replica).askedAtMs
}

export class CopyChecker {
  readonly #deps: HandoverDeps
  readonly #queue: CheckQueue
  readonly #orphans: Orphans
  readonly #release: CheckerParts['release']

  constructor(deps: HandoverDeps, { queue, orphans, release }: CheckerParts) {
    this.#deps = deps
    this.#queue = queue
    this.#orphans = orphans
    this.#release = release
  }

  async checkAll(checks: readonly Check[], { signal }: Abortable): Promise<void> {
    const running = new Set(checks.map(({ key }) => key))
    using _running = this.#queue.trackRunning(running)

    for (const part of chunksOf(checks, pinLimits.perMessage)) {
      const keys = part.map(({ key }) => key)
      const reports = await askCoordinators(this.#deps, keys, { signal })
      const run = (check: Check): Promise<void> =>
        this.#check(check, reports.get(check.key), { signal }).catch((error: unknown) => {
          this.#queue.retry(check)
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

  #copiesOf(key: string): Copies {
    const { holdings, membership } = this.#deps
    return { self: membership.self, replica: holdings.get(key), own: holdings.ownPin(key) }
  }

  async #check(check: Check, report: CoordinatorReport | undefined, { signal }: Abortable): Promise<void> {
    const { holdings, records } = this.#deps
    const { key } = check

    // Note the local copies before reading the record, so that a copy made later is not judged by an outdated record.
    const copies = this.#copiesOf(key)

    // If the coordinator's version of the pin shows that every copy here is wanted, the record need not be read.
    const reportedPin = report && decodePinOf(key, report.pin)
    if (reportedPin && copies.replica) await holdings.noteRecord(copies.replica, reportedPin)
    const areAllWanted = reportedPin !== undefined && isAccountedFor(copies, reportedPin)
    if (areAllWanted && !this.#orphans.unconfirmed.has(key)) return

    // Nothing is decided on a read that too few of the record's owners have answered.
    const record = await records.get(key, { ownersOnly: true, signal })
    if (record instanceof Inconclusive || !isConclusive(record)) {
      if (!areAllWanted) this.#queue.retry(check)
      return
    }

    if (copies.own) {
      const hasWithdrawn = await this.#withdrawUnwritten(key, pinOf(record))
      if (hasWithdrawn) return
    }

    const isRecordMissing = record.siblings.length === 0
    if (isRecordMissing) return await this.#checkWithoutRecord(check, copies, record, { signal })

    this.#orphans.settle(key)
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

    const isRequestedAgain = askedAtMsOf(this.#deps, copies.replica) !== check.askedAtMs
    const isFull = copies.replica !== undefined && holder.stateOf(copies.replica).isFull
    const decision = decide({ ...copies, isFull }, record, { isReplicated: report?.enough === true, isRequestedAgain })

    if ('retries' in decision && decision.retries) this.#queue.retry(check)
    if (decision.action === 'publish') {
      if (this.#isOwnChanging(key, copies)) this.#queue.retry(check)
      else await records.put(key, encodePin(decision.pin), { context: record.context, signal })
    }
    if (decision.action !== 'release') return

    // `provenFor` is set if no copy would remain here. The release then needs proof that the pin has ended, or that its
    // holders have their copies. Without that proof, `reason` is undefined.
    const { provenFor: pinToProve } = decision
    const reason = pinToProve ? await reasonToRelease(this.#deps, pinToProve, report, { signal }) : ended

    // A release without proof may rely on the other local copy, so it is outdated if a copy has gone meanwhile.
    const isOutdated = this.#hasLostCopy(key, copies) && !pinToProve
    if (reason && !isOutdated) await this.#release(check, copies, decision, reason)
    else this.#queue.retry(check)
  }

  /** Pinning again replaces a request without ending it, so publishing the earlier one could outlast a removal. */
  #isOwnChanging(key: string, { own }: Copies): boolean {
    const { holdings } = this.#deps
    if (!holdings.ownPin(key)) return own !== undefined

    return !holdings.isOwn(key, own) || holdings.isPinning(key)
  }

  #hasLostCopy(key: string, { own, replica }: Copies): boolean {
    const { holdings } = this.#deps
    if (own && !holdings.ownPin(key)) return true

    return replica !== undefined && !holdings.has(replica)
  }

  async #checkWithoutRecord(check: Check, copies: Copies, record: ReadRecord, { signal }: Abortable): Promise<void> {
    const { records, clock, log } = this.#deps
    const { key, ruling } = check
    const wasAway = this.#orphans.unconfirmed.has(key)

    // Look up the copies again: one that was released while the record was being read must not be published.
    const decision = decideWithoutRecord(this.#copiesOf(key), record, { wasAway, ruling })

    if (decision.action === 'orphan') this.#orphans.add(key)
    if (decision.action === 'release') {
      const reason: Reason = ruling ? { kind: 'released' } : ended
      await this.#release(check, copies, decision, reason)
    }
    if (decision.action !== 'publish') return
    if (this.#isOwnChanging(key, copies)) return this.#queue.retry(check)

    log.warn(`the record of ${decision.pin.cid} was lost; it is written again`)
    const pin = ruling ? withoutExpiry(restored(decision.pin, clock.nowMs())) : decision.pin
    await records.put(key, encodePin(pin), { context: 'none', signal })
    this.#orphans.settle(key)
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
