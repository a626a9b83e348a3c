// Audits: a pin's coordinator regularly challenges every holder, itself included, to prove its copy. It picks a random
// block of the DAG and asks for the hash of a fresh nonce and that block. If the coordinator lacks the block, it
// fetches it from any member (the CID verifies it) without storing it. A holder that fails does not count until it
// passes again, and is replaced after several failures. An online holder that repeatedly does not answer fails too.
//
// There are two schedules. A *round*, about every `auditEveryMs`, audits the pins that have waited longest, and pauses
// while the cluster is idle, unless a pin awaits its first audit or a retry. A *batch*, every `batchEveryMs`, audits
// all pins that this machine coordinates and has in memory. Both add a sample of the *dormant* pins, which need no work
// and are not kept in memory.

import { CID } from 'multiformats/cid'
import { chunksOf } from '../../base/parallel.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { batchAt } from '../../core/activities.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockReader } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Context } from './context.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import {
  type HolderAnswer,
  noteAuditBegun,
  noteAuditFailed,
  noteAuditPassed,
  type TrackedPin,
} from './coordinator/tracked-pin.ts'
import { groupTimes } from './groups/limits.ts'
import { pinLimits, pinTimes } from './limits.ts'
import { askForProof, type ProofDeps, pickOf, proofOf, randomSamples, type Verdict } from './proof.ts'

export type AuditDeps = Omit<ProofDeps, 'store'> & Pick<Context, 'holdings' | 'presence'> & { coordinator: Coordinator }

interface Audited {
  tracked: TrackedPin
  peer: PeerId
  verdict: Verdict
  block: CID
  /** The pin's root when the block was chosen. */
  root: string
}

export class AuditWorker implements Worker {
  readonly name = 'auditing holders'
  readonly #deps: AuditDeps
  /** For each online member, the number of consecutive calls of `#auditAll` in which it has answered no audit. */
  readonly #silenceCounts = new Map<PeerId, number>()
  /** Monotonic time of the next round. */
  #nextRoundMs = Number.NEGATIVE_INFINITY
  /** Monotonic time of the next scan for pins that need an audit. */
  #nextScanMs = Number.NEGATIVE_INFINITY
  /** The current batch: its sequence number (see `batchAt`), and the keys of the pins that it has yet to audit. */
  #batch: { number: number; keys: string[] }
  /** True if some pin still awaits its first audit or a retry. Rounds then continue while the cluster is idle. */
  #isUnfinished = false
  #passedCount = 0
  #failedCount = 0

  constructor(deps: AuditDeps) {
    this.#deps = deps
    this.#batch = { number: batchAt(deps.clock.nowMs()), keys: [] }
  }

  onWork(wake: () => void): void {
    this.#deps.coordinator.onUnproven = wake
  }

  status(): string {
    return `audits since this peer started: ${this.#passedCount} passed, ${this.#failedCount} failed`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, coordinator } = this.#deps
    const nowMs = clock.monotonicMs()

    // First the groups with a holder that waits for its first audit.
    const unproven = coordinator.takeUnproven()
    await this.#auditAll(unproven, { isFirst: true, signal })

    // Then the next part of the batch. Put unanswered audits back into it. Otherwise a single lost answer could let a
    // holder's last proof expire, and its copy would no longer be counted.
    const batched = this.#nextOfBatch()
    const unanswered = await this.#auditAll(batched, { isFirst: false, signal })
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
    await this.#auditAll(chosen, { isFirst: false, signal })

    const untilRoundMs = Math.max(0, this.#nextRoundMs - clock.monotonicMs())
    const delayMs = hasDoubts ? Math.min(pinTimes.auditRetryMs, untilRoundMs) : untilRoundMs
    this.#nextScanMs = clock.monotonicMs() + delayMs

    // Keep auditing while idle until every pin has had an audit: this machine may never be on when a batch is due.
    const needsAudit = (tracked: TrackedPin): boolean => isInDoubt(tracked) || !Number.isFinite(tracked.auditedAtMs)
    this.#isUnfinished = coordinated.some((tracked) => needsAudit(tracked) && this.#isClaimed(tracked))
    return this.#nextStep(delayMs)
  }

  /** Chooses the pins to audit now: some that are in doubt and, if a round is due, those of the round. */
  #scan(nowMs: number): { coordinated: TrackedPin[]; chosen: TrackedPin[]; hasDoubts: boolean } {
    const { coordinator, random } = this.#deps
    const isRoundDue = nowMs >= this.#nextRoundMs
    const sampled = isRoundDue ? this.#load(coordinator.sampleDormant(pinLimits.dormantPerRound)) : []
    const coordinated = [...coordinator.coordinated()]

    const inDoubt = coordinated.filter(isInDoubt)
    const claimed = inDoubt.filter((tracked) => this.#isClaimed(tracked))
    const chosen = new Set([...oldest(claimed, pinLimits.audited / 2), ...sampled])

    if (isRoundDue) {
      const jitter = 0.75 + 0.5 * random.unit()
      this.#nextRoundMs = nowMs + pinTimes.auditEveryMs * jitter
      for (const tracked of this.#pinsOfRound(coordinated)) chosen.add(tracked)
    }

    return { coordinated, chosen: [...chosen], hasDoubts: inDoubt.length > 0 }
  }

  #nextStep(delayMs: number): StepResult {
    // If the batch has pins left, continue soon. Leave more time if a member has just failed to answer.
    const awaitsAnswer = this.#silenceCounts.keys().some((peer) => !this.#isUnresponsive(peer))
    if (this.#batch.keys.length > 0)
      return { next: 'later', delayMs: awaitsAnswer ? pinTimes.auditRetryMs : pinTimes.auditBatchPauseMs }

    const untilBatchMs = (this.#batch.number + 1) * times.batchEveryMs - this.#deps.clock.nowMs()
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

  /** Audits these pins and records the results. Returns the unanswered audits that do not count as failed yet. */
  async #auditAll(pins: readonly TrackedPin[], how: { isFirst: boolean; signal: AbortSignal }): Promise<Audited[]> {
    if (pins.length === 0) return []

    const audited: Audited[] = []
    for (const batch of chunksOf(pins, pinLimits.audited)) {
      const results = await Promise.all(batch.map((tracked) => this.#audit(tracked, how)))
      audited.push(...results.flat())
    }

    this.#countSilence(audited)
    for (const result of audited) this.#judge(result)

    return audited.filter(({ peer, verdict }) => verdict === 'silent' && !this.#isUnresponsive(peer))
  }

  #isUnresponsive(peer: PeerId): boolean {
    return (this.#silenceCounts.get(peer) ?? 0) >= pinLimits.auditsFailedMax
  }

  /**
   * The pins to audit in this round. Auditing content that is not stored locally needs a download, so those pins are
   * audited only as often as `proofEveryMs` requires.
   */
  #pinsOfRound(coordinated: readonly TrackedPin[]): TrackedPin[] {
    const { holdings, clock } = this.#deps
    const isDue = ({ pin, auditedAtMs }: TrackedPin) =>
      !pin.group || clock.monotonicMs() - auditedAtMs >= groupTimes.auditMs
    const held = coordinated.filter((tracked) => isDue(tracked) && this.#isClaimed(tracked))

    const isHere = ({ key }: TrackedPin) => holdings.get(key)?.isHeld || holdings.ownPin(key) !== undefined
    const here = held.filter(isHere)
    const elsewhere = held.filter((tracked) => !isHere(tracked))

    // How many pins each round must audit so that all get their turn within `proofEveryMs`.
    const countPerRound = ({ length }: readonly TrackedPin[]) =>
      Math.ceil((length * pinTimes.auditEveryMs) / pinTimes.proofEveryMs)
    return [
      ...oldest(here, Math.max(countPerRound(here), pinLimits.audited)),
      ...oldest(elsewhere, Math.max(countPerRound(elsewhere), 1)),
    ]
  }

  /** The online members that report a complete copy. */
  #claimants({ answers }: TrackedPin): PeerId[] {
    const { presence } = this.#deps
    const claims = [...answers].filter(([peer, { state }]) => state === 'held' && presence.seesPeer(peer))
    return claims.map(([peer]) => peer)
  }

  #isClaimed(tracked: TrackedPin): boolean {
    return this.#claimants(tracked).length > 0
  }

  /**
   * Audits the holders of one pin. With `isFirst`, only holders that have not proven this revision of a group are
   * asked; after an append they must prove its newest block.
   */
  async #audit(
    tracked: TrackedPin,
    { isFirst, signal }: { isFirst: boolean; signal: AbortSignal },
  ): Promise<Audited[]> {
    const { pin, answers } = tracked
    const asked = this.#claimants(tracked).filter((peer) => !isFirst || answers.get(peer)?.awaitsProof)
    if (asked.length === 0) return []

    const isAppend = isFirst && asked.every((peer) => answers.get(peer)?.hadEarlier)
    if (!isAppend) noteAuditBegun(tracked, this.#deps.clock.monotonicMs())
    const random = isAppend ? undefined : this.#deps.random
    const pick = pickOf(pin, random)
    const samples = await randomSamples(this.#deps, CID.parse(pin.cid), this.#sources(pin), signal, pick)

    const ask = async (peer: PeerId) => ({
      tracked,
      peer,
      root: pin.cid,
      block: samples[0]!.cid,
      verdict: await askForProof(this.#deps, peer, samples, signal),
    })
    const holders = pin.group ? asked : this.#claimants(tracked)
    return await Promise.all(holders.map(ask))
  }

  /** The other online members that may have the content. */
  #sources({ holders, pinRequests }: TrackedPin['pin']): PeerId[] {
    const { membership, presence } = this.#deps
    const peers = new Set([...holders, ...pinRequests.map(({ by }) => by)])
    return [...peers].filter((peer) => peer !== membership.self && presence.seesPeer(peer))
  }

  // Updates `#silenceCounts`. A member fails only after repeated silence, because a single answer can be lost. Its
  // count is reset when it answers or is offline.
  #countSilence(audited: readonly Audited[]): void {
    const { presence } = this.#deps

    const answered = new Set(audited.filter(({ verdict }) => verdict !== 'silent').map(({ peer }) => peer))
    const asked = new Set(audited.map(({ peer }) => peer))

    for (const peer of asked) {
      if (answered.has(peer) || !presence.seesPeer(peer)) this.#silenceCounts.delete(peer)
      else this.#silenceCounts.set(peer, (this.#silenceCounts.get(peer) ?? 0) + 1)
    }

    for (const peer of this.#silenceCounts.keys()) {
      if (!presence.seesPeer(peer)) this.#silenceCounts.delete(peer)
    }
  }

  #judge({ peer, verdict, block, root, ...audited }: Audited): void {
    const { coordinator } = this.#deps
    // The pin may have become dormant during the audit.
    const tracked = coordinator.load(audited.tracked.key) ?? audited.tracked
    const answer = tracked.answers.get(peer)
    const isUnresponsive = verdict === 'silent' && this.#isUnresponsive(peer)

    // Ignore the verdict if, during the audit, the holder reported its copy incomplete or the group got a new manifest.
    if (answer?.state !== 'held' || (tracked.pin.group && tracked.pin.cid !== root)) return

    if (verdict === 'proven') {
      this.#notePassed(tracked, peer, answer)
    } else if (verdict === 'failed' || isUnresponsive) {
      const failure = isUnresponsive ? 'did not answer a request to prove that' : 'could not prove that'
      this.#noteFailed(tracked, peer, answer, `${peer} ${failure} it has block ${block} of ${tracked.pin.cid}`)
    }
  }

  #notePassed(tracked: TrackedPin, peer: PeerId, answer: HolderAnswer): void {
    const { coordinator, clock } = this.#deps
    const wasConfirmed = coordinator.confirms(tracked, peer)

    this.#passedCount++
    noteAuditPassed(answer, clock.monotonicMs())
    if (!tracked.pin.group) coordinator.noteAudit(peer, answer)
    if (!wasConfirmed) coordinator.recheck(tracked.key)
  }

  /** Logs `warning` only for the holder's first few failures. */
  #noteFailed(tracked: TrackedPin, peer: PeerId, answer: HolderAnswer, warning: string): void {
    const { coordinator, log } = this.#deps

    this.#failedCount++
    noteAuditFailed(answer)
    if (!tracked.pin.group) coordinator.noteAudit(peer, answer)
    if (answer.failedAudits <= pinLimits.auditsFailedMax) log.warn(warning)
    coordinator.recheck(tracked.key)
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

/** Answers an audit with a hash for each readable block. Reading a block also makes the store detect corruption. */
export async function answerAudit(
  store: BlockReader,
  blocks: readonly CID[],
  nonce: Uint8Array,
): Promise<(Uint8Array | undefined)[]> {
  const hashes: (Uint8Array | undefined)[] = []
  for (const cid of blocks) {
    try {
      const { bytes } = await store.get(cid)
      hashes.push(proofOf(nonce, bytes))
    } catch {
      hashes.push(undefined)
    }
  }
  return hashes
}
