// Replaces relayed connections by direct ones: when another peer has connected to us through a relay, this dials it
// directly or punches a hole (dcutr.ts), and it answers the hole-punch requests of peers that we have connected to.
// Failed attempts are repeated with a backoff while the relayed connection is open, and traffic uses the relay
// meanwhile. After a success, the relayed connection is closed following a grace period.

import { isIP } from 'node:net'
import type { Connection, IdentifyResult, Libp2p, Stream } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { abortable, linkedController } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf, sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { platform } from '../../../base/platform.ts'
import type { Scope } from '../../../base/scope.ts'
import type { PeerId } from '../../../core/peer.ts'
import { relayOfAddress, tcpEndpoint } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { type Interfaces, machineInterfaces } from '../ip.ts'
import { isPortTaken, type TcpTransport } from '../libp2p/tcp.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { libp2pPeerId, remotePeerOf } from '../peer-id.ts'
import { allowedAddresses, movedToPort, type Observed } from './addresses.ts'
import { answerPunch, type Punched, type PunchSide, type PunchStarter, punchProtocol, startPunch } from './dcutr.ts'

/** Must be called before the node starts, so that no connection is missed. */
export async function startPunching(
  deps: { node: Libp2p; tcp: TcpTransport; clock: Clock; log: Log; interfaces?: Interfaces },
  scope: Scope,
): Promise<void> {
  const puncher = new Puncher(deps)
  await puncher.start()
  scope.defer(() => puncher.stop())
}

interface Attempts {
  failures: number
  /** The monotonic time of the next attempt. */
  nextMs: number
}

/** In a hole punch both sides dial, so they agree beforehand which one acts as the client in the handshake. */
type Role = 'client' | 'server'

/**
 * A dial that may serve several attempts in turn. For example, one attempt starts it as the client and times out. The
 * next attempt, as the server, finds it still running and calls `setRole`. The dial reads its role again before each
 * retry and when its socket connects, so it then shakes hands as the server.
 */
interface RunningDial {
  setRole(role: Role): void
  done: Promise<void>
}

interface Dialing {
  localPort: number
  role: Role
}

// Excludes loopback: peers on one machine need no hole punch, and a stranger must not make us dial local services.
const outerInterfaces: Interfaces = () =>
  machineInterfaces().filter((own) => !own.startsWith('127.') && !own.startsWith('::1/'))

const unavailable = 'hole punching is not available on this system'

export class Puncher {
  readonly #node: Libp2p
  readonly #tcp: TcpTransport
  readonly #clock: Clock
  readonly #log: Log
  readonly #interfaces: Interfaces
  readonly #stop = new AbortController()
  /** For each connection, our address as the other side reported it. */
  readonly #observedAddresses = new WeakMap<Connection, Multiaddr>()
  readonly #attempts = new Lru<PeerId, Attempts>(networkLimits.punchPeersRemembered)
  /** By peer, the times of its recent requests. */
  readonly #requestTimes = new Lru<PeerId, number[]>(networkLimits.punchPeersRemembered)
  /** By peer, the running hole punches that this peer has started, and those that it is answering. */
  readonly #starting = new Map<PeerId, AbortController>()
  readonly #answering = new Map<PeerId, AbortController>()
  /** The pending dials, by local port and remote address. */
  readonly #dials = new Map<string, RunningDial>()
  readonly #relayedBeingClosed = new Set<Connection>()
  #cancelTimer = () => {}
  #hasReportedFallback = false

  constructor(deps: { node: Libp2p; tcp: TcpTransport; clock: Clock; log: Log; interfaces?: Interfaces }) {
    this.#node = deps.node
    this.#tcp = deps.tcp
    this.#clock = deps.clock
    this.#log = deps.log
    this.#interfaces = deps.interfaces ?? outerInterfaces
  }

  async start(): Promise<void> {
    await this.#node.handle(punchProtocol, (stream, connection) => void this.#answer(stream, connection), {
      // The next attempt may arrive before the previous one's stream has closed.
      maxInboundStreams: networkLimits.punchTries,
      maxOutboundStreams: networkLimits.punchTries,
      runOnLimitedConnection: true,
    })

    this.#node.addEventListener('peer:identify', this.#onIdentify)
    this.#node.addEventListener('connection:open', this.#onOpen)
  }

  /** Aborts all attempts in progress. */
  stop(): void {
    this.#node.removeEventListener('peer:identify', this.#onIdentify)
    this.#node.removeEventListener('connection:open', this.#onOpen)
    this.#cancelTimer()
    this.#stop.abort(new NetError('DIAL_FAILED', 'this peer is stopping'))
  }

  #onIdentify = ({ detail }: CustomEvent<IdentifyResult>): void => {
    if (detail.observedAddr) this.#observedAddresses.set(detail.connection, detail.observedAddr)
    this.#startDue()
  }

  #onOpen = ({ detail }: CustomEvent<Connection>): void => {
    if (!detail.direct && !platform.sharesDialPorts && !this.#hasReportedFallback) {
      this.#hasReportedFallback = true
      this.#log.info(`${unavailable}: connections stay on the relay unless one side can be dialed`)
    }

    if (!this.#isDirect(remotePeerOf(detail))) return
    for (const connection of this.#node.getConnections(detail.remotePeer)) {
      if (!connection.direct && !this.#relayedBeingClosed.has(connection)) void this.#closeRelayed(connection)
    }
  }

  /** Starts the hole punches that are due, up to the concurrency limit, and sets a timer for the next one. */
  #startDue(): void {
    if (this.#stop.signal.aborted) return

    const nowMs = this.#clock.monotonicMs()
    let nextMs = Number.POSITIVE_INFINITY
    for (const connection of this.#node.getConnections()) {
      const isInboundRelayed = !connection.direct && connection.direction === 'inbound'
      if (!isInboundRelayed || connection.status !== 'open') continue

      const peer = remotePeerOf(connection)
      if (this.#starting.has(peer) || this.#isDirect(peer)) continue

      const dueMs = this.#attempts.get(peer)?.nextMs ?? nowMs
      if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs)
      else if (this.#starting.size < networkLimits.punchesInFlight) void this.#punch(peer, connection)
    }

    this.#cancelTimer()
    if (nextMs < Number.POSITIVE_INFINITY) this.#cancelTimer = this.#clock.timer(nextMs - nowMs, () => this.#startDue())
  }

  async #punch(peer: PeerId, connection: Connection): Promise<void> {
    const { controller, detach } = linkedController(this.#stop.signal)
    this.#starting.set(peer, controller)

    const onClose = () => controller.abort(new NetError('DIAL_FAILED', 'the relayed connection has closed'))
    connection.addEventListener('close', onClose)

    try {
      const side = this.#starterFor(peer, connection)
      const punched = await startPunch({ clock: this.#clock, side }, controller)
      this.#log.info(`${peer} is connected directly now ${describe(punched)}`)
      this.#attempts.delete(peer)
    } catch (error) {
      if (!this.#isDirect(peer)) this.#retryLater(peer, error)
    } finally {
      connection.removeEventListener('close', onClose)
      detach()
      this.#starting.delete(peer)
      this.#startDue()
    }
  }

  #retryLater(peer: PeerId, error: unknown): void {
    const failures = (this.#attempts.get(peer)?.failures ?? 0) + 1
    const waitMs = backOffMs(failures, {
      firstMs: networkTimes.punchRetryFirstMs,
      mostMs: networkTimes.punchRetryMostMs,
    })

    this.#attempts.set(peer, { failures, nextMs: this.#clock.monotonicMs() + waitMs })
    this.#log.debug(`could not connect directly, so ${peer} stays behind a relay: ${sentenceOf(error)}`)
  }

  // Answers a hole-punch request. Only the side that received the relayed connection may ask, at a limited rate. A new
  // request replaces that peer's previous one.
  async #answer(stream: Stream, connection: Connection): Promise<void> {
    const peer = remotePeerOf(connection)
    if (!this.#admitRequest(peer, connection)) {
      stream.abort(new NetError('DIAL_FAILED', 'the hole punching request was refused'))
      return
    }

    this.#answering.get(peer)?.abort(new NetError('DIAL_FAILED', 'the other peer has started a new hole punch'))
    this.#starting.get(peer)?.abort(new NetError('DIAL_FAILED', 'the other peer has started its own hole punch'))

    const { controller, detach } = linkedController(this.#stop.signal)
    this.#answering.set(peer, controller)
    const channel = new StreamChannel(stream, peer, { clock: this.#clock })

    try {
      await answerPunch({ clock: this.#clock, side: this.#sideFor(peer, connection) }, channel, controller)
    } catch (error) {
      channel.abort(error as Error)
      if (!this.#isDirect(peer)) this.#log.debug(`${peer} requested hole punching, which failed: ${sentenceOf(error)}`)
    } finally {
      detach()
      if (this.#answering.get(peer) === controller) this.#answering.delete(peer)
    }
  }

  #admitRequest(peer: PeerId, connection: Connection): boolean {
    const isOutboundRelayed = !connection.direct && connection.direction === 'outbound'
    if (!isOutboundRelayed || this.#hasPrecedenceOver(peer)) return false

    const hasRoom = this.#answering.size < networkLimits.punchesAnsweredMax || this.#answering.has(peer)
    if (!hasRoom) return false

    return this.#countRequest(peer)
  }

  // Whether our running hole punch takes precedence over this peer's request. Two peers that connected to each other at
  // once both start one, each as the server. The one with the smaller PeerId continues.
  #hasPrecedenceOver(peer: PeerId): boolean {
    return this.#starting.has(peer) && this.#node.peerId.toString() < peer
  }

  /** Counts a peer's request. Returns false instead if the peer has reached its rate limit. */
  #countRequest(peer: PeerId): boolean {
    const nowMs = this.#clock.monotonicMs()
    const windowStartMs = nowMs - networkTimes.punchAnswersWithinMs
    const recent = (this.#requestTimes.get(peer) ?? []).filter((atMs) => atMs > windowStartMs)
    if (recent.length >= networkLimits.punchAnswersMax) return false

    this.#requestTimes.set(peer, [...recent, nowMs])
    return true
  }

  /** The operations that dcutr.ts needs to start a hole punch: those of `#sideFor`, and two more. */
  #starterFor(peer: PeerId, connection: Connection): PunchStarter {
    // After an earlier failure, dial from a new port: a NAT remembers the failed attempt and would drop this one.
    const retryPort = this.#attempts.get(peer) ? this.#tcp.randomPort() : undefined

    return {
      ...this.#sideFor(peer, connection, retryPort),
      dialDirectly: (signal) => this.#dialDirectly(peer, signal),
      open: async ({ signal }) => {
        const options = { runOnLimitedConnection: true, ...(signal && { signal }) }
        const stream = await connection.newStream([punchProtocol], options)
        return new StreamChannel(stream, peer, { clock: this.#clock })
      },
    }
  }

  /** The operations that dcutr.ts needs on either side of a hole punch. */
  #sideFor(peer: PeerId, connection: Connection, retryPort?: number): PunchSide {
    const observed = () => movedToPort(this.#observedBy(connection), retryPort)
    return {
      observedAddresses: () => [tcpAddress(observed().address)],
      allowed: (addresses) => allowedAddresses(addresses, this.#interfaces()),
      dial: (addresses, role, signal) =>
        this.#dialAll(peer, addresses, { localPort: observed().localPort, role, signal }),
    }
  }

  /** Our address as this connection's relay sees it. Other observers are no better: a symmetric NAT varies the port. */
  #observedBy(relayed: Connection): Observed {
    if (!platform.sharesDialPorts) throw new NetError('DIAL_FAILED', unavailable)

    const relay = relayOfAddress(relayed.remoteAddr)
    const toRelay = relay ? this.#node.getConnections(libp2pPeerId(relay)) : []

    for (const connection of toRelay) {
      const address = this.#observedAddresses.get(connection)
      if (!connection.direct || !address || !tcpEndpoint(address)) continue

      const localPort = this.#tcp.portOf(connection)
      if (localPort !== undefined) return { address, localPort }
    }

    throw new NetError('DIAL_FAILED', "the relay has not reported this peer's public address")
  }

  async #dialDirectly(peer: PeerId, signal: AbortSignal): Promise<boolean> {
    // The peer store throws for a peer that it does not know.
    const storedPeer = await this.#node.peerStore.get(libp2pPeerId(peer)).catch(() => undefined)

    const reported = storedPeer?.addresses.map(({ multiaddr }) => multiaddr) ?? []
    const addresses = allowedAddresses(reported, this.#interfaces()).map((to) => tcpAddress(to, peer))
    if (addresses.length === 0) return false

    try {
      const connection = await this.#node.dial(addresses, { signal, force: true })
      return connection.direct
    } catch (error) {
      this.#stop.signal.throwIfAborted()
      this.#log.debug(`${peer} does not answer at ${addresses.join(', ')}: ${sentenceOf(error)}`)
      return false
    }
  }

  // Dials all addresses in parallel. The other dials are not canceled when one connects, because the two sides might
  // disagree about which was first. An inbound direct connection from the peer also counts as success.
  async #dialAll(peer: PeerId, addresses: Multiaddr[], dialing: Dialing & { signal: AbortSignal }): Promise<void> {
    const dials = addresses.map((to) => this.#startOrReuseDial(peer, tcpAddress(to, peer), dialing))

    try {
      const connected = Promise.any([...dials, this.#untilDirect(peer, dialing.signal)])
      await abortable(connected, dialing.signal)
    } catch (error) {
      throw error instanceof AggregateError ? error.errors[0] : error
    }
  }

  // Starts a dial, or reuses the pending one from an earlier attempt. A NAT remembers a connection's first SYN, and if
  // the other side was first, it drops a new SYN between the same ports as forged. A reused dial takes the new
  // attempt's role, unless it has already connected.
  #startOrReuseDial(peer: PeerId, to: Multiaddr, dialing: Dialing): Promise<void> {
    const key = `${dialing.localPort} ${to}`
    const running = this.#dials.get(key)
    if (running) {
      running.setRole(dialing.role)
      return running.done
    }

    return this.#startDial(key, peer, to, dialing)
  }

  /** The dial outlives its attempt: it ends after `punchHoldMs` at the latest, and is listed under `key` until then. */
  #startDial(key: string, peer: PeerId, to: Multiaddr, dialing: Dialing): Promise<void> {
    const { controller, detach } = linkedController(this.#stop.signal)
    const tooLong = new NetError('DIAL_FAILED', 'no answer in time')
    const cancel = this.#clock.timer(networkTimes.punchHoldMs, () => controller.abort(tooLong))

    let { role } = dialing
    const roleNow = () => role
    const setRole = (newRole: Role) => {
      role = newRole
    }

    const done = this.#dialUntilConnected(peer, to, { ...dialing, roleNow, signal: controller.signal }).finally(() => {
      cancel()
      detach()
      this.#dials.delete(key)
    })

    this.#dials.set(key, { setRole, done })
    return done
  }

  // Dials, and retries when refused. A refusal means that the NAT let the dial through, but the other peer was not
  // dialing at that moment. On a fast link the two sides' dials may never overlap, so after `punchRefusalsMax` refusals
  // the server side listens instead.
  async #dialUntilConnected(
    peer: PeerId,
    to: Multiaddr,
    { localPort, roleNow, signal }: { localPort: number; roleNow: () => Role; signal: AbortSignal },
  ): Promise<void> {
    let refusals = 0
    const shouldListen = () => roleNow() === 'server' && refusals >= networkLimits.punchRefusalsMax

    while (!shouldListen()) {
      try {
        await this.#tcp.dialFrom(localPort, to, { roleNow, signal })
        return
      } catch (error) {
        signal.throwIfAborted()
        // The port is in use while we listen on it for another peer, so retry in that case too.
        if (codeOf(error) === 'ECONNREFUSED') refusals++
        else if (!isPortTaken(error)) throw error
      }

      const doublings = Math.min(refusals, networkLimits.punchRefusalsMax)
      await sleep(this.#clock, networkTimes.punchRefusedMs * 2 ** doublings, signal)
    }

    await this.#acceptInstead(peer, to, localPort, signal)
  }

  /** Listens for the peer's dial, until that or any other direct connection to it is open. */
  async #acceptInstead(peer: PeerId, from: Multiaddr, localPort: number, signal: AbortSignal): Promise<void> {
    const { controller, detach } = linkedController(signal)
    try {
      await Promise.race([
        this.#tcp.acceptAt(localPort, from, controller.signal),
        this.#untilDirect(peer, controller.signal),
      ])
    } finally {
      detach()
      controller.abort(new NetError('DIAL_FAILED', 'the wait for a direct connection has ended'))
    }
  }

  async #untilDirect(peer: PeerId, signal: AbortSignal): Promise<void> {
    const done = Promise.withResolvers<void>()
    const onOpen = () => {
      if (this.#isDirect(peer)) done.resolve()
    }

    this.#node.addEventListener('connection:open', onOpen)
    try {
      onOpen()
      await abortable(done.promise, signal)
    } finally {
      this.#node.removeEventListener('connection:open', onOpen)
    }
  }

  // Closes a relayed connection after a grace period for its streams, if the direct connection is still open.
  async #closeRelayed(connection: Connection): Promise<void> {
    this.#relayedBeingClosed.add(connection)
    try {
      await sleep(this.#clock, networkTimes.relayedGraceMs, this.#stop.signal)
      if (this.#isDirect(remotePeerOf(connection))) await connection.close()
    } catch (error) {
      connection.abort(error as Error)
    } finally {
      this.#relayedBeingClosed.delete(connection)
    }
  }

  #isDirect(peer: PeerId): boolean {
    return this.#node.getConnections(libp2pPeerId(peer)).some(({ direct, status }) => direct && status === 'open')
  }
}

/** Reduces an address to IP and TCP port. With `peer`, appends its ID, so that the handshake accepts no other peer. */
function tcpAddress(address: Multiaddr, peer?: PeerId): Multiaddr {
  const { host, port } = tcpEndpoint(address)!
  const family = isIP(host) === 6 ? 'ip6' : 'ip4'
  const tail = peer ? `/p2p/${peer}` : ''

  return multiaddr(`/${family}/${host}/tcp/${port}${tail}`)
}

function describe(punched: Punched): string {
  if (punched.way === 'dialed') return 'at an address of its own'
  return `through a hole in its NAT (try ${punched.tries})`
}
