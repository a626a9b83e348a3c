// The second round of a Paxos ballot, in which the voters accept a value. A voter that knows that its vote completes
// the majority also knows that the value is chosen, and stores it in its replica in the same commit. With up to three
// voters, a proposer that votes first thus saves the round that would copy the value to the replicas.

import type { Abortable } from '../../../base/abort.ts'
import { codeOf } from '../../../base/errors.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { EarlyCopies } from '../coordinator.ts'
import { strictLimits, strictTimes } from '../limits.ts'
import type { Answer, Request } from '../messages.ts'
import type { Rings } from '../rings.ts'
import { type AskVoter, type Quorum, type Vote, type VoteDeps, vote } from './vote.ts'

type Proposal = Request & { type: 'propose' }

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

    // `decidesIn` tells a voter that its vote completes the majority. If one vote is a majority, every vote does.
    const decidingProposal: Proposal = { ...proposal, decidesIn: epoch }
    const isOneVoteEnough = quorum.need === 1

    const isVoter = quorum.owners.includes(membership.self)
    const ownVote = isVoter ? this.#voteHere(isOneVoteEnough ? decidingProposal : proposal) : undefined

    // If two votes are a majority and this member votes first, each other vote completes the majority.
    const votesFirst = ownVote && !isFinal && quorum.need === 2 && this.#isDiskFast()
    const ownAcceptance = votesFirst ? ownVote.then(({ type }) => type === 'done').catch(() => false) : undefined

    // For each voter that got the deciding proposal, a function that says whether its replica now has the value.
    const stored = new Map<PeerId, () => Promise<boolean>>()

    const ask: AskVoter = async (peer, options) => {
      const isSelf = peer === membership.self
      let followsOwnVote = false
      if (ownAcceptance && !isSelf) followsOwnVote = await ownAcceptance

      const isDeciding = isOneVoteEnough || followsOwnVote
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
