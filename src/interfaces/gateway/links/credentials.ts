// How HTTP clients give a link's password. A browser that enters the right one gets a cookie, valid for this link until
// the password changes; other clients use Basic authentication.

import { createHmac } from 'node:crypto'
import { parseCookie } from 'cookie'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { PasswordGate, PasswordResult } from '../../../peer/sharing/links/password-gate.ts'
import { sameText } from '../../http/listen.ts'

const cookieName = 'potluck-link'

/**
 * Checks a request's cookie or Basic credentials. `closed`: the link has a password, and the request has neither a
 * valid cookie nor credentials.
 */
export async function checkCredentials(
  gate: PasswordGate,
  link: Link,
  { headers, client }: { headers: Record<string, unknown>; client: string },
): Promise<PasswordResult> {
  if (!link.password || hasCookie(link, String(headers.cookie ?? ''))) return 'open'

  const [, basic] = /^Basic ([\w+/=]{1,2000})$/i.exec(String(headers.authorization ?? '')) ?? []
  if (basic === undefined) return 'closed'

  // The credentials are `USER:PASSWORD`, and the user is ignored.
  const givenPassword = Buffer.from(basic, 'base64')
    .toString()
    .replace(/^[^:]*:/, '')
  return await gate.enter(link, givenPassword, client)
}

/**
 * The Set-Cookie value after a correct password. It has no Path, so the browser limits the cookie to the link's URL,
 * even if a reverse proxy adds a prefix to that URL.
 */
export function cookieHeader(link: Link, isSecure: boolean): string {
  const secure = isSecure ? '; Secure' : ''
  return `${cookieName}=${cookieOf(link)}; HttpOnly; SameSite=Lax${secure}`
}

function cookieOf({ secret, password }: Link): string {
  return createHmac('sha256', password?.hash ?? '')
    .update(secret)
    .digest('hex')
}

function hasCookie(link: Link, cookies: string): boolean {
  return sameText(parseCookie(cookies)[cookieName] ?? '', cookieOf(link))
}
