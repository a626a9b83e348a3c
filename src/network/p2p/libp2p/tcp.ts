// libp2p's TCP transport with known local ports, as hole punching needs: a NAT that mapped a port for one connection
// lets another peer reach the same port. A socket that is bound before it connects can share its port with other
// sockets, as long as none of them listens.
//
// Each dial takes a random port. A single port for all dials would keep this peer from dialing the same address again
// for a minute after a connection has closed.

import { createServer, isIP, type Socket } from 'node:net'
import type { Connection, Transport, Upgrader } from '@libp2p/interface'
import { type TCPComponents, type TCPDialOptions, tcp } from '@libp2p/tcp'
import type { Multiaddr } from '@multiformats/multiaddr'
import { abortable, linkedController } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { socketSettings } from '../../../base/outgoing.ts'
import { platform } from '../../../base/platform.ts'
import type { Random } from '../../../base/random.ts'
import { tcpEndpoint } from '../addresses.ts'
import { admitting, HandshakeLimiter } from '../connections/limit.ts'
import { SlowHandshakes } from '../connections/slow-handshakes.ts'
import type { Door } from '../door/door.ts'
import { NetError } from '../errors.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { dialOver } from './internals.ts'
import { dialOptimistically } from './optimistic-negotiation.ts'
import { withFewerRoundTrips, withRole, withStartReport } from './upgraders.ts'

type Components = TCPComponents & { upgrader: Upgrader }

// The overlap of IANA's dynamic port range and Linux's default ephemeral range.
const ports = { first: 49_152, count: 11_848 }

/** libp2p's own transport, with potluck's settings for outgoing connections. */
export function plainTcp(components: TCPComponents): Transport {
  const dialOpts = { noDelay: true, ...socketSettings(networkTimes.dialAddressMs) }
  return tcp({ dialOpts })(components)
}

export class TcpTransport {
  readonly #random: Random
  #slowHandshakes: SlowHandshakes | undefined
  /** Takes over the sockets of peers that lack the cluster secret. */
  readonly #door: Pick<Door, 'intercept'> | undefined
  readonly #ports = new WeakMap<Connection, number>()
  /** Limits concurrent inbound handshakes. The WebSocket transport uses the same limiter. */
  readonly handshakes = new HandshakeLimiter()
  #components: Components | undefined
  #tcp: Transport | undefined

  constructor(deps: { random: Random; door?: Pick<Door, 'intercept'> }) {
    this.#door = deps.door
    this.#random = deps.random
  }

  /** Creates the transport that libp2p uses. */
  attach(components: Components): Transport {
    const libp2pTcp = plainTcp(components)
    this.#components = components
    this.#tcp = libp2pTcp

    // Inherit from the original transport, because libp2p recognizes transports by their symbols.
    const transport: Transport = Object.create(libp2pTcp)
    transport.createListener = (options) => {
      const upgrader = admitting(options.upgrader, { handshakes: this.handshakes, door: this.#door })
      return libp2pTcp.createListener({ ...options, upgrader: withFewerRoundTrips(upgrader) })
    }
    transport.dial = (to, options) => this.#dialKeepingSlowHandshake(to, options)
    return transport
  }

  /** Lets handshakes go on after their dials have timed out, until the result is disposed. */
  keepSlowHandshakes(clock: Clock): Disposable {
    this.#slowHandshakes = new SlowHandshakes(clock)
    return this.#slowHandshakes
  }

  /** The local port of a connection that was dialed here; undefined if it is not known. */
  portOf(connection: Connection): number | undefined {
    return this.#ports.get(connection)
  }

  /** A local port to dial from. It may be in use. */
  randomPort(): number {
    return ports.first + Math.floor(this.#random.unit() * ports.count)
  }

  /**
   * Dials an address with `/p2p/` tail from this local port. As `server`, this side is the responder in all handshakes
   * above TCP. In a simultaneous open, the two peers must have agreed on their roles by the time the socket connects.
   */
  async dialFrom(
    localPort: number,
    to: Multiaddr,
    { roleNow, signal }: { roleNow: () => 'client' | 'server'; signal: AbortSignal },
  ): Promise<Connection> {
    if (!this.#components) throw new NetError('DIAL_FAILED', 'this peer is not on the network yet')
    const { upgrader } = this.#components

    // Node.js destroys a socket when its signal aborts, even long after it has connected. So give it a signal that
    // follows the caller's only until the dial ends.
    const { controller, detach } = linkedController(signal)
    const punchUpgrader = withRole(withFewerRoundTrips(upgrader), roleNow)
    const dialOptions = { signal: controller.signal, upgrader: punchUpgrader }
    try {
      return await this.#dialAndRecordPort(to, dialOptions, localPort)
    } finally {
      detach()
    }
  }

  /**
   * Listens on this local port for one connection from the host of `from`, and upgrades it as the server. Rejects with
   * the signal's reason or with the listen error.
   */
  async acceptAt(localPort: number, from: Multiaddr, signal: AbortSignal): Promise<Connection> {
    if (!this.#components) throw new NetError('DIAL_FAILED', 'this peer is not on the network yet')

    const socket = await acceptOne(localPort, tcpEndpoint(from)?.host, signal)
    const upgrader = withRole(withFewerRoundTrips(this.#components.upgrader), () => 'server')
    return await dialOver(this.#tcp!, socket, from, { signal, upgrader })
  }

  /** The entry point for libp2p's own dials. */
  #dialKeepingSlowHandshake(to: Multiaddr, options: TCPDialOptions): Promise<Connection> {
    // A dial with an upgrader of its own only tests an address, and must not share a connection.
    const isOrdinary = options.upgrader === this.#components?.upgrader
    if (!this.#slowHandshakes || !isOrdinary) return this.#dial(to, options)

    const dial = (signal: AbortSignal, onHandshakeStart: () => void): Promise<Connection> =>
      this.#dial(to, {
        ...options,
        signal,
        upgrader: withStartReport(options.upgrader, onHandshakeStart),
      })
    return this.#slowHandshakes.dial(to.toString(), dial, options.signal)
  }

  #dial(to: Multiaddr, options: TCPDialOptions): Promise<Connection> {
    return dialOptimistically(options, (secure) =>
      this.#dialFromRandomPort(to, { ...options, upgrader: withFewerRoundTrips(options.upgrader, secure) }),
    )
  }

  /** Tries a few random local ports, since one may be taken. */
  async #dialFromRandomPort(to: Multiaddr, options: TCPDialOptions): Promise<Connection> {
    const triesMax = platform.sharesDialPorts ? networkLimits.dialPortsTried : 0
    for (let tries = 0; tries < triesMax; tries++) {
      try {
        return await this.#dialAndRecordPort(to, options, this.randomPort())
      } catch (error) {
        if (!isPortTaken(error)) throw error
      }
    }

    // Let the system choose the port.
    return await this.#tcp!.dial(to, options)
  }

  async #dialAndRecordPort(to: Multiaddr, options: TCPDialOptions, localPort: number): Promise<Connection> {
    // The transport passes unknown options on to net.connect.
    const withPort: TCPDialOptions & { localPort: number } = { ...options, localPort }
    const connection = await this.#tcp!.dial(to, withPort)

    this.#ports.set(connection, localPort)
    return connection
  }
}

/** Listens on `localPort` and returns the first socket from `host`. Sockets from other hosts are closed. */
async function acceptOne(localPort: number, host: string | undefined, signal: AbortSignal): Promise<Socket> {
  const server = createServer({ noDelay: true, keepAlive: true })
  const accepted = Promise.withResolvers<Socket>()

  server.on('error', accepted.reject)
  server.on('connection', (socket) => {
    if (socket.remoteAddress === host) accepted.resolve(socket)
    else socket.destroy()
  })

  const wildcard = isIP(host ?? '') === 6 ? '::' : '0.0.0.0'
  try {
    server.listen({ host: wildcard, port: localPort, exclusive: true })
    return await abortable(accepted.promise, signal)
  } finally {
    server.close()
  }
}

// Another socket listens on the port, uses it exclusively, or was just connected from it to the same address.
export function isPortTaken(error: unknown): boolean {
  return ['EADDRINUSE', 'EADDRNOTAVAIL', 'EACCES'].includes(codeOf(error) ?? '')
}
