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

export class PasswordGate {
  readonly #clock: Clock
  readonly #guesses = new Lru<string, { left: number; atMs: number }>(gatewayLimits.linkGuessersMax)
  /** Fast hashes of verified passwords. Basic authentication would otherwise need the slow hash on every request. */
  readonly #known = new Lru<string, true>(gatewayLimits.linkGuessersMax)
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

  /** Tries a password. Returns `busy` if too many have been tried, or are being checked right now. */
  async enter(link: Link, given: string, client: string): Promise<PasswordResult> {
    if (!link.password) return 'open'
    const known = createHash('sha256')
      .update(`${cookieOf(link)} ${given}`)
      .digest('hex')
    if (this.#known.get(known)) return 'open'
    const counters = [
      { name: `${link.secret} ${clientOf(client)}`, most: gatewayLimits.linkGuessesPerClient },
      { name: link.secret, most: gatewayLimits.linkGuesses },
    ]
    if (this.#trying >= gatewayLimits.linkGuessesAtATime || counters.some((counter) => this.#left(counter) < 1))
      return 'busy'
    // Count the attempt before hashing, or concurrent attempts could exceed the limit. Success refunds it.
    for (const counter of counters) this.#count(counter, -1)
    this.#trying++
    try {
      if (!(await isPassword(given, link.password))) return 'wrong'
    } finally {
      this.#trying--
    }
    for (const counter of counters) this.#count(counter, 1)
    this.#known.set(known, true)
    return 'open'
  }

  #left({ name, most }: { name: string; most: number }): number {
    const nowMs = this.#clock.monotonicMs()
    const { left, atMs } = this.#guesses.get(name) ?? { left: most, atMs: nowMs }
    return Math.min(most, left + ((nowMs - atMs) / gatewayTimes.linkGuessesMs) * most)
  }

  #count(counter: { name: string; most: number }, change: number): void {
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
