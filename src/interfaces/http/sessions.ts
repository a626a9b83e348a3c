// Who may use the API from the page: a browser that was let in once. It has two halves of a pass. One is a cookie that no script can
// read and that is sent from no other site. But browsers send cookies to every port of a host, and so to any program here that
// somebody opens in them: the other half is known to the page alone, and neither is worth anything without the other. Nothing is
// kept here, so that a page goes on when the peer was started anew.
import { createHmac, randomBytes } from 'node:crypto'
import type { FastifyRequest } from 'fastify'
import type { Clock } from '../../base/clock.ts'
import { times } from '../../core/times.ts'
import { sameText } from './listen.ts'

type Request = Pick<FastifyRequest, 'headers' | 'query'>
type Query = Record<string, unknown> | undefined

/**
 * Addresses of files end up in histories and logs, so they carry only the first 132 of a pass's 256 bits. That reads files, and
 * reveals nothing about the rest. src/interfaces/page/content.js does the same.
 */
export function fileKeyOf(pass: string): string {
  return pass.slice(0, 22)
}

export class Sessions {
  readonly #secret: Uint8Array
  readonly #clock: Clock
  /** Of this peer alone: there may be another one at another port. */
  readonly #cookie: string

  constructor(secret: Uint8Array, clock: Clock) {
    this.#secret = secret
    this.#clock = clock
    this.#cookie = `potluck-${this.#half('cookie name', '').slice(0, 8)}`
  }

  /**
   * All ports of a host share one cookie, and each has its own pass. A login through a second tunnel therefore continues the
   * browser's session, unless that is past half of its life. The caller has checked the Origin.
   */
  begin({ cookie, origin }: Request['headers'] = {}): { cookie: string; pass: string } {
    const nowMs = this.#clock.nowMs()
    const session =
      this.#sessionIn(cookie, nowMs + times.pageSessionMs / 2) ??
      `${(nowMs + times.pageSessionMs).toString(36)}.${randomBytes(16).toString('base64url')}`
    const value = `${session}.${this.#half('cookie', session)}`
    const secure = origin?.startsWith('https:') ? '; Secure' : ''
    const rules = `Path=/; HttpOnly; SameSite=Strict; Max-Age=${times.pageSessionMs / 1000}${secure}`
    return { cookie: `${this.#cookie}=${value}; ${rules}`, pass: this.#half('page', session) }
  }

  /** An event stream cannot have headers of its own: there, the half of the page is in the query. */
  admits({ headers, query }: Request): boolean {
    const pass = this.#passFor(headers.cookie)
    return pass !== undefined && sameText(String(headers['x-potluck-page'] ?? (query as Query)?.pass), pass)
  }

  /** Whether the request may read files: it has the cookie, and the file key as `key`. */
  admitsReader({ headers, query }: Request): boolean {
    const pass = this.#passFor(headers.cookie)
    return pass !== undefined && sameText(String((query as Query)?.key), fileKeyOf(pass))
  }

  /** The pass that belongs to a valid cookie. */
  #passFor(header: string | undefined): string | undefined {
    const session = this.#sessionIn(header, this.#clock.nowMs())
    return session && this.#half('page', session)
  }

  /** The session of a cookie that is valid at this time. */
  #sessionIn(header: string | undefined, atMs: number): string | undefined {
    const cookie = header?.split(/; */).find((one) => one.startsWith(`${this.#cookie}=`))
    const [until = '', nonce = '', half = ''] = (cookie?.slice(this.#cookie.length + 1) ?? '').split('.')
    const session = `${until}.${nonce}`
    return sameText(half, this.#half('cookie', session)) && atMs < Number.parseInt(until, 36) ? session : undefined
  }

  #half(use: string, session: string): string {
    return createHmac('sha256', this.#secret).update(`${use} ${session}`).digest('base64url')
  }
}
