// One round of compare-and-set.ts: sends a request to the owners of a key, and waits for a majority to agree.
import { codeOf } from '../../../base/errors.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Asked } from '../coordinator.ts'
import { RecordsError } from '../errors.ts'
import type { Answer, Request } from '../messages.ts'
import type { RecordsClient } from '../peers.ts'
import { majorityOf } from '../quorum.ts'
import type { Rings } from '../rings.ts'

interface VotingDeps {
  rings: Rings
  peers: RecordsClient
}

interface Vote {
  /** A majority of the current owners agreed, and during a hand-off also a majority of each earlier ring's owners. */
  isWon: boolean
  answers: Answer[]
  /** The highest round that an owner had promised to another proposer. */
  rivalRound: number
}

/**
 * Asks all owners. Resolves as soon as the vote is won, and otherwise when all have answered or failed. Throws
 * QUORUM_UNAVAILABLE, RING_CHANGED.
 */
export async function collectVotes(deps: VotingDeps, key: string, request: Request, asked: Asked): Promise<Vote> {
  const ownerSets = deps.rings.groups(partitionOf(key))
  const answers = new Map<PeerId, Answer>()
  const refused = new Set<PeerId>()
  let rivalRound = 0
  let ringChanged: unknown
  const hasMajority = (): boolean =>
    ownerSets.every((owners) => owners.filter((peer) => answers.has(peer)).length >= majorityOf(owners.length))

  const vote = Promise.withResolvers<void>()
  const ask = async (peer: PeerId) => {
    try {
      const answer = await deps.peers.ask(peer, request, { signal: asked.signal })
      if (answer.type === 'outbid') {
        refused.add(peer)
        const [promisedRound] = answer.ballot
        rivalRound = Math.max(rivalRound, promisedRound)
      } else {
        answers.set(peer, answer)
      }
    } catch (error) {
      if (codeOf(error) === 'RING_CHANGED') ringChanged = error
    }
    if (hasMajority()) vote.resolve()
  }

  const all = Promise.all([...new Set(ownerSets.flat())].map(ask))
  await Promise.race([vote.promise, all])
  asked.signal?.throwIfAborted()

  const isWon = hasMajority()
  if (!isWon && ringChanged) throw ringChanged
  if (!isWon && refused.size === 0) throw unavailable(ownerSets[0]!.length, answers.size)
  return { isWon, answers: [...answers.values()], rivalRound }
}

function unavailable(owners: number, answered: number): RecordsError {
  return new RecordsError(
    'QUORUM_UNAVAILABLE',
    `a conditional write needs ${majorityOf(owners)} of ${owners} owners, and ${answered} answered; wait until more are back`,
    { retryable: true },
  )
}
