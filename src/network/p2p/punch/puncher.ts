// Replaces relayed connections by direct ones: when another peer has connected to us through a relay, this dials it
// directly or punches a hole (dcutr.ts), and it answers the hole-punch requests of peers that we have connected to.
// Failed attempts are repeated with a backoff while the relayed connection is open, and traffic uses the relay
// meanwhile. After a success, the relayed connection is closed following a grace period.

import type { Connection, IdentifyResult, Libp2p, Stream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { linkedController } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { platform } from '../../../base/platform.ts'
import type { Scope } from '../../../base/scope.ts'
import type { PeerId } from '../../../core/peer.ts'
import { relayOfAddress, tcpEndpoint } from '../addresses.ts'
import { StreamChannel } from '../channel.ts'
import { NetError } from '../errors.ts'
import { type Interfaces, machineInterfaces } from '../ip.ts'
import type { TcpTransport } from '../libp2p/tcp.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { libp2pPeerId, remotePeerOf } from '../peer-id.ts'
import { allowedAddresses, movedToPort, type Observed } from './addresses.ts'
import { answerPunch, type Punched, type PunchSide, type PunchStarter, punchProtocol, startPunch } from './dcutr.ts'
import { hasDirectConnection, PunchDials, tcpAddress } from './punch-dials.ts'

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
  readonly #dials: PunchDials
  readonly #relayedBeingClosed = new Set<Connection>()
  #cancelTimer = () => {}
  #hasReportedFallback = false

  constructor(deps: { node: Libp2p; tcp: TcpTransport; clock: Clock; log: Log; interfaces?: Interfaces }) {
    this.#node = deps.node
    this.#tcp = deps.tcp
    this.#clock = deps.clock
    this.#log = deps.log
    this.#interfaces = deps.interfaces ?? outerInterfaces
    this.#dials = new PunchDials({
      node: this.#node,
      tcp: this.#tcp,
      clock: this.#clock,
      stopSignal: this.#stop.signal,
    })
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
    // A retry uses `retryPort` in place of the observed port, provided that the NAT preserves port numbers.
    const observed = () => movedToPort(this.#observedBy(connection), retryPort)
    return {
      observedAddresses: () => [tcpAddress(observed().address)],
      allowed: (addresses) => allowedAddresses(addresses, this.#interfaces()),
      dial: (addresses, role, signal) =>
        this.#dials.dialAll(peer, addresses, { localPort: observed().localPort, role, signal }),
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

  // Closes a relayed connection after a grace period for its streams, if the direct connection is still open.
  async #closeRelayed(connection: Connection): Promise<void> {
    this.#relayedBeingClosed.add(connection)
    try {
      await sleep(this.#clock, networkTimes.relayedGraceMs, this.#stop.signal)
      if (this.#isDirect(remotePeerOf(connection)) && !carriesBitswap(connection)) await connection.close()
    } catch (error) {
      connection.abort(error as Error)
    } finally {
      this.#relayedBeingClosed.delete(connection)
    }
  }

  #isDirect(peer: PeerId): boolean {
    return hasDirectConnection(this.#node, peer)
  }
}

function describe(punched: Punched): string {
  if (punched.way === 'dialed') return 'at an address of its own'
  return `through a hole in its NAT (try ${punched.tries})`
}

/**
 * Kubo keeps its Bitswap stream where it has opened it. After one failed write it asks this peer for nothing more,
 * although another connection is open. Only its wants stay on the relay: the blocks take the direct connection.
 */
function carriesBitswap({ streams }: Connection): boolean {
  return streams.some(({ protocol }) => protocol.startsWith('/ipfs/bitswap'))
}
