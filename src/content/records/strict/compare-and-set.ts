// Linearizable reads and writes of one key, after "CASPaxos: Replicated State Machines without logs" (Rystsov, 2018).
// Each attempt has a *ballot*, which outranks earlier ones, and two rounds:
// 1. Prepare (prepare-round.ts): a majority of the voters promises to reject lower ballots, and reports the value.
// 2. Accept (`#propose`): the voters are sent the next value. It is *chosen* once a majority has accepted it.
// Every result, including a version mismatch, is based on a chosen value.
//
// The *layout* is the agreed list of voters. A chosen value is later copied to the key's *replicas*, which non-strict
// reads use (operations.ts).
import { sleep } from '../../../base/clock.ts'
import type { Random } from '../../../base/random.ts'
import { TurnsByKey } from '../../../base/turns.ts'
import type { EarlyCopies } from '../coordinator.ts'
import { encodeSet } from '../encoding.ts'
import { RecordsError, shownKey } from '../errors.ts'
import { recordLimits, recordTimes, strictTimes } from '../limits.ts'
import type { Request } from '../messages.ts'
import { emptySet } from '../version.ts'
import { AcceptRounds } from './accept-round.ts'
import type { Operation, Prepared, RoundDeps } from './ballot-types.ts'
import { concludeVote, matchesRing, quorumOf } from './ballot-votes.ts'
import type { Change, Step } from './change.ts'
import { type Ballot, type Layout, stampOf } from './layout.ts'
import { uniqueId } from './layout-store.ts'
import { type Observed, observe } from './prepare-round.ts'
import { PreparedBallots } from './prepared-ballots.ts'
import type { Registers } from './registers.ts'
import { type Quorum, seemsUp } from './vote.ts'

export interface ProposerDeps extends RoundDeps {
  registers: Registers
  random: Random
}

export interface Chosen extends Step, Pick<Observed, 'isPublished' | 'voters'> {
  /** The number of votes that make a majority. */
  need: number
  /** The voters that may have copied the value to their replicas as they accepted it. */
  early?: EarlyCopies
  /** The caller need not wait for the replicas. */
  isFinal?: boolean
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
  readonly #prepared: PreparedBallots
  readonly #accepting: AcceptRounds
  readonly #id: string
  #proposalCount = 0

  constructor(deps: ProposerDeps) {
    this.#deps = deps
    this.#prepared = new PreparedBallots(deps)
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
    { isUnanimous = false, isFencing = false } = {},
  ): Promise<Chosen> {
    const { layouts, clock } = this.#deps
    const operation: Operation = {
      key,
      change,
      signal,
      deadlineMs: clock.monotonicMs() + strictTimes.operationMs,
      isUnanimous,
      isFencing: isFencing || isUnanimous,
      round: 0,
    }

    // A read first tries without a ballot, which suffices if a majority already agrees.
    if (!change && !operation.isFencing) {
      const layout = layouts.current!
      const observed = await observe(this.#deps, operation, layout, null)
      if (observed?.isChosen) {
        const { need } = quorumOf(this.#deps.rules, layout, key)
        return { ...observed, result: observed.value, need }
      }
    }

    return await this.#turns.run(key, () => this.#attemptUntilChosen(operation))
  }

  async #attemptUntilChosen(operation: Operation): Promise<Chosen> {
    const { layouts, clock, random } = this.#deps
    const { key, signal, deadlineMs } = operation

    for (let attempt = 0; clock.monotonicMs() < deadlineMs; attempt++) {
      // The first two attempts start at once, and later ones after a growing random pause.
      const pauseFactor = Math.min(attempt - 1, recordLimits.ballotsMax)
      const waitMs = recordTimes.ballotWaitMs * pauseFactor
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
    // While the layout changes, the previous voters keep votes that a unanimous ballot cannot replace. Retry later.
    if (isUnanimous && layout.previous) return undefined

    const quorum = quorumOf(this.#deps.rules, layout, key)
    const maySkipReplicas = change?.returnsChosen(quorum.owners.length) === true
    const isFinal = maySkipReplicas && matchesRing(this.#deps.rings, layout)

    // A prepared ballot normally expires soon, because using it skips the check that a majority is online. A write with
    // `isFinal` may use one of any age: it is a commit to a folder, which has just reached a majority.
    const ageMostMs = isFinal ? Number.POSITIVE_INFINITY : strictTimes.preparedMs
    const prepared = this.#prepared.take(layout, key, ageMostMs)
    const ballot = prepared?.ballot ?? this.#newBallot(operation, layout)
    const observed = prepared ? assumedFrom(prepared) : await observe(this.#deps, operation, layout, ballot)
    if (!observed) return undefined

    const { value, replicated } = observed
    const step = change ? await change.apply(value, replicated, layout.lineage) : { value, result: value }

    // Skip the accept round if the value is already chosen and this change has proposed nothing. Otherwise an earlier
    // proposal of the change could still be chosen later, which only choosing a higher ballot prevents.
    const mustAccept = change?.wasProposed || operation.isFencing
    if (observed.isChosen && !mustAccept) return { ...observed, ...step, need: quorum.need }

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
    if (!concludeVote(this.#deps, operation, layout, accepted)) return undefined

    this.#prepared.noteAccepted(layout, operation.key, proposal.ballot, step.value)
    const isPublished = proposal.observed.isPublished && step.value === proposal.observed.value
    const voters = [...accepted.answers.keys()]
    return { ...step, isPublished, voters, need: quorum.need, early: accepted.early, isFinal }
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
    // accept-round.ts sets this for the voters whose vote completes the majority.
    decidesIn: undefined,
  }
}

/** What a proposer knows if it skips the prepare round. */
function assumedFrom({ value }: Prepared): Observed {
  return { value, replicated: emptySet, isChosen: false, isPublished: false, voters: [] }
}
