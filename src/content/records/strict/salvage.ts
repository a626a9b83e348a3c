// Saves acknowledged writes before a recovery from a lost majority replaces the voters.
//
// A strict write is first accepted by the key's voters, and then copied to the replicas. A *vote* is the value that one
// voter has accepted. With the option `mayReturnChosen`, a write is acknowledged before the second step, so it may
// exist only as votes. This file copies the votes of the surviving voters into the replicas.
//
// A single vote does not show whether its write won or lost. So callers that use `mayReturnChosen` erase a losing vote
// from the voters before they report a failed condition (`Votes.eraseOutvoted`).
import { eachOf } from '../../../base/parallel.ts'
import { partitionOf } from '../../../core/keyspace.ts'
import type { PeerId } from '../../../core/peer.ts'
import { strictLimits } from '../limits.ts'
import { expect } from '../sync.ts'
import { type Dot, emptySet, issue, merge, type SiblingSet, type StoreId } from '../version.ts'
import { strictStoreOf } from './change.ts'
import type { ProposerDeps } from './compare-and-set.ts'
import { highest, isVoter, type Layout, ownersOf, stampOf } from './layout.ts'
import { uniqueId } from './layout-store.ts'
import { verifiedSet } from './registers.ts'

export type SalvageDeps = Pick<ProposerDeps, 'peers' | 'verifier' | 'coordinator' | 'random'>

/** Safe to repeat. Throws if one of the survivors does not answer. */
export async function salvageVotes(
  { peers, verifier, coordinator, random }: SalvageDeps,
  { layout, survivors, keys }: { layout: Layout; survivors: readonly PeerId[]; keys: readonly string[] },
): Promise<void> {
  await eachOf(keys, strictLimits.concurrency, async (key) => {
    const ask = async (peer: PeerId) => {
      // A query without a ballot only reads the voter's state, and asks for no promise.
      const request = { type: 'query', stamp: stampOf(layout), key, ballot: null } as const
      const answer = await peers.ask(peer, request)
      const { id: voterId, accepted, set: encodedReplica } = expect(answer, 'register')

      // Ignore a restored store or a former owner: it may have a vote that the voters have since erased.
      const isVoterAmong = (voters: Layout['voters']): boolean =>
        isVoter(voters, peer, voterId) && ownersOf(voters, partitionOf(key)).includes(peer)
      const isCurrentVoter = isVoterAmong(layout.voters) || isVoterAmong(layout.previous ?? [])

      const vote = isCurrentVoter ? accepted : null
      const replica = encodedReplica ? verifiedSet(verifier, key, encodedReplica) : emptySet
      return { vote, replica }
    }
    const answers = await Promise.all(survivors.map(ask))

    // Combine what the survivors' replicas have with the vote of the highest ballot.
    const latestVote = highest(answers.map(({ vote }) => vote))
    const replicated = answers.reduce((all, { replica }) => merge(all, replica), emptySet)
    let voted = emptySet
    if (latestVote) {
      const [_ballot, encodedSet] = latestVote
      voted = verifiedSet(verifier, key, encodedSet)
    }

    const unusedStoreId = strictStoreOf(uniqueId(random))
    const value = withVote(replicated, voted, unusedStoreId)
    if (value.siblings.length === 0) return

    // A majority of the old voters can no longer confirm the write. So require every owner that is online (`awake`).
    await coordinator.replicate(key, value, { level: undefined, isStrict: true, among: 'awake', signal: undefined })
  })
}

/**
 * Adds to `replicated` the writes of `voted` that it has not seen. Pure.
 *
 * A write is identified by a *dot*: a store's ID and a count. The added writes get new dots under `store`, an unused
 * ID. Suppose that write A lost against write B, which has the same dot and is only on an absent member. If A kept
 * that dot, the merge after the member's return would drop both A and B.
 */
export function withVote(replicated: SiblingSet, voted: SiblingSet, store: StoreId): SiblingSet {
  const isUnseen = (dot: Dot): boolean => dot.count > (replicated.seen.get(dot.store) ?? 0)
  const unseen = voted.siblings.filter(({ dots }) => dots.every(isUnseen))

  let set = replicated
  for (const [index, { write }] of unseen.entries()) set = issue(set, write, { store, count: index + 1 })
  return set
}
