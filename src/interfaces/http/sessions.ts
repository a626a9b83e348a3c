// Browser sessions for the page. A request needs two credentials: an HttpOnly, SameSite cookie, and a pass that only
// the page knows. The cookie alone is not enough, because browsers send it to every port of a host, and thus to other
// local servers. Both are HMACs and no session is stored, so sessions survive a restart of the peer. A
// logout ends all of them by giving the HMACs another salt.

import { createHmac, randomBytes } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { parseCookie } from 'cookie'
import type { FastifyRequest } from 'fastify'
import type { Clock } from '../../base/clock.ts'
import { httpTimes } from './limits.ts'
import { sameText } from './listen.ts'

type Request = Pick<FastifyRequest, 'headers' | 'query'>
type Query = Record<string, unknown> | undefined

/**
 * File URLs end up in browser histories and logs, so they carry only the first 132 of the pass's 256 bits. This key can
 * only read files, and does not reveal the other bits. src/interfaces/page/content.js derives it the same way.
 */
export function fileKeyOf(pass: string): string {
  return pass.slice(0, 22)
}

/** A session is its expiry in base 36, a dot, and a nonce. */
function newSession(untilMs: number): string {
  return `${untilMs.toString(36)}.${randomBytes(16).toString('base64url')}`
}

function macOf(key: Uint8Array, text: string): string {
  return createHmac('sha256', key).update(text).digest('base64url')
}

export class Sessions {
  readonly #secret: Uint8Array
  #salt: Uint8Array
  readonly #clock: Clock
  /** The unfinished responses to requests that a session has admitted. */
  readonly #running = new Set<ServerResponse>()
  /** The cookie's name. It is unique to this peer, because another peer may run on another port of the host. */
  readonly #cookieName: string

  /** `salt` is that of the last logout, if there has been one. */
  constructor(secret: Uint8Array, clock: Clock, salt: Uint8Array = new Uint8Array()) {
    this.#secret = secret
    this.#salt = salt
    this.#clock = clock
    this.#cookieName = `potluck-${macOf(secret, 'cookie name ').slice(0, 8)}`
  }

  /** Ends every session, and breaks off their requests. */
  endAll(salt: Uint8Array): void {
    this.#salt = salt
    for (const response of this.#running) response.destroy()
  }

  /** Makes `endAll` break off this response. */
  track(response: ServerResponse): void {
    this.#running.add(response)
    response.once('close', () => this.untrack(response))
  }

  untrack(response: ServerResponse): void {
    this.#running.delete(response)
  }

  /**
   * Returns the cookie and pass for a login, whose Origin the caller must have checked. Reuses the request's session if
   * over half of its lifetime remains. A browser shares the cookie among all ports of a host but stores the pass per
   * port, so a new session through a second forwarded port would log out the first.
   */
  begin({ cookie, origin }: Request['headers'] = {}): { cookie: string; pass: string } {
    const nowMs = this.#clock.nowMs()
    const reusable = this.#sessionIn(cookie, nowMs + httpTimes.pageSessionMs / 2)
    const session = reusable ?? newSession(nowMs + httpTimes.pageSessionMs)

    const value = `${session}.${this.#mac('cookie', session)}`
    const secure = origin?.startsWith('https:') ? '; Secure' : ''
    const rules = `Path=/; HttpOnly; SameSite=Strict; Max-Age=${httpTimes.pageSessionMs / 1000}${secure}`
    return { cookie: `${this.#cookieName}=${value}; ${rules}`, pass: this.#mac('page', session) }
  }

  /**
   * Whether the request has a valid cookie and pass. EventSource cannot set headers, so it puts the pass in the query.
   */
  admits({ headers, query }: Request): boolean {
    const pass = this.#passFor(headers.cookie)
    if (pass === undefined) return false

    const given = headers['x-potluck-page'] ?? (query as Query)?.pass
    return sameText(String(given), pass)
  }

  /** Whether the request may read files: it has the cookie, and the file key as `key`. */
  admitsReader({ headers, query }: Request): boolean {
    const pass = this.#passFor(headers.cookie)
    if (pass === undefined) return false

    const given = (query as Query)?.key
    return sameText(String(given), fileKeyOf(pass))
  }

  /** The pass that belongs to a valid cookie. */
  #passFor(header: string | undefined): string | undefined {
    const session = this.#sessionIn(header, this.#clock.nowMs())
    return session && this.#mac('page', session)
  }

  /** The session in the Cookie header, if its MAC is correct and it has not expired by `atMs`. */
  #sessionIn(header: string | undefined, atMs: number): string | undefined {
    const value = parseCookie(header ?? '')[this.#cookieName] ?? ''
    const [until = '', nonce = '', mac = ''] = value.split('.')

    const session = `${until}.${nonce}`
    const isAuthentic = sameText(mac, this.#mac('cookie', session))
    const isCurrent = atMs < Number.parseInt(until, 36)
    return isAuthentic && isCurrent ? session : undefined
  }

  #mac(use: string, session: string): string {
    return macOf(Buffer.concat([this.#secret, this.#salt]), `${use} ${session}`)
  }
}
