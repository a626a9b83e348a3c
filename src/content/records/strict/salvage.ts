// Copies the values that the surviving voters have accepted (their *votes*) into the replicas before a recovery starts
// a new lineage (chain of layouts). A write with `mayReturnChosen` is acknowledged while it exists only as votes. A
// single vote cannot show whether it won, so callers that use `mayReturnChosen` erase a losing vote from the voters
// before they report a failed condition (`Votes.eraseOutvoted`).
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
      const request = { type: 'query', stamp: stampOf(layout), key, ballot: null } as const
      const { id, accepted, set } = expect(await peers.ask(peer, request), 'register')

      // Ignore a restored store or a former owner: it may have a vote that the voters have since erased.
      const isCurrentVoter = [layout.voters, layout.previous ?? []].some(
        (voters) => isVoter(voters, peer, id) && ownersOf(voters, partitionOf(key)).includes(peer),
      )
      return { accepted: isCurrentVoter ? accepted : null, set: set ? verifiedSet(verifier, key, set) : emptySet }
    }
    const answers = await Promise.all(survivors.map(ask))

    const latest = highest(answers.map(({ accepted }) => accepted))
    const replicated = answers.reduce((all, { set }) => merge(all, set), emptySet)
    const voted = latest ? verifiedSet(verifier, key, latest[1]) : emptySet
    const value = withVote(replicated, voted, strictStoreOf(uniqueId(random)))

    // Require only the online owners: the old majority is lost, and the new voters have all just answered.
    if (value.siblings.length > 0)
      await coordinator.replicate(key, value, { level: undefined, isStrict: true, among: 'awake', signal: undefined })
  })
}

/**
 * Adds to `replicated` the writes of `voted` whose dots it has not seen. They get new dots under `store`, an unused ID.
 * If the vote lost, an absent member may have the winning write under the original dot, and merging two writes with one
 * dot would drop both. Pure.
 */
export function withVote(replicated: SiblingSet, voted: SiblingSet, store: StoreId): SiblingSet {
  const isUnseen = (dot: Dot): boolean => dot.count > (replicated.seen.get(dot.store) ?? 0)
  const unseen = voted.siblings.filter(({ dots }) => dots.every(isUnseen))

  let set = replicated
  for (const [index, { write }] of unseen.entries()) set = issue(set, write, { store, count: index + 1 })
  return set
}
