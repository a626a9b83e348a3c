// How often each address may ask, a bucket of tokens for each, in memory, the ones used longest ago forgotten; and how many
// connections it may have open. It keeps one client from taking a hub from all others; it is no defence against an attacker
// with many addresses.
import type { Server, Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { RateLimiter } from '../../base/token-bucket.ts'
import { limits } from '../../core/limits.ts'

export class RequestRate {
  readonly #limiter: RateLimiter<string>

  constructor(clock: Clock) {
    const rate = { perSecond: limits.routingPerSecond, burst: limits.routingBurst }
    this.#limiter = new RateLimiter(clock, rate, limits.routingClientsMax)
  }

  /** Counts a request: 0 if it may go on, else the milliseconds after which the next one may. */
  waitMs(address: string): number {
    return isHere(address) ? 0 : this.#limiter.request(clientOf(address))
  }
}

/** Counts open requests or connections, in all and for each client. This machine and its proxies are bounded only by the total. */
export class UnderWay {
  readonly #most: { perClient: number; total: number }
  readonly #clients = new Map<string, number>()
  #all = 0

  constructor(most: { perClient: number; total: number }) {
    this.#most = most
  }

  /** Counts one until the returned function is called; undefined if there are too many already. */
  begin(address: string): (() => void) | undefined {
    const client = clientOf(address)
    const count = this.#clients.get(client) ?? 0
    const isTooMuch = !isHere(address) && count >= this.#most.perClient
    if (isTooMuch || this.#all >= this.#most.total) return undefined
    this.#clients.set(client, count + 1)
    this.#all++
    return () => {
      this.#all--
      const left = this.#clients.get(client)! - 1
      if (left === 0) this.#clients.delete(client)
      else this.#clients.set(client, left)
    }
  }
}

/** Drops connections of a client that has too many. */
export function shareConnections(server: Pick<Server, 'on'>): void {
  // The server limits the total itself.
  const open = new UnderWay({ perClient: limits.routingConnectionsPerClient, total: Number.POSITIVE_INFINITY })
  server.on('connection', (socket: Socket) => {
    const { remoteAddress = '' } = socket
    if (isHere(remoteAddress)) return
    const end = open.begin(remoteAddress)
    if (end) socket.once('close', end)
    else socket.destroy()
  })
}

// This machine itself, or a proxy on it that stands for everybody and has a limit of its own.
export function isHere(address: string): boolean {
  return /^(127\.|::1$|::ffff:127\.)/.test(address)
}

// A household has a whole /64, and may take any address in it.
export function clientOf(address: string): string {
  if (!address.includes(':') || address.startsWith('::ffff:')) return address
  const [head = '', tail] = address.split('::')
  const groups = head.split(':')
  if (tail === undefined) return groups.slice(0, 4).join(':')
  const missing = 8 - groups.length - tail.split(':').length
  return [...groups, ...Array.from({ length: missing }, () => '0'), ...tail.split(':')].slice(0, 4).join(':')
}
