// Continues a read whose answers may not show the key's value: too few owners have answered, or those that did have not
// received the key's partition yet. Both methods update the read's `outcome` in place.

import { abortable } from '../../base/abort.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import { decodeSet } from './encoding.ts'
import { RecordsError, shownKey } from './errors.ts'
import { recordTimes } from './limits.ts'
import type { Answer } from './messages.ts'
import { setsOf } from './peers.ts'
import { type Asked, needsSeveral } from './plan.ts'
import type { Plan } from './quorum.ts'
import type { QuorumCall } from './quorum-call.ts'
import { currentGroup, currentOwners, outcomeOf, verified } from './quorum-steps.ts'
import type { CoordinatorDeps, Outcome } from './quorum-types.ts'
import { attendanceOf, search } from './search.ts'
import { isRemoved } from './version.ts'

/** A read that has fewer answers than it wanted. */
interface ShortRead {
  readonly plan: Plan
  readonly asked: Asked
  readonly call: QuorumCall
  /** The answers to the search beyond the owners, if there was one. */
  readonly searched: ReadonlyMap<PeerId, Answer>
}

export class QuorumSearch {
  readonly #deps: CoordinatorDeps

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /**
   * Asks members beyond the owners, because too few of the answering owners have received the key's partition. Merges
   * their copies into `outcome.set`, and returns their answers. If no value is found but one may exist, it sets
   * `outcome.isEnough` to false. A plain write does not need to know that: it goes on, and reports its stand-ins.
   */
  async searchInto(
    outcome: Outcome,
    key: string,
    plan: Plan,
    { level, isStrict, signal }: Asked,
    what: 'read' | 'write',
  ): Promise<ReadonlyMap<PeerId, Answer>> {
    const { peers, rules, rings } = this.#deps
    const needsQuorum = needsSeveral(level)
    const acceptsAnyValue = !needsQuorum && !isStrict
    if (acceptsAnyValue && hasValue(outcome)) return new Map()

    const options = { signal, timeoutMs: needsQuorum ? recordTimes.issueMs : recordTimes.settleMs }
    const ask = async (peer: PeerId) =>
      verified(this.#deps, key, await peers.ask(peer, { type: 'get', key, strict: false, isSearch: true }, options))
    const { epoch } = rings
    const { answers, isExhaustive } = await search(this.#deps, key, currentGroup(plan), ask)
    signal?.throwIfAborted()
    for (const bytes of answers.values().flatMap(setsOf)) outcome.set = rules.merge(outcome.set, decodeSet(key, bytes))

    const isSameRing = epoch === rings.epoch
    const isAbsenceProven = isExhaustive && isSameRing
    if (isAbsenceProven || hasValue(outcome)) return answers

    const isForPlainWrite = what === 'write' && !isStrict
    if (isForPlainWrite && isSameRing) return answers

    // A value may exist. Only a plain read that requires several answers fails here; the others report their doubt.
    outcome.isEnough = false
    if (!needsQuorum || isStrict) return answers

    const code = isSameRing ? 'QUORUM_UNAVAILABLE' : 'RING_CHANGED'
    const sentence = `too few members answered to tell whether '${shownKey(key)}' exists; try again when more are back`
    throw new RecordsError(code, sentence, { retryable: true })
  }

  /**
   * The error of a read that has found no value although silent members may have one. Owners that seem alive may only
   * be slow, so it waits for their outstanding answers first, and merges them into `outcome`.
   */
  async doubtOfAbsence(
    key: string,
    { plan, asked, call, searched }: ShortRead,
    outcome: Outcome,
  ): Promise<Error | undefined> {
    const { silence, membership, rules } = this.#deps
    const about = { unknown: `cannot tell whether '${shownKey(key)}' exists`, partition: partitionOf(key), prefix: key }
    const isSlow = (peer: PeerId): boolean => plan.livenessOf(peer) === 'alive' && !call.answers.has(peer)

    for (;;) {
      const answerCount = call.answers.size
      outcome.set = rules.merge(outcome.set, outcomeOf(this.#deps, key, plan, call, false).set)
      if (hasValue(outcome)) return undefined

      const answers = new Map([...call.answers, ...searched])
      const doubt = silence.doubt(attendanceOf(membership, key, answers), about)
      if (!doubt) return undefined

      const isWorthWaiting = !asked.isStrict && currentOwners(plan).some(isSlow)
      if (!isWorthWaiting) return doubt

      const nextAnswer = call.until(({ size }) => size > answerCount, recordTimes.recordMs)
      await abortable(nextAnswer, asked.signal)
      if (call.answers.size === answerCount) return doubt
    }
  }
}

function hasValue({ set }: Outcome): boolean {
  return !isRemoved(set)
}
