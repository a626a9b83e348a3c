// Decides which headers a *hub*, a reachable peer through which others connect, passes between a visitor and a link's
// owner. All owners share the hub's origin, so none may get credentials that are meant for another, or send a header
// that has an effect beyond its own path. Pure.

import type { IncomingHttpHeaders } from 'node:http'
import { parseCookie, stringifyCookie } from 'cookie'
import { type HeaderList, headerList } from '../../../peer/sharing/links/web-protocol.ts'
import { common } from './replies.ts'

const requestNames = [
  'accept',
  'accept-encoding',
  'content-length',
  'content-range',
  'content-type',
  'if-none-match',
  'if-range',
  'range',
  'user-agent',
  'x-forwarded-proto',
]

const printableAscii = /^[ -~]*$/

/** The headers that an owner may send, and their permitted values. */
const replyValues = new Map([
  ['accept-ranges', printableAscii],
  ['allow', printableAscii],
  ['cache-control', /^no-store$/],
  ['content-disposition', printableAscii],
  ['content-encoding', printableAscii],
  ['content-length', /^\d{1,15}$/],
  ['content-range', printableAscii],
  ['content-security-policy', printableAscii],
  ['content-type', printableAscii],
  ['etag', printableAscii],
  // Only relative paths, so that the hub does not redirect to other sites.
  ['location', /^(\.|\w+)\/[!-~]*$/],
  ['retry-after', printableAscii],
  // Without Path and Domain, a cookie applies only below the URL that set it.
  ['set-cookie', /^potluck-link=\w{1,128}; HttpOnly; SameSite=Lax(; Secure)?$/],
  ['vary', printableAscii],
])

/** Browsers enforce this besides the owner's policy. It has no hash of the script, which differs between releases. */
const hubPolicy =
  "default-src 'self' data: 'unsafe-inline'; worker-src 'none'; form-action 'self'; frame-ancestors 'self'"

export function headersForOwner(headers: IncomingHttpHeaders): HeaderList {
  const linkCookie = parseCookie(headers.cookie ?? '')['potluck-link']

  return headerList({
    ...Object.fromEntries(requestNames.map((name) => [name, headers[name]])),
    cookie: linkCookie && stringifyCookie({ 'potluck-link': linkCookie }),
    authorization: headers.authorization?.match(/^Basic .*/i)?.[0],
  })
}

export function headersForVisitor(
  { status, headers }: { status: number; headers: HeaderList },
  owner: string,
): Record<string, string> {
  const permitted = headers.filter(({ name, value }) => replyValues.get(name)?.test(value))
  const ownerHeaders = Object.fromEntries(permitted.map(({ name, value }) => [name, value]))

  return {
    ...common,
    ...ownerHeaders,
    'content-security-policy': `${hubPolicy}, ${ownerHeaders['content-security-policy'] ?? 'sandbox'}`,
    'x-content-type-options': 'nosniff',
    // A browser repeats a password to every URL of the origin that names the same realm.
    ...(status === 401 && { 'www-authenticate': `Basic realm="link at ${owner}", charset="UTF-8"` }),
  }
}
