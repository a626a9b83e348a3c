// Token buckets, which limit rates such as those of requests and relayed bytes. A bucket starts full, and needs no
// timer: it is refilled when it is used.
import type { Clock } from './clock.ts'
import { Lru } from './lru.ts'

export interface Rate {
  perSecond: number
  /** The capacity of the bucket. */
  burst: number
}

export class TokenBucket {
  readonly #clock: Clock
  readonly #rate: Rate
  #tokens: number
  #refilledAtMs: number

  constructor(clock: Clock, rate: Rate) {
    this.#clock = clock
    this.#rate = rate
    this.#tokens = rate.burst
    this.#refilledAtMs = clock.monotonicMs()
  }

  /** Takes tokens, even if that leaves a deficit. Returns the milliseconds until the deficit is refilled, or 0. */
  take(count: number): number {
    const waitMs = this.waitMs(count)
    this.#tokens -= count
    return waitMs
  }

  /** The milliseconds until the bucket has that many tokens. */
  waitMs(count: number): number {
    const { perSecond, burst } = this.#rate
    const nowMs = this.#clock.monotonicMs()
    const refill = ((nowMs - this.#refilledAtMs) * perSecond) / 1_000
    this.#tokens = Math.min(burst, this.#tokens + refill)
    this.#refilledAtMs = nowMs

    const missing = count - this.#tokens
    return Math.max(0, (missing * 1_000) / perSecond)
  }
}

/** A token bucket for each client. Beyond `clientsMax`, the least recently used buckets are dropped. */
export class RateLimiter<Client> {
  readonly #clock: Clock
  readonly #rate: Rate
  readonly #buckets: Lru<Client, TokenBucket>

  constructor(clock: Clock, rate: Rate, clientsMax: number) {
    this.#clock = clock
    this.#rate = rate
    this.#buckets = new Lru(clientsMax)
  }

  /** Counts a request and returns 0, or refuses it and returns the milliseconds until the next one is allowed. */
  request(client: Client): number {
    const bucket = this.#buckets.get(client) ?? new TokenBucket(this.#clock, this.#rate)
    this.#buckets.set(client, bucket)

    const waitMs = bucket.waitMs(1)
    return waitMs > 0 ? waitMs : bucket.take(1)
  }
}
