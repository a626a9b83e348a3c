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
   * Asks the voters to accept `proposal`. Set `isFinal` if the caller will not wait for the replicas: this member then
   * votes in parallel with the others, since voting first would only add latency. `onRejected` is called for every
   * rejection, even one that arrives after the round has ended.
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
    const firstProposal = quorum.need === 1 ? decidingProposal : proposal

    // If this member votes first, each other vote completes the majority.
    const ownVote = quorum.owners.includes(membership.self) ? this.#voteHere(firstProposal) : undefined
    const votesFirst = ownVote && !isFinal && quorum.need === 2 && this.#isDiskFast()
    const hasVoted = votesFirst ? ownVote.then(({ type }) => type === 'done').catch(() => false) : undefined

    // For each voter that got the deciding proposal, a function that says whether its replica now has the value.
    const stored = new Map<PeerId, () => Promise<boolean>>()
    const send = (peer: PeerId, isDeciding: boolean, options: { timeoutMs: number }): Promise<Answer> => {
      const request = isDeciding ? decidingProposal : firstProposal
      const answering = ownVote && peer === membership.self ? ownVote : peers.ask(peer, request, options)
      if (request === decidingProposal) stored.set(peer, () => isStored(answering))
      return answering
    }

    const ask: AskVoter = async (peer, options) => {
      let followsOwnVote = false
      if (hasVoted && peer !== membership.self) followsOwnVote = await hasVoted

      const answer = await send(peer, followsOwnVote, options)
      if (answer.type === 'rejected') onRejected()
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
