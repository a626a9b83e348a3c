// Where and when a member of a cluster stores its provider records: the DHT entries that say which root CIDs it has.
// It knows the DHT's servers from the member list, so it needs no lookup. Members find content through the cluster's
// own replicated records of pins first, so a few copies of a provider record are enough, and new roots can wait for a
// batch. A member with very many roots sends them only to the hubs, which relay for the cluster and lack its records of
// pins.

import type { PeerInfo } from '../../core/peer.ts'
import type { Membership, Network } from '../../core/ports.ts'
import type { Region } from './explore.ts'
import { hubProtocol } from './hub-port.ts'
import { positionOfPeer } from './keyspace.ts'
import { routingLimits, routingTimes } from './limits.ts'
import type { Server } from './sweep.ts'

export interface ClusterDeps {
  membership: Pick<Membership, 'self' | 'members'>
  network: Pick<Network, 'connected'>
}

/**
 * The whole keyspace as one region, served by the other live members and indexed by the connected hubs. Undefined
 * without such members. `roots` is the number of roots that this peer announces.
 */
export function clusterRegion({ membership, network }: ClusterDeps, roots = 0): Region | undefined {
  const members = membership
    .members()
    .filter(({ peer, state, liveness }) => peer !== membership.self && state === 'joined' && liveness === 'alive')
  if (members.length === 0) return undefined

  const hubs = network.connected().filter(({ protocols }) => protocols.includes(hubProtocol))
  const servers = new Map([...members, ...hubs].map((info) => [info.peer, serverOf(info)]))
  const indexes = hubs.map(({ peer }) => servers.get(peer)!)
  const replicas = roots > routingLimits.clusterRootsMax ? 0 : routingLimits.clusterReplicas
  return { prefix: '', slot: '', servers, spread: { replicas, indexes } }
}

function serverOf({ peer, addresses }: PeerInfo): Server {
  return { peer, addresses, position: positionOfPeer(peer) }
}

export interface Batch {
  dueMs: number
  /** The least time between this batch and the next. */
  pauseMs: number
}

/**
 * The batch for a root that is added now. After a quiet time it is due at once. While roots keep coming, the pause
 * between batches doubles. Pure.
 */
export function batchFor(last: Batch | undefined, nowMs: number): Batch {
  const { firstMs, mostMs } = routingTimes.batchPause
  // The absolute value also covers a clock that was set back.
  if (!last || Math.abs(nowMs - last.dueMs) > mostMs) return { dueMs: nowMs, pauseMs: firstMs }
  if (nowMs <= last.dueMs) return last

  return { dueMs: Math.max(nowMs, last.dueMs + last.pauseMs), pauseMs: Math.min(2 * last.pauseMs, mostMs) }
}
