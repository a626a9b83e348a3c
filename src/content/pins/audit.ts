// Audits: whoever drives a pin has everybody that it counts as a holder, itself included, prove again and again that it still
// is one. It takes a block at or below the root by chance, which nobody can know before, and asks for the hash of a new nonce
// with it. Of what it does not hold it gets the block from whoever gives it, and keeps nothing: a block proves itself by its
// CID. Who cannot prove it does not count as a holder until it does, and after some times another is named instead. The same
// goes for one that is here and time and again does not answer.

import { CID } from 'multiformats/cid'
import { chunksOf } from '../../base/parallel.ts'
import { type StepResult, type Worker, whileActive } from '../../base/worker.ts'
import { batchAt } from '../../core/activities.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockReader } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { Context } from './context.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import { noteAuditBegun, noteAuditFailed, noteAuditPassed, type TrackedPin } from './coordinator/tracked-pin.ts'
import { groupTimes } from './groups/limits.ts'
import { anySample, askForProof, type ProofDeps, pickOf, proofOf, type Verdict } from './proof.ts'

export type AuditDeps = Omit<ProofDeps, 'store'> & Pick<Context, 'holdings' | 'presence'> & { coordinator: Coordinator }

interface Audited {
  driven: TrackedPin
  peer: PeerId
  verdict: Verdict
  block: CID
  /** Of the pin when the block was chosen. */
  root: string
}

export class AuditWorker implements Worker {
  readonly name = 'auditing holders'
  readonly #deps: AuditDeps
  /** Rounds in a row in which a member that is here has not answered. */
  readonly #unanswered = new Map<PeerId, number>()
  /** Monotonic time of the next round over all pins. */
  #nextRoundMs = Number.NEGATIVE_INFINITY
  /** Monotonic time of the next look at all pins. */
  #nextLookMs = Number.NEGATIVE_INFINITY
  /** The last batch of checks, and the keys that it has not reached yet. */
  #batch: { number: number; keys: string[] }
  #isUnfinished = false
  #passed = 0
  #failed = 0

  constructor(deps: AuditDeps) {
    this.#deps = deps
    this.#batch = { number: batchAt(deps.clock.nowMs()), keys: [] }
  }

  onWork(wake: () => void): void {
    this.#deps.coordinator.onUnproven = wake
  }

  status(): string {
    return `asked for proof of ${this.#passed + this.#failed} blocks since the start; ${this.#failed} were not proven`
  }

  async step(signal: AbortSignal): Promise<StepResult> {
    const { clock, random } = this.#deps
    const nowMs = clock.monotonicMs()
    const unproven = this.#deps.coordinator.takeUnproven()
    await this.#auditAll(unproven, { isFirst: true, signal })
    const batched = this.#nextOfBatch()
    const unanswered = await this.#auditAll(batched, { isFirst: false, signal })
    // Otherwise one lost answer would leave a copy unproven until it no longer counts.
    this.#batch.keys.unshift(...new Set(unanswered.map(({ driven }) => driven.key)))
    const done = [...unproven, ...batched]
    if (done.length > 0 && nowMs < this.#nextLookMs && !done.some(isInDoubt))
      return this.#later(this.#nextLookMs - nowMs)
    const driven = [...this.#deps.coordinator.coordinated()]
    const inDoubt = driven.filter(isInDoubt)
    const claimed = inDoubt.filter((one) => this.#claimants(one).length > 0)
    const chosen = new Set(oldest(claimed, limits.pinsAudited / 2))
    if (nowMs >= this.#nextRoundMs) {
      this.#nextRoundMs = nowMs + times.auditEveryMs * (0.75 + 0.5 * random.unit())
      for (const one of this.#round(driven)) chosen.add(one)
    }
    await this.#auditAll([...chosen], { isFirst: false, signal })
    const untilRoundMs = Math.max(0, this.#nextRoundMs - clock.monotonicMs())
    const delayMs = inDoubt.length > 0 ? Math.min(times.auditRetryMs, untilRoundMs) : untilRoundMs
    this.#nextLookMs = clock.monotonicMs() + delayMs
    // A machine that is never on at the time of a batch must get through its pins too.
    const isUnaudited = (one: TrackedPin): boolean =>
      !Number.isFinite(one.auditedAtMs) && this.#claimants(one).length > 0
    this.#isUnfinished = driven.some((one) => (isInDoubt(one) && this.#claimants(one).length > 0) || isUnaudited(one))
    return this.#later(delayMs)
  }

  #later(delayMs: number): StepResult {
    const isAwaited = this.#unanswered.keys().some((peer) => !this.#isMute(peer))
    if (this.#batch.keys.length > 0)
      return { next: 'later', delayMs: isAwaited ? times.auditRetryMs : times.auditBatchPauseMs }
    const untilBatchMs = (this.#batch.number + 1) * times.batchEveryMs - this.#deps.clock.nowMs()
    if (untilBatchMs <= delayMs) return { next: 'later', delayMs: Math.max(1, untilBatchMs) }
    return whileActive(delayMs, { unless: this.#isUnfinished })
  }

  /** Rounds pause while the cluster is idle, so each batch audits everything. */
  #nextOfBatch(): TrackedPin[] {
    const { clock, coordinator } = this.#deps
    const number = batchAt(clock.nowMs())
    if (number !== this.#batch.number) {
      const latestFirst = [...coordinator.coordinated()].sort((a, b) => b.auditedAtMs - a.auditedAtMs)
      this.#batch = { number, keys: latestFirst.map(({ key }) => key) }
    }
    return this.#batch.keys.splice(-limits.pinsAudited).flatMap((key) => coordinator.get(key) ?? [])
  }

  /** Returns the audits that have decided nothing. */
  async #auditAll(open: readonly TrackedPin[], how: { isFirst: boolean; signal: AbortSignal }): Promise<Audited[]> {
    if (open.length === 0) return []
    const audited: Audited[] = []
    for (const some of chunksOf(open, limits.pinsAudited))
      audited.push(...(await Promise.all(some.map((one) => this.#audit(one, how)))).flat())
    this.#countSilence(audited)
    for (const one of audited) this.#judge(one)
    return audited.filter(({ peer, verdict }) => verdict === 'silent' && !this.#isMute(peer))
  }

  #isMute(peer: PeerId): boolean {
    return (this.#unanswered.get(peer) ?? 0) >= limits.auditsFailedMax
  }

  /** Those whose turn it is. What is not here must be fetched to ask for it, and so comes no more often than it has to. */
  #round(driven: readonly TrackedPin[]): TrackedPin[] {
    const { holdings, clock } = this.#deps
    const isRested = ({ pin, auditedAtMs }: TrackedPin) =>
      !pin.group || clock.monotonicMs() - auditedAtMs >= groupTimes.auditMs
    const held = driven.filter((one) => isRested(one) && this.#claimants(one).length > 0)
    const isHere = ({ key }: TrackedPin) => holdings.get(key)?.isHeld || holdings.ownPin(key) !== undefined
    const [here, elsewhere] = [held.filter(isHere), held.filter((one) => !isHere(one))]
    const share = ({ length }: readonly TrackedPin[]) => Math.ceil((length * times.auditEveryMs) / times.proofEveryMs)
    return [
      ...oldest(here, Math.max(share(here), limits.pinsAudited)),
      ...oldest(elsewhere, Math.max(share(elsewhere), 1)),
    ]
  }

  /** Members that are here and say that they hold it. */
  #claimants({ answers }: TrackedPin): PeerId[] {
    const { presence } = this.#deps
    return [...answers].flatMap(([peer, { state }]) => (state === 'held' && presence.seesPeer(peer) ? [peer] : []))
  }

  /** `isFirst`: only those that have not proven this revision of a group yet. After an append they prove its newest block. */
  async #audit(driven: TrackedPin, { isFirst, signal }: { isFirst: boolean; signal: AbortSignal }): Promise<Audited[]> {
    const { pin, answers } = driven
    const asked = this.#claimants(driven).filter((peer) => !isFirst || answers.get(peer)?.awaitsProof)
    if (asked.length === 0) return []
    const isAppend = isFirst && asked.every((peer) => answers.get(peer)?.hadEarlier)
    if (!isAppend) noteAuditBegun(driven, this.#deps.clock.monotonicMs())
    const pick = pickOf(pin, isAppend ? undefined : this.#deps.random)
    const sample = await anySample(this.#deps, CID.parse(pin.cid), this.#sources(pin), signal, pick)
    const ask = async (peer: PeerId) => ({
      driven,
      peer,
      root: pin.cid,
      block: sample.cid,
      verdict: await askForProof(this.#deps, peer, [sample], signal),
    })
    return await Promise.all((pin.group ? asked : this.#claimants(driven)).map(ask))
  }

  /** Others that may have it, and are here. */
  #sources({ holders, wishes }: TrackedPin['pin']): PeerId[] {
    const { membership, presence } = this.#deps
    const peers = new Set([...holders, ...wishes.map(({ by }) => by)])
    return [...peers].filter((peer) => peer !== membership.self && presence.seesPeer(peer))
  }

  // One answer may get lost; and who does not answer since it is away is another matter.
  #countSilence(audited: readonly Audited[]): void {
    const { presence } = this.#deps
    const answered = new Set(audited.flatMap(({ peer, verdict }) => (verdict === 'silent' ? [] : [peer])))
    for (const peer of new Set(audited.map((one) => one.peer)))
      if (answered.has(peer) || !presence.seesPeer(peer)) this.#unanswered.delete(peer)
      else this.#unanswered.set(peer, (this.#unanswered.get(peer) ?? 0) + 1)
    for (const peer of this.#unanswered.keys()) if (!presence.seesPeer(peer)) this.#unanswered.delete(peer)
  }

  #judge({ driven, peer, verdict, block, root }: Audited): void {
    const { coordinator, clock, log } = this.#deps
    const answer = driven.answers.get(peer)
    const isMute = verdict === 'silent' && this.#isMute(peer)
    // It may have said meanwhile that it does not hold it any more.
    if (answer?.state !== 'held' || (driven.pin.group && driven.pin.cid !== root)) return
    if (verdict === 'proven') {
      this.#passed++
      const didCount = coordinator.confirms(driven, peer)
      noteAuditPassed(answer, clock.monotonicMs())
      if (!didCount) coordinator.recheck(driven.key)
    } else if (verdict === 'failed' || isMute) {
      this.#failed++
      noteAuditFailed(answer)
      if (answer.failedAudits <= limits.auditsFailedMax)
        log.warn(
          `${peer} ${isMute ? 'does not answer whether' : 'could not prove that'} it has block ${block} of ${driven.pin.cid}`,
        )
      coordinator.recheck(driven.key)
    }
  }
}

/** True if a holder could not prove it lately. One that never can waits for its turn like everybody. */
function isInDoubt({ answers }: TrackedPin): boolean {
  for (const { failedAudits } of answers.values())
    if (failedAudits > 0 && failedAudits < limits.auditsFailedMax) return true
  return false
}

/** So many of a list, those that were audited longest ago. */
function oldest(list: readonly TrackedPin[], most: number): readonly TrackedPin[] {
  if (list.length <= most) return list
  return list.toSorted((a, b) => a.auditedAtMs - b.auditedAtMs).slice(0, most)
}

/** Answers an audit, a hash for each block that can be read. What has rotted is noticed by reading it. */
export async function answerAudit(
  store: BlockReader,
  blocks: readonly CID[],
  nonce: Uint8Array,
): Promise<(Uint8Array | undefined)[]> {
  const hashes: (Uint8Array | undefined)[] = []
  for (const cid of blocks) {
    try {
      hashes.push(proofOf(nonce, (await store.get(cid)).bytes))
    } catch {
      hashes.push(undefined)
    }
  }
  return hashes
}
