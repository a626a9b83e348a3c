// Per-client limits on request rate and concurrency. Each address has a token bucket in an in-memory LRU cache. This
// keeps one client from monopolizing a server, but is no defense against an attacker with many addresses.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Server, Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { RateLimiter } from '../../base/token-bucket.ts'
import { clientOf } from '../../core/client-address.ts'
import { times } from '../../core/times.ts'
import { httpLimits } from './limits.ts'

/** The configured reverse proxies. */
export interface TrustedProxies {
  has(ip: string): boolean
  clientOf(request: IncomingMessage): { ip: string; isProxied: boolean }
}

export class RequestRate {
  readonly #limiter: RateLimiter<string>

  constructor(clock: Clock) {
    const rate = { perSecond: httpLimits.routingPerSecond, burst: httpLimits.routingBurst }
    this.#limiter = new RateLimiter(clock, rate, httpLimits.routingClientsMax)
  }

  /** Counts a request. Returns 0 if it is allowed, or else the milliseconds until the next one is. */
  waitMs(address: string): number {
    return isLoopbackClient(address) ? 0 : this.#limiter.request(clientOf(address))
  }
}

/** Limits open requests or connections, in total and per client. Only the total applies to loopback clients. */
export class ConcurrencyLimiter {
  readonly #limits: { perClient: number; total: number }
  readonly #openByClient = new Map<string, number>()
  #openInTotal = 0

  constructor(limits: { perClient: number; total: number }) {
    this.#limits = limits
  }

  /** Takes a slot and returns the function that releases it, or undefined if a limit has been reached. */
  begin(address: string): (() => void) | undefined {
    const client = clientOf(address)
    const count = this.#openByClient.get(client) ?? 0
    const isClientFull = !isLoopbackClient(address) && count >= this.#limits.perClient
    if (isClientFull || this.#openInTotal >= this.#limits.total) return undefined

    this.#openByClient.set(client, count + 1)
    this.#openInTotal++

    return () => {
      this.#openInTotal--
      const remainingCount = this.#openByClient.get(client)! - 1
      if (remainingCount === 0) this.#openByClient.delete(client)
      else this.#openByClient.set(client, remainingCount)
    }
  }
}

/** Closes each new connection from a client that already has too many. Loopback clients and proxies are exempt. */
export function shareConnections(server: Pick<Server, 'on'>, isProxy?: (ip: string) => boolean): void {
  // The server limits the total itself.
  const connectionLimiter = new ConcurrencyLimiter({
    perClient: httpLimits.routingConnectionsPerClient,
    total: Number.POSITIVE_INFINITY,
  })

  server.on('connection', (socket: Socket) => {
    const { remoteAddress = '' } = socket
    if (isLoopbackClient(remoteAddress) || isProxy?.(remoteAddress)) return

    const end = connectionLimiter.begin(remoteAddress)
    if (end) socket.once('close', end)
    else socket.destroy()
  })
}

/**
 * Closes the connection unless the whole request body arrives within `routingIdleMs`. Returns a function that suspends
 * this limit for an upload. The timer then restarts once the response has been sent.
 */
export function limitBody(clock: Clock, request: IncomingMessage, response: ServerResponse): () => void {
  const { headers } = request
  const hasBody = headers['transfer-encoding'] !== undefined || Boolean(Number(headers['content-length']))
  if (!hasBody) return () => {}

  const timer = new BodyTimer(clock, request)
  // Drain the body: some clients read a refusal only after they have finished sending.
  response.once('finish', () => request.resume())

  timer.restart()
  return () => {
    timer.cancel()
    response.once('finish', () => timer.restart())
  }
}

/** Destroys a request's socket if the body is still incomplete when the time is up. */
class BodyTimer {
  readonly #clock: Clock
  readonly #request: IncomingMessage
  readonly #socket: Socket
  #cancelTimer: (() => void) | undefined

  constructor(clock: Clock, request: IncomingMessage) {
    this.#clock = clock
    this.#request = request
    this.#socket = request.socket

    const onClose = (): void => {
      this.cancel()
      this.#socket.off('close', onClose)
    }
    request.once('close', onClose)
    this.#socket.once('close', onClose)
  }

  restart(): void {
    this.cancel()
    if (this.#request.complete || this.#socket.destroyed) return

    this.#cancelTimer = this.#clock.timer(times.routingIdleMs, () => {
      if (!this.#request.complete) this.#socket.destroy()
    })
  }

  cancel(): void {
    this.#cancelTimer?.()
  }
}

/** Whether an address is loopback: a local program, or a proxy that serves many clients and limits them itself. */
export function isLoopbackClient(address: string): boolean {
  return /^(127\.|::1$|::ffff:127\.)/.test(address)
}
