// Reads one key: merges the answers of enough owners, and then repairs the owners whose copies were outdated.
// quorum-search.ts takes over if those answers cannot be trusted to show the key's value.

import { sameBytes } from '../../base/bytes.ts'
import { sentenceOf } from '../../base/errors.ts'
import type { PeerId } from '../../core/peer.ts'
import { encodeSet } from './encoding.ts'
import { recordLimits } from './limits.ts'
import type { Answer, Request } from './messages.ts'
import { type Asked, needsSeveral, planOf } from './plan.ts'
import { ownersLacking, type Plan } from './quorum.ts'
import type { QuorumCall } from './quorum-call.ts'
import { quorumError } from './quorum-error.ts'
import { QuorumSearch } from './quorum-search.ts'
import { currentGroup, currentOwners, isBestEffort, newCall, noAnswer, outcomeOf, verified } from './quorum-steps.ts'
import type { CoordinatorDeps, Outcome } from './quorum-types.ts'
import { isConclusive } from './search.ts'
import type { SiblingSet } from './version.ts'

export class QuorumReader {
  readonly #deps: CoordinatorDeps
  readonly #search: QuorumSearch
  #runningRepairs = 0

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
    this.#search = new QuorumSearch(deps)
  }

  /** One attempt, under the current ring. `what` is the user's operation, since a write may begin with a read. */
  async read(key: string, asked: Asked, what: 'read' | 'write'): Promise<Outcome> {
    const { membership, peers, log } = this.#deps
    const { self } = membership
    const plan = planOf(this.#deps, key, asked, { asksAll: false })
    const request: Request = { type: 'get', key, strict: asked.isStrict, isSearch: false }

    // Ask this peer first, and then as many others as the quorum needs.
    const knownAnswers = new Map<PeerId, Answer>()
    const countsForQuorum = plan.groups.some(({ owners }) => owners.includes(self))
    if (countsForQuorum) await peers.ask(self, request).then((answer) => knownAnswers.set(self, answer), noAnswer)

    const ask = async (peer: PeerId) => verified(this.#deps, key, await peers.ask(peer, request))
    const call = newCall(this.#deps, plan, asked, knownAnswers, ask)
    const isEnough = await call.run()
    const outcome = outcomeOf(this.#deps, key, plan, call, isEnough)
    const answered = new Set(call.answers.keys())
    if (!knownAnswers.has(self)) outcome.set = this.#withLocalCopy(key, outcome.set, call)

    if (mustReadFail(asked, call, isEnough))
      throw quorumError(this.#deps, plan, outcome, asked, { what, isStored: false })

    // A best-effort write may overlook a value, which then stays beside the new one as a sibling.
    const isForBestEffortWrite = what === 'write' && isBestEffort(asked)
    // Other members may have a value if too few owners answered, or if those have yet to receive the key's partition.
    const isSettled = isForBestEffortWrite || (isEnough && isConclusive(currentGroup(plan), call.answers))
    if (!isSettled) {
      // Both steps add the values that they find to `outcome`. A search that stays in doubt clears `outcome.isEnough`.
      const searched = isEnough ? await this.#search.searchInto(outcome, key, plan, asked, what) : new Map()
      if (!outcome.isEnough)
        outcome.doubt = await this.#search.doubtOfAbsence(key, { plan, asked, call, searched }, outcome)

      // Owners that were slower than their stand-ins may have answered the search.
      for (const peer of searched.keys()) answered.add(peer)
    }

    if (needsSeveral(asked.level) && outcome.isEnough) outcome.standIns = ownersLacking(plan, answered)

    this.#repair(key, plan, call, outcome.set).catch((error: unknown) =>
      log.debug(`could not update the outdated copies of record '${key}': ${sentenceOf(error)}`),
    )
    return outcome
  }

  /**
   * Merges in a copy that this peer holds for other owners, although it does not count toward the quorum. After a long
   * absence the copy may have a value that was removed since, so it is then used only if no member has answered.
   */
  #withLocalCopy(key: string, set: SiblingSet, call: QuorumCall): SiblingSet {
    const { readiness, replica, rules } = this.#deps
    if (readiness.wasAway && call.answers.size > 0) return set

    const local = replica.read(key)
    return local ? rules.merge(set, local.set) : set
  }

  /** Read repair: sends the merged set to the owners whose answer differed from it. */
  async #repair(key: string, plan: Plan, call: QuorumCall, set: SiblingSet): Promise<void> {
    if (set.siblings.length === 0 || this.#runningRepairs >= recordLimits.repairsMax) return

    const bytes = encodeSet(set)
    // After a long absence, update only keys that the owner still has, so that a removed key does not come back.
    const onlyKnownKeys = this.#deps.readiness.wasAway
    const request: Request = { type: 'put', records: [[key, bytes]], missing: [], tells: false, known: onlyKnownKeys }

    for (const [peer, answer] of call.answers) {
      if (answer.type !== 'record' || !currentOwners(plan).includes(peer)) continue
      if (answer.set && sameBytes(answer.set, bytes)) continue

      this.#runningRepairs++
      await this.#deps.peers
        .ask(peer, request)
        .catch((error) => this.#deps.log.debug(`'${key}' was not repaired at ${peer}: ${sentenceOf(error)}`))
      this.#runningRepairs--
    }
  }
}

/** True if a read has too few answers to return anything. A strict read returns if any member answered. */
function mustReadFail({ level, isStrict }: Asked, call: QuorumCall, isEnough: boolean): boolean {
  if (isStrict) return call.answers.size === 0
  return level !== undefined && !isEnough
}
