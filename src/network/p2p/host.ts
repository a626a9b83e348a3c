// The host is this peer's network stack: a libp2p node behind the ports of core, so that no libp2p type is exposed.
// Every handshake checks identity and network. On closing, connections that do not end within a few seconds are
// aborted. This file has the types; open-host.ts starts a host.
//
// A private network admits only peers with the cluster's secrets, which the "keyring" holds. The "door" is the listener
// for machines without them. A "hub" is a reachable peer through which others connect, and the "rendezvous" is an
// optional network through which they connect without an open port. Two kinds of machine come to the door: "visitors"
// that join the cluster, and "guests" that use a shared link. Other peers forward them if they cannot dial it.

import type { Multiaddr } from '@multiformats/multiaddr'
import type { Abortable } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { Log } from '../../base/log.ts'
import type { Random } from '../../base/random.ts'
import type { WorkerLoop } from '../../base/worker.ts'
import type { ActivityDeps } from '../../core/activities.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import type { Admission, Network, Signer, Table } from '../../core/ports.ts'
import type { Envelopes } from '../../core/rights.ts'
import type { AutoDialer } from './connections/auto-dial.ts'
import type { Libp2pDht } from './dht/dht.ts'
import type { Door } from './door/door.ts'
import type { GossipBroadcast } from './gossip/broadcast.ts'
import type { Node } from './libp2p/node.ts'
import type { Neighborhood } from './neighborhood.ts'
import type { Libp2pNetwork } from './network.ts'
import type { ReachOptions } from './reach/keep-reachable.ts'
import type { Reach } from './reach/verdict.ts'
import type { RelayRateLimit } from './relay/rate-limit.ts'
import type { RelayStatus } from './relay/server.ts'
import type { RendezvousStatus } from './rendezvous/transport.ts'
import type { Keyring } from './secrets/keyring.ts'
import type { Secrets } from './secrets/secrets.ts'
import type { ReadCertificate } from './websocket/listener.ts'

export interface HostDeps extends ActivityDeps {
  clock: Clock
  random: Random
  log: Log
  /** Where libp2p keeps what it knows about other peers, and the records that it keeps for the DHT. */
  datastore: Table
  /** Registers protocols before the first connection. */
  beforeStart?: (network: Network) => Promise<unknown>
}

export interface HostOptions {
  /** A private key from `newIdentity`. */
  identity: Uint8Array
  /** Multiaddrs; port 0 takes a free one. */
  listen: string[]
  /** Multiaddrs of peers to stay connected to. */
  bootstrap: string[]
  /** A private network is that of the cluster with these secrets; the open one is that of IPFS. */
  network: { kind: 'private'; secrets: Secrets } | { kind: 'open' }
  /** Whether to look for peers on the local network by multicast DNS. */
  mdns: boolean
  /** Whether to ask the router to map a port to this peer. Off by default. */
  upnp?: boolean
  /** Multiaddrs to announce instead of the detected ones. */
  announce?: readonly string[]
  /** The `rendezvous` setting. Off by default, and always off in the open network. */
  rendezvous?: string
  /** How this peer relays for others. By default it does so once it is reachable, without a rate limit. */
  relay?: ReachOptions
  /** Defaults to `networkLimits.connectionsMax`. */
  connectionsMax?: number
  /** Reads the TLS certificate for listening on `/tls/ws`. */
  certificate?: ReadCertificate
  /** IP addresses or networks of trusted reverse proxies. */
  proxies?: readonly string[]
  /** The potluck version that identify reports to other peers. */
  version?: string
}

export interface HostStatus {
  listening: string[]
  connections: number
  dhtServers: number
  relaying: RelayStatus
  /** Bootstrap addresses that do not answer. */
  unreached: string[]
  /** The addresses in `unreached` whose peers refuse us because they have a different secret. */
  refusing: string[]
  /** For each peer that has reported its time, how far its clock is ahead of ours. */
  clocksAheadMs: number[]
  rendezvous: RendezvousStatus
}

export interface KnownPeer extends PeerInfo {
  /** The protocols that identify reported. Empty for a peer that has never been connected. */
  protocols: string[]
}

export interface Host extends AsyncDisposable {
  readonly network: Network
  readonly dht: Libp2pDht
  readonly broadcast: GossipBroadcast
  readonly signer: Signer
  readonly envelopes: Envelopes
  /** Services for machines that have no cluster key. */
  readonly door: Pick<Door, 'handle' | 'receive'>
  /** Limits everything that this peer passes on for others. */
  readonly relayRate: Pick<RelayRateLimit, 'take'>
  readonly admission: Admission
  /** Only in the open network. */
  readonly neighborhood?: Neighborhood | undefined
  /** All valid access tokens for a hub's index, the current one first. Undefined in the open network. */
  hubTokens(): string[] | undefined
  /** A peer's addresses from the peer store, or else from the DHT. Undefined if neither knows the peer. */
  findPeer(peer: PeerId, options?: Abortable): Promise<KnownPeer | undefined>
  /** Undefined in the open network. */
  secrets(): Secrets | undefined
  /** Replaces the secrets of a private network. With `only`, connections to all other peers are closed. */
  changeSecrets(secrets: Secrets, options?: { only?: readonly PeerId[] | undefined }): void
  /** Applies new settings. Throws ADDRESS_INVALID or RENDEZVOUS_UNAVAILABLE without changing anything. */
  change(options: { announce: readonly string[]; relayRate: number; rendezvous?: string }): Promise<void>
  /** Replaces the bootstrap addresses and hubs that are dialed for ever. */
  stayConnected(targets: readonly (string | PeerInfo)[]): void
  status(): HostStatus
  /** How others reach this peer. */
  reach(): Reach
  /** Calls `listen` with the location each time another machine is found running with this peer's identity. */
  onOwnCopy(listen: (place: string) => void): () => void
  /** Reports addresses at which our identity was seen. Those that are not ours are checked for a copy of this peer. */
  suspectCopyAt(addresses: string[]): void
  /** The worker loops that keep this peer reachable. */
  readonly loops: readonly WorkerLoop[]
}

/** The libp2p node with its parts, and the components that are built around it before it starts. */
export interface Stack extends Node {
  /** Undefined in the open network. */
  keyring: Keyring | undefined
  network: Libp2pNetwork
  autoDialer: AutoDialer
  dht: Libp2pDht
  /** The addresses on which the node listens. */
  listening(): Multiaddr[]
}
