// Checks the passwords of links. A browser that enters the right password gets a cookie, valid for this link until the
// password changes; other clients use Basic authentication. Attempts are rate-limited per client and per link, and only
// a few run concurrently because password hashing is expensive.
import { createHash, createHmac } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { isPassword, type Link } from '../../../peer/links/link-table.ts'
import { sameText } from '../../http/listen.ts'
import { clientOf } from '../../http/request-rate.ts'
import { gatewayLimits, gatewayTimes } from '../limits.ts'

const cookieName = 'potluck-link'

export type PasswordResult = 'open' | 'closed' | 'wrong' | 'busy'

interface Counter {
  name: string
  most: number
}

export class PasswordGate {
  readonly #clock: Clock
  readonly #guesses = new Lru<string, { left: number; atMs: number }>(gatewayLimits.linkGuessersMax)
  /**
   * By link, a fast hash of its password once that was verified. Basic authentication would otherwise need the slow
   * hash on every request.
   */
  readonly #known = new Lru<string, string>(gatewayLimits.linkGuessersMax)
  /** The clients that have entered a link's password. The guesses of other clients do not lock them out. */
  readonly #admitted = new Lru<string, true>(gatewayLimits.linkGuessersMax)
  #trying = 0

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  /**
   * Checks the request's cookie or Basic credentials. `closed`: the link has a password, and the request has neither a
   * valid cookie nor credentials.
   */
  async isOpen(
    link: Link,
    { headers, client }: { headers: Record<string, unknown>; client: string },
  ): Promise<PasswordResult> {
    if (!link.password || hasCookie(link, String(headers.cookie ?? ''))) return 'open'
    const [, basic] = /^Basic ([\w+/=]{1,2000})$/i.exec(String(headers.authorization ?? '')) ?? []
    if (basic === undefined) return 'closed'
    const given = Buffer.from(basic, 'base64')
      .toString()
      .replace(/^[^:]*:/, '')
    return await this.enter(link, given, client)
  }

  /**
   * Tries a password. Returns `busy` if too many have been tried, or are being checked right now. That answer must not
   * depend on `given`, or a client could go on guessing without being counted.
   */
  async enter(link: Link, given: string, client: string): Promise<PasswordResult> {
    if (!link.password) return 'open'

    const visitor = `${link.secret} ${clientOf(client)}`
    const counters: Counter[] = [{ name: visitor, most: gatewayLimits.linkGuessesPerClient }]
    if (!this.#admitted.get(visitor)) counters.push({ name: link.secret, most: gatewayLimits.linkGuesses })
    if (counters.some((counter) => this.#left(counter) < 1)) return 'busy'

    const cookie = cookieOf(link)
    const known = this.#known.get(cookie)
    if (!known && this.#trying >= gatewayLimits.linkGuessesAtATime) return 'busy'

    // Count the attempt before hashing, or concurrent attempts could exceed the limit. Success refunds it.
    for (const counter of counters) this.#count(counter, -1)

    const hash = createHash('sha256').update(`${cookie} ${given.normalize()}`).digest('hex')
    const isRight = known ? sameText(hash, known) : await this.#verify(given, link.password)
    if (!isRight) return 'wrong'

    for (const counter of counters) this.#count(counter, 1)
    this.#known.set(cookie, hash)
    this.#admitted.set(visitor, true)

    return 'open'
  }

  async #verify(given: string, password: NonNullable<Link['password']>): Promise<boolean> {
    this.#trying++
    try {
      return await isPassword(given, password)
    } finally {
      this.#trying--
    }
  }

  #left({ name, most }: Counter): number {
    const nowMs = this.#clock.monotonicMs()
    const { left, atMs } = this.#guesses.get(name) ?? { left: most, atMs: nowMs }
    return Math.min(most, left + ((nowMs - atMs) / gatewayTimes.linkGuessesMs) * most)
  }

  #count(counter: Counter, change: number): void {
    this.#guesses.set(counter.name, { left: this.#left(counter) + change, atMs: this.#clock.monotonicMs() })
  }
}

/**
 * The Set-Cookie value after a correct password. It has no Path, so the browser limits the cookie to the link's URL,
 * even if a reverse proxy adds a prefix to that URL.
 */
export function cookieHeader(link: Link, isSecure: boolean): string {
  return `${cookieName}=${cookieOf(link)}; HttpOnly; SameSite=Lax${isSecure ? '; Secure' : ''}`
}

function cookieOf({ secret, password }: Link): string {
  return createHmac('sha256', password?.hash ?? '')
    .update(secret)
    .digest('hex')
}

function hasCookie(link: Link, cookies: string): boolean {
  const expected = cookieOf(link)
  return cookies.split(';').some((cookie) => {
    const [name, value = ''] = cookie.trim().split('=')
    return name === cookieName && sameText(value, expected)
  })
}
