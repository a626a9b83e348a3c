// Connects the members and the ledger, the signed history of roles, to each other and to the peer's background work.

import type { Scope } from '../../base/scope.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Admission } from '../../core/ports.ts'
import type { Members, MembersDeps } from '../../network/members/members.ts'
import type { Ledger, LedgerLinks } from '../../network/rights/ledger.ts'
import type { LedgerSync } from '../../network/rights/sync.ts'
import { watchZones } from '../home/zone-warnings.ts'

/**
 * Makes the workers of replication and upkeep rest between steps while the peer is overloaded. That leaves the
 * processor to the workers that keep the cluster together.
 */
export function restUnderOverload(activities: NonNullable<MembersDeps['activities']>, members: Members): void {
  activities.cluster.restMs = () => members.restMs
  activities.store.restMs = () => members.restMs
}

/** With roles, a peer needs only a role in the ledger, since Noise has verified its identity and the network key. */
export function admissionByRole(bySecret: Admission, ledger: Ledger): Admission {
  return {
    proof: (to) => bySecret.proof(to),
    proves(peer, proof) {
      // Check the secret even if it is not needed, because the keyring records the result.
      const hasSecret = bySecret.proves(peer, proof)
      if (!hasSecret && !ledger.hasRoles) return false

      return ledger.roleOf(peer) !== undefined
    },
  }
}

/** When the members, the ledger or the connections change: syncs the ledger, notes activity, and checks the zones. */
export function followChanges(
  { network, activities, log }: Pick<MembersDeps, 'network' | 'activities' | 'log'>,
  { members, ledger, sync }: { members: Members; ledger: Ledger; sync: LedgerSync },
  scope: Scope,
): void {
  scope.defer(network.onPeer(({ peer }) => sync.reset(peer)))
  scope.defer(ledger.onChange(() => sync.wake()))
  scope.defer(
    members.onChange(() => {
      if (!ledger.isEmpty) sync.wake()
    }),
  )

  const noteActivity = (): void => activities?.members.note()
  scope.defer(members.onChange(noteActivity))
  scope.defer(watchZones(members, log))
  scope.defer(ledger.onChange(noteActivity))
  scope.defer(
    network.onPeer(({ peer }) => {
      if (members.member(peer)) noteActivity()
    }),
  )
}

export function linksOf(members: Members, sync: LedgerSync): LedgerLinks {
  const roster = (): { present: PeerId[]; former: PeerId[] } => {
    const all = members.members()
    const present = all.filter(({ state }) => state !== 'left').map(({ peer }) => peer)
    const left = all.filter(({ state }) => state === 'left').map(({ peer }) => peer)

    return { present, former: [...left, ...members.formerPeers()] }
  }

  return { roster, syncWith: (peer, options) => sync.syncWith(peer, options), push: () => sync.push() }
}
