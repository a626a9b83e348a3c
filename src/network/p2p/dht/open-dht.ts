// Adapts libp2p's kad-dht to the open IPFS network. kad-dht still encodes, sends and serves all messages, but lookup.ts
// decides whom its lookups ask. Only the servers that are asked are stored and dialed, and the DHT of the local network
// is closed to strangers, as the IPFS specification requires.

import type { Libp2p, PeerId as Libp2pPeerId, PeerInfo } from '@libp2p/interface'
import type { QueryEvent } from '@libp2p/kad-dht'
import { isPrivate } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { textOf } from '../../../base/bytes.ts'
import type { Clock } from '../../../base/clock.ts'
import { logged } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { sha256 } from '../../../core/block.ts'
import { limits } from '../../../core/limits.ts'
import type { Searching } from '../../../core/ports.ts'
import { ipOfAddress, relayOfAddress } from '../addresses.ts'
import { NetError } from '../errors.ts'
import type { Kad, KadQuery } from '../libp2p/internals.ts'
import { networkTimes } from '../limits.ts'
import type { Neighborhood } from '../neighborhood.ts'
import { plainPeerId } from '../peer-id.ts'
import type { Positioned } from './lookup.ts'
import { forget, limitRoutingTable } from './routing-table.ts'
import { type LookupDeps, LookupRun } from './run-lookup.ts'
import { SilentServers } from './silent-servers.ts'

export const lanDhtProtocol = '/ipfs/lan/kad/1.0.0'

interface OpenDhtDeps {
  node: Libp2p
  neighborhood: Neighborhood
  clock: Clock
  log: Log
}

interface Server extends Positioned, PeerInfo {}

/** One of a node's DHTs, with what its lookups need. */
interface OpenDht extends OpenDhtDeps {
  kad: Kad
  /** True for the DHT of the local network, and false for the public one. */
  isLan: boolean
  silent: SilentServers
}

type Ask = LookupDeps<Server, QueryEvent>['ask']
/** What a lookup passes along with the server to ask: a signal, the number of its path, and `emit` for the events. */
type AskOptions = Parameters<Ask>[1]

interface RunningLookup {
  key: Uint8Array
  query: KadQuery
  options: Searching
  /** The servers of the routing table, and those that answers have named so far. */
  serversByName: Map<string, Server>
}

/** Applies for the lifetime of the node. */
export function fitToOpenNetwork(deps: OpenDhtDeps, { kad, protocol }: { kad: Kad; protocol: string }): void {
  const { node, neighborhood, clock, log } = deps
  const isLan = protocol === lanDhtProtocol
  // The public DHT admits every connected peer. The local one admits only peers that are connected over the LAN.
  const admits = (peer: Libp2pPeerId): boolean => {
    const connections = node.getConnections(peer)
    if (!isLan) return connections.length > 0
    return connections.some(({ remoteAddr }) => neighborhood.isLan(remoteAddr))
  }

  limitRoutingTable({ node, clock, admits, keepsDisconnected: true }, kad)
  if (!isLan) postponeServing(deps, kad)

  const handle = kad.rpc.handleMessage.bind(kad.rpc)
  kad.rpc.handleMessage = async (peer, message, options) => {
    if (isLan && !admits(peer)) throw new NetError('OTHER_NETWORK', 'the remote peer is not on the local network')
    return await handle(peer, message, options)
  }

  const silent = new SilentServers(clock)
  node.addEventListener('peer:connect', ({ detail }) => silent.delete(nameOf(detail)))

  const dht: OpenDht = { node, neighborhood, clock, log, kad, isLan, silent }
  kad.queryManager.run = (key, query, options = {}) => lookUp(dht, { key, query }, options)
}

/**
 * A program that runs only for a moment would stay in others' routing tables as a dead server, so a new peer is a
 * client at first. The first server of a network cannot wait.
 */
function postponeServing({ node, clock, log }: OpenDhtDeps, kad: Kad): void {
  const setMode = kad.setMode.bind(kad)
  const dueMs = clock.monotonicMs() + networkTimes.dhtServeAfterMs
  let cancel: (() => void) | undefined
  node.addEventListener('stop', () => cancel?.())

  kad.setMode = async (mode, options) => {
    cancel?.()
    const waitMs = dueMs - clock.monotonicMs()
    const isTooEarlyToServe = mode !== 'client' && waitMs > 0
    const shouldPostpone = isTooEarlyToServe && kad.routingTable.size > 0
    if (!shouldPostpone) return await setMode(mode, options)

    cancel = clock.timer(waitMs, () => {
      const isPublic = node.getMultiaddrs().some((address) => !isPrivate(address) && !relayOfAddress(address))
      if (isPublic) setMode('server').catch(logged(log, 'serve the DHT'))
    })
  }
}

/** Replaces kad-dht's own lookup. `query` is kad-dht's function that sends the request to one server. */
function lookUp(
  dht: OpenDht,
  { key, query }: { key: Uint8Array; query: KadQuery },
  options: Searching,
): AsyncGenerator<QueryEvent> {
  const { node, silent, clock } = dht
  const tableServers = serversInTable(dht.kad)
  const serversByName = new Map(tableServers.map((server) => [server.name, server]))

  const isConnected = ({ id }: Server): boolean => node.getConnections(id).length > 0
  const ask: Ask = (server, request) => askServer(dht, { key, query, options, serversByName }, server, request)
  return new LookupRun({ ask, isConnected, silent, clock }, sha256(key), tableServers).events(options)
}

function serversInTable({ routingTable }: Kad): Server[] {
  const servers: Server[] = []
  for (const { peerId: id, kadId } of routingTable.kb.toIterable()) {
    servers.push({ id, multiaddrs: [], name: nameOf(id), position: kadId })
  }
  return servers
}

/** Asks one server, passes the trusted part of its events on, and returns the usable servers that it names. */
async function askServer(
  dht: OpenDht,
  { key, query, options, serversByName }: RunningLookup,
  server: Server,
  { signal, path: pathIndex, emit }: AskOptions,
): Promise<Server[]> {
  const { node, kad, clock } = dht
  const startedMs = clock.monotonicMs()
  const { id, multiaddrs, position: peerKadId } = server

  // kad-dht dials by PeerId, so the peer store must have the addresses.
  if (node.getConnections(id).length === 0) await node.peerStore.merge(id, { multiaddrs }, { signal })

  let closer: PeerInfo[] | undefined
  // kad-dht wants statistics of the path, which are not tracked here.
  const path = { index: pathIndex, queued: 0, running: 0, total: 0 }
  for await (const event of query({ key, peer: server, peerKadId, path, signal })) {
    const trustedEvent = trustedPartOf(dht, event, options)
    if (trustedEvent.name === 'PEER_RESPONSE') closer = trustedEvent.closer
    emit(trustedEvent)
  }
  if (!closer) {
    // A request that the end of the lookup has cut short says nothing about the server.
    const wasCutShort = signal.aborted && clock.monotonicMs() - startedMs < networkTimes.dialAddressMs
    if (!wasCutShort && node.getConnections(id).length === 0) void forget(kad.routingTable, id)
    throw new NetError('STREAM_BROKEN', 'the server gave no answer')
  }

  kad.routingTable.queueRoutingTableUpdate(id)

  const usableServers: Server[] = []
  for (const info of closer) {
    const usable = mergeServer(dht, info, serversByName)
    if (usable) usableServers.push(usable)
  }
  return usableServers
}

/** Removes from an event the addresses that its sender cannot vouch for, and the providers that the caller skips. */
function trustedPartOf({ node, neighborhood }: OpenDht, event: QueryEvent, { skips }: Searching): QueryEvent {
  if (event.name !== 'PEER_RESPONSE' && event.name !== 'FINAL_PEER') return event

  const sources = node.getConnections(event.from).map(({ remoteAddr }) => remoteAddr)
  const withTrustedAddresses = ({ id, multiaddrs }: PeerInfo): PeerInfo => ({
    id,
    multiaddrs: multiaddrs.filter((address) => neighborhood.believes(address, sources)),
  })

  if (event.name === 'FINAL_PEER') return { ...event, peer: withTrustedAddresses(event.peer) }

  const providers = event.providers.filter(({ id }) => !skips?.(plainPeerId(id))).slice(0, limits.providersMax)
  // A server may add the very peer that is looked for to its nearest ones.
  const closer = event.closer.slice(0, limits.dhtReplicas + 1)
  return { ...event, closer: closer.map(withTrustedAddresses), providers: providers.map(withTrustedAddresses) }
}

/**
 * Adds a named server and its usable addresses to `serversByName`, so that addresses from several answers add up.
 * Returns undefined if the server cannot be dialed in this DHT.
 */
function mergeServer(
  dht: OpenDht,
  { id, multiaddrs }: PeerInfo,
  serversByName: Map<string, Server>,
): Server | undefined {
  const name = nameOf(id)
  const server = serversByName.get(name) ?? { id, multiaddrs: [], name, position: sha256(id.toMultihash().bytes) }
  serversByName.set(name, server)

  const isNew = (address: Multiaddr): boolean => !server.multiaddrs.some((known) => known.equals(address))
  const newAddresses = multiaddrs.filter((address) => isNew(address) && isServerAddress(dht, address))
  const addresses = [...server.multiaddrs, ...newAddresses]
  server.multiaddrs = addresses.slice(0, limits.addressesPerPeerMax)

  return addresses.length > 0 && !id.equals(dht.node.peerId) ? server : undefined
}

function isServerAddress({ isLan, neighborhood }: OpenDht, address: Multiaddr): boolean {
  if (!address.getComponents().some(({ name }) => name === 'tcp' || name === 'dnsaddr')) return false
  if (relayOfAddress(address)) return false
  // A host name does not show which network it is in, so both DHTs accept it.
  if (!ipOfAddress(address)) return true
  return isLan ? neighborhood.isLan(address) : !isPrivate(address)
}

/** A map key for a peer, which is cheaper to make than the text form of its ID. */
function nameOf(id: Libp2pPeerId): string {
  return textOf(id.toMultihash().bytes)
}
