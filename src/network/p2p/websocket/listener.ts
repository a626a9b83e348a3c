// Accepts WebSocket connections at one address. A socket counts against the limit on handshakes from its first moment,
// also while it has not finished TLS or its HTTP request.
import type { IncomingMessage, Server } from 'node:http'
import type { AddressInfo, Socket } from 'node:net'
import { type Listener, type ListenerEvents, TypedEventEmitter, type Upgrader } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { WebSocket } from 'ws'
import type { Clock } from '../../../base/clock.ts'
import { sentenceOf } from '../../../base/errors.ts'
import type { Log } from '../../../base/log.ts'
import type { HandshakeLimiter } from '../connections/limit.ts'
import { isLocalIp } from '../ip.ts'
import { networkTimes } from '../limits.ts'
import { type Client, type Proxies, plainIp } from '../proxies.ts'
import { webSocketEndpoint } from './address.ts'
import { socketOptions, WebSocketConnection } from './connection.ts'

/** Reads the current certificate chain and its key. Throws if there is none. */
export type ReadCertificate = () => Promise<{ cert: Buffer | string; key: Buffer | string }>

export interface ListenerDeps {
  handshakes: HandshakeLimiter
  proxies: Proxies
  certificate: ReadCertificate
  clock: Clock
  log: Log
}

/** The minimum interval at which a new connection makes the listener reload its certificate. */
const renewalMs = 60_000

export class WebSocketListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  /** Set if `listen` has failed. */
  failure: { error: unknown; address: string } | undefined
  readonly #deps: ListenerDeps
  readonly #upgrader: Upgrader
  readonly #stop = new AbortController()
  readonly #sockets = new Set<Socket>()
  /**
   * For each socket that has not upgraded to WebSocket yet, a function that cancels its timeout and frees its handshake
   * slot. Keyed by address, because TLS replaces the socket object.
   */
  readonly #awaitingUpgrade = new Map<string, () => void>()
  #bound: { server: Server; address: Multiaddr; port: number } | undefined

  constructor(deps: ListenerDeps, upgrader: Upgrader) {
    super()
    this.#deps = deps
    this.#upgrader = upgrader
  }

  async listen(address: Multiaddr): Promise<void> {
    const { host, port, family, isSecure } = webSocketEndpoint(address)!

    try {
      const server = isSecure ? await this.#secureServer() : process.getBuiltinModule('node:http').createServer()
      await this.#serve(server)

      await new Promise<void>((resolve, reject) =>
        server.on('error', reject).listen({ host, port, ipv6Only: family === 6 }, resolve),
      )
      this.#bound = { server, address, port: (server.address() as AddressInfo).port }
    } catch (error) {
      this.failure = { error, address: address.toString() }
      throw error
    }

    this.safeDispatchEvent('listening')
  }

  getAddrs(): Multiaddr[] {
    if (!this.#bound) return []

    const { address, port } = this.#bound
    // Keep only what lies between the TCP port and the peer ID, such as `/tls/ws`.
    const scheme = address.toString().replace(/^.*\/tcp\/\d+|\/p2p\/.*$/g, '')
    return getThinWaistAddresses(address, port).map((tcpAddress) => tcpAddress.encapsulate(scheme))
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    const { server } = this.#bound ?? {}
    this.#bound = undefined
    this.#stop.abort()

    for (const socket of this.#sockets) socket.destroy()
    if (server) await new Promise((resolve) => server.close(resolve))

    this.safeDispatchEvent('close')
  }

  async #secureServer(): Promise<Server> {
    const { certificate, clock, log } = this.#deps
    const server = process.getBuiltinModule('node:https').createServer(await certificate())

    let readAtMs = clock.monotonicMs()
    return server.on('connection', () => {
      if (clock.monotonicMs() - readAtMs < renewalMs) return

      readAtMs = clock.monotonicMs()
      certificate()
        .then((pem) => server.setSecureContext(pem))
        .catch((error: unknown) =>
          log.warn(
            `could not reload the TLS certificate, so WebSocket keeps its previous certificate: ${sentenceOf(error)}`,
          ),
        )
    })
  }

  async #serve(server: Server): Promise<void> {
    const { WebSocketServer } = await import('ws')
    const upgrades = new WebSocketServer({ ...socketOptions, noServer: true, clientTracking: false })

    server.on('connection', (socket: Socket) => this.#admit(socket))
    server.on('request', (_, response) => response.writeHead(426, { connection: 'close' }).end('WebSocket only\n'))
    server.on('upgrade', (request, socket, head) =>
      upgrades.handleUpgrade(request, socket, head, (webSocket) => this.#onUpgraded(webSocket, request)),
    )
  }

  #onUpgraded(webSocket: WebSocket, request: IncomingMessage): void {
    const stopWaiting = this.#awaitingUpgrade.get(keyOf(request.socket))
    stopWaiting?.()

    const client = this.#deps.proxies.clientOf(request)
    const connection = new WebSocketConnection(webSocket, addressOf(client, request.socket), 'inbound')
    this.#upgrader.upgradeInbound(connection, { signal: this.#stop.signal }).catch((error) => connection.abort(error))
  }

  #admit(socket: Socket): void {
    const { handshakes, clock } = this.#deps
    const key = keyOf(socket)
    const abort = (): void => {
      socket.destroy()
    }
    const remoteAddr = addressOf({ ip: plainIp(socket.remoteAddress), isProxied: false }, socket)

    const leave = handshakes.enter({ remoteAddr, abort })
    const cancel = clock.timer(networkTimes.handshakeMs, abort)
    const stopWaiting = (): void => {
      this.#awaitingUpgrade.delete(key)
      leave()
      cancel()
    }

    this.#awaitingUpgrade.set(key, stopWaiting)
    this.#sockets.add(socket)
    socket.once('close', stopWaiting).once('close', () => this.#sockets.delete(socket))
  }
}

function keyOf({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`
}

/**
 * A client's multiaddr. If a proxied client has a private IP address, that is replaced by a name under `.invalid`, so
 * that per-site limits still distinguish the client but it is never treated as local.
 */
function addressOf({ ip, isProxied }: Client, { remotePort = 0 }: Socket): Multiaddr {
  if (isProxied && isLocalIp(ip)) {
    const name = `${ip.replace(/[.:]/g, '-')}.proxied.invalid`
    return multiaddr(`/dns/${name}/tcp/${remotePort}/ws`)
  }

  const family = ip.includes(':') ? 'ip6' : 'ip4'
  return multiaddr(`/${family}/${ip}/tcp/${remotePort}/ws`)
}
