// The replies for a link that has a password: the password page, refusals, and the redirect after a login.
import { percentEncoded } from '../../../base/name-bytes.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { PasswordResult } from '../../../peer/sharing/links/password-gate.ts'
import { escaped } from '../page.ts'
import type { Reply } from '../reply.ts'
import { cookieHeader } from './credentials.ts'
import { cardPage } from './layout.ts'
import type { LinkRequest } from './link-request.ts'
import { namesIn, redirectTo } from './link-url.ts'
import { page, plain } from './replies.ts'

/** The reply to a form that was posted to a link that is open to the visitor. */
export function formReply(link: Link, form: URLSearchParams, headers: LinkRequest['headers']): Reply {
  if (link.inbox && !form.has('password'))
    return plain(400, 'send files with PUT to URL/NAME, or as multipart/form-data')

  return redirectTo(safeRedirectTarget(form), { 'set-cookie': cookieHeader(link, isSecure(headers)) })
}

export function passwordRefusal(passwordResult: PasswordResult): Reply {
  if (passwordResult === 'busy')
    return plain(429, 'too many passwords were tried; wait a few minutes', { 'retry-after': 300 })
  return plain(401, 'this link requires a password', { 'www-authenticate': 'Basic realm="link", charset="UTF-8"' })
}

/** The password page. Its form posts to the link's root, so that the cookie is valid for all paths below it. */
export function passwordPage(
  subPath: string,
  form: URLSearchParams | undefined,
  passwordResult: PasswordResult,
): Reply {
  const returnPath = form?.get('to') ?? subPath

  // The number of directories between the link's root and this page: 0 for `/a.jpg`, and 1 for `/2026/a.jpg`.
  const depth = subPath.split('/').length - 2
  const linkRoot = depth === 0 ? './' : '../'.repeat(depth)
  const more = [
    passwordWarning(passwordResult),
    `<form method="post" action="${linkRoot}">`,
    `<input type="hidden" name="to" value="${escaped(returnPath)}">`,
    '<input type="password" name="password" aria-label="Password" placeholder="Password" required autofocus autocomplete="current-password">',
    '<button>Open</button></form>',
  ].join('')

  const status = passwordResult === 'busy' ? 429 : 403
  const title = 'This link has a password'
  const text = 'Ask the person who sent you the link for the password.'
  return page(status, cardPage({ sign: 'locked', title, text, more }))
}

function passwordWarning(passwordResult: PasswordResult): string {
  const alert = (text: string): string => `<p class="wrong" role="alert">${text}</p>`

  if (passwordResult === 'wrong') return alert('Wrong password.')
  if (passwordResult === 'busy') return alert('Too many passwords were tried. Wait a few minutes.')
  return ''
}

/** The redirect target after login: the form's `to` path, restricted to paths within the link. */
function safeRedirectTarget(form: URLSearchParams): string {
  const returnPath = form.get('to') ?? ''
  const names = namesIn(returnPath) ?? []
  const slash = names.length > 0 && returnPath.endsWith('/') ? '/' : ''
  return `./${names.map(percentEncoded).join('/')}${slash}`
}

/** The client's IP address. X-Forwarded-For is trusted only from a reverse proxy on this machine. */
export function clientBehind(address: string, headers: LinkRequest['headers']): string {
  const isLoopback = /^(127\.|::1$|::ffff:127\.)/.test(address)
  if (!isLoopback) return address

  const forwardedFor = String(headers['x-forwarded-for'] ?? '').split(',')
  return forwardedFor.at(-1)?.trim() || address
}

function isSecure(headers: LinkRequest['headers']): boolean {
  return headers['x-forwarded-proto'] === 'https'
}
