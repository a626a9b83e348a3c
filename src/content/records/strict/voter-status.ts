// Tells which voters are offline, and whether enough of them remain for strict operations. It uses local knowledge only
// and sends nothing. layout-worker.ts explains the terms.
import { partitionCount } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Voting } from '../types.ts'
import { blocking, deciders, isMet, ownersOf, toleranceOf } from './layout.ts'
import { isMember } from './layout-store.ts'
import type { ReconfigureDeps, Reconfigurer } from './reconfigure.ts'
import type { Registers } from './registers.ts'
import { seemsUp } from './vote.ts'
import { absenceAdvice, electorateOf, recoveryAdvice } from './voting.ts'

export type VoterDeps = ReconfigureDeps & { reconfigurer: Reconfigurer; registers: Registers }

/** `isLayoutCurrent` tells whether the layout matches the member list. */
export function votingOf(deps: VoterDeps, isLayoutCurrent: () => boolean): Voting {
  const { layouts, membership, reconfigurer } = deps
  const layout = layouts.current
  const planned = electorateOf(membership.view()).members.filter(({ capacity }) => capacity > 0)
  const quorums = layout ? toleranceOf(layout) : [{ voters: planned.map(({ peer }) => peer), absentMax: 0 }]
  const voters = [...new Set(quorums.flatMap((quorum) => quorum.voters))]
  const absent = voters.filter((peer) => !seemsUp(membership, peer))

  // The majority is lost for good if too few of the voters are still members to choose the next layout.
  const hasTooFewLeft = layout !== undefined && !isMet(deciders(layout.voters), (peer) => isMember(membership, peer))
  const isLost = hasTooFewLeft || (reconfigurer.obstacle === 'lost' && !isLayoutCurrent())
  const common = { voters, absent, isInUse: isInUse(deps) }
  if (isLost) return { ...common, state: 'lost', advice: recoveryAdvice(membership.view()) }

  const absentCountIn = (peers: readonly PeerId[]): number => peers.filter((peer) => absent.includes(peer)).length
  const isEnough = quorums.every((quorum) => absentCountIn(quorum.voters) <= quorum.absentMax)
  if (isEnough) return { ...common, state: 'available' }
  return { ...common, state: 'waiting', advice: String(absenceAdvice(deps, absent)) }
}

/** A voter is replaced only if the others can choose the next layout, and can hand over each of its partitions. */
export function stateWithout(
  { layouts, membership }: Pick<VoterDeps, 'layouts' | 'membership'>,
  forgotten: PeerId,
): Voting['state'] {
  const voters = layouts.current?.voters
  if (!voters) return 'available'

  const handovers = Array.from({ length: partitionCount }, (_, partition) => blocking(ownersOf(voters, partition)))
  const affected = [deciders(voters), ...handovers].filter(({ owners }) => owners.includes(forgotten))
  const areMetBy = (counts: typeof isMember): boolean =>
    affected.every((quorum) => isMet(quorum, (peer) => peer !== forgotten && counts(membership, peer)))

  if (!areMetBy(isMember)) return 'lost'
  return areMetBy(seemsUp) ? 'available' : 'waiting'
}

/** The offline members among the planned, present and previous voters. */
export function absentInTransition({ layouts, membership }: VoterDeps): PeerId[] {
  const { voters = [], previous } = layouts.current ?? {}

  const involved = [...electorateOf(membership.view()).members, ...voters, ...(previous ?? [])]
  const involvedPeers = new Set(involved.map(({ peer }) => peer))
  return [...involvedPeers].filter((peer) => isMember(membership, peer) && !seemsUp(membership, peer))
}

/**
 * Whether strict operations are in use. Always true in a cluster with sleepers, because a sleeper keeps no registers
 * and so cannot tell.
 */
function isInUse({ layouts, membership, registers }: VoterDeps): boolean {
  const hasSleepers = membership.view().members.some(({ sleeps }) => sleeps)
  return !registers.isEmpty || Boolean(layouts.current?.policies.length) || hasSleepers
}
