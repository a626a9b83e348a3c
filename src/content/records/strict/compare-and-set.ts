// Linearizable reads and writes of one key, after "CASPaxos: Replicated State Machines without logs" (Rystsov, 2018).
// Each attempt has a *ballot*, which outranks earlier ones, and two rounds:
// 1. Prepare (`#observe`): a majority of the voters promises to reject lower ballots, and reports the current value.
// 2. Accept (`#propose`): the voters are sent the next value. It is *chosen* once a majority has accepted it.
// Every result, including a version mismatch, is based on a chosen value.
//
// A voter keeps what it has promised and accepted in a *register*, apart from its *replica*, which plain (non-strict)
// reads and writes use. The *layout* is the agreed list of voters. It follows the *ring*, which assigns the replicas to
// members. During a *transition* from one layout to the next, the prepare round also queries the previous owners, which
// stops them from voting under the old layout.
import { sleep } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import type { Random } from '../../../base/random.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Asked, EarlyCopies, QuorumCoordinator } from '../coordinator.ts'
import { encodeSet } from '../encoding.ts'
import { RecordsError, shownKey } from '../errors.ts'
import { recordLimits, recordTimes, strictLimits, strictTimes } from '../limits.ts'
import type { AcceptedSet, Request } from '../messages.ts'
import type { Rings } from '../rings.ts'
import type { Rules } from '../rules.ts'
import type { Verifier } from '../verifier.ts'
import { emptySet, includes, type SiblingSet, weightOf } from '../version.ts'
import { AcceptRounds } from './accept-round.ts'
import type { Change, Step } from './change.ts'
import {
  type Ballot,
  blocking,
  compareBallots,
  copiesOf,
  highest,
  type Layout,
  ownersOf,
  stampOf,
  strictPolicyOf,
  viewOfVoters,
} from './layout.ts'
import { type LayoutStore, uniqueId } from './layout-store.ts'
import { type Registers, successor, verifiedSet, wasVotedIn } from './registers.ts'
import { type Quorum, seemsUp, type Vote, type VoteDeps, vote } from './vote.ts'
import { absenceAdvice, electorateOf, hasNonVoters, type MachineLabels } from './voting.ts'

export interface ProposerDeps extends VoteDeps {
  layouts: LayoutStore
  registers: Registers
  rings: Rings
  labels: MachineLabels
  coordinator: QuorumCoordinator
  verifier: Verifier
  rules: Rules
  random: Random
}

interface Observed {
  /** The value that the operation applies to. */
  value: SiblingSet
  /** What the replicas hold. Under a strict policy this can include plain writes that are not part of the value. */
  replicated: SiblingSet
  /** True if a majority has already accepted exactly this value, so that it needs no accept round. */
  isChosen: boolean
  /** True if a majority of the replicas already hold the value. */
  isPublished: boolean
  voters: PeerId[]
}

/** What the registers of the voters hold. */
interface Registered {
  /** The highest ballot that any of them has accepted. Undefined if the key was never written strictly. */
  ballot: Ballot | undefined
  /** The value that was accepted with that ballot. */
  accepted: SiblingSet
  /** The value to build on: `accepted`, unless that is this operation's own proposal and is known to have lost. */
  value: SiblingSet
}

export interface Chosen extends Step, Pick<Observed, 'isPublished' | 'voters'> {
  /** The number of votes that make a majority. */
  need: number
  early?: EarlyCopies
  /** The caller need not wait for the replicas. */
  isFinal?: boolean
}

/** A ballot that the voters promised when they accepted `value`. The next write can use it without a prepare round. */
interface Prepared {
  /** Identifies the layout in which the promise was made. */
  stamp: string
  ballot: Ballot
  value: SiblingSet
  atMs: number
}

interface Operation {
  readonly key: string
  readonly change: Change | undefined
  readonly signal: AbortSignal | undefined
  readonly deadlineMs: number
  /** Every owner must accept the value, which replaces any vote that has lost. */
  readonly isUnanimous: boolean
  /** The highest round that this operation has used or has to outrank. */
  round: number
  /** Set once a prepared ballot was rejected by so many voters that its proposal can never be chosen. */
  defeated?: Prepared
}

/** What the prepare round of a ballot has established, and the step that its accept round proposes. */
interface Proposal {
  layout: Layout
  quorum: Quorum
  ballot: Ballot
  /** Set if the ballot was promised earlier, so that the prepare round was skipped. */
  prepared: Prepared | undefined
  observed: Observed
  step: Step
  /** The write returns as soon as it is chosen, without waiting for the replicas. */
  isFinal: boolean
}

export class Proposer {
  readonly #deps: ProposerDeps
  readonly #turns = new TurnsByKey<string>()
  readonly #prepared = new Lru<string, Prepared>(strictLimits.preparedBytesMax, ({ value }) => weightOf(value))
  readonly #accepting: AcceptRounds
  readonly #id: string
  #proposalCount = 0

  constructor(deps: ProposerDeps) {
    this.#deps = deps
    this.#accepting = new AcceptRounds(deps)
    this.#id = uniqueId(deps.random)
  }

  /**
   * Reads the key, or applies `change`. Needs a layout. Throws QUORUM_UNAVAILABLE, after which a change may still
   * happen.
   */
  async run(
    key: string,
    change: Change | undefined,
    signal: AbortSignal | undefined,
    { isUnanimous = false } = {},
  ): Promise<Chosen> {
    const { layouts, clock } = this.#deps
    const operation: Operation = {
      key,
      change,
      signal,
      deadlineMs: clock.monotonicMs() + strictTimes.operationMs,
      isUnanimous,
      round: 0,
    }

    // A read first tries without a ballot, which suffices if a majority already agrees.
    if (!change && !isUnanimous) {
      const layout = layouts.current!
      const observed = await this.#observe(operation, layout, null)
      if (observed?.isChosen) return { ...observed, result: observed.value, need: this.#quorumOf(layout, key).need }
    }

    return await this.#turns.run(key, () => this.#attemptUntilChosen(operation))
  }

  async #attemptUntilChosen(operation: Operation): Promise<Chosen> {
    const { layouts, clock, random } = this.#deps
    const { key, signal, deadlineMs } = operation

    for (let attempt = 0; clock.monotonicMs() < deadlineMs; attempt++) {
      // The first two attempts start at once, and later ones after a growing random pause.
      const waitMs = recordTimes.ballotWaitMs * Math.min(attempt - 1, recordLimits.ballotsMax)
      if (waitMs > 0) await sleep(clock, waitMs * random.unit(), signal)

      signal?.throwIfAborted()
      const chosen = await this.#attempt(operation, layouts.current!)
      if (chosen) return chosen
    }

    const sentence = `the owners of '${shownKey(key)}' did not agree in time, so a write may or may not have happened; read it and try again`
    throw new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
  }

  /**
   * One ballot: learns the current value, applies the change to it, and has the result accepted. Undefined if the
   * ballot was lost to another proposer or to a new layout.
   */
  async #attempt(operation: Operation, layout: Layout): Promise<Chosen | undefined> {
    const { key, change, isUnanimous } = operation
    // Retry a unanimous ballot after the transition. Until then, the previous owners keep votes that it cannot replace.
    if (isUnanimous && layout.previous) return undefined

    const quorum = this.#quorumOf(layout, key)
    const isFinal = change?.returnsChosen(quorum.owners.length) === true && this.#matchesRing(layout)

    // A prepared ballot normally expires soon, because using it skips the check that a majority is online. Only the
    // commits of a folder set `isFinal`, and they have just reached a majority, so they may use one of any age.
    const ageMostMs = isFinal ? Number.POSITIVE_INFINITY : strictTimes.preparedMs
    const prepared = this.#takePrepared(layout, key, ageMostMs)
    const ballot = prepared?.ballot ?? this.#newBallot(operation, layout)
    const observed = prepared ? assumedFrom(prepared) : await this.#observe(operation, layout, ballot)
    if (!observed) return undefined

    const { value, replicated } = observed
    const step = change ? await change.apply(value, replicated, layout.lineage) : { value, result: value }

    // Skip the accept round if the value is already chosen and this change has proposed nothing. Otherwise an earlier
    // proposal of the change could still be chosen later, which only choosing a higher ballot prevents.
    if (observed.isChosen && !change?.wasProposed && !isUnanimous) return { ...observed, ...step, need: quorum.need }

    return await this.#propose(operation, { layout, quorum, ballot, prepared, observed, step, isFinal })
  }

  /** The accept round. Undefined if it was lost. */
  async #propose(operation: Operation, proposal: Proposal): Promise<Chosen | undefined> {
    const { change, signal, isUnanimous } = operation
    const { layout, quorum, prepared, step, isFinal } = proposal

    // The change keeps count of the voters that may have accepted it: all that are asked, less those that reject it.
    // A step whose result is an error proposes the old value, so votes for it are not votes for the change.
    const proposedChange = step.result instanceof RecordsError ? undefined : change
    const countVotes = (count: number): void => {
      if (proposedChange) proposedChange.possibleVotes += count
    }

    const request = requestFor(operation.key, proposal)
    const asked = this.#votersToAsk(quorum, { isUnanimous, isFinal })
    countVotes(asked.owners.length)
    const accepted = await this.#accepting.run(asked, request, { signal, isFinal, onRejected: () => countVotes(-1) })

    const isDefeated = accepted.rejections.length > quorum.owners.length - quorum.need
    if (prepared && isDefeated) operation.defeated = prepared
    if (!this.#concludeVote(operation, layout, accepted)) return undefined

    this.#keepPrepared(operation.key, proposal)
    const isPublished = proposal.observed.isPublished && step.value === proposal.observed.value
    const voters = [...accepted.answers.keys()]
    return { ...step, isPublished, voters, need: quorum.need, early: accepted.early, isFinal }
  }

  /** Voters that accept a ballot also promise its successor. Keeps that for the key's next write. */
  #keepPrepared(key: string, { layout, ballot, step }: Proposal): void {
    const atMs = this.#deps.clock.monotonicMs()
    this.#prepared.set(key, { stamp: stampOf(layout), ballot: successor(ballot), value: step.value, atMs })
  }

  /** Advances the operation's round past the last one known here, and past its successor, which is promised with it. */
  #newBallot(operation: Operation, layout: Layout): Ballot {
    const promised = this.#deps.registers.promisedRound(layout, operation.key)
    operation.round = Math.max(operation.round, promised) + 2

    const proposal = `${this.#id}${this.#proposalCount}`
    this.#proposalCount++
    return [layout.number, operation.round, proposal]
  }

  #votersToAsk(quorum: Quorum, { isUnanimous, isFinal }: { isUnanimous: boolean; isFinal: boolean }): Quorum {
    if (isUnanimous) return { ...quorum, need: quorum.owners.length }
    if (!isFinal) return quorum

    // Omit dead voters if enough others remain. A dead voter cannot reject a proposal, so a losing write that was sent
    // to it could not be reported as refused until that voter is back.
    const owners = quorum.owners.filter((peer) => seemsUp(this.#deps.membership, peer))
    return owners.length >= quorum.need ? { ...quorum, owners } : quorum
  }

  /** Removes the key's prepared ballot, and returns it if it is recent, of this layout, and all voters are up. */
  #takePrepared(layout: Layout, key: string, ageMostMs: number): Prepared | undefined {
    const { clock, membership } = this.#deps
    const prepared = this.#prepared.get(key)
    this.#prepared.delete(key)

    if (prepared?.stamp !== stampOf(layout) || clock.monotonicMs() - prepared.atMs > ageMostMs) return undefined

    const areAllUp = this.#quorumOf(layout, key).owners.every((peer) => seemsUp(membership, peer))
    return areAllUp && this.#matchesRing(layout) ? prepared : undefined
  }

  /** The prepare round; without a ballot it only reads. */
  async #observe(operation: Operation, layout: Layout, ballot: Ballot | null): Promise<Observed | undefined> {
    const { rules, verifier } = this.#deps
    const { key, signal, defeated } = operation
    const quorum = this.#quorumOf(layout, key)
    const quorums = [quorum, ...previousQuorums(layout, key)]

    const stamp = stampOf(layout)
    const queried = await vote(this.#deps, quorums, { type: 'query', stamp, key, ballot }, 'register', signal)
    if (!this.#concludeVote(operation, layout, queried)) return undefined

    const answers = [...queried.answers.values()]
    const registers = answers.map(({ accepted }) => accepted)
    const registered = this.#registeredIn(key, registers, defeated?.stamp === stamp ? defeated : undefined)
    const hasRegister = registered.ballot !== undefined

    // The replicas may hold plain writes. Those join the value, unless a strict policy excludes them.
    const replicas = answers.map(({ set }) => (set ? verifiedSet(verifier, key, set) : emptySet))
    let replicated = replicas.reduce((a, b) => rules.merge(a, b))
    const countsPlainWrites = !isUnderPolicy(layout, key, registered.ballot)
    if (countsPlainWrites && this.#mayMissWrites(layout, answers, hasRegister)) {
      const fromOwners = await this.#readReplicas(operation, hasRegister)
      replicated = rules.merge(replicated, fromOwners)
    }
    const hasNewPlainWrites = countsPlainWrites && !includes(registered.value, replicated)
    const value = hasNewPlainWrites ? rules.merge(registered.value, replicated) : registered.value

    // The value is chosen only if neither plain writes nor a defeat have made it differ from what was accepted.
    const isChosen = hasMajority(registered.ballot, layout, quorum, queried) && value === registered.accepted
    const isPublished = replicas.every((set) => includes(set, value))
    const voters = quorum.owners.filter((peer) => queried.answers.has(peer))
    return { value, replicated, isChosen, isPublished, voters }
  }

  #registeredIn(key: string, registers: AcceptedSet[], defeated: Prepared | undefined): Registered {
    const latest = highest(registers)
    if (!latest) return { ballot: undefined, accepted: emptySet, value: emptySet }

    const [ballot, encoded] = latest
    const accepted = verifiedSet(this.#deps.verifier, key, encoded)
    const isDefeated = defeated !== undefined && compareBallots(defeated.ballot, ballot) === 0
    return { ballot, accepted, value: isDefeated ? defeated.value : accepted }
  }

  /** True if other members may have writes that the voters who gave these answers lack. */
  #mayMissWrites(layout: Layout, answers: readonly { isPartial: boolean }[], hasRegister: boolean): boolean {
    // If no register has a value, ask the non-voters too: after a recovery, one of them may have the only copy.
    if (!hasRegister && hasNonVoters(this.#deps.membership.view())) return true

    return !this.#matchesRing(layout) || answers.some(({ isPartial }) => isPartial)
  }

  /** Reads the key from its owners on the ring, which may have plain writes that the layout's voters lack. */
  async #readReplicas({ key, signal, change }: Operation, hasRegister: boolean): Promise<SiblingSet> {
    const { coordinator, membership } = this.#deps
    try {
      const asked: Asked = hasNonVoters(membership.view())
        ? { level: undefined, isStrict: false, among: 'awake', signal }
        : { level: 'quorum', isStrict: false, signal }
      return (await coordinator.read(key, asked, change ? 'write' : 'read')).set
    } catch (error) {
      if (!hasRegister || signal?.aborted) throw error
      return emptySet
    }
  }

  /** True if the voters are the ones that the ring calls for, and neither the layout nor the ring is in transition. */
  #matchesRing({ voters, previous }: Layout): boolean {
    const { rings } = this.#deps
    const isSame = viewOfVoters(voters).epoch === electorateOf(rings.view).epoch && copiesOf(voters) === rings.copies
    return isSame && !previous && rings.earlier.length === 0
  }

  #quorumOf({ voters }: Layout, key: string): Quorum {
    const owners = ownersOf(voters, partitionOf(key))
    return { owners, need: this.#deps.rules.votesNeeded(owners.length), voters }
  }

  /**
   * Returns true if the vote was won. Otherwise raises the operation's round, and returns false if another attempt may
   * win. Throws QUORUM_UNAVAILABLE if too few voters answered.
   */
  #concludeVote(operation: Operation, layout: Layout, outcome: Vote<'done' | 'register'>): boolean {
    const { missed, rejections, answers } = outcome
    if (!missed) return true

    operation.round = Math.max(operation.round, ...rejections) + strictLimits.roundsSkipped
    if (rejections.length > 0 || this.#deps.layouts.stamp !== stampOf(layout)) return false

    const absent = missed.owners.filter((peer) => !answers.has(peer))
    throw tooFewVoters(operation, layout, missed, absenceAdvice(this.#deps, absent))
  }
}

function tooFewVoters(
  { key, change }: Operation,
  layout: Layout,
  missed: Quorum & { votes: number },
  advice: string,
): RecordsError {
  const what = change ? 'write' : 'read'
  const counts = `needs ${missed.need} of ${missed.owners.length} owners and ${missed.votes} answered`
  const doubt = change?.wasProposed ? ' (it may still take effect)' : ''
  const mayBePlain = change?.isConditional === false && !strictPolicyOf(layout.policies, key)
  const alternative = mayBePlain ? '. You can also write without --strict' : ''

  const sentence = `this ${what} ${counts}${doubt}; ${advice}${alternative}`
  return new RecordsError('QUORUM_UNAVAILABLE', sentence, { retryable: true })
}

/** During a transition, enough of the key's previous owners that the rest cannot form a majority. Otherwise empty. */
function previousQuorums({ previous }: Layout, key: string): Quorum[] {
  if (!previous) return []

  const previousOwners = ownersOf(previous, partitionOf(key))
  return [{ ...blocking(previousOwners), voters: previous }]
}

function requestFor(key: string, { layout, ballot, step, prepared }: Proposal): Request & { type: 'propose' } {
  return {
    type: 'propose',
    stamp: stampOf(layout),
    key,
    ballot,
    set: encodeSet(step.value),
    // Tells the voters that the prepare round was skipped, so that they check for plain writes that it would have seen.
    isUnprepared: prepared !== undefined,
    decidesIn: undefined,
  }
}

/** What a proposer knows if it skips the prepare round. */
function assumedFrom({ value }: Prepared): Observed {
  return { value, replicated: emptySet, isChosen: false, isPublished: false, voters: [] }
}

/** True if a majority has accepted this ballot in this layout. Without a ballot, all agree that there is no value. */
function hasMajority(
  ballot: Ballot | undefined,
  layout: Layout,
  quorum: Quorum,
  { answers }: Vote<'register'>,
): boolean {
  if (!ballot) return true

  const hasAccepted = (peer: PeerId): boolean => {
    const [acceptedBallot] = answers.get(peer)?.accepted ?? []
    return acceptedBallot !== undefined && compareBallots(acceptedBallot, ballot) === 0
  }
  return wasVotedIn(layout, ballot) && quorum.owners.filter(hasAccepted).length >= quorum.need
}

/** True if the key has a strict policy that was already in effect at this ballot. */
function isUnderPolicy({ policies }: Layout, key: string, ballot: Ballot | undefined): boolean {
  if (!ballot) return false

  const [layoutNumber] = ballot
  const since = strictPolicyOf(policies, key)?.since
  return since !== undefined && layoutNumber >= since
}
