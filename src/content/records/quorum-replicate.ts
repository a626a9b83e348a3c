// Stores the value that a strict (linearizable) operation has agreed on at the owners of its key. The *voters* are the
// members that take part in the agreement. An owner may be no voter, for example if it is often off.

import { abortable } from '../../base/abort.ts'
import type { PeerId } from '../../core/peer.ts'
import { strictTimes } from './limits.ts'
import type { Answer, Carried } from './messages.ts'
import { type Asked, planOf } from './plan.ts'
import type { Plan } from './quorum.ts'
import { partialWrite, quorumError } from './quorum-error.ts'
import { currentOwners, leaveHints, newCall, noAnswer, outcomeOf } from './quorum-steps.ts'
import type { CoordinatorDeps, EarlyCopies, Outcome } from './quorum-types.ts'
import { hasNonVoters } from './strict/voting.ts'
import type { SiblingSet } from './version.ts'

export class QuorumReplicator {
  readonly #deps: CoordinatorDeps

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /** One attempt, under the current ring. `record` has the key and the encoded `set`. */
  async replicate(
    record: Carried,
    set: SiblingSet,
    asked: Asked,
    early: EarlyCopies | undefined,
  ): Promise<Outcome & { holders: Promise<PeerId[]> }> {
    const { rings, membership, batchedPuts } = this.#deps
    const [key, bytes] = record
    const { plan, isAmongVoters } = this.#plan(key, asked)

    // An owner that has stored the value along with its vote is not sent it again, unless the ring has changed since.
    const earlyCopies = early?.epoch === rings.epoch ? early.stored : undefined
    let ownPut: Promise<unknown> | undefined
    const ask = async (peer: PeerId): Promise<Answer> => {
      const hasStoredEarly = earlyCopies?.get(peer)
      if (hasStoredEarly && (await hasStoredEarly())) return { type: 'kept', news: [], isOwner: true }

      const putting = batchedPuts.put(peer, record)
      if (peer === membership.self) ownPut = putting.catch(noAnswer)
      return await putting
    }

    const call = newCall(this.#deps, plan, asked, new Map(), ask)
    const isEnough = await call.run().finally(() => void leaveHints(this.#deps, key, bytes, plan, call))

    // Voters that stored the value early can complete the quorum without this peer. Wait for the local copy too,
    // because the caller's next plain write replaces only the version stored here.
    if (ownPut && earlyCopies?.size) await abortable(ownPut, asked.signal)

    // The required voters may be a single machine. If another owner is online, wait briefly for a second copy.
    const awake = currentOwners(plan).filter((peer) => membership.member(peer)?.liveness === 'alive')
    const wantsSecondCopy = isEnough && isAmongVoters && awake.length > 1
    if (wantsSecondCopy) await call.until(({ size }) => size >= 2, strictTimes.secondCopyMs)

    const outcome = { ...outcomeOf(this.#deps, key, plan, call, isEnough), set }
    if (!isEnough) throw quorumError(this.#deps, plan, outcome, asked, partialWrite)
    return { ...outcome, holders: call.drained().then(() => [...call.answers.keys()]) }
  }

  /**
   * Asks the current owners, and the voters as a second group if the plan is narrowed to them. Former owners are
   * skipped: they store nothing new, and the agreed list of voters already keeps them from accepting another value.
   */
  #plan(key: string, asked: Asked): { plan: Plan; isAmongVoters: boolean } {
    const fullPlan = planOf(this.#deps, key, asked, { asksAll: true })
    const isAmongVoters = asked.among === 'voters' && hasNonVoters(this.#deps.rings.view)

    // The first group has the current owners. The second has the voters if the plan is narrowed to them.
    const groupCount = isAmongVoters ? 2 : 1

    return { plan: { ...fullPlan, groups: fullPlan.groups.slice(0, groupCount) }, isAmongVoters }
  }
}
