// Schedules audits, in which a pin's coordinator challenges every holder to prove its copy. auditor.ts performs them.
// A *group* is a pin whose content is a list of blocks. Its holders get a first audit as soon as they report a copy.
//
// All other audits follow two schedules:
// - A *round*, about every `auditEveryMs`, audits the pins that have waited longest. Rounds pause while the cluster is
//   idle, unless a pin awaits its first audit or a retry.
// - A *batch*, every `batchEveryMs`, audits all pins that this machine coordinates and has in memory.
// Both add a sample of the *dormant* pins, which need no work and are not kept in memory.

import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { batchAt } from '../../core/activities.ts'
import { times } from '../../core/times.ts'
import { Auditor, type AuditorDeps } from './auditor.ts'
import type { TrackedPin } from './coordinator/tracked-pin.ts'
import { groupTimes } from './groups/limits.ts'
import { pinLimits, pinTimes } from './limits.ts'

export type AuditDeps = AuditorDeps

export class AuditScheduler implements Worker {
  readonly name = 'auditing holders'
  readonly #deps: AuditDeps
  readonly #auditor: Auditor
  /** Monotonic time of the next round. */
  #nextRoundMs = Number.NEGATIVE_INFINITY
  /** Monotonic time of the next scan for pins that need an audit. */
  #nextScanMs = Number.NEGATIVE_INFINITY
  /** The current batch: its sequence number (see `batchAt`), and the keys of the pins that it has yet to audit. */
  #batch: { number: number; keys: string[] }
  /** True if some pin still awaits its first audit or a retry. Rounds then continue while the cluster is idle. */
  #isUnfinished = false

  constructor(deps: AuditDeps) {
    this.#deps = deps
    this.#auditor = new Auditor(deps)
    this.#batch = { number: batchAt(deps.clock.nowMs()), keys: [] }
  }

  onWork(wake: () => void): void {
    this.#deps.coordinator.onUnproven = wake
  }

  status(): string {
    return `audits since this peer started: ${this.#auditor.passedCount} passed, ${this.#auditor.failedCount} failed`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, coordinator } = this.#deps
    const nowMs = clock.monotonicMs()

    // First the groups with a holder that waits for its first audit.
    const unproven = coordinator.takeUnproven()
    await this.#auditor.auditAll(unproven, { isFirst: true, signal })

    // Then the next part of the batch. Put unanswered audits back into it. Otherwise a single lost answer could let a
    // holder's last proof expire, and its copy would no longer be counted.
    const batched = this.#nextOfBatch()
    const unanswered = await this.#auditor.auditAll(batched, { isFirst: false, signal })
    const unansweredKeys = new Set(unanswered.map(({ tracked }) => tracked.key))
    this.#batch.keys.unshift(...unansweredKeys)

    const done = [...unproven, ...batched]
    const maySkipScan = done.length > 0 && nowMs < this.#nextScanMs && !done.some(isInDoubt)
    if (maySkipScan) return this.#nextStep(this.#nextScanMs - nowMs)

    return await this.#scanAndAudit(nowMs, signal)
  }

  /** Goes through all coordinated pins, audits those that are due, and schedules the next scan. */
  async #scanAndAudit(nowMs: number, signal: AbortSignal): Promise<StepResult> {
    const { clock } = this.#deps
    const { coordinated, chosen, hasDoubts } = this.#scan(nowMs)
    await this.#auditor.auditAll(chosen, { isFirst: false, signal })

    const untilRoundMs = Math.max(0, this.#nextRoundMs - clock.monotonicMs())
    const delayMs = hasDoubts ? Math.min(pinTimes.auditRetryMs, untilRoundMs) : untilRoundMs
    this.#nextScanMs = clock.monotonicMs() + delayMs

    // Keep auditing while idle until every pin has had an audit: this machine may never be on when a batch is due.
    const needsAudit = (tracked: TrackedPin): boolean => isInDoubt(tracked) || !Number.isFinite(tracked.auditedAtMs)
    this.#isUnfinished = coordinated.some((tracked) => needsAudit(tracked) && this.#auditor.isAttested(tracked))
    return this.#nextStep(delayMs)
  }

  /** Chooses the pins to audit now: some that are in doubt and, if a round is due, those of the round. */
  #scan(nowMs: number): { coordinated: TrackedPin[]; chosen: TrackedPin[]; hasDoubts: boolean } {
    const { coordinator, random } = this.#deps
    const isRoundDue = nowMs >= this.#nextRoundMs
    const sampled = isRoundDue ? this.#load(coordinator.sampleDormant(pinLimits.dormantPerRound)) : []
    const coordinated = [...coordinator.coordinated()]

    const inDoubt = coordinated.filter(isInDoubt)
    const attested = inDoubt.filter((tracked) => this.#auditor.isAttested(tracked))
    const chosen = new Set([...oldest(attested, pinLimits.audited / 2), ...sampled])

    if (isRoundDue) {
      const jitter = 0.75 + 0.5 * random.unit()
      this.#nextRoundMs = nowMs + pinTimes.auditEveryMs * jitter
      for (const tracked of this.#pinsOfRound(coordinated)) chosen.add(tracked)
    }

    return { coordinated, chosen: [...chosen], hasDoubts: inDoubt.length > 0 }
  }

  #nextStep(delayMs: number): StepResult {
    // If the batch has pins left, continue soon. Leave more time if a member has just failed to answer.
    const { awaitsAnswer } = this.#auditor
    if (this.#batch.keys.length > 0)
      return { next: 'later', delayMs: awaitsAnswer ? pinTimes.auditRetryMs : pinTimes.auditBatchPauseMs }

    const nextBatchAtMs = (this.#batch.number + 1) * times.batchEveryMs
    const untilBatchMs = nextBatchAtMs - this.#deps.clock.nowMs()
    if (untilBatchMs <= delayMs) return { next: 'later', delayMs: Math.max(1, untilBatchMs) }

    return whileActive(delayMs, { unless: this.#isUnfinished })
  }

  /** The next pins of the current batch. Rounds pause while the cluster is idle, so each batch audits every pin. */
  #nextOfBatch(): TrackedPin[] {
    const { clock, coordinator } = this.#deps
    const number = batchAt(clock.nowMs())
    if (number !== this.#batch.number) {
      const latestFirst = [...coordinator.coordinated()].sort((a, b) => b.auditedAtMs - a.auditedAtMs)
      const sampled = coordinator.sampleDormant(pinLimits.dormantPerBatch, { coversAll: true })
      this.#batch = { number, keys: [...new Set([...latestFirst.map(({ key }) => key), ...sampled])] }
    }

    // The keys are taken from the end: the dormant sample first, then the pins that have waited longest.
    return this.#load(this.#batch.keys.splice(-pinLimits.audited))
  }

  #load(keys: readonly string[]): TrackedPin[] {
    return keys.flatMap((key) => this.#deps.coordinator.load(key) ?? [])
  }

  /**
   * The pins to audit in this round. Auditing content that is not stored locally needs a download, so those pins are
   * audited only as often as `proofEveryMs` requires.
   */
  #pinsOfRound(coordinated: readonly TrackedPin[]): TrackedPin[] {
    const { holdings, clock } = this.#deps
    const isDue = ({ pin, auditedAtMs }: TrackedPin) =>
      !pin.group || clock.monotonicMs() - auditedAtMs >= groupTimes.auditMs
    const due = coordinated.filter((tracked) => isDue(tracked) && this.#auditor.isAttested(tracked))

    const isHere = ({ key }: TrackedPin) => holdings.get(key)?.isHeld || holdings.ownPin(key) !== undefined
    const here = due.filter(isHere)
    const elsewhere = due.filter((tracked) => !isHere(tracked))

    // How many pins each round must audit so that all get their turn within `proofEveryMs`.
    const countPerRound = ({ length }: readonly TrackedPin[]) =>
      Math.ceil((length * pinTimes.auditEveryMs) / pinTimes.proofEveryMs)
    return [
      ...oldest(here, Math.max(countPerRound(here), pinLimits.audited)),
      ...oldest(elsewhere, Math.max(countPerRound(elsewhere), 1)),
    ]
  }
}

/**
 * True if a holder has just failed an audit, which is then repeated soon. After `auditsFailedMax` failures, the pin
 * returns to the regular schedule.
 */
function isInDoubt({ answers }: TrackedPin): boolean {
  return answers.values().some(({ failedAudits }) => failedAudits > 0 && failedAudits < pinLimits.auditsFailedMax)
}

/** Up to `most` pins of the list: those that were audited longest ago. */
function oldest(list: readonly TrackedPin[], most: number): readonly TrackedPin[] {
  if (list.length <= most) return list
  return list.toSorted((a, b) => a.auditedAtMs - b.auditedAtMs).slice(0, most)
}
