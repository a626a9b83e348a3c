// Implements the `Dht` interface with libp2p's Kademlia. A private network has one DHT. The open network has two, the
// public one and that of the local network: both are queried, and a key is announced to a server in the DHT in which
// that server was found.
//
// libp2p's provide() does one lookup and opens one stream for each key and server. This sends many keys to one server
// over one stream.

import type { Libp2p, PeerInfo as Libp2pPeerInfo } from '@libp2p/interface'
import type { QueryEvent } from '@libp2p/kad-dht'
import { multiaddr } from '@multiformats/multiaddr'
import merge from 'it-merge'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { type Abortable, linkedController, withDeadline } from '../../../base/abort.ts'
import { sameBytes } from '../../../base/bytes.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import { logged } from '../../../base/failures.ts'
import { ByteReader } from '../../../base/frames.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { sha256 } from '../../../core/block.ts'
import { dhtKeys, isSha256Key } from '../../../core/dht-key.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId, PeerInfo } from '../../../core/peer.ts'
import type { Connected, Dht, Network, Searching, ServerWatch } from '../../../core/ports.ts'
import { times } from '../../../core/times.ts'
import { compareDistance } from '../../../core/xor-distance.ts'
import { bareAddress, withoutLoopback } from '../addresses.ts'
import type { AutoDialer } from '../connections/auto-dial.ts'
import { NetError } from '../errors.ts'
import type { Kad } from '../libp2p/internals.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import type { Neighborhood } from '../neighborhood.ts'
import { libp2pPeerId, plainPeerId } from '../peer-id.ts'
import type { LookupPath } from './lookup-path.ts'
import { addProviderMessage, findNodeMessage, isProviderEcho, pingMessage, providerEntry } from './messages.ts'
import { addressesForRecord } from './record-addresses.ts'
import { forget } from './routing-table.ts'
import {
  type DhtValuesDeps,
  requestValue,
  sendUnlessOutdated,
  sendValue,
  storedValue,
  storeValue,
  supersedes,
  updateServers,
  type ValueNetwork,
} from './values.ts'

/** `path` collects statistics of the lookup. */
export interface Lookup extends Searching {
  path?: LookupPath
}

/** One Kademlia network that this peer takes part in, as a server or a client. */
export interface DhtNetwork extends ValueNetwork {
  kad: Kad
}

type PositionedPeer = PeerInfo & { position: Uint8Array }

export const privateDhtProtocol = '/potluck/kad/1.0.0'

const rawCodec = 0x55
const closestMax = 20
const joinPollMs = 20

export class Libp2pDht implements Dht {
  readonly #node: Libp2p
  readonly #network: Network
  readonly #networks: DhtNetwork[]
  readonly #neighborhood: Neighborhood
  readonly #clock: Clock
  readonly #log: Log
  readonly #values: DhtValuesDeps
  /** The DHTs in which each server was found. Announcements to that server use these. */
  readonly #foundIn = new Lru<PeerId, Set<DhtNetwork>>(networkLimits.dhtServersRemembered)

  readonly #autoDialer: AutoDialer
  /** Once this is true, no lookup waits for a first server any more. */
  #hasJoined = false
  /** The servers that the last `getValues` found. A value is read before it is replaced, so `putValue` reuses them. */
  #lastRead: { key: Uint8Array; servers: PeerInfo[]; untilMs: number } | undefined
  /** Monotonic time after which no lookup waits for the first server. */
  #joinUntilMs: number | undefined
  #isRefused = (_key: Uint8Array): boolean => false

  readonly watch: ServerWatch = {
    onChange: (listen) => {
      for (const { kad } of this.#networks) kad.routingTable.addEventListener('peer:add', listen)
      this.#network.onPeer(({ peer }) => {
        if (this.#foundIn.peek(peer)) listen()
      })
    },
    isConnected: (server) => this.#node.getConnections(libp2pPeerId(server)).length > 0,
  }

  constructor(
    deps: DhtValuesDeps & {
      node: Libp2p
      network: Network
      networks: DhtNetwork[]
      neighborhood: Neighborhood
      autoDialer: AutoDialer
    },
  ) {
    this.#autoDialer = deps.autoDialer
    this.#node = deps.node
    this.#network = deps.network
    this.#networks = deps.networks
    this.#neighborhood = deps.neighborhood
    this.#clock = deps.clock
    this.#log = deps.log
    this.#values = deps
  }

  size(): number {
    return this.#networks.reduce((sum, { kad }) => sum + kad.routingTable.size, 0)
  }

  /** Polls until lookups may start. Returns undefined instead of a promise if they need not wait. */
  joining({ signal }: Abortable): Promise<void> | undefined {
    if (!this.#checkJoining()) return undefined
    return sleep(this.#clock, joinPollMs, signal).then(() => this.joining({ signal }))
  }

  /** Whether the DHT names this peer as a provider of the key. */
  async listsSelf(multihash: Uint8Array, options: Abortable): Promise<boolean> {
    const { controller, detach } = linkedController(options.signal)
    const key = CID.createV1(rawCodec, Digest.decode(multihash))
    const lookup = { signal: controller.signal }

    try {
      const searches = this.#networks.map((network) => this.#providersIn(network, key, lookup))
      for await (const { peer } of merge(...searches)) {
        if (peer === this.#network.self) return true
      }

      options.signal?.throwIfAborted()
      return false
    } finally {
      detach()
      controller.abort(new Error('the search has ended'))
    }
  }

  async closest(key: Uint8Array, options: Lookup = {}): Promise<PeerInfo[]> {
    await this.joining(options)

    const found = new Map<PeerId, PositionedPeer>()
    const lookups = this.#networks.map((network) => this.#collectClosest(network, key, found, options))
    const results = await Promise.allSettled(lookups)
    options.signal?.throwIfAborted()

    if (found.size === 0) {
      const failed = results.find((result) => result.status === 'rejected')
      throw new NetError(
        'NO_DHT_SERVERS',
        'no other peer of the DHT is reachable yet: connect to one, or wait until one connects',
        { retryable: true, cause: failed?.reason },
      )
    }

    const target = sha256(key)
    const sorted = [...found.values()].sort((a, b) => compareDistance(target, a.position, b.position))
    return sorted.slice(0, closestMax).map(({ peer, addresses }) => ({ peer, addresses }))
  }

  /**
   * Announces this peer to a server as a provider of the keys. Resolves when the server has processed them. Each batch
   * ends with a request whose response acknowledges the batch and keeps us from sending faster than the server
   * writes. Takes keys from `dhtKeys`. Rejects like `Network.open`, or with STREAM_BROKEN.
   */
  async addProviders(server: PeerInfo, multihashes: Uint8Array[], options: Abortable = {}): Promise<void> {
    if (multihashes.length === 0) return

    if (this.#node.getMultiaddrs().length === 0)
      throw new NetError('NO_DHT_SERVERS', "this peer has no address to announce: add one to the setting 'listen'")

    const sha256Keys = multihashes.filter(isSha256Key)
    const otherKeys = multihashes.filter((key) => !isSha256Key(key))

    const attempts = this.#networksOf(server).map(async ({ protocol }) => {
      if (sha256Keys.length > 0) await this.#announce(server, protocol, sha256Keys, options)
      if (otherKeys.length === 0) return

      // Some servers reset the stream on a key that is not SHA-256. That is not a failure, because `dhtKeys` also
      // gives such content a SHA-256 key.
      await this.#announce(server, protocol, otherKeys, options).catch((error: unknown) => {
        if (codeOf(error) !== 'STREAM_BROKEN') throw error
      })
    })

    const results = await Promise.allSettled(attempts)
    options.signal?.throwIfAborted()

    // In the open network a server may be in both DHTs. Success in one is enough.
    const failures = results.filter((result) => result.status === 'rejected')
    if (failures.length === results.length) throw failures[0]?.reason
  }

  async *findProviders(cid: CID, options: Lookup = {}): AsyncIterable<PeerInfo> {
    const keys = dhtKeys(cid.multihash).map((key) => CID.createV1(rawCodec, Digest.decode(key)))
    const { controller, detach } = linkedController(options.signal)
    const seen = new Set<PeerId>([this.#network.self])

    try {
      const searches = this.#networks.flatMap((network) =>
        keys.map((key) => this.#providersIn(network, key, { ...options, signal: controller.signal })),
      )

      for await (const info of merge(...searches)) {
        if (seen.has(info.peer)) continue

        seen.add(info.peer)
        yield info
        if (seen.size > limits.providersMax) return
      }

      options.signal?.throwIfAborted()
    } finally {
      detach()
      controller.abort(new Error('the search has ended'))
    }
  }

  findAddresses(peer: PeerId, options: Abortable = {}): AsyncIterable<PeerInfo> {
    const id = libp2pPeerId(peer)

    async function* namedIn({ kad }: DhtNetwork): AsyncGenerator<PeerInfo> {
      for await (const event of kad.getClosestPeers(id.toMultihash().bytes, signalOf(options))) {
        if (event.name !== 'PEER_RESPONSE') continue
        yield* event.closer.filter((named) => named.id.equals(id)).map(infoOf)
      }
    }

    return merge(...this.#networks.map(namedIn))
  }

  refuseValues(isRefused: (key: Uint8Array) => boolean): void {
    this.#isRefused = isRefused
    this.#values.datastore.refuseValues(isRefused)
  }

  async putValue(key: Uint8Array, value: Uint8Array, options: Parameters<Dht['putValue']>[2] = {}): Promise<number> {
    if (this.#isRefused(key)) return 0

    const entry = { key, value }
    const { sparesNewer } = options

    for (const { prefix } of this.#networks) {
      const stored = sparesNewer ? await storedValue(this.#values.datastore, prefix, key) : undefined
      if (!(await supersedes(this.#values, stored, entry))) await storeValue(this.#values, prefix, entry)
    }

    const lastRead = this.#lastRead
    this.#lastRead = undefined
    const canReuseServers = lastRead && sameBytes(lastRead.key, key) && this.#clock.monotonicMs() < lastRead.untilMs
    const servers = canReuseServers ? lastRead.servers : await this.#serversNear(key, options)

    const send = sparesNewer ? sendUnlessOutdated : sendValue
    const sending = servers.map((server) => send(this.#values, server, this.#networksOf(server), entry, options))
    const accepted = await Promise.all(sending)
    return accepted.filter(Boolean).length
  }

  async getValues(key: Uint8Array, options: Abortable = {}): Promise<Uint8Array[]> {
    const { datastore } = this.#values
    const storedValues = await Promise.all(this.#networks.map(({ prefix }) => storedValue(datastore, prefix, key)))

    const servers = await this.#serversNear(key, options)
    if (servers.length > 0)
      this.#lastRead = { key, servers, untilMs: this.#clock.monotonicMs() + networkTimes.dhtValueMs }

    const requests = servers.map((server) => requestValue(this.#values, server, this.#networksOf(server), key, options))
    const answers = (await Promise.all(requests)).flat()
    const values = [...storedValues, ...answers.map(({ value }) => value)].filter((value) => value !== undefined)

    if (this.#isRefused(key)) return values

    // The caller need not wait for this, and may change the list that it gets.
    void updateServers(this.#values, key, { values, answers }).catch(logged(this.#log, 'update servers of the DHT'))
    return [...values]
  }

  /** Returns whether lookups should still wait for a first server. Sets `#hasJoined` if they never need to again. */
  #checkJoining(): boolean {
    if (this.#hasJoined) return false

    // Wait for a bootstrap peer, if any: a local peer that answers sooner may know nothing of the wider network.
    const bootstrap = new Set(this.#autoDialer.bootstrapPeers())
    const isAwaited = (peer: PeerId): boolean => bootstrap.size === 0 || bootstrap.has(peer)

    const knownServers = this.#networks.flatMap(({ kad }) => [...kad.routingTable.kb.toIterable()])
    this.#hasJoined = knownServers.some(({ peerId }) => isAwaited(plainPeerId(peerId)))
    if (this.#hasJoined) return false

    if (this.#autoDialer.isFirstDialPending) return true

    // A connected server enters the routing table only after identify and a ping. Give it a limited time for that.
    const isServerArriving = this.#network.connected().some((other) => isAwaited(other.peer) && this.#mayServe(other))
    if (isServerArriving) {
      this.#joinUntilMs ??= this.#clock.monotonicMs() + networkTimes.dialAddressMs
      return this.#clock.monotonicMs() < this.#joinUntilMs
    }

    // No awaited server is on its way. Settle for any other server. If there is none, the next lookup checks again.
    this.#hasJoined = knownServers.length > 0
    return false
  }

  /** Whether a connected peer serves one of the DHTs, or has not been identified yet. */
  #mayServe({ protocols }: Connected): boolean {
    return protocols.length === 0 || this.#networks.some(({ protocol }) => protocols.includes(protocol))
  }

  /** Adds the servers of one DHT that are nearest to the key to `found`, which keeps them if the lookup then fails. */
  async #collectClosest(
    network: DhtNetwork,
    key: Uint8Array,
    found: Map<PeerId, PositionedPeer>,
    options: Lookup,
  ): Promise<void> {
    for await (const event of network.kad.getClosestPeers(key, signalOf(options))) {
      this.#onEvent(network, event, options.path)
      if (event.name !== 'FINAL_PEER') continue

      const info = infoOf(event.peer)
      this.#rememberFoundIn(info.peer, network)
      found.set(info.peer, { ...info, position: sha256(event.peer.id.toMultihash().bytes) })
    }
  }

  async #serversNear(key: Uint8Array, options: Abortable): Promise<PeerInfo[]> {
    await this.joining(options)
    if (this.size() === 0) return []

    try {
      return await this.closest(key, options)
    } catch (error) {
      if (codeOf(error) === 'NO_DHT_SERVERS') return []
      throw error
    }
  }

  #onEvent({ kad }: DhtNetwork, event: QueryEvent, path: LookupPath | undefined): void {
    path?.note(event)
    // Remove a peer from the routing table if its query failed and it is not connected. It would slow down later
    // lookups, both ours and other peers'.
    const isGone = event.name === 'QUERY_ERROR' && this.#node.getConnections(event.from).length === 0
    if (isGone) void forget(kad.routingTable, event.from)
  }

  async *#providersIn(
    network: DhtNetwork,
    key: CID,
    { signal, path, skips }: Lookup & { signal: AbortSignal },
  ): AsyncGenerator<PeerInfo> {
    const options = { signal, skips }
    try {
      for await (const event of network.kad.findProviders(key, options)) {
        this.#onEvent(network, event, path)
        if (event.name === 'PROVIDER') yield* event.providers.map(infoOf)
      }
    } catch (error) {
      // A failed search just ends with the providers found so far. The caller handles an abort.
      if (!signal.aborted) this.#log.debug(`a search in the DHT failed: ${sentenceOf(error)}`)
    }
  }

  async #announce(server: PeerInfo, protocol: string, multihashes: Uint8Array[], options: Abortable): Promise<void> {
    const channel = await this.#network.open(server, [protocol], options)

    try {
      const entry = this.#entryFor(server, protocol)
      const answers = new ByteReader((readOptions) => channel.read(readOptions))

      for (const batch of chunksOf(multihashes, networkLimits.dhtBatchKeys)) {
        const messages = batch.map((multihash) => addProviderMessage(multihash, entry))
        // A PING is the cheapest request that gets an answer, but a public server may refuse it. Such a server gets a
        // FIND_NODE, whose answer lists up to 20 servers.
        const request = protocol === privateDhtProtocol ? pingMessage() : findNodeMessage(batch[0]!)

        const sendBatch = async (signal: AbortSignal): Promise<void> => {
          await channel.write([...messages, request], { signal })

          // A server may echo each announcement. Only the answer to the last request confirms the batch.
          for (let echoes = 0; echoes <= batch.length; echoes++) {
            const answer = await answers.frame(networkLimits.dhtMessageBytesMax, { signal })
            if (!answer) break
            if (!isProviderEcho(answer)) return
          }
          throw unconfirmed(server.peer)
        }
        await withDeadline(this.#clock, times.stallMs, `announcing to ${server.peer}`, sendBatch, options)
      }

      await withDeadline(this.#clock, times.stallMs, 'closing a stream', (signal) => channel.close({ signal }), options)
    } catch (error) {
      channel.abort(error as Error)
      throw error
    }
  }

  /** This peer's entry in the provider records on a connected server. */
  #entryFor({ peer }: PeerInfo, protocol: string): Uint8Array {
    const own = this.#node.getMultiaddrs().map((address) => multiaddr(bareAddress(address)))
    const connections = this.#node.getConnections(libp2pPeerId(peer))
    const isNeighbor = connections.some(({ remoteAddr }) => this.#neighborhood.isLan(remoteAddr))

    const addresses = protocol === privateDhtProtocol ? own : addressesForRecord(own, { protocol, isNeighbor })
    return providerEntry(
      this.#node.peerId.toMultihash().bytes,
      addresses.map(({ bytes }) => bytes),
    )
  }

  #networksOf({ peer }: PeerInfo): DhtNetwork[] {
    return [...(this.#foundIn.get(peer) ?? this.#networks)]
  }

  #rememberFoundIn(peer: PeerId, network: DhtNetwork): void {
    const networks = this.#foundIn.get(peer) ?? new Set()
    this.#foundIn.set(peer, networks.add(network))
  }
}

function unconfirmed(server: PeerId): NetError {
  const sentence = `${server} closed the stream without confirming the DHT announcements`
  return new NetError('STREAM_BROKEN', sentence, { retryable: true })
}

function signalOf({ signal }: Abortable): { signal?: AbortSignal } {
  return signal ? { signal } : {}
}

function infoOf({ id, multiaddrs }: Libp2pPeerInfo): PeerInfo {
  const addresses = withoutLoopback(multiaddrs).slice(0, limits.addressesPerPeerMax).map(bareAddress)
  return { peer: plainPeerId(id), addresses: [...new Set(addresses)] }
}
