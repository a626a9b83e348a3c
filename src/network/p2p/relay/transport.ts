// The libp2p transport for relayed connections (circuit relay v2): it dials `/…/p2p/RELAY/p2p-circuit/p2p/PEER`
// addresses, and accepts connections from relays at which this peer has a reservation. Which relays those are is
// decided in reservations.ts.
//
// A dialer asks the relay with the HOP protocol, and the relay announces the caller to the destination with STOP.
import {
  type Connection,
  type CreateListenerOptions,
  type DialTransportOptions,
  type Listener,
  type Stream,
  serviceCapabilities,
  type Transport,
  transportSymbol,
  type Upgrader,
} from '@libp2p/interface'
import type { ConnectionManager, Registrar } from '@libp2p/interface-internal'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { peerOfAddress, relayOfAddress, splitCircuit } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { dialOptimistically, optimistic, type Securing } from '../libp2p/optimistic-negotiation.ts'
import { networkTimes } from '../limits.ts'
import { libp2pPeerId, peerOfMultihash, remotePeerOf } from '../peer-id.ts'
import { circuitConnection } from './connection.ts'
import { circuitStream } from './message-stream.ts'
import {
  type CircuitMessage,
  circuitStatus,
  hopProtocol,
  hopTypes,
  statusName,
  stopProtocol,
  stopTypes,
} from './messages.ts'

export interface CircuitComponents {
  registrar: Registrar
  connectionManager: ConnectionManager
  upgrader: Upgrader
}

/** A reservation at a relay, through which others reach this peer. */
export interface Reservation {
  relay: PeerId
  /** The ID of the connection on which the reservation was made. The reservation ends when that connection closes. */
  connection: string
  /** The relay's addresses, with its `/p2p/` tail. */
  addresses: Multiaddr[]
  /** The monotonic time at which to renew the reservation, before it expires at `endMs`. */
  renewMs: number
  endMs: number
  /** The relay limits its circuits too much for transferring content. */
  isLimited: boolean
}

export class CircuitTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'potluck-circuit'
  readonly [serviceCapabilities] = ['@libp2p/transport', '@libp2p/circuit-relay-v2-transport']
  readonly reservations = new Map<PeerId, Reservation>()
  readonly #components: CircuitComponents
  readonly #clock: Clock
  readonly #log: Log
  readonly #stop = new AbortController()

  constructor(components: CircuitComponents, deps: { clock: Clock; log: Log }) {
    this.#components = components
    this.#clock = deps.clock
    this.#log = deps.log
  }

  /** Addresses at which this peer is reached through its relays, without its own `/p2p/` tail. */
  addresses(): Multiaddr[] {
    return [...this.reservations.values()].flatMap(({ addresses }) =>
      addresses.map((each) => each.encapsulate('/p2p-circuit')),
    )
  }

  async start(): Promise<void> {
    const options = { maxInboundStreams: limits.circuitsMax, runOnLimitedConnection: true }
    await this.#components.registrar.handle(stopProtocol, (stream, from) => this.#onStop(stream, from), options)
  }

  async stop(): Promise<void> {
    this.#stop.abort(new NetError('CIRCUIT_FAILED', 'this peer is stopping'))
    this.reservations.clear()
    await this.#components.registrar.unhandle(stopProtocol)
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => relayOfAddress(address) !== undefined)
  }

  /** This transport listens on no address: inbound connections arrive through reservations. */
  listenFilter(): Multiaddr[] {
    return []
  }

  createListener(_options: CreateListenerOptions): Listener {
    throw new NetError('CIRCUIT_FAILED', 'cannot listen on a relay address')
  }

  dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const { upgrader } = this.#components
    return dialOptimistically({ upgrader, signal: options.signal }, (secure) => this.#dial(address, options, secure))
  }

  async #dial(address: Multiaddr, options: DialTransportOptions, secure: Securing): Promise<Connection> {
    const { relay, peer } = splitCircuit(address)
    const connection = await this.#directTo(relay, options)
    const stream = await connection.newStream([hopProtocol], {
      ...optimistic,
      signal: options.signal,
      maxOutboundStreams: limits.circuitsMax,
    })

    try {
      const hop = circuitStream(stream, 'hop')
      await hop.write({ type: hopTypes.connect, peer: libp2pPeerId(peer).toMultihash().bytes }, options)

      const { status, limits: most } = await hop.read(options)
      if (status !== circuitStatus.ok)
        throw new NetError(
          'CIRCUIT_FAILED',
          `the relay ${connection.remotePeer} did not forward the connection: ${statusName(status)}`,
        )

      const { upgrader } = this.#components
      const circuit = circuitConnection(hop.take(), { remote: address, clock: this.#clock, most })
      const secured = secure(circuit.connection)
      return await upgrader.upgradeOutbound(secured, withLimits(options, circuit.limits))
    } catch (error) {
      stream.abort(error as Error)
      throw error
    }
  }

  // The connection to the relay must be direct, because relays refuse to be chained.
  async #directTo(relay: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const { connectionManager } = this.#components
    const id = libp2pPeerId(peerOfAddress(relay)!)

    const isFit = ({ direct, status }: Connection) => direct && status === 'open'
    const open = connectionManager.getConnections(id).find(isFit)
    const connection = open ?? (await connectionManager.openConnection(relay, { signal: options.signal }))

    if (!connection.direct)
      throw new NetError(
        'CIRCUIT_FAILED',
        `the relay ${id} is reachable only through another relay, and relays cannot be chained`,
      )
    return connection
  }

  async #onStop(stream: Stream, connection: Connection): Promise<void> {
    const relay = remotePeerOf(connection)
    const what = `a connection through the relay ${relay}`

    try {
      const answer = (signal: AbortSignal) => this.#answerStop(stream, connection, signal)
      await withDeadline(this.#clock, networkTimes.circuitMs, what, answer, { signal: this.#stop.signal })
    } catch (error) {
      this.#log.debug(`${what} failed: ${sentenceOf(error)}`)
      stream.abort(error as Error)
    }
  }

  async #answerStop(stream: Stream, connection: Connection, signal: AbortSignal): Promise<void> {
    const stop = circuitStream(stream, 'stop')
    const request = await stop.read({ signal })

    const remote = request.type === stopTypes.connect ? callerOf(request, connection) : undefined
    if (!remote) return await stop.refuse(circuitStatus.malformedMessage, { signal })

    const hasReservation = this.reservations.has(remotePeerOf(connection))
    if (!hasReservation) return await stop.refuse(circuitStatus.permissionDenied, { signal })

    await stop.write({ type: stopTypes.status, status: circuitStatus.ok }, { signal })
    const circuit = circuitConnection(stop.take(), { remote, clock: this.#clock, most: request.limits })
    await this.#components.upgrader.upgradeInbound(circuit.connection, withLimits({ signal }, circuit.limits))
  }
}

type Limits = ReturnType<typeof circuitConnection>['limits']

function withLimits<T extends object>(options: T, limits: Limits): T & { limits?: NonNullable<Limits> } {
  return limits ? { ...options, limits } : options
}

/** The relayed address of the peer that a STOP request names. Undefined if it names none. */
function callerOf({ peer }: CircuitMessage, { remoteAddr }: Connection): Multiaddr | undefined {
  const caller = peer && peerOfMultihash(peer)
  return caller && multiaddr(`${remoteAddr}/p2p-circuit/p2p/${caller}`)
}
