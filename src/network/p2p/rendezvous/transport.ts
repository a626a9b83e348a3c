// The libp2p transport for rendezvous addresses. The rendezvous is an optional DHT (hyperdht) through which machines
// connect without an open port. While it is off, the transport dials nothing, and hyperdht is loaded only when it is
// first turned on. It uses only the bootstrap nodes of this machine's setting, even if a peer's address names others.
import { createHmac } from 'node:crypto'
import {
  type Connection,
  type DialTransportOptions,
  type Listener,
  type Transport,
  transportSymbol,
  type Upgrader,
} from '@libp2p/interface'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import * as networkAdvice from '../../../advice/network.ts'
import { abortable, withDeadline } from '../../../base/abort.ts'
import { backOffMs } from '../../../base/backoff.ts'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import { abandoned } from '../../../base/failures.ts'
import type { Log } from '../../../base/log.ts'
import { Lru } from '../../../base/lru.ts'
import { advise } from '../../../base/suggestions.ts'
import { limits } from '../../../core/limits.ts'
import type { PeerId } from '../../../core/peer.ts'
import { isRendezvous, parseRendezvous, rendezvousAddress } from '../../../core/rendezvous.ts'
import { peerOfAddress } from '../addresses.ts'
import { HandshakeLimiter } from '../connections/limit.ts'
import type { Door } from '../door/door.ts'
import { NetError } from '../errors.ts'
import { networkTimes } from '../limits.ts'
import { RendezvousConnection } from './connection.ts'
import { dialThrough, isCutOff, RendezvousFailure } from './dial.ts'
import { type DhtNode, type DhtServer, type DhtStream, loadHyperDht, openDhtNode } from './hyperdht.ts'
import { rendezvousLimits } from './limits.ts'

export type RendezvousStatus =
  | { state: 'off' | 'starting' | 'blocked' }
  | { state: 'unavailable'; why: string }
  | {
      state: 'ready'
      /** Too few nodes answer to cross this machine's NAT. */
      lacksNodes: boolean
      isSymmetric: boolean
      /** Peers with repeated failures that indicate two symmetric NATs. A single failure may just be packet loss. */
      uncrossable: PeerId[]
    }

/** The failed attempts in a row to reach one rendezvous key. */
interface Failure {
  /** The error of the last attempt. Dials throw it again until `untilMs`. */
  error: unknown
  failures: number
  untilMs: number
  peer: PeerId | undefined
}

/** What exists while the rendezvous is on. */
interface Session {
  dht: DhtNode
  server: DhtServer
  address: Multiaddr
  stop: AbortController
  /** The running attempts, by rendezvous key. */
  attempts: Map<string, Promise<Connection>>
  failed: Lru<string, Failure>
}

interface RendezvousDeps {
  clock: Clock
  log: Log
  door: Pick<Door, 'intercept'>
}

/** Whether a connection came through the rendezvous. It says nothing about who can dial this peer's TCP port. */
export function isThroughRendezvous({ remoteAddr }: Pick<Connection, 'remoteAddr'>): boolean {
  // A dialed connection has a rendezvous address, which uses `/memory`. An accepted one has the remote UDP address.
  return remoteAddr.getComponents().some(({ name }) => name === 'memory' || name === 'udp')
}

/** The peers to which at least two attempts in a row have failed, the last one because of symmetric NATs. */
function uncrossablePeers(failed: Session['failed']): PeerId[] {
  const peers: PeerId[] = []
  for (const [, { error, peer, failures }] of failed) {
    const isSymmetric = error instanceof RendezvousFailure && error.why === 'symmetric'
    if (peer && isSymmetric && failures > 1) peers.push(peer)
  }
  return peers
}

export class RendezvousTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'potluck-rendezvous'
  readonly #deps: RendezvousDeps
  /**
   * The seed of this peer's hyperdht key pair. It is derived from the identity, so that the address survives restarts
   * and rotations of the cluster secret, and the DHT never sees the PeerId.
   */
  readonly #seed: Uint8Array
  readonly #handshakes = new HandshakeLimiter()
  #upgrader: Upgrader | undefined
  #setting = 'off'
  #session: Session | undefined
  #unavailable: string | undefined

  constructor(deps: RendezvousDeps, identity: Uint8Array) {
    this.#deps = deps
    this.#seed = createHmac('sha256', identity).update('potluck rendezvous 1').digest()
  }

  attach({ upgrader }: { upgrader: Upgrader }): this {
    this.#upgrader = upgrader
    return this
  }

  /** Like `change`, but only logs a failure: a peer must start even if hyperdht does not load. */
  async begin(setting: string): Promise<void> {
    await this.change(setting).catch((error) => {
      this.#setting = setting
      this.#unavailable = sentenceOf(error)
      this.#deps.log.warn(this.#unavailable)
    })
  }

  /**
   * Applies a setting, and closes the connections made under the previous one. If hyperdht does not load, throws
   * RENDEZVOUS_UNAVAILABLE and changes nothing.
   */
  async change(setting: string): Promise<void> {
    if (setting === this.#setting) return
    if (setting !== 'off') loadHyperDht()

    const previousSession = this.#session
    this.#setting = setting
    this.#session = undefined
    this.#unavailable = undefined

    if (previousSession) await this.#close(previousSession)

    // The setting may have been changed again meanwhile.
    if (setting !== 'off' && setting === this.#setting) this.#session ??= this.#open(setting)
  }

  /** This peer's rendezvous address, without the `/p2p/` tail. Empty while the rendezvous is off. */
  addresses(): Multiaddr[] {
    return this.#session ? [this.#session.address] : []
  }

  status(): RendezvousStatus {
    if (this.#unavailable !== undefined) return { state: 'unavailable', why: this.#unavailable }
    if (!this.#session) return { state: 'off' }

    const { dht, failed } = this.#session
    if (!dht.bootstrapped) return { state: 'starting' }
    if (isCutOff(dht)) return { state: 'blocked' }

    const lacksNodes = dht.firewalled && dht.nodes.length < rendezvousLimits.nodesMin
    return { state: 'ready', lacksNodes, isSymmetric: dht.randomized, uncrossable: uncrossablePeers(failed) }
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return this.#session ? addresses.filter((address) => isRendezvous(address.toString())) : []
  }

  listenFilter(): Multiaddr[] {
    return []
  }

  createListener(): Listener {
    throw new NetError('LISTEN_FAILED', advise`cannot listen on a rendezvous address; ${networkAdvice.seeRendezvous}`)
  }

  /**
   * Starts a connection attempt, or joins the running one. The attempt continues if this dial times out, and libp2p
   * then receives the connection through its upgrader.
   */
  async dial(address: Multiaddr, { signal }: DialTransportOptions): Promise<Connection> {
    const session = this.#session
    const key = parseRendezvous(address.toString())?.key
    if (!session || !key) throw new NetError('DIAL_FAILED', 'the rendezvous is off on this machine')

    const ownKey = parseRendezvous(session.address.toString())!.key
    if (key === ownKey) throw new NetError('DIAL_FAILED', 'that is this peer itself')

    const lastFailure = session.failed.get(key)
    if (lastFailure && lastFailure.untilMs > this.#deps.clock.monotonicMs()) throw lastFailure.error

    const attempt = session.attempts.get(key) ?? this.#startAttempt(session, key, address)
    return await abortable(attempt, signal)
  }

  /** Lists a new attempt in the session for as long as it runs. Throws DIAL_FAILED if too many are running. */
  #startAttempt(session: Session, key: string, address: Multiaddr): Promise<Connection> {
    const { attempts } = session
    if (attempts.size >= rendezvousLimits.attemptsMax)
      throw new NetError('DIAL_FAILED', 'too many machines are being dialed at the rendezvous', { retryable: true })

    const attempt = this.#attempt(session, key, address).finally(() => attempts.delete(key))
    attempts.set(key, attempt)
    return attempt
  }

  async #attempt({ dht, stop, failed }: Session, key: string, address: Multiaddr): Promise<Connection> {
    const { clock, log } = this.#deps

    let socket: RendezvousConnection | undefined
    const connect = async (signal: AbortSignal): Promise<Connection> => {
      socket = await dialThrough(dht, address, signal)
      return await this.#upgrader!.upgradeOutbound(socket, { signal })
    }

    try {
      const connection = await withDeadline(clock, rendezvousLimits.attemptMs, 'the rendezvous', connect, stop)
      failed.delete(key)
      return connection
    } catch (error) {
      socket?.abort(error as Error)
      log.debug(`could not connect to ${address}: ${sentenceOf(error)}`)

      const failures = (failed.get(key)?.failures ?? 0) + 1
      const untilMs = clock.monotonicMs() + backOffMs(failures, rendezvousLimits.retry)
      failed.set(key, { error, failures, untilMs, peer: peerOfAddress(address) })
      throw error
    }
  }

  #open(nodes: string): Session {
    const keyPair = loadHyperDht().keyPair(this.#seed)
    const dht = openDhtNode(nodes)
    const stop = new AbortController()

    const server = dht.createServer({ shareLocalAddress: false }, (stream) => void this.#accept(stream, stop))
    server.listen(keyPair).catch((error) => {
      if (!stop.signal.aborted) this.#deps.log.warn(`the rendezvous did not start: ${sentenceOf(error)}`)
    })

    // While this machine is announced nowhere, announce it as soon as a DHT node is found. Otherwise a machine that
    // started offline would be announced only five minutes after it comes online.
    dht.on('add-node', () => {
      if (server.relayAddresses.length === 0) server.refresh()
    })

    const key = Buffer.from(keyPair.publicKey).toString('base64url')
    const address = multiaddr(rendezvousAddress(key, nodes))
    return { dht, server, address, stop, attempts: new Map(), failed: new Lru(limits.membersMax) }
  }

  async #accept(stream: DhtStream, { signal }: AbortController): Promise<void> {
    const { clock, door, log } = this.#deps
    const { remoteHost, remotePort } = stream.rawStream
    const socket = new RendezvousConnection(stream, multiaddr(`/ip4/${remoteHost}/udp/${remotePort}`), 'inbound')

    const leave = this.#handshakes.enter(socket)
    const upgrade = (limit: AbortSignal) => this.#upgrader!.upgradeInbound(socket, { signal: limit })

    try {
      const isVisitor = await door.intercept(socket)
      if (!isVisitor) await withDeadline(clock, networkTimes.handshakeMs, 'a handshake', upgrade, { signal })
    } catch (error) {
      log.debug(`a connection from ${remoteHost} through the rendezvous failed: ${sentenceOf(error)}`)
      socket.abort(error as Error)
    } finally {
      leave()
    }
  }

  async #close({ dht, server, stop }: Session): Promise<void> {
    stop.abort(new NetError('DIAL_FAILED', 'the rendezvous was turned off'))
    await withDeadline(this.#deps.clock, rendezvousLimits.closeMs, 'leaving', () => server.close()).catch(abandoned)
    await dht.destroy({ force: true })
  }
}
