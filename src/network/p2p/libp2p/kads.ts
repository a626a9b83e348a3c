// The settings of the *kads*, the instances of libp2p's Kademlia DHT. A private network has one. The open network has
// two: one for the local network, and the public DHT.

import type { Libp2p } from '@libp2p/interface'
import { type KadDHTInit, passthroughMapper } from '@libp2p/kad-dht'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { type DhtNetwork, privateDhtProtocol } from '../dht/dht.ts'
import { skipUnreadablePeers } from '../dht/named-peers.ts'
import { fitToOpenNetwork, lanDhtProtocol } from '../dht/open-dht.ts'
import { skipRepeatedPeers } from '../dht/repeated-peers.ts'
import { limitRoutingTable } from '../dht/routing-table.ts'
import { ipnsValidator } from '../dht/values.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import type { Neighborhood } from '../neighborhood.ts'

export type KadInit = KadDHTInit & { protocol: string; datastorePrefix: string }

export function withIpns(init: KadInit, deps: Parameters<typeof ipnsValidator>[0]): KadInit {
  return { ...init, validators: { ipns: ipnsValidator(deps, init.datastorePrefix) } }
}

// A query with an empty routing table ends at once; by default it would hang until a server appears. kad-dht's first
// self-query is postponed because the SelfLookup worker does it.
const anyKad = { allowQueryWithZeroPeers: true, initialQuerySelfInterval: networkTimes.neighboursRefreshMs }

// Acts as a DHT server from the start, and accepts peers with private as well as public addresses.
const localKad = { ...anyKad, clientMode: false, peerInfoMapper: passthroughMapper }

// By default a lookup follows ten disjoint paths with ten queries at once on each, as a defence against lying peers,
// and so queries every peer that it knows near the key. Members are trusted, so one path is enough, and its first few
// queries, to the nearest servers, usually find a provider.
export const privateKads: KadInit[] = [
  {
    ...localKad,
    protocol: privateDhtProtocol,
    datastorePrefix: '/dht',
    disjointPaths: 1,
    alpha: networkLimits.dhtQuestionsMax,
  },
]

export const openKads: KadInit[] = [
  {
    ...localKad,
    protocol: lanDhtProtocol,
    datastorePrefix: '/lan-dht',
    logPrefix: 'libp2p:lan-dht',
    metricsPrefix: 'libp2p_lan_dht',
  },
  // The public DHT switches to server mode once this peer has a public address.
  { ...anyKad, protocol: '/ipfs/kad/1.0.0', datastorePrefix: '/dht' },
]

/** Applies the changes for which kad-dht has no setting. */
export function adjustDht(
  deps: { node: Libp2p; neighborhood: Neighborhood; clock: Clock; log: Log },
  dht: DhtNetwork,
): void {
  if (dht.protocol === privateDhtProtocol) {
    skipRepeatedPeers(dht.kad.network, deps.clock)
    limitRoutingTable(deps, dht.kad)
  } else {
    skipUnreadablePeers(dht.kad)
    fitToOpenNetwork(deps, dht)
  }
}
