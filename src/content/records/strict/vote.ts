// One round of a ballot: sends a request to the voters. It ends as soon as all quorums are met, shortly after the first
// rejection, or when every voter has answered or failed.
import { abortable } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Membership } from '../../../core/ports.ts'
import { recordTimes } from '../limits.ts'
import type { Answer, Request } from '../messages.ts'
import type { RecordsClient } from '../peers.ts'
import type { Group } from '../quorum.ts'
import { expect } from '../sync.ts'
import { isMet, isVoter, type Voters } from './layout.ts'
import { isMember } from './layout-store.ts'

export interface VoteDeps {
  membership: Membership
  peers: RecordsClient
  clock: Clock
  log: Log
}

export interface Quorum extends Group {
  /** If given, an answer that carries a voter ID counts only if the ID is listed here. */
  readonly voters?: Voters
}

export interface Vote<T extends Answer['type']> {
  answers: Map<PeerId, Answer & { type: T }>
  /** The first quorum that was not reached; undefined if the vote was won. */
  missed: (Quorum & { votes: number }) | undefined
  /** For each voter that rejected the ballot, the round that it has promised. */
  rejections: number[]
}

export type AskVoter = (peer: PeerId, options: { timeoutMs: number }) => Promise<Answer>

export function seemsUp(membership: Membership, peer: PeerId): boolean {
  return isMember(membership, peer) && membership.member(peer)?.liveness !== 'dead'
}

export async function vote<T extends Answer['type']>(
  { membership, peers, clock, log }: VoteDeps,
  quorums: readonly Quorum[],
  request: Request | AskVoter,
  type: T,
  signal?: AbortSignal,
): Promise<Vote<T>> {
  const answers: Vote<T>['answers'] = new Map()
  const rejections: number[] = []
  const firstMissed = (): Quorum | undefined => quorums.find((quorum) => votesIn(quorum, answers) < quorum.need)

  // Wait only briefly if too few voters seem to be online for the vote to succeed.
  const mayReachQuorums = quorums.every((quorum) => isMet(quorum, (peer) => seemsUp(membership, peer)))
  const timeoutMs = mayReachQuorums ? recordTimes.recordMs : recordTimes.settleMs

  const decided = Promise.withResolvers<void>()
  let cancelTimer: (() => void) | undefined
  const askVoter: AskVoter =
    typeof request === 'function' ? request : (peer, options) => peers.ask(peer, request, options)
  const ask = async (peer: PeerId): Promise<void> => {
    try {
      const answer = await askVoter(peer, { timeoutMs })
      if (answer.type === 'rejected') {
        rejections.push(answer.round)
        // After a rejection, wait only briefly for the other voters. One may be down, and a new ballot is quicker.
        cancelTimer ??= clock.timer(recordTimes.tickMs, decided.resolve)
      } else {
        answers.set(peer, expect(answer, type))
      }
      if (!firstMissed()) decided.resolve()
    } catch (error) {
      log.debug(`${peer} did not vote: ${sentenceOf(error)}`)
    }
  }

  const voters = new Set(quorums.flatMap(({ owners }) => owners))
  const asked = [...voters].filter((peer) => isMember(membership, peer))
  void Promise.all(asked.map(ask)).then(() => decided.resolve())
  await abortable(decided.promise, signal)
  cancelTimer?.()

  const missed = firstMissed()
  return {
    answers: new Map(answers),
    missed: missed && { ...missed, votes: votesIn(missed, answers) },
    rejections: [...rejections],
  }
}

function votesIn({ owners, voters }: Quorum, answers: ReadonlyMap<PeerId, Answer>): number {
  const hasVoted = (peer: PeerId): boolean => {
    const answer = answers.get(peer)
    if (!answer) return false
    if (!voters || !('id' in answer)) return true
    return isVoter(voters, peer, answer.id)
  }
  return owners.filter(hasVoted).length
}
