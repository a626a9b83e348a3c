// Checks the passwords of links, for browsers and guests alike. Attempts are rate-limited per client and per link, and
// only a few run concurrently because password hashing is expensive.
import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { clientOf } from '../../../core/client-address.ts'
import { linkLimits, linkTimes } from './limits.ts'
import { isPassword, type Link } from './link-table.ts'

export type PasswordResult = 'open' | 'closed' | 'wrong' | 'busy'

/** A token bucket: it holds at most `most` attempts, and refills evenly within `linkTimes.linkGuessesMs`. */
interface Counter {
  name: string
  most: number
}

export class PasswordGate {
  readonly #clock: Clock
  /** By counter name, the attempts that were left at the time `atMs`. */
  readonly #guesses = new Lru<string, { left: number; atMs: number }>(linkLimits.linkGuessersMax)
  /**
   * By link, a fast hash of its password once that was verified. Basic authentication would otherwise need the slow
   * hash on every request.
   */
  readonly #verifiedHashes = new Lru<string, Uint8Array>(linkLimits.linkGuessersMax)
  /** The clients that have entered a link's password. The guesses of other clients do not lock them out. */
  readonly #admitted = new Lru<string, true>(linkLimits.linkGuessersMax)
  #runningCheckCount = 0

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  /**
   * Tries a password. Returns `busy` if too many have been tried, or are being checked right now. That answer must not
   * depend on the password, or a client could go on guessing without being counted.
   */
  async enter(link: Pick<Link, 'secret' | 'password'>, givenPassword: string, client: string): Promise<PasswordResult> {
    if (!link.password) return 'open'

    const visitor = `${link.secret} ${clientOf(client)}`
    const counters: Counter[] = [{ name: visitor, most: linkLimits.linkGuessesPerClient }]
    if (!this.#admitted.get(visitor)) counters.push({ name: link.secret, most: linkLimits.linkGuesses })
    if (counters.some((counter) => this.#attemptsLeft(counter) < 1)) return 'busy'

    const key = `${link.secret} ${Buffer.from(link.password.hash).toString('hex')}`
    const verifiedHash = this.#verifiedHashes.get(key)
    if (!verifiedHash && this.#runningCheckCount >= linkLimits.linkGuessesAtATime) return 'busy'

    // Count the attempt before hashing, or concurrent attempts could exceed the limit. Success refunds it.
    for (const counter of counters) this.#changeAttemptsLeft(counter, -1)

    const hash = createHmac('sha256', key).update(givenPassword.normalize()).digest()
    const isRight = verifiedHash
      ? timingSafeEqual(hash, verifiedHash)
      : await this.#verify(givenPassword, link.password)
    if (!isRight) return 'wrong'

    for (const counter of counters) this.#changeAttemptsLeft(counter, 1)
    this.#verifiedHashes.set(key, hash)
    this.#admitted.set(visitor, true)

    return 'open'
  }

  async #verify(givenPassword: string, password: NonNullable<Link['password']>): Promise<boolean> {
    this.#runningCheckCount++
    try {
      return await isPassword(givenPassword, password)
    } finally {
      this.#runningCheckCount--
    }
  }

  #attemptsLeft({ name, most }: Counter): number {
    const nowMs = this.#clock.monotonicMs()
    const { left, atMs } = this.#guesses.get(name) ?? { left: most, atMs: nowMs }
    return Math.min(most, left + ((nowMs - atMs) / linkTimes.linkGuessesMs) * most)
  }

  #changeAttemptsLeft(counter: Counter, change: number): void {
    this.#guesses.set(counter.name, { left: this.#attemptsLeft(counter) + change, atMs: this.#clock.monotonicMs() })
  }
}
