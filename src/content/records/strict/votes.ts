// What writes to buckets, the `wait` operation and status reports need to know about the *voters*, the members that
// decide strict (linearizable) operations by majority. The *layout* lists them. `Votes` in ../types.ts has the details.

import { partitionOf } from '../../../core/keyspace.ts'
import type { Membership } from '../../../core/ports.ts'
import type { Replica } from '../replica.ts'
import { foundOf } from '../results.ts'
import type { Votes } from '../types.ts'
import { emptySet } from '../version.ts'
import { strictStoreOf } from './change.ts'
import { isMet, majority, ownersOf } from './layout.ts'
import type { LayoutStore } from './layout-store.ts'
import type { LayoutWorker } from './layout-worker.ts'
import type { StrictOperations } from './operations.ts'
import type { Registers } from './registers.ts'
import { withVote } from './salvage.ts'
import { stateWithout } from './voter-status.ts'
import { absenceAdvice, electorateOf, hasNonVoters, type MachineLabels } from './voting.ts'

interface VotesDeps {
  membership: Membership
  layouts: LayoutStore
  layoutWorker: LayoutWorker
  registers: Registers
  replica: Replica
  labels: MachineLabels
  strict: StrictOperations
}

export function votesOf(deps: VotesDeps): Votes {
  const { membership, layouts, layoutWorker, registers, replica, labels } = deps

  return {
    status: () => layoutWorker.voting(),

    /** The voters, if some members have no vote. Undefined if all members vote. */
    restrictedTo() {
      const view = membership.view()
      if (!hasNonVoters(view)) return undefined

      const voters = layouts.current?.voters ?? electorateOf(view).members
      return voters.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
    },

    stateWithout: (peer) => stateWithout(deps, peer),

    hasMajority(key) {
      const layout = layouts.current
      if (!layout) return true

      const quorum = majority(ownersOf(layout.voters, partitionOf(key)))
      return isMet(quorum, (peer) => peer === membership.self || membership.member(peer)?.liveness === 'alive')
    },

    /** The local record, read without asking the other voters. */
    readAlone(key) {
      const stored = replica.read(key)?.set ?? emptySet
      return { ...foundOf(key, stored), hasAllAcknowledged: registers.hasAllAcknowledged(key) }
    },

    /** The local record, with the write for which this member last voted, although that write may have lost. */
    readVoted(key) {
      const stored = replica.read(key)?.set ?? emptySet
      const voted = registers.voteOn(key)
      // `withVote` needs a store ID that no real write has.
      const unusedStoreId = strictStoreOf('')
      return foundOf(key, withVote(stored, voted, unusedStoreId))
    },

    eraseOutvoted: (key, { signal }) => deps.strict.eraseOutvoted(key, signal),
    followPresence: ({ signal }) => layoutWorker.followPresence(signal),
    advise: (absent) => absenceAdvice(deps, absent),

    useNames(names) {
      labels.names = names
    },
  }
}
