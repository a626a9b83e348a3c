// Coordinates reads and writes of one key on the peer that the client uses (unrelated to a pin's coordinator). One
// owner, or a stand-in if no owner is reachable, issues a write by giving it a dot, and must store it before it is
// acknowledged. The whole sibling set is sent to the other owners, and to stand-ins for those that do not answer. A
// read merges the answers of enough owners and repairs the outdated ones.
//
// A *dot* identifies one write, and *siblings* are concurrent values. A *stand-in* accepts a write for an offline
// owner, and keeps a *hint* to deliver it. A *strict* operation is linearizable. A plan's `groups` are the lists of
// owners that must each give enough answers; the first has the current owners. A request's `level` is the number of
// answers that it requires. Without one it is *best effort*: it aims at a quorum, but accepts fewer answers.

import { abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { handledElsewhere } from '../../base/failures.ts'
import type { Log } from '../../base/log.ts'
import { partitionOf } from '../../core/keyspace.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { counted } from '../../core/units.ts'
import type { Audience } from './audience.ts'
import type { BatchedPuts } from './batched-puts.ts'
import { decodeSet, encodeSet } from './encoding.ts'
import { RecordsError, shownKey } from './errors.ts'
import { recordLimits, recordTimes, strictTimes } from './limits.ts'
import type { Answer, Carried, Request } from './messages.ts'
import { type RecordsClient, setsOf } from './peers.ts'
import { type Asked, needsSeveral, planOf, tooFewOwners } from './plan.ts'
import { countOf, type Group, needOf, type Plan } from './quorum.ts'
import { QuorumCall, type Ticker } from './quorum-call.ts'
import type { Readiness } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import type { Rules } from './rules.ts'
import { attendanceOf, isConclusive, type SearchDeps, search } from './search.ts'
import type { SilenceJudge } from './silence.ts'
import { absenceAdvice, hasNonVoters, type MachineLabels } from './strict/voting.ts'
import type { Found, GetResult } from './types.ts'
import type { Verifier } from './verifier.ts'
import { emptySet, isRemoved, type SiblingSet, type Write } from './version.ts'

export interface CoordinatorDeps extends SearchDeps {
  membership: Membership
  rings: Rings
  labels: MachineLabels
  silence: SilenceJudge
  readiness: Readiness
  replica: Replica
  peers: RecordsClient
  batchedPuts: BatchedPuts
  verifier: Verifier
  rules: Rules
  clock: Clock
  ticker: Ticker
  /** Issues a write on this peer, which owns its key. `onDecided` receives the new set before it is durable. */
  issueHere: (write: Write, onDecided: (set: Uint8Array) => void) => Promise<Answer>
  audience: Audience
  /** Gossips a write that `issueHere` has issued. */
  announce: (key: string, recipients: readonly PeerId[]) => void
  log: Log
}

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

/** What failed for lack of answers. `isStored`: some members may have stored the value nevertheless. */
interface Attempt {
  readonly what: 'read' | 'write'
  readonly isStored: boolean
}

const partialWrite: Attempt = { what: 'write', isStored: true }

/** A read that has fewer answers than it wanted. */
interface ShortRead {
  readonly plan: Plan
  readonly asked: Asked
  readonly call: QuorumCall
  /** The answers to the search beyond the owners, if there was one. */
  readonly searched: ReadonlyMap<PeerId, Answer>
}

export type { Asked }

/** Owners that were asked to store a value along with their vote. Each function resolves to whether the owner did. */
export interface EarlyCopies {
  readonly epoch: string
  readonly stored: ReadonlyMap<PeerId, () => Promise<boolean>>
}

/** The result of a read or write. */
export interface Outcome extends Omit<GetResult, keyof Found> {
  set: SiblingSet
  /** True if the current owners, and during a hand-off the earlier ones too, gave the required number of answers. */
  isEnough: boolean
  /** Set if a read has found no value, but members that did not answer may have one. */
  doubt?: Error | undefined
}

export class QuorumCoordinator {
  readonly #deps: CoordinatorDeps
  #runningRepairs = 0

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /**
   * Reads a key. `what` names the user's operation in error messages. Throws QUORUM_UNAVAILABLE if no member answers
   * a strict read, or if another read gets fewer answers than its explicit level.
   */
  async read(key: string, asked: Asked, what: 'read' | 'write' = 'read'): Promise<Outcome> {
    return await this.#retryOnRingChange(() => this.#readOnce(key, asked, what))
  }

  /** Throws QUORUM_UNAVAILABLE or TOO_MANY_SIBLINGS. A retried write keeps its ID, so it is not duplicated. */
  async write(write: Write, asked: Asked): Promise<Outcome> {
    return await this.#retryOnRingChange(() => this.#writeOnce(write, asked))
  }

  /**
   * The siblings that a write without a context replaces. An owner uses its local copy, and any other peer reads the
   * key. A strict write reads even on an owner, so that without a majority it fails before storing anything that could
   * spread later. Throws QUORUM_UNAVAILABLE.
   */
  async present(key: string, asked: Asked): Promise<SiblingSet> {
    if (asked.isStrict) {
      const outcome = await this.read(key, asked, 'write')
      if (!outcome.isEnough) {
        const plan = planOf(this.#deps, key, asked, { asksAll: false })
        throw this.#unavailable(plan, outcome, asked, { what: 'write', isStored: false })
      }
      return outcome.set
    }

    const { self } = this.#deps.membership
    if (this.#deps.rings.isOwner(partitionOf(key), self)) return this.#deps.replica.read(key)?.set ?? emptySet

    const { signal } = asked
    return (await this.read(key, { level: undefined, isStrict: false, signal }, 'write')).set
  }

  /**
   * Stores the agreed value of a strict operation at the owners. `holders` resolves to the owners that answered, once
   * no request is pending. Throws QUORUM_UNAVAILABLE.
   */
  async replicate(
    key: string,
    set: SiblingSet,
    asked: Asked,
    early?: EarlyCopies,
  ): Promise<Outcome & { holders: Promise<PeerId[]> }> {
    const record: Carried = [key, encodeSet(set)]
    return await this.#retryOnRingChange(() => this.#replicateOnce(record, set, asked, early))
  }

  /** Throws QUORUM_UNAVAILABLE if the key has fewer owners than the level asks for. */
  requireLevel(key: string, { level = 'quorum' }: Asked): void {
    const owners = this.#deps.rings.owners(partitionOf(key)).length
    if (owners === 0 || needOf(level, owners) === undefined) throw tooFewOwners(level, owners)
  }

  async #replicateOnce(
    record: Carried,
    set: SiblingSet,
    asked: Asked,
    early: EarlyCopies | undefined,
  ): Promise<Outcome & { holders: Promise<PeerId[]> }> {
    const { rings, membership, batchedPuts } = this.#deps
    const [key, bytes] = record
    const { plan, isAmongVoters } = this.#replicationPlan(key, asked)

    const earlyCopies = early?.epoch === rings.epoch ? early.stored : undefined
    let ownPut: Promise<unknown> | undefined
    const ask = async (peer: PeerId): Promise<Answer> => {
      const hasStoredEarly = earlyCopies?.get(peer)
      if (hasStoredEarly && (await hasStoredEarly())) return { type: 'kept', news: [], isOwner: true }

      const putting = batchedPuts.put(peer, record)
      if (peer === membership.self) ownPut = putting.catch(noAnswer)
      return await putting
    }

    const call = this.#newCall(plan, asked, new Map(), ask)
    const isEnough = await call.run().finally(() => void this.#leaveHints(key, bytes, plan, call))

    // Voters that stored the value early can complete the quorum without this peer. Wait for the local copy too,
    // because the caller's next plain write replaces only the version stored here.
    if (ownPut && earlyCopies?.size) await abortable(ownPut, asked.signal)

    const awake = currentOwners(plan).filter((peer) => membership.member(peer)?.liveness === 'alive')
    const wantsSecondCopy = isEnough && isAmongVoters && awake.length > 1
    if (wantsSecondCopy) await call.untilAnswers(2, strictTimes.secondCopyMs)

    const outcome = { ...this.#outcome(key, plan, call, isEnough), set }
    if (!isEnough) throw this.#unavailable(plan, outcome, asked, partialWrite)
    return { ...outcome, holders: call.drained().then(() => [...call.answers.keys()]) }
  }

  /**
   * Asks the current owners, and the voters as a second group if the plan is narrowed to them. Former owners are
   * skipped: they store nothing new, and the layout already keeps them from agreeing on another value.
   */
  #replicationPlan(key: string, asked: Asked): { plan: Plan; isAmongVoters: boolean } {
    const fullPlan = planOf(this.#deps, key, asked, { asksAll: true })
    const isAmongVoters = asked.among === 'voters' && hasNonVoters(this.#deps.rings.view)

    // The first group has the current owners. The second has the voters if the plan is narrowed to them.
    const groupCount = isAmongVoters ? 2 : 1

    return { plan: { ...fullPlan, groups: fullPlan.groups.slice(0, groupCount) }, isAmongVoters }
  }

  async #readOnce(key: string, asked: Asked, what: 'read' | 'write'): Promise<Outcome> {
    const { membership, peers, log } = this.#deps
    const { self } = membership
    const plan = planOf(this.#deps, key, asked, { asksAll: false })
    const request: Request = { type: 'get', key, strict: asked.isStrict, isSearch: false }

    // Ask this peer first, and then as many others as the quorum needs.
    const knownAnswers = new Map<PeerId, Answer>()
    if (this.#isInQuorumGroup(self, plan))
      await peers.ask(self, request).then((answer) => knownAnswers.set(self, answer), noAnswer)

    const ask = async (peer: PeerId) => this.#verified(key, await peers.ask(peer, request))
    const call = this.#newCall(plan, asked, knownAnswers, ask)
    const isEnough = await call.run()
    const outcome = this.#outcome(key, plan, call, isEnough)
    if (!knownAnswers.has(self)) outcome.set = this.#withLocalCopy(key, outcome.set, call)

    if (mustReadFail(asked, call, isEnough)) throw this.#unavailable(plan, outcome, asked, { what, isStored: false })

    // A best-effort write may overlook a value, which then stays beside the new one as a sibling.
    const isForBestEffortWrite = what === 'write' && isBestEffort(asked)
    // Other members may have a value if too few owners answered, or if those have yet to receive the key's partition.
    const isSettled = isForBestEffortWrite || (isEnough && isConclusive(plan.groups[0]!, call.answers))
    if (!isSettled) {
      // Both steps add the values that they find to `outcome`. A search that stays in doubt clears `outcome.isEnough`.
      const searched = isEnough ? await this.#searchInto(outcome, key, plan, asked) : new Map()
      if (!outcome.isEnough) outcome.doubt = await this.#doubtOfAbsence(key, { plan, asked, call, searched }, outcome)
    }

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

  /**
   * Asks members beyond the owners, because too few of the answering owners have received the key's partition. Merges
   * their copies into `outcome.set`, and returns their answers. If no value is found but one may exist, it sets
   * `outcome.isEnough` to false.
   */
  async #searchInto(
    outcome: Outcome,
    key: string,
    plan: Plan,
    { level, isStrict, signal }: Asked,
  ): Promise<ReadonlyMap<PeerId, Answer>> {
    const { peers, rules, rings } = this.#deps
    const needsQuorum = needsSeveral(level)
    const acceptsAnyValue = !needsQuorum && !isStrict
    if (acceptsAnyValue && !isRemoved(outcome.set)) return new Map()

    const options = { signal, timeoutMs: needsQuorum ? recordTimes.issueMs : recordTimes.settleMs }
    const ask = async (peer: PeerId) =>
      this.#verified(key, await peers.ask(peer, { type: 'get', key, strict: false, isSearch: true }, options))
    const { epoch } = rings
    const { answers, isExhaustive } = await search(this.#deps, key, plan.groups[0]!, ask)
    signal?.throwIfAborted()
    for (const bytes of answers.values().flatMap(setsOf)) outcome.set = rules.merge(outcome.set, decodeSet(key, bytes))

    const isSameRing = epoch === rings.epoch
    const isAbsenceProven = isExhaustive && isSameRing
    if (isAbsenceProven || !isRemoved(outcome.set)) return answers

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
  async #doubtOfAbsence(
    key: string,
    { plan, asked, call, searched }: ShortRead,
    outcome: Outcome,
  ): Promise<Error | undefined> {
    const { silence, membership, rules } = this.#deps
    const about = { unknown: `cannot tell whether '${shownKey(key)}' exists`, partition: partitionOf(key), prefix: key }
    const isSlow = (peer: PeerId): boolean => plan.livenessOf(peer) === 'alive' && !call.answers.has(peer)

    for (;;) {
      const answerCount = call.answers.size
      outcome.set = rules.merge(outcome.set, this.#outcome(key, plan, call, false).set)
      if (!isRemoved(outcome.set)) return undefined

      const answers = new Map([...call.answers, ...searched])
      const doubt = silence.doubt(attendanceOf(membership, key, answers), about)
      if (!doubt || asked.isStrict || !currentOwners(plan).some(isSlow)) return doubt

      await abortable(call.untilAnswers(answerCount + 1, recordTimes.recordMs), asked.signal)
      if (call.answers.size === answerCount) return doubt
    }
  }

  async #writeOnce(write: Write, asked: Asked): Promise<Outcome> {
    const { peers, batchedPuts } = this.#deps
    const { key } = write
    const plan = planOf(this.#deps, key, asked, { asksAll: true })
    const issued = await this.#issue(write, plan, asked)

    const record: Carried = [key, issued.set]
    const owners = currentOwners(plan)
    // A stand-in keeps hints for the `missing` owners. With `tells`, it answers with its merged set if that differs.
    const toStandIn: Request = { type: 'put', records: [record], missing: owners, tells: true, known: false }
    const ask = async (peer: PeerId) => {
      if (peer === issued.peer) return await issued.answer

      const putting = plan.standIns.includes(peer) ? peers.ask(peer, toStandIn) : batchedPuts.put(peer, record)
      return this.#verified(key, await putting)
    }

    const call = this.#newCall(plan, asked, issued.knownAnswers, ask)
    let isEnough = false
    try {
      const running = call.run()
      const mustAnnounce = issued.isByOwnReplica && !asked.isQuiet
      if (mustAnnounce) issued.answer.then(() => this.#announce(key, owners, call)).catch(noAnswer)
      isEnough = await running
      // The write fails if its issuer cannot store it, however many other owners have.
      await abortable(issued.answer, asked.signal)
    } finally {
      void issued.answer.then(() => this.#leaveHints(key, issued.set, plan, call), handledElsewhere)
    }

    const outcome = this.#outcome(key, plan, call, isEnough)
    if (!isEnough && !isBestEffort(asked)) throw this.#unavailable(plan, outcome, asked, partialWrite)
    return outcome
  }

  /** Gossips the write to its watchers, and to the live owners that do not acknowledge it promptly. */
  async #announce(key: string, owners: readonly PeerId[], call: QuorumCall): Promise<void> {
    const { membership, audience, announce } = this.#deps
    const watching = audience.noteWrite(key).filter((peer) => !owners.includes(peer))
    announce(key, watching)

    const present = owners.filter((peer) => membership.member(peer)?.liveness !== 'dead')
    await call.untilAnswers(present.length, recordTimes.hedgeMs).catch(noAnswer)
    const late = present.filter((peer) => peer !== membership.self && !call.answers.has(peer))
    announce(key, late)
  }

  /** Tries the candidate issuers in order until one issues the write. */
  async #issue(write: Write, plan: Plan, asked: Asked): Promise<Issued> {
    const { membership, peers, log } = this.#deps
    const owners = currentOwners(plan)

    for (const peer of this.#issuers(plan)) {
      asked.signal?.throwIfAborted()
      const missing = owners.includes(peer) ? [] : owners
      if (peer === membership.self && missing.length === 0) return await this.#issueAsOwner(write)

      const request = { type: 'issue', write: write.bytes, missing, isQuiet: asked.isQuiet } as const
      try {
        const options = { signal: asked.signal, timeoutMs: recordTimes.issueMs }
        const answer = this.#verified(write.key, await peers.ask(peer, request, options))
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
    throw this.#unavailable(plan, undefined, asked, partialWrite)
  }

  // Returns before the write is durable here, so that this peer and the other owners commit it in parallel.
  async #issueAsOwner(write: Write): Promise<Issued> {
    const decided = Promise.withResolvers<Uint8Array>()
    const answer = this.#deps.issueHere(write, decided.resolve)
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

  #isInQuorumGroup(peer: PeerId, plan: Plan): boolean {
    return plan.groups.some(({ owners }) => owners.includes(peer))
  }

  #newCall(plan: Plan, asked: Asked, known: Map<PeerId, Answer>, ask: (peer: PeerId) => Promise<Answer>): QuorumCall {
    const { clock, ticker } = this.#deps

    // After `settleForMs`, a call ends with the answers that it has, if any. Strict writes and requests with a level
    // wait for the full time limit. Strict reads and best-effort requests settle sooner.
    const waitsLong = asked.isStrict ? plan.asksAll : asked.level !== undefined
    const settleForMs = waitsLong ? recordTimes.recordMs : recordTimes.settleMs
    return new QuorumCall(
      { clock, ticker, ask },
      { plan, known, settleForMs, limitMs: recordTimes.recordMs, signal: asked.signal },
    )
  }

  /** Verifies the writes in an answer. Throws RECORD_INVALID, so that an invalid answer counts as no answer. */
  #verified(key: string, answer: Answer): Answer {
    for (const bytes of setsOf(answer)) {
      for (const { write } of decodeSet(key, bytes).siblings) this.#deps.verifier.check(write)
    }
    return answer
  }

  #outcome(key: string, plan: Plan, call: QuorumCall, isEnough: boolean): Outcome {
    const { rules } = this.#deps
    const group = plan.groups[0]!

    let set = emptySet
    for (const bytes of distinctSets(call.answers.values())) set = rules.merge(set, decodeSet(key, bytes))

    const from = {
      owners: group.owners.filter((owner) => call.answers.has(owner)),
      standIns: plan.standIns.filter((peer) => call.answers.has(peer)),
    }
    // A best-effort write aims at all owners, so its acknowledgments are reported against their number.
    const wanted = plan.asksAll && !plan.isPatient ? group.owners.length : group.need
    return { set, acks: countOf(group, plan, call.answers), wanted, from, isEnough }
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

  /**
   * After the last answer or failure, stores hints for the owners that missed the write, unless a stand-in or former
   * owner answered.
   */
  async #leaveHints(key: string, set: Uint8Array, plan: Plan, call: QuorumCall): Promise<void> {
    await call.drained()

    const owners = currentOwners(plan)
    const missing = owners.filter((owner) => !call.answers.has(owner))
    const hasNonOwnerAnswered = [...call.answers.keys()].some((peer) => !owners.includes(peer))
    if (missing.length === 0 || hasNonOwnerAnswered) return

    await this.#deps.replica
      .merge(key, set, missing)
      .catch((error) =>
        this.#deps.log.debug(`could not store a hint for the owners that missed record '${key}': ${sentenceOf(error)}`),
      )
  }

  async #retryOnRingChange<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work()
      } catch (error) {
        if (codeOf(error) !== 'RING_CHANGED' || attempt === recordLimits.plansMax) throw error
      }
    }
  }

  #unavailable(plan: Plan, outcome: Outcome | undefined, asked: Asked, { what, isStored }: Attempt): RecordsError {
    const group = this.#reportedGroup(plan, asked)
    const silent = group.owners.filter((peer) => !outcome?.from.owners.includes(peer))
    const answered = group === plan.groups[0] ? (outcome?.acks ?? 0) : group.owners.length - silent.length
    const shortfall =
      answered < group.need
        ? `needs ${group.need} of ${group.owners.length} owners and ${answered} answered`
        : 'also needs the members that owned the record before the membership changed, and too few of them answered'

    const members = this.#deps.membership.members().filter(({ state }) => state === 'joined').length
    const advice = this.#adviceOn(silent, asked, what)
    const maySpread = what === 'write' && answered > 0 && isStored
    const warning = maySpread ? '. The write was not undone, and may still reach the other owners' : ''

    const sentence = `this ${what} ${shortfall} (the cluster has ${counted(members, 'member')}); ${advice}${warning}`
    return new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
  }

  /** The group whose numbers an error states: the voters if the plan was narrowed to them, and otherwise the owners. */
  #reportedGroup({ groups }: Plan, { among }: Asked): Group {
    const isNarrowed = among && hasNonVoters(this.#deps.rings.view)
    if (isNarrowed && groups[1]) return groups[1]
    return groups[0]!
  }

  #adviceOn(silent: PeerId[], { level, isStrict, among }: Asked, what: 'read' | 'write'): string {
    if (isStrict || among) return absenceAdvice(this.#deps, silent)

    const wait = 'wait until more are back'
    const flag = what === 'read' ? '-r' : '-w'
    return level === undefined ? wait : `${wait}, or ask for fewer with ${flag}`
  }
}

function isBestEffort({ level, isStrict }: Asked): boolean {
  return level === undefined && !isStrict
}

/** True if a read has too few answers to return anything. A strict read returns if any member answered. */
function mustReadFail({ level, isStrict }: Asked, call: QuorumCall, isEnough: boolean): boolean {
  if (isStrict) return call.answers.size === 0
  return level !== undefined && !isEnough
}

/** The key's owners on the current ring. */
function currentOwners(plan: Plan): readonly PeerId[] {
  return plan.groups[0]!.owners
}

/** The encoded sets in the answers, without duplicates. */
function distinctSets(answers: Iterable<Answer>): Uint8Array[] {
  const distinct: Uint8Array[] = []
  for (const answer of answers) {
    for (const bytes of setsOf(answer)) {
      if (!distinct.some((other) => sameBytes(other, bytes))) distinct.push(bytes)
    }
  }
  return distinct
}

// Ignores an expected failure. For example, an incomplete store refuses strict reads even from its own peer.
function noAnswer(): void {}
