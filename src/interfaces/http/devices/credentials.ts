// The credentials of a paired device's browser, all derived from the device's secret. Browsers send cookies to every
// port of a host, so as in src/interfaces/http/sessions.ts, a request needs both a cookie and a pass: a token that the
// page keeps in the site's storage. Safari deletes that storage after a week without a visit, so a second cookie, which
// is sent only to `resumePath`, lets the page fetch the pass again.

import { createHmac } from 'node:crypto'
import { parseCookie } from 'cookie'
import type { FastifyRequest } from 'fastify'
import { sameText } from '../listen.ts'
import { fileKeyOf } from '../sessions.ts'

export const resumePath = '/pair/resume'

/** The longest cookie lifetime that browsers allow. Each visit renews it. */
const cookieSeconds = 400 * 86_400

/**
 * The credentials that a request needs. `resume`: only the resume cookie. `pass`: the session cookie and the pass.
 * `file`: as `pass`, but the file key (a prefix of the pass, used in file URLs) is enough.
 */
export type Proof = 'resume' | 'file' | 'pass'

type Request = Pick<FastifyRequest, 'headers' | 'query'>

export class Credentials {
  readonly #names: { session: string; resume: string }

  /** `peerId` keeps the cookies of several peers on one host apart. */
  constructor(peerId: string) {
    const suffix = peerId.slice(-8)
    this.#names = { session: `__Host-potluck-${suffix}`, resume: `__Secure-potluck-${suffix}` }
  }

  issue(id: string, secret: Uint8Array): { cookies: string[]; pass: string } {
    const rules = `Secure; HttpOnly; SameSite=Strict; Max-Age=${cookieSeconds}`
    const cookies = [
      `${this.#names.session}=${id}.${derive(secret, 'session')}; Path=/; ${rules}`,
      `${this.#names.resume}=${id}.${derive(secret, 'resume')}; Path=${resumePath}; ${rules}`,
    ]
    return { cookies, pass: derive(secret, 'pass') }
  }

  /**
   * The access key ID in the request's cookie, and a function that checks the credentials against that key's secret.
   */
  claimOf(
    { headers, query }: Request,
    proof: Proof,
  ): { id: string; holds: (secret: Uint8Array) => boolean } | undefined {
    const kind = proof === 'resume' ? 'resume' : 'session'
    const cookie = parseCookie(headers.cookie ?? '')[this.#names[kind]] ?? ''
    // The cookie's value is `KEY_ID.TOKEN`.
    const [, id, value = ''] = /^(PK\w{18})\.(.*)$/.exec(cookie) ?? []
    if (id === undefined) return undefined

    const { key, pass: passInQuery } = (query ?? {}) as Record<string, unknown>
    const isValidFor = (secret: Uint8Array): boolean => {
      const hasCookie = sameText(value, derive(secret, kind))
      if (proof === 'resume') return hasCookie

      const pass = derive(secret, 'pass')
      const hasPass = sameText(String(headers['x-potluck-page'] ?? passInQuery), pass)
      const hasFileKey = proof === 'file' && sameText(String(key), fileKeyOf(pass))
      return hasCookie && (hasPass || hasFileKey)
    }

    return { id, holds: isValidFor }
  }
}

function derive(secret: Uint8Array, use: string): string {
  return createHmac('sha256', secret).update(`potluck device ${use}`).digest('base64url')
}
