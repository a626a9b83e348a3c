// The second round of a Paxos ballot, in which the voters accept a value. A voter that knows that its vote completes
// the majority also knows that the value is chosen, and stores it in its replica in the same commit. With up to three
// voters, a proposer that votes first thus saves the round that would copy the value to the replicas.

import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import { handledElsewhere } from '../../../base/failures.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { EarlyCopies } from '../coordinator.ts'
import { strictLimits, strictTimes } from '../limits.ts'
import type { Answer, Request } from '../messages.ts'
import type { Rings } from '../rings.ts'
import { type AskVoter, type Quorum, type Vote, type VoteDeps, vote } from './vote.ts'

type Proposal = Request & { type: 'propose' }

/**
 * The voters that know that their vote completes the majority:
 * - `all`, if one vote is a majority;
 * - `others`, if two votes are a majority and this member votes first. The others are asked once it has answered.
 */
type Deciders = 'all' | 'others' | 'none'

export class AcceptRounds {
  readonly #deps: VoteDeps & { rings: Rings }
  /** Durations of this member's last votes. The shortest estimates the disk's latency without queuing. */
  #ownVotesMs = Array<number>(strictLimits.ownVotesTimed).fill(0)

  constructor(deps: VoteDeps & { rings: Rings }) {
    this.#deps = deps
  }

  /**
   * Asks the voters to accept `proposal`. `isFinal` means that the operation ends with this round, without waiting for
   * the replicas. This member then votes in parallel with the others, since voting first would only add latency.
   * `onRejected` is called for every rejection, even one that arrives after the round has ended.
   */
  async run(
    quorum: Quorum,
    proposal: Proposal,
    { signal, isFinal, onRejected }: Abortable & { isFinal: boolean; onRejected: () => void },
  ): Promise<Vote<'done'> & { early: EarlyCopies }> {
    const { membership, peers, rings } = this.#deps
    const { epoch } = rings

    const isVoter = quorum.owners.includes(membership.self)
    const deciders = this.#decidersOf(quorum, { mayVoteFirst: isVoter && !isFinal })

    // A voter that gets this form stores the value in its replica, if it owns the key in the ring with this epoch.
    const decidingProposal: Proposal = { ...proposal, decidesIn: epoch }

    const ownProposal = deciders === 'all' ? decidingProposal : proposal
    const ownVote = isVoter ? this.#voteHere(ownProposal) : undefined
    // `vote` awaits it, unless this machine has left the cluster meanwhile. Its vote then does not count.
    ownVote?.catch(handledElsewhere)
    const firstVoteAccepted = deciders === 'others' ? isAccepted(ownVote!) : undefined

    // The caller uses these functions to find out which replicas need no further copy.
    const stored = new Map<PeerId, () => Promise<boolean>>()

    const ask: AskVoter = async (peer, options) => {
      const isSelf = peer === membership.self
      let isDeciding = deciders === 'all'
      if (deciders === 'others' && !isSelf) isDeciding = await firstVoteAccepted!

      const request = isDeciding ? decidingProposal : proposal
      const answering = ownVote && isSelf ? ownVote : peers.ask(peer, request, options)
      if (isDeciding) stored.set(peer, () => isStored(answering))

      const answer = await answering
      if (answer.type === 'rejected') onRejected()

      // `done` is an acceptance. `chosen` is one too, from a voter that has also stored the value in its replica.
      return answer.type === 'chosen' ? { type: 'done', isDone: true } : answer
    }

    const accepted = await vote(this.#deps, [quorum], ask, 'done', signal)
    return { ...accepted, early: { epoch, stored } }
  }

  #decidersOf({ need }: Quorum, { mayVoteFirst }: { mayVoteFirst: boolean }): Deciders {
    if (need === 1) return 'all'
    if (need === 2 && mayVoteFirst && this.#isDiskFast()) return 'others'
    return 'none'
  }

  #isDiskFast(): boolean {
    return Math.min(...this.#ownVotesMs) <= strictTimes.ownVoteMs
  }

  async #voteHere(proposal: Proposal): Promise<Answer> {
    const { membership, peers, clock } = this.#deps
    const startedMs = clock.monotonicMs()
    const answer = await peers.ask(membership.self, proposal)
    if (answer.type === 'done') this.#ownVotesMs = [...this.#ownVotesMs.slice(1), clock.monotonicMs() - startedMs]
    return answer
  }
}

function isAccepted(answering: Promise<Answer>): Promise<boolean> {
  return answering.then(({ type }) => type === 'done').catch(() => false)
}

/**
 * True if the voter stored the value in its replica. Rethrows TIMED_OUT, so that the caller does not wait for that
 * voter again.
 */
async function isStored(answering: Promise<Answer>): Promise<boolean> {
  try {
    return (await answering).type === 'chosen'
  } catch (error) {
    if (codeOf(error) === 'TIMED_OUT') throw error
    return false
  }
}
