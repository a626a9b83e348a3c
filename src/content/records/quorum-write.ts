// Writes one key. First one member *issues* the write: it numbers the write (gives it a *dot*) and merges it into the
// key's set of concurrent values. That set is then sent to the other owners. A *stand-in* accepts it in place of an
// owner that does not answer, and delivers it later.

import { abortable } from '../../base/abort.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import type { PeerId } from '../../core/peer.ts'
import { RecordsError } from './errors.ts'
import { recordTimes } from './limits.ts'
import type { Answer, Carried, Request } from './messages.ts'
import { setsOf } from './peers.ts'
import { type Asked, isSoleOwner, needsSeveral, planOf } from './plan.ts'
import { ownersLacking, type Plan } from './quorum.ts'
import type { QuorumCall } from './quorum-call.ts'
import { partialWrite, quorumError } from './quorum-error.ts'
import { currentOwners, isBestEffort, leaveHints, newCall, noAnswer, outcomeOf, verified } from './quorum-steps.ts'
import type { CoordinatorDeps, Outcome } from './quorum-types.ts'
import type { Write } from './version.ts'

/** A write that has its dot. */
interface Issued {
  readonly peer: PeerId
  readonly set: Uint8Array
  /** Resolves once the issuer has stored the write durably; rejects if it cannot. */
  readonly answer: Promise<Answer>
  /** True if this peer issued it as an owner. It must then gossip the write, which other issuers do themselves. */
  readonly isByOwnReplica: boolean
  /** The issuer's answer, if it has already arrived. */
  readonly knownAnswers: Map<PeerId, Answer>
}

export class QuorumWriter {
  readonly #deps: CoordinatorDeps

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /** One attempt, under the current ring. */
  async write(write: Write, asked: Asked): Promise<Outcome> {
    const { peers, batchedPuts } = this.#deps
    const { key } = write

    // Other owners get a write before it is durable here, and would keep it if the shared transaction failed.
    if (asked.commitWith && !isSoleOwner(this.#deps, key))
      throw new RecordsError('RING_CHANGED', `another member now stores '${key}' too`, { retryable: true })

    const plan = planOf(this.#deps, key, asked, { asksAll: true })
    const issued = await this.#issue(write, plan, asked)

    const record: Carried = [key, issued.set]
    const owners = currentOwners(plan)
    // A stand-in keeps hints for the `missing` owners. With `tells`, it answers with its merged set if that differs.
    const toStandIn: Request = { type: 'put', records: [record], missing: owners, tells: true, known: false }
    const ask = async (peer: PeerId) => {
      if (peer === issued.peer) return await issued.answer

      const putting = plan.standIns.includes(peer) ? peers.ask(peer, toStandIn) : batchedPuts.put(peer, record)
      return verified(this.#deps, key, await putting)
    }

    const call = newCall(this.#deps, plan, asked, issued.knownAnswers, ask)
    let isEnough = false
    try {
      const running = call.run()
      const mustAnnounce = issued.isByOwnReplica && !asked.isQuiet
      if (mustAnnounce) issued.answer.then(() => this.#announce(key, owners, call)).catch(noAnswer)
      isEnough = await running
      // The write fails if its issuer cannot store it, however many other owners have.
      await abortable(issued.answer, asked.signal)
    } finally {
      // Runs in the background, even if the call has failed: owners that missed a stored write must still get it.
      void issued.answer.then(() => leaveHints(this.#deps, key, issued.set, plan, call), handledElsewhere)
    }

    // Only a quorum of owners is sure to overlap later ones, so give slow owners a moment to overtake their stand-ins.
    const hasQuorum = isEnough && needsSeveral(asked.level)
    if (hasQuorum) {
      const waiting = call.until((answers) => ownersLacking(plan, answers) === 0, recordTimes.settleMs)
      await abortable(waiting, asked.signal)
    }

    const outcome = outcomeOf(this.#deps, key, plan, call, isEnough)
    if (!isEnough && !isBestEffort(asked)) throw quorumError(this.#deps, plan, outcome, asked, partialWrite)
    if (hasQuorum) outcome.standIns = ownersLacking(plan, call.answers)
    return outcome
  }

  /** Gossips the write to its watchers, and to the live owners that do not acknowledge it promptly. */
  async #announce(key: string, owners: readonly PeerId[], call: QuorumCall): Promise<void> {
    const { membership, audience, announce } = this.#deps
    const watching = audience.noteWrite(key).filter((peer) => !owners.includes(peer))
    announce(key, watching)

    const present = owners.filter((peer) => membership.member(peer)?.liveness !== 'dead')
    await call.until(({ size }) => size >= present.length, recordTimes.hedgeMs)
    const late = present.filter((peer) => peer !== membership.self && !call.answers.has(peer))
    announce(key, late)
  }

  /** Tries the candidate issuers in order until one issues the write. */
  async #issue(write: Write, plan: Plan, asked: Asked): Promise<Issued> {
    const { membership, peers, log } = this.#deps
    const owners = currentOwners(plan)

    for (const peer of this.#issuers(plan)) {
      asked.signal?.throwIfAborted()

      // An issuer that is no owner has to deliver the write to all owners later.
      const missing = owners.includes(peer) ? [] : owners
      if (peer === membership.self && missing.length === 0) return await this.#issueAsOwner(write, asked)

      const request = { type: 'issue', write: write.bytes, missing, isQuiet: asked.isQuiet } as const
      try {
        const options = { signal: asked.signal, timeoutMs: recordTimes.issueMs }
        const answer = verified(this.#deps, write.key, await peers.ask(peer, request, options))
        const [set] = setsOf(answer)
        if (!set) continue

        const knownAnswers = new Map([[peer, answer]])
        return { peer, set, answer: Promise.resolve(answer), isByOwnReplica: false, knownAnswers }
      } catch (error) {
        const code = codeOf(error)
        if (peer === membership.self || code === 'RING_CHANGED' || code === 'TOO_MANY_SIBLINGS') throw error
        log.debug(`${peer} did not accept the write of record '${write.key}': ${sentenceOf(error)}`)
      }
    }
    throw quorumError(this.#deps, plan, undefined, asked, partialWrite)
  }

  // Returns before the write is durable here, so that this peer and the other owners commit it in parallel.
  async #issueAsOwner(write: Write, { commitWith }: Asked): Promise<Issued> {
    const decided = Promise.withResolvers<Uint8Array>()
    const answer = this.#deps.issueHere(write, { onDecided: decided.resolve, commitWith })
    // `onDecided` is not called for a write that is already stored or is rejected, so fall back to the answer.
    answer.then((given) => decided.resolve(setsOf(given)[0]!), decided.reject)
    return {
      peer: this.#deps.membership.self,
      set: await decided.promise,
      answer,
      isByOwnReplica: true,
      knownAnswers: new Map(),
    }
  }

  #issuers(plan: Plan): PeerId[] {
    const { membership, rings } = this.#deps
    const { self } = membership
    const owners = currentOwners(plan)
    if (owners.includes(self)) return [self]

    const ownersThatAre = (liveness: string) => owners.filter((owner) => plan.livenessOf(owner) === liveness)
    const issuers = [...ownersThatAre('alive'), ...ownersThatAre('suspect'), ...plan.standIns]

    // The last resorts are this peer as a stand-in, unless it is leaving the cluster, and owners that seem dead, unless
    // the write is best effort.
    if (plan.standIns.length > 0 && rings.stays) issuers.push(self)
    if (plan.isPatient) issuers.push(...ownersThatAre('dead'))
    return [...new Set(issuers)]
  }
}
