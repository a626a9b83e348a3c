// The TCP dials of a hole punch. Both peers dial each other at the same time, from the ports that they have announced,
// so that each one's NAT lets the other's packets in.
import { isIP } from 'node:net'
import type { Libp2p } from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { abortable, linkedController } from '../../../base/abort.ts'
import { type Clock, sleep } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import type { PeerId } from '../../../core/peer.ts'
import { tcpEndpoint } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { isPortTaken, type TcpTransport } from '../libp2p/tcp.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { libp2pPeerId } from '../peer-id.ts'

/** In a hole punch both sides dial, so they agree beforehand which one acts as the client in the handshake. */
type Role = 'client' | 'server'

/**
 * A dial that may serve several attempts in turn. For example, one attempt starts it as the client and times out. The
 * next attempt, as the server, finds it still running and changes its role. The dial reads the role again before each
 * retry and when its socket connects, so it then shakes hands as the server.
 */
interface RunningDial {
  current: { role: Role }
  done: Promise<void>
}

interface Dialing {
  localPort: number
  role: Role
}

interface PunchDialsDeps {
  node: Libp2p
  tcp: TcpTransport
  clock: Clock
  /** Ends all dials. */
  stopSignal: AbortSignal
}

export class PunchDials {
  readonly #deps: PunchDialsDeps
  /** The pending dials, by local port and remote address. */
  readonly #running = new Map<string, RunningDial>()

  constructor(deps: PunchDialsDeps) {
    this.#deps = deps
  }

  // Dials all addresses in parallel. The other dials are not canceled when one connects, because the two sides might
  // disagree about which was first. An inbound direct connection from the peer also counts as success.
  async dialAll(peer: PeerId, addresses: Multiaddr[], dialing: Dialing & { signal: AbortSignal }): Promise<void> {
    const dials = addresses.map((to) => this.#startOrReuseDial(peer, tcpAddress(to, peer), dialing))

    try {
      const connected = Promise.any([...dials, this.#untilDirect(peer, dialing.signal)])
      await abortable(connected, dialing.signal)
    } catch (error) {
      throw error instanceof AggregateError ? error.errors[0] : error
    }
  }

  // Reuses the pending dial of an earlier attempt, if there is one. A fresh dial between the same ports could fail,
  // because a NAT that remembers the earlier connection may drop the new SYN packet as forged.
  #startOrReuseDial(peer: PeerId, to: Multiaddr, dialing: Dialing): Promise<void> {
    const key = `${dialing.localPort} ${to}`
    const running = this.#running.get(key)
    if (running) {
      running.current.role = dialing.role
      return running.done
    }

    return this.#startDial(key, peer, to, dialing)
  }

  /** The dial outlives its attempt: it ends after `punchHoldMs` at the latest, and is listed under `key` until then. */
  #startDial(key: string, peer: PeerId, to: Multiaddr, dialing: Dialing): Promise<void> {
    const { controller, detach } = linkedController(this.#deps.stopSignal)
    const tooLong = new NetError('DIAL_FAILED', 'no answer in time')
    const cancel = this.#deps.clock.timer(networkTimes.punchHoldMs, () => controller.abort(tooLong))

    const current = { role: dialing.role }
    const roleNow = () => current.role

    const done = this.#dialUntilConnected(peer, to, { ...dialing, roleNow, signal: controller.signal }).finally(() => {
      cancel()
      detach()
      this.#running.delete(key)
    })

    this.#running.set(key, { current, done })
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
        await this.#deps.tcp.dialFrom(localPort, to, { roleNow, signal })
        return
      } catch (error) {
        signal.throwIfAborted()
        // The port is in use while we listen on it for another peer, so retry in that case too.
        if (codeOf(error) === 'ECONNREFUSED') refusals++
        else if (!isPortTaken(error)) throw error
      }

      const doublings = Math.min(refusals, networkLimits.punchRefusalsMax)
      await sleep(this.#deps.clock, networkTimes.punchRefusedMs * 2 ** doublings, signal)
    }

    await this.#acceptInstead(peer, to, localPort, signal)
  }

  /** Listens for the peer's dial, until that or any other direct connection to it is open. */
  async #acceptInstead(peer: PeerId, from: Multiaddr, localPort: number, signal: AbortSignal): Promise<void> {
    const { controller, detach } = linkedController(signal)
    try {
      await Promise.race([
        this.#deps.tcp.acceptAt(localPort, from, controller.signal),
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
      if (hasDirectConnection(this.#deps.node, peer)) done.resolve()
    }

    this.#deps.node.addEventListener('connection:open', onOpen)
    try {
      onOpen()
      await abortable(done.promise, signal)
    } finally {
      this.#deps.node.removeEventListener('connection:open', onOpen)
    }
  }
}

export function hasDirectConnection(node: Libp2p, peer: PeerId): boolean {
  return node.getConnections(libp2pPeerId(peer)).some(({ direct, status }) => direct && status === 'open')
}

/** Reduces an address to IP and TCP port. With `peer`, appends its ID, so that the handshake accepts no other peer. */
export function tcpAddress(address: Multiaddr, peer?: PeerId): Multiaddr {
  const { host, port } = tcpEndpoint(address)!
  const family = isIP(host) === 6 ? 'ip6' : 'ip4'
  const tail = peer ? `/p2p/${peer}` : ''

  return multiaddr(`/${family}/${host}/tcp/${port}${tail}`)
}
