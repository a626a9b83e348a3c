// Dials another peer on its request to tell it whether it is reachable. Only the IP address that the request came from
// is dialed, and addresses in a local network that both peers are in. Otherwise others could have us dial anybody.
// Requests are limited in number and rate.

import { isIP } from 'node:net'
import * as dagCbor from '@ipld/dag-cbor'
import type { Connection } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'
import { multiaddr } from '@multiformats/multiaddr'
import { type Abortable, withDeadline } from '../../../base/abort.ts'
import type { Clock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { RateLimiter } from '../../../base/token-bucket.ts'
import type { PeerId } from '../../../core/peer.ts'
import { ipOfAddress, peerOfAddress, tcpEndpoint } from '../addresses.ts'
import { NetError } from '../errors.ts'
import { type Interfaces, isLocalIp, shareNetwork } from '../ip.ts'
import { networkLimits, networkTimes } from '../limits.ts'
import { remotePeerOf } from '../peer-id.ts'
import { isWebSocket } from '../websocket/address.ts'
import { type ProbeDeps, probeAddress } from './probe.ts'
import { sendRequest, serveRequests } from './request.ts'

export const dialBackProtocol = '/potluck/dial-back/1.0.0'

export interface DialBackAnswer {
  /** Our IP address as the other peer saw it. */
  observed: string
  /** The other peer's wall-clock time, if it sent one. */
  nowMs?: number
  /** The addresses at which the other peer reached us, without `/p2p/` tail. */
  worked: string[]
}

export interface DialBackDeps extends ProbeDeps {
  registrar: Registrar
  interfaces: Interfaces
  clock: Clock
  log: Log
}

/** The server side; the returned function stops it. */
export function serveDialBack(deps: DialBackDeps): Promise<() => Promise<void>> {
  const limiter = new DialBackLimiter(deps.clock)

  return serveRequests(deps, dialBackProtocol, async (request, connection, signal) => {
    const peer = remotePeerOf(connection)
    const observed = ipOfAddress(connection.remoteAddr)

    // The peer is behind a reverse proxy and its IP is unknown. Report a failure, or it would never look for a relay.
    const isBehindProxy = !observed && connection.direction === 'inbound' && isWebSocket(connection.remoteAddr)
    if (isBehindProxy) return dagCbor.encode({ observed: '0.0.0.0', worked: [], nowMs: deps.clock.nowMs() })

    if (!connection.direct || !observed)
      throw new NetError('STREAM_BROKEN', 'a reachability check needs a direct connection')

    const { addresses } = dagCbor.decode<Record<string, unknown>>(request)
    if (!isTexts(addresses)) throw malformed()

    using turn = limiter.tryTake(peer)
    if (!turn) throw new NetError('STREAM_BROKEN', 'too many reachability checks were requested', { retryable: true })

    const addressesToTry = ownAddresses(addresses, observed, deps.interfaces())
    const results = await Promise.all(addressesToTry.map((address) => isReachableAt(deps, peer, address, { signal })))
    const worked = addressesToTry.filter((_, index) => results[index])
    return dagCbor.encode({ observed, worked, nowMs: deps.clock.nowMs() })
  })
}

/** Asks the peer at the other end to dial these addresses of ours. Throws STREAM_BROKEN and what libp2p throws. */
export async function askDialBack(
  connection: Connection,
  addresses: readonly string[],
  { signal }: { signal: AbortSignal },
): Promise<DialBackAnswer> {
  const request = dagCbor.encode({ addresses: addresses.slice(0, networkLimits.dialBackAddressesMax) })
  const response = await sendRequest(connection, dialBackProtocol, request, signal)

  const { observed, worked, nowMs } = dagCbor.decode<Record<string, unknown>>(response)
  const isObservedIp = typeof observed === 'string' && isIP(observed) !== 0
  if (!isObservedIp || !isTexts(worked) || typeof nowMs !== 'number') throw malformed()

  return { observed, nowMs, worked: trustedAddresses(worked, observed, addresses) }
}

/** Keeps a reported address only if we asked about it, or if it is one of our ports at the observed IP address. */
export function trustedAddresses(worked: readonly string[], observed: string, asked: readonly string[]): string[] {
  const ports = new Set(asked.map((address) => tcpEndpoint(multiaddr(address))?.port))

  const isOurs = (text: string) => {
    if (asked.includes(text)) return true
    const endpoint = tcpEndpoint(multiaddr(text))
    return endpoint !== undefined && ports.has(endpoint.port) && endpoint.host === observed
  }

  return worked.slice(0, networkLimits.dialBackAddressesMax).filter(isOurs)
}

/**
 * The addresses to dial back: the requested ones that we may dial, and each requested port at `observed`, the IP
 * address that the request came from.
 */
export function ownAddresses(requested: readonly string[], observed: string, interfaces: readonly string[]): string[] {
  const found = new Set<string>()
  const ports = new Set<number>()

  for (const text of requested.slice(0, networkLimits.dialBackAddressesMax)) {
    const endpoint = readEndpoint(text)
    if (!endpoint) continue

    const { host, port } = endpoint
    ports.add(port)
    const isOnSharedNetwork = isLocalIp(host) && isLocalIp(observed) && shareNetwork(interfaces, host, observed)
    if (host === observed || isOnSharedNetwork) found.add(text)
  }

  // Also try each port at the observed IP address, because a router may forward that port to the peer.
  const family = observed.includes(':') ? 'ip6' : 'ip4'
  for (const port of ports) found.add(`/${family}/${observed}/tcp/${port}`)

  return [...found].slice(0, networkLimits.dialBackAddressesMax)
}

// Always dials: an existing connection does not show that a new one can be made.
export async function isReachableAt(
  deps: DialBackDeps,
  peer: PeerId,
  address: string,
  options: Abortable,
): Promise<boolean> {
  const dial = (signal: AbortSignal) => probeAddress(deps, { peer, address }, { signal })
  try {
    await withDeadline(deps.clock, networkTimes.dialAddressMs, 'dialing back', dial, options)
    return true
  } catch {
    options.signal?.throwIfAborted()
    return false
  }
}

/** Limits dial-backs: how many at once, and how many per minute for each peer. */
export class DialBackLimiter {
  readonly #limiter: RateLimiter<PeerId>
  #running = 0

  constructor(clock: Clock) {
    const rate = { perSecond: networkLimits.dialBacksPerMinute / 60, burst: networkLimits.dialBacksPerMinute }
    this.#limiter = new RateLimiter(clock, rate, networkLimits.dialBackPeersMax)
  }

  /** Takes a slot, which the caller disposes of. Undefined if either limit is reached. */
  tryTake(peer: PeerId): Disposable | undefined {
    if (this.#running >= networkLimits.dialBacksAtATime) return undefined

    const waitMs = this.#limiter.request(peer)
    if (waitMs > 0) return undefined

    this.#running++
    return {
      [Symbol.dispose]: () => {
        this.#running--
      },
    }
  }
}

function readEndpoint(text: string): ReturnType<typeof tcpEndpoint> {
  try {
    const address = multiaddr(text)
    return peerOfAddress(address) === undefined ? tcpEndpoint(address) : undefined
  } catch {
    return undefined
  }
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}

function malformed(): NetError {
  return new NetError('STREAM_BROKEN', 'received an invalid reachability check message')
}
