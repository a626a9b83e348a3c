// The door of a link that has a password. Whoever knows it gets a cookie that is good for this link as long as its password is the same;
// programs send it with each request, as HTTP has it. Guesses are counted, for each client and for the link, and each costs so much
// work that only a few are tried at a time.
import { createHash, createHmac } from 'node:crypto'
import type { Clock } from '../../../base/clock.ts'
import { Lru } from '../../../base/lru.ts'
import { limits } from '../../../core/limits.ts'
import { times } from '../../../core/times.ts'
import { sameText } from '../../http/listen.ts'
import { clientOf } from '../../http/request-rate.ts'
import { isPassword, type Link } from '../../../peer/links/link-table.ts'

const cookieName = 'potluck-link'

export type Opened = 'open' | 'closed' | 'wrong' | 'busy'

export class Door {
  readonly #clock: Clock
  readonly #guesses = new Lru<string, { left: number; atMs: number }>(limits.linkGuessersMax)
  /** Hashes of passwords that were right, of programs that send them each time. */
  readonly #known = new Lru<string, true>(limits.linkGuessersMax)
  #trying = 0

  constructor({ clock }: { clock: Clock }) {
    this.#clock = clock
  }

  /** Whether a request may see what a link shows. */
  async isOpen(link: Link, { headers, client }: { headers: Record<string, unknown>; client: string }): Promise<Opened> {
    if (!link.password || hasCookie(link, String(headers.cookie ?? ''))) return 'open'
    const [, basic] = /^Basic ([\w+/=]{1,2000})$/i.exec(String(headers.authorization ?? '')) ?? []
    if (basic === undefined) return 'closed'
    const given = Buffer.from(basic, 'base64')
      .toString()
      .replace(/^[^:]*:/, '')
    return await this.enter(link, given, client)
  }

  /** Tries a password: `busy` if too many have been tried. */
  async enter(link: Link, given: string, client: string): Promise<Opened> {
    if (!link.password) return 'open'
    const known = createHash('sha256')
      .update(`${cookieOf(link)} ${given}`)
      .digest('hex')
    if (this.#known.get(known)) return 'open'
    const counters = [
      { name: `${link.secret} ${clientOf(client)}`, most: limits.linkGuessesPerClient },
      { name: link.secret, most: limits.linkGuesses },
    ]
    if (this.#trying >= limits.linkGuessesAtATime || counters.some((counter) => this.#left(counter) < 1)) return 'busy'
    // Counted before the work begins, or many at once would count as one.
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
    return Math.min(most, left + ((nowMs - atMs) / times.linkGuessesMs) * most)
  }

  #count(counter: { name: string; most: number }, change: number): void {
    this.#guesses.set(counter.name, { left: this.#left(counter) + change, atMs: this.#clock.monotonicMs() })
  }
}

/** For the page that took the password; no path, so that it is for this link wherever a web server has put it. */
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
