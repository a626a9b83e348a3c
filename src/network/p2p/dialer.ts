// Finds or opens a connection to a peer. It reuses the best open connection, and prefers a direct one to one that
// goes through a relay.
import type { Connection, Libp2p } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import type { Multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../base/abort.ts'
import type { Clock } from '../../base/clock.ts'
import type { PeerId, PeerInfo } from '../../core/peer.ts'
import { isRendezvous } from '../../core/rendezvous.ts'
import { times } from '../../core/times.ts'
import { bareAddress, dialableAddresses, isLoopbackAddress, peerOfAddress, relayOfAddress } from './addresses.ts'
import { overtake } from './connections/overtake.ts'
import { NetError } from './errors.ts'
import { dialFailure } from './failures.ts'
import { libp2pPeerId } from './peer-id.ts'

interface DialerDeps {
  node: Libp2p
  clock: Clock
  /** Without it, addresses are dialed only through libp2p's queue. */
  transports: TransportManager | undefined
  /** Returns this peer's listen addresses. */
  listening: (() => Multiaddr[]) | undefined
}

type Dial = (signal: AbortSignal) => Promise<Connection>

export class Dialer {
  readonly #deps: DialerDeps

  constructor(deps: DialerDeps) {
    this.#deps = deps
  }

  async dialPeer({ peer, addresses }: PeerInfo, options: Abortable): Promise<Connection> {
    const id = libp2pPeerId(peer)
    const existing = this.bestConnection(id)
    if (existing && !existing.limits) return existing

    // The peer store throws for a peer that it does not know.
    const stored = await this.#deps.node.peerStore.get(id).catch(() => undefined)
    const storedAddresses = stored?.addresses.map(({ multiaddr }) => multiaddr.toString()) ?? []
    const dialable = this.#withoutOwn(dialableAddresses(peer, [...addresses, ...storedAddresses]))
    if (!existing) return await this.dialAddresses(dialable, peer, options)

    // The only connection goes through a relay that limits its data or duration. Try a direct dial, and fall back to
    // the relayed connection.
    const direct = dialable.filter((address) => relayOfAddress(address) === undefined)
    if (direct.length === 0) return existing
    return await this.dialAddresses(direct, peer, options).catch(() => {
      options.signal?.throwIfAborted()
      return existing
    })
  }

  /**
   * Drops the loopback addresses at which this peer listens itself, unless none else is left. Members usually have the
   * same port, so each failed dial would go on to a handshake with this very process.
   */
  #withoutOwn(addresses: Multiaddr[]): Multiaddr[] {
    const own = new Set(this.#deps.listening?.().filter(isLoopbackAddress).map(bareAddress))
    const others = addresses.filter((address) => !own.has(bareAddress(address)))
    return others.length > 0 ? others : addresses
  }

  // The best open connection to a peer: a direct one, else a relayed one without limits, else one with limits.
  bestConnection(id: ReturnType<typeof libp2pPeerId>): Connection | undefined {
    const open = this.#deps.node.getConnections(id).filter(({ status }) => status === 'open')
    return open.sort((a, b) => rankOf(a) - rankOf(b))[0]
  }

  /** `target` names the destination in errors. Without addresses it must be a peer ID, which the DHT then looks up. */
  async dialAddresses(addresses: Multiaddr[], target: string, options: Abortable): Promise<Connection> {
    const dialInSequence: Dial = (signal) => {
      const destination = addresses.length > 0 ? addresses : libp2pPeerId(target as PeerId)
      return this.#deps.node.dial(destination, { signal })
    }

    // libp2p tries the addresses one after the other. If that takes long, `overtake` also dials them in parallel.
    const parallelDials = this.#parallelDials(addresses)
    const dial = (signal: AbortSignal) => overtake(this.#deps.clock, dialInSequence, parallelDials, signal)

    try {
      return await withDeadline(this.#deps.clock, times.dialMs, `connecting to ${target}`, dial, options)
    } catch (error) {
      options.signal?.throwIfAborted()
      // The hang-up can arrive before libp2p has returned the connection.
      if ((error as Error).name === 'ConnectionClosedError') throw hungUp(target)
      throw dialFailure(error, target)
    }
  }

  /** One function for each address that can be dialed outside libp2p's queue. */
  #parallelDials(addresses: Multiaddr[]): Dial[] {
    if (!this.#deps.transports) return []

    const outsideRendezvous = addresses.filter((address) => !isRendezvous(`${address}`))
    return outsideRendezvous.map((address) => (signal) => this.#dialOutsideQueue(address, signal))
  }

  /** Dials one address, unless a connection exists that is at least as direct as the new one would be. */
  async #dialOutsideQueue(address: Multiaddr, signal: AbortSignal): Promise<Connection> {
    const peer = peerOfAddress(address)
    const existing = peer && this.bestConnection(libp2pPeerId(peer))
    if (existing?.direct) return existing
    if (existing && relayOfAddress(address)) return existing

    return await this.#deps.transports!.dial(address, { signal })
  }
}

/** The lowest rank is the best. */
function rankOf(connection: Connection): number {
  if (connection.direct) return 0
  return connection.limits ? 2 : 1
}

export function hungUp(peer: string): NetError {
  const advice = 'if that continues, check its load and its log, or try a new invite'
  return new NetError('HUNG_UP', `${peer} hung up right after the handshake, without giving a reason; ${advice}`, {
    retryable: true,
  })
}
