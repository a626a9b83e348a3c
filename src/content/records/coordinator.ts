// Reads and writes of one key, for whichever peer a client talks to. A write is issued by one owner (or, when none can be
// reached, by a stand-in), and nobody is told that it was written before its issuer keeps it; its whole set of siblings goes to
// the other owners, and to stand-ins for those that do not answer. A read takes what enough owners have, and mends those that are behind.

import { abortable } from '../../base/abort.ts'
import { sameBytes } from '../../base/bytes.ts'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import type { Log } from '../../base/log.ts'
import { partitionOf } from '../../core/keyspace.ts'
import { limits } from '../../core/limits.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { times } from '../../core/times.ts'
import type { BatchedPuts } from './batched-puts.ts'
import { decodeSet, encodeSet } from './encoding.ts'
import { RecordsError, shownKey } from './errors.ts'
import { strictTimes } from './limits.ts'
import type { Answer, Carried, Request } from './messages.ts'
import { type Peers, setsOf } from './peers.ts'
import { type Asked, planOf, tooFewOwners } from './plan.ts'
import { countOf, needOf, type Plan } from './quorum.ts'
import { QuorumCall, type Ticker } from './quorum-call.ts'
import type { Readiness } from './readiness.ts'
import type { Replica } from './replica.ts'
import type { Rings } from './rings.ts'
import type { Rules } from './rules.ts'
import { isConclusive, type SearchDeps, search } from './search.ts'
import { absenceAdvice, hasNonVoters, type MachineLabels } from './strict/voting.ts'
import type { Found, GetResult } from './types.ts'
import type { Verifier } from './verifier.ts'
import { emptySet, isRemoved, type SiblingSet, type Write } from './version.ts'

export interface CoordinatorDeps extends SearchDeps {
  membership: Membership
  rings: Rings
  labels: MachineLabels
  readiness: Readiness
  replica: Replica
  peers: Peers
  batchedPuts: BatchedPuts
  verifier: Verifier
  rules: Rules
  clock: Clock
  ticker: Ticker
  /** Issues a write as this peer, which owns its key; the second argument hears what is on its way to the disk. */
  issueHere: (write: Write, onDecided: (set: Uint8Array) => void) => Promise<Answer>
  /** Gossips a write of `issueHere`. */
  announce: (key: string) => void
  log: Log
}

/** A write that has its dot. */
interface Issued {
  readonly peer: PeerId
  readonly set: Uint8Array
  /** Comes when the issuer has it durably; rejects if it cannot be stored. */
  readonly answer: Promise<Answer>
  /** The answer, if it has come. */
  readonly known: Map<PeerId, Answer>
}

export type { Asked }

/** Owners that were asked to store a value together with their vote, and whether they have. */
export interface EarlyCopies {
  readonly epoch: string
  readonly stored: ReadonlyMap<PeerId, () => Promise<boolean>>
}

/** What a call came to. */
export interface Outcome extends Omit<GetResult, keyof Found> {
  set: SiblingSet
  /** Every group of owners gave what was wanted. */
  isEnough: boolean
}

export class Coordinator {
  readonly #deps: CoordinatorDeps
  #repairs = 0

  constructor(deps: CoordinatorDeps) {
    this.#deps = deps
  }

  /**
   * `what` the user is doing, as an error names it. Throws QUORUM_UNAVAILABLE when nobody answers, or too few for an explicit
   * level that is not strict.
   */
  async read(key: string, asked: Asked, what: 'read' | 'write' = 'read'): Promise<Outcome> {
    return await this.#planned(async () => {
      const plan = planOf(this.#deps, key, asked, { asksAll: false })
      const request: Request = { type: 'get', key, strict: asked.isStrict, isSearch: false }
      const { self } = this.#deps.membership
      const known = new Map<PeerId, Answer>()
      if (this.#counts(self, plan))
        await this.#deps.peers.ask(self, request).then((answer) => known.set(self, answer), noAnswer)
      const ask = async (peer: PeerId) => this.#checked(key, await this.#deps.peers.ask(peer, request))
      const call = this.#newCall(plan, asked, known, ask)
      const isEnough = await call.run()
      const outcome = this.#outcome(key, plan, call, isEnough)
      // What this peer keeps for others counts for nothing, but it is not hidden from its own user either.
      const isHidden = known.has(self) || (this.#deps.readiness.wasAway && call.answers.size > 0)
      const own = isHidden ? undefined : this.#deps.replica.read(key)
      if (own) outcome.set = this.#deps.rules.merge(outcome.set, own.set)
      const nothingHeard = call.answers.size === 0 && (!own || asked.isStrict)
      if (nothingHeard || (!isEnough && asked.level !== undefined && !asked.isStrict))
        throw this.#unavailable(plan, outcome, asked, what, 'none')
      const isPlainWrite = what === 'write' && asked.level === undefined && !asked.isStrict
      if (isEnough && !isPlainWrite && !isConclusive(plan.groups[0]!, call.answers))
        await this.#search(key, plan, asked, outcome)
      this.#repair(key, plan, call, outcome.set).catch((error: unknown) =>
        this.#deps.log.debug(`'${key}' is not the same at all owners: ${sentenceOf(error)}`),
      )
      return outcome
    })
  }

  /** Throws QUORUM_UNAVAILABLE, and TOO_MANY_SIBLINGS. A write that is tried again keeps its id, and so stays one write. */
  async write(write: Write, asked: Asked): Promise<Outcome> {
    return await this.#planned(() => this.#writeOnce(write, asked))
  }

  /**
   * The version that a write without a context replaces: what its issuer has. A strict write asks the owners before anything
   * is issued, so that a minority leaves nothing behind that would spread later. Throws QUORUM_UNAVAILABLE.
   */
  async present(key: string, asked: Asked): Promise<SiblingSet> {
    if (asked.isStrict) {
      const outcome = await this.read(key, asked, 'write')
      if (!outcome.isEnough)
        throw this.#unavailable(planOf(this.#deps, key, asked, { asksAll: false }), outcome, asked, 'write', 'none')
      return outcome.set
    }
    const { self } = this.#deps.membership
    if (this.#deps.rings.isOwner(partitionOf(key), self)) return this.#deps.replica.read(key)?.set ?? emptySet
    const { signal } = asked
    return (await this.read(key, { level: undefined, isStrict: false, signal }, 'write')).set
  }

  /** Stores a chosen value at the owners. `holders` resolves once all have answered or failed. Throws QUORUM_UNAVAILABLE. */
  async replicate(
    key: string,
    set: SiblingSet,
    asked: Asked,
    early?: EarlyCopies,
  ): Promise<Outcome & { holders: Promise<PeerId[]> }> {
    const record: Carried = [key, encodeSet(set)]
    return await this.#planned(async () => {
      const { rings, membership, batchedPuts } = this.#deps
      const whole = planOf(this.#deps, key, asked, { asksAll: true })
      const isAmongVoters = asked.among === 'voters' && hasNonVoters(rings.view)
      // Former owners store nothing, and the layout has already fenced them.
      const plan = { ...whole, groups: whole.groups.slice(0, isAmongVoters ? 2 : 1) }
      const stored = early?.epoch === rings.epoch ? early.stored : undefined
      let own: Promise<unknown> | undefined
      const call = this.#newCall(plan, asked, new Map(), async (peer) => {
        const isStored = stored?.get(peer)
        if (isStored && (await isStored())) return { type: 'kept', news: [], isOwner: true }
        const putting = batchedPuts.put(peer, record)
        if (peer === membership.self) own = putting.catch(noAnswer)
        return await putting
      })
      const isEnough = await call.run().finally(() => void this.#leaveHints(key, record[1], plan, call))
      // The others have had a head start, and the caller's next plain write replaces only what is stored here.
      if (own && stored?.size) await abortable(own, asked.signal)
      const awake = plan.groups[0]!.owners.filter((peer) => membership.member(peer)?.liveness === 'alive')
      if (isEnough && isAmongVoters && awake.length > 1) await call.untilAnswers(2, strictTimes.secondCopyMs)
      const outcome = { ...this.#outcome(key, plan, call, isEnough), set }
      if (!isEnough) throw this.#unavailable(plan, outcome, asked, 'write')
      return { ...outcome, holders: call.drained().then(() => [...call.answers.keys()]) }
    })
  }

  /** Throws QUORUM_UNAVAILABLE if the key has fewer owners than the level asks for. */
  requireLevel(key: string, { level = 'quorum' }: Asked): void {
    const owners = this.#deps.rings.owners(partitionOf(key)).length
    if (owners === 0 || needOf(level, owners) === undefined) throw tooFewOwners(level, owners)
  }

  /** Adds what other members hold to a read that too few complete owners answered. */
  async #search(key: string, plan: Plan, { level, isStrict, signal }: Asked, outcome: Outcome): Promise<void> {
    const { peers, rules, rings } = this.#deps
    const needsQuorum = level !== undefined && level !== 'one' && level !== 1
    if (!needsQuorum && !isStrict && !isRemoved(outcome.set)) return
    const options = { signal, timeoutMs: needsQuorum ? times.recordIssueMs : times.recordSettleMs }
    const ask = async (peer: PeerId) =>
      this.#checked(key, await peers.ask(peer, { type: 'get', key, strict: false, isSearch: true }, options))
    const { epoch } = rings
    const { answers, isExhaustive } = await search(this.#deps, key, plan.groups[0]!, ask)
    signal?.throwIfAborted()
    for (const bytes of answers.flatMap(setsOf)) outcome.set = rules.merge(outcome.set, decodeSet(key, bytes))
    if ((isExhaustive && epoch === rings.epoch) || !isRemoved(outcome.set)) return
    outcome.isEnough = false
    if (!needsQuorum || isStrict) return
    const sentence = `too few members answered to tell whether '${shownKey(key)}' exists; try again when more are back`
    throw new RecordsError(epoch === rings.epoch ? 'QUORUM_UNAVAILABLE' : 'RING_CHANGED', sentence, { retryable: true })
  }

  async #writeOnce(write: Write, asked: Asked): Promise<Outcome> {
    const { key } = write
    const plan = planOf(this.#deps, key, asked, { asksAll: true })
    const issued = await this.#issue(write, plan, asked)
    const record: Carried = [key, issued.set]
    const missing = plan.groups[0]!.owners
    const standIn: Request = { type: 'put', records: [record], missing, tells: true, known: false }
    const isStandIn = (peer: PeerId) => plan.standIns.includes(peer)
    const ask = async (peer: PeerId) => {
      if (peer === issued.peer) return await issued.answer
      const { peers, batchedPuts } = this.#deps
      return this.#checked(key, await (isStandIn(peer) ? peers.ask(peer, standIn) : batchedPuts.put(peer, record)))
    }
    const call = this.#newCall(plan, asked, issued.known, ask)
    let isEnough = false
    try {
      const running = call.run()
      if (issued.known.size === 0) issued.answer.then(() => this.#announce(key, missing, call)).catch(noAnswer)
      isEnough = await running
      // It is the issuer's to say that it has failed, however many others have the write.
      await abortable(issued.answer, asked.signal)
    } finally {
      void issued.answer.then(
        () => this.#leaveHints(key, issued.set, plan, call),
        () => {},
      )
    }
    const outcome = this.#outcome(key, plan, call, isEnough)
    if (!isEnough && (asked.level !== undefined || asked.isStrict))
      throw this.#unavailable(plan, outcome, asked, 'write')
    return outcome
  }

  /** Gossip is left out if every member that is here acknowledges the write promptly. */
  async #announce(key: string, owners: readonly PeerId[], call: QuorumCall): Promise<void> {
    const { membership, announce } = this.#deps
    const present = membership.members().filter(({ state, liveness }) => state !== 'left' && liveness !== 'dead')
    if (present.every(({ peer }) => owners.includes(peer)))
      await call.untilAnswers(present.length, times.recordHedgeMs).catch(noAnswer)
    if (!present.every(({ peer }) => owners.includes(peer) && call.answers.has(peer))) announce(key)
  }

  /** Has the write issued by the first that can. */
  async #issue(write: Write, plan: Plan, asked: Asked): Promise<Issued> {
    const { membership, peers, log } = this.#deps
    const owners = plan.groups[0]!.owners
    for (const peer of this.#issuers(plan)) {
      asked.signal?.throwIfAborted()
      const missing = owners.includes(peer) ? [] : owners
      if (peer === membership.self && missing.length === 0) return await this.#issueAsOwner(write)
      const request = { type: 'issue', write: write.bytes, missing } as const
      try {
        const options = { signal: asked.signal, timeoutMs: times.recordIssueMs }
        const answer = this.#checked(write.key, await peers.ask(peer, request, options))
        const [set] = setsOf(answer)
        if (set) return { peer, set, answer: Promise.resolve(answer), known: new Map([[peer, answer]]) }
      } catch (error) {
        const code = codeOf(error)
        if (peer === membership.self || code === 'RING_CHANGED' || code === 'TOO_MANY_SIBLINGS') throw error
        log.debug(`${peer} did not issue '${write.key}': ${sentenceOf(error)}`)
      }
    }
    throw this.#unavailable(plan, undefined, asked, 'write')
  }

  // Others may have the write while it is still on its way to the disk here: both take a commit, and neither waits for the other.
  async #issueAsOwner(write: Write): Promise<Issued> {
    const decided = Promise.withResolvers<Uint8Array>()
    const answer = this.#deps.issueHere(write, decided.resolve)
    // What was here already, or cannot be, is not decided before it is answered.
    answer.then((given) => decided.resolve(setsOf(given)[0]!), decided.reject)
    return { peer: this.#deps.membership.self, set: await decided.promise, answer, known: new Map() }
  }

  #issuers(plan: Plan): PeerId[] {
    const { membership, rings } = this.#deps
    const { self } = membership
    const owners = plan.groups[0]!.owners
    if (owners.includes(self)) return [self]
    const live = (liveness: string) => owners.filter((owner) => plan.livenessOf(owner) === liveness)
    const standIns = plan.standIns.length > 0 && rings.stays ? [...plan.standIns, self] : plan.standIns
    const others = [...live('alive'), ...live('suspect'), ...standIns]
    return [...new Set(plan.isPatient ? [...others, ...live('dead')] : others)]
  }

  #counts(peer: PeerId, plan: Plan): boolean {
    return plan.groups.some(({ owners }) => owners.includes(peer))
  }

  #newCall(plan: Plan, asked: Asked, known: Map<PeerId, Answer>, ask: (peer: PeerId) => Promise<Answer>): QuorumCall {
    const { clock, ticker } = this.#deps
    const isPatient = asked.level !== undefined && !asked.isStrict
    const settleForMs = isPatient || (asked.isStrict && plan.asksAll) ? times.recordMs : times.recordSettleMs
    return new QuorumCall(
      { clock, ticker, ask },
      { plan, known, settleForMs, limitMs: times.recordMs, signal: asked.signal },
    )
  }

  /** Throws RECORD_INVALID: who answers with rubbish has not answered. */
  #checked(key: string, answer: Answer): Answer {
    for (const bytes of setsOf(answer))
      for (const { write } of decodeSet(key, bytes).siblings) this.#deps.verifier.check(write)
    return answer
  }

  #outcome(key: string, plan: Plan, call: QuorumCall, isEnough: boolean): Outcome {
    const { rules } = this.#deps
    const group = plan.groups[0]!
    const distinct: Uint8Array[] = []
    for (const answer of call.answers.values())
      for (const bytes of setsOf(answer)) if (!distinct.some((other) => sameBytes(other, bytes))) distinct.push(bytes)
    let set = emptySet
    for (const bytes of distinct) set = rules.merge(set, decodeSet(key, bytes))
    const from = {
      owners: group.owners.filter((owner) => call.answers.has(owner)),
      standIns: plan.standIns.filter((peer) => call.answers.has(peer)),
    }
    // A write that takes what it can get still wants to be at all owners, and says how far it came.
    const wanted = plan.asksAll && !plan.isPatient ? group.owners.length : group.need
    return { set, acks: countOf(group, plan, call.answers), wanted, from, isEnough }
  }

  /** Sends what a read has found to those that answered with less. */
  async #repair(key: string, plan: Plan, call: QuorumCall, set: SiblingSet): Promise<void> {
    if (set.siblings.length === 0 || this.#repairs >= limits.recordRepairsMax) return
    const bytes = encodeSet(set)
    const known = this.#deps.readiness.wasAway
    const request: Request = { type: 'put', records: [[key, bytes]], missing: [], tells: false, known }
    for (const [peer, answer] of call.answers) {
      if (answer.type !== 'record' || !plan.groups[0]!.owners.includes(peer)) continue
      if (answer.set && sameBytes(answer.set, bytes)) continue
      this.#repairs++
      await this.#deps.peers
        .ask(peer, request)
        .catch((error) => this.#deps.log.debug(`'${key}' was not repaired at ${peer}: ${sentenceOf(error)}`))
      this.#repairs--
    }
  }

  /** When all have answered or failed: remembers who has missed the write, unless a stand-in does. */
  async #leaveHints(key: string, set: Uint8Array, plan: Plan, call: QuorumCall): Promise<void> {
    await call.drained()
    const owners = plan.groups[0]!.owners
    const missing = owners.filter((owner) => call.answers.get(owner) === undefined)
    const isKnown = [...call.answers.keys()].some((peer) => !owners.includes(peer))
    if (missing.length === 0 || isKnown) return
    await this.#deps.replica
      .merge(key, set, missing)
      .catch((error) => this.#deps.log.debug(`no hint was kept for '${key}': ${sentenceOf(error)}`))
  }

  async #planned<T>(work: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work()
      } catch (error) {
        if (codeOf(error) !== 'RING_CHANGED' || attempt === limits.recordPlansMax) throw error
      }
    }
  }

  #unavailable(
    plan: Plan,
    outcome: Outcome | undefined,
    { level, isStrict, among }: Asked,
    what: 'read' | 'write',
    stored: 'some' | 'none' = 'some',
  ): RecordsError {
    const group = (among && hasNonVoters(this.#deps.rings.view) && plan.groups[1]) || plan.groups[0]!
    const silent = group.owners.filter((peer) => !outcome?.from.owners.includes(peer))
    const members = this.#deps.membership.members().filter(({ state }) => state === 'joined').length
    const answered = group === plan.groups[0] ? (outcome?.acks ?? 0) : group.owners.length - silent.length
    const fewer = `, or ask for fewer with ${what === 'read' ? '-r' : '-w'}`
    const advice =
      isStrict || among
        ? absenceAdvice(this.#deps, silent)
        : `wait until more are back${level !== undefined ? fewer : ''}`
    const trace = what === 'write' && answered > 0 && stored === 'some'
    return new RecordsError(
      'QUORUM_UNAVAILABLE',
      `this ${what} wants ${group.need} of ${group.owners.length} owners and ${answered} answered (the cluster has ${members} members); ${advice}${trace ? '. What was stored stays, and may spread later' : ''}`,
      { retryable: true },
    )
  }
}

// A store that is being filled does not answer strict reads, not even its own peer's.
function noAnswer(): void {}
