// Performs audits and records their results; audit-scheduler.ts decides when. A pin's coordinator picks a random block
// of the DAG and asks every holder, itself included, for the hash of a fresh nonce and that block. If the coordinator
// lacks the block, it fetches it from any member (the CID verifies it) without storing it.
//
// A holder that fails does not count until it passes again, and is replaced after several failures. An online holder
// that repeatedly does not answer fails too. A *group* is a pin whose content is a list of blocks (its manifest).

import { CID } from 'multiformats/cid'
import { chunksOf } from '../../base/parallel.ts'
import type { PeerId } from '../../core/peer.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Context } from './context.ts'
import type { Coordinator } from './coordinator/coordinator.ts'
import {
  type HolderAnswer,
  noteAuditBegun,
  noteAuditFailed,
  noteAuditPassed,
  type TrackedPin,
} from './coordinator/tracked-pin.ts'
import { pinLimits } from './limits.ts'
import { askForProof, type ProofDeps, pickOf, proofOf, randomSamples, type Verdict } from './proof.ts'

export type AuditorDeps = Omit<ProofDeps, 'store'> &
  Pick<Context, 'holdings' | 'presence'> & { coordinator: Coordinator }

interface Audited {
  tracked: TrackedPin
  peer: PeerId
  verdict: Verdict
  block: CID
  /** The pin's root when the block was chosen. */
  root: string
}

export class Auditor {
  readonly #deps: AuditorDeps
  /** For each online member, the number of consecutive calls of `auditAll` in which it has answered no audit. */
  readonly #silenceCounts = new Map<PeerId, number>()
  passedCount = 0
  failedCount = 0

  constructor(deps: AuditorDeps) {
    this.#deps = deps
  }

  /** True if a member has failed to answer, but not yet often enough to fail its audits. */
  get awaitsAnswer(): boolean {
    return this.#silenceCounts.keys().some((peer) => !this.#isUnresponsive(peer))
  }

  /** Audits these pins and records the results. Returns the unanswered audits that do not count as failed yet. */
  async auditAll(pins: readonly TrackedPin[], how: { isFirst: boolean; signal: AbortSignal }): Promise<Audited[]> {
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

  /** The online members that report a complete copy. */
  #attesters({ answers }: TrackedPin): PeerId[] {
    const { presence } = this.#deps
    const attestations = [...answers].filter(([peer, { state }]) => state === 'held' && presence.seesPeer(peer))
    return attestations.map(([peer]) => peer)
  }

  isAttested(tracked: TrackedPin): boolean {
    return this.#attesters(tracked).length > 0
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
    const asked = this.#attesters(tracked).filter((peer) => !isFirst || answers.get(peer)?.awaitsProof)
    if (asked.length === 0) return []

    // If the holders have proven the group before, ask for its newest block, which `pickOf` picks without `random`.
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
    // For an ordinary pin, ask all who report a copy now. They may have changed while the samples were read.
    const holders = pin.group ? asked : this.#attesters(tracked)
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

    this.passedCount++
    noteAuditPassed(answer, clock.monotonicMs())
    if (!tracked.pin.group) coordinator.noteAudit(peer, answer)
    if (!wasConfirmed) coordinator.recheck(tracked.key)
  }

  /** Logs `warning` only for the holder's first few failures. */
  #noteFailed(tracked: TrackedPin, peer: PeerId, answer: HolderAnswer, warning: string): void {
    const { coordinator, log } = this.#deps

    this.failedCount++
    noteAuditFailed(answer)
    if (!tracked.pin.group) coordinator.noteAudit(peer, answer)
    if (answer.failedAudits <= pinLimits.auditsFailedMax) log.warn(warning)
    coordinator.recheck(tracked.key)
  }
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
