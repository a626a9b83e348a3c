// Decides whether a load balancer should send requests to this member. It uses only what the member knows already, so a
// probe sends no message and does not wake an idle peer. Records are divided into partitions. Each partition is stored
// by a few members, its owners, and has a quorum if more than half of them can be reached.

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

/** How many partitions a probe examines. That estimates the share with a quorum to within a few percent. */
const sampledPartitions = 256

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

  const voterView = electorateOf(circles.readable.membership.view())

  return reachesQuorums(voterView, reachableMembers(members), copies) ? undefined : 'cut-off'
}

/**
 * The members that count as reachable: mainly those with a verified connection. Liveness alone would mislead, since all
 * members count as alive after a start, and a suspect that is still connected may only be slow. In a large cluster this
 * member connects only to its neighbours, so liveness decides for the others.
 */
function reachableMembers(membership: Membership): Set<PeerId> {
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
 * partition are down. If this member reaches a majority of the voters, one partition suffices, because no other member
 * could serve more.
 */
function reachesQuorums(view: View, reached: ReadonlySet<PeerId>, copies: number): boolean {
  const hasMajority = (peers: readonly PeerId[]): boolean =>
    peers.filter((peer) => reached.has(peer)).length >= majorityOf(peers.length)

  const ring = ringOf(view)
  let partitionsWithQuorum = 0
  for (let partition = 0; partition < partitionCount; partition += partitionCount / sampledPartitions) {
    if (hasMajority(ring.owners(partition, copies))) partitionsWithQuorum++
  }

  const voters = view.members.filter(({ capacity }) => capacity > 0).map(({ peer }) => peer)
  if (hasMajority(voters)) return partitionsWithQuorum > 0

  return reached.size > 1 && partitionsWithQuorum > sampledPartitions / 2
}
