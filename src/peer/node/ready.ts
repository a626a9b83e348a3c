// Decides whether a load balancer should send requests to this member. It uses only what the member knows already, so a
// probe sends no message and does not wake an idle peer.

import { ringOf } from '../../content/placement/ring.ts'
import { majorityOf } from '../../content/records/quorum.ts'
import { electorateOf } from '../../content/records/strict/voting.ts'
import type { Store } from '../../content/store/open.ts'
import { partitionCount } from '../../core/limits.ts'
import type { View } from '../../core/member.ts'
import type { PeerId } from '../../core/peer.ts'
import type { Membership } from '../../core/ports.ts'
import { neighboursAmong } from '../../network/members/mesh.ts'
import { hasLeft } from './departure.ts'
import type { Online } from './online.ts'

type Obstacle = 'starting' | 'cut-off' | 'leaving' | 'left' | 'no-member'

/** The answer to `GET /ready`. Anybody may ask, so it names no machine. */
export type Ready = { ready: true } | { ready: false; reason: Obstacle }

interface ReadyDeps {
  store: Pick<Store, 'table' | 'pins'>
  online: Pick<Online, 'components'> | undefined
  copies: number
}

/** Partitions that a probe examines. They give the share that has a quorum to within a few percent. */
const sampled = 256

export function readyState(deps: ReadyDeps): Ready {
  const reason = obstacleOf(deps)

  return reason ? { ready: false, reason } : { ready: true }
}

function obstacleOf({ store, online, copies }: ReadyDeps): Obstacle | undefined {
  if (hasLeft(store)) return 'left'
  if (!online) return 'starting'

  const { members, ledger, circles, records } = online.components
  if (members.standing !== 'member' || !circles.readable.includes(members.self)) return 'no-member'

  const state = members.member(members.self)?.state
  if (state === 'leaving' || state === 'left') return state
  if (ledger.roleOf(members.self) === undefined) return 'no-member'
  if (records.formation.isWaiting) return 'starting'

  const voting = electorateOf(circles.readable.membership.view())

  return reachesQuorums(voting, reachable(members), copies) ? undefined : 'cut-off'
}

/**
 * Liveness alone does not tell: after a start all members count as alive, and a suspect that is still connected may
 * only be slow. It decides only for members of a large cluster to which this one keeps no connection.
 */
function reachable(membership: Membership): Set<PeerId> {
  const { self } = membership
  const others = membership.members().filter(({ peer, state }) => peer !== self && state !== 'left')
  const neighbours = neighboursAmong(
    self,
    others.map(({ peer }) => peer),
  )

  const connected = others.filter(({ peer, liveness }) => liveness !== 'dead' && membership.proven(peer))
  if (connected.length === 0) return new Set([self])

  const distant = others.filter(({ peer, liveness }) => liveness === 'alive' && !neighbours.has(peer))

  return new Set([...connected, ...distant].map(({ peer }) => peer)).add(self)
}

/**
 * True if most partitions have a quorum. Requiring all would make every member unready once two owners of one
 * partition are down. With a majority of the voters some suffice, since no other member can serve more.
 */
function reachesQuorums(view: View, reached: ReadonlySet<PeerId>, copies: number): boolean {
  const hasMajority = (peers: readonly PeerId[]): boolean =>
    peers.filter((peer) => reached.has(peer)).length >= majorityOf(peers.length)

  const ring = ringOf(view)
  let served = 0
  for (let partition = 0; partition < partitionCount; partition += partitionCount / sampled) {
    if (hasMajority(ring.owners(partition, copies))) served++
  }

  const voters = view.members.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
  if (hasMajority(voters)) return served > 0

  return reached.size > 1 && served > sampled / 2
}
