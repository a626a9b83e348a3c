// The headers and reply builders that all link pages share. Caches must revalidate every response and store no page,
// and the secret URL must not leak to other sites or search engines.
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { Reply } from '../reply.ts'
import { pagePolicy } from './layout.ts'

export const common = {
  'cache-control': 'private, no-cache',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-robots-tag': 'noindex, nofollow, noarchive',
}

export function noteOf({ expiresMs }: Link, nowMs: number): string {
  if (expiresMs === undefined) return ''

  const hours = Math.floor((expiresMs - nowMs) / 3_600_000)
  if (hours < 1) return 'This link expires within an hour.'
  if (hours === 1) return 'This link expires in 1 hour.'
  if (hours < 48) return `This link expires in ${hours} hours.`

  const day = new Date(expiresMs).toLocaleDateString('en-GB', { dateStyle: 'long', timeZone: 'UTC' })
  return `This link expires on ${day}.`
}

export function page(status: number, body: NonNullable<Reply['body']>, more: Reply['headers'] = {}): Reply {
  const headers = {
    ...common,
    ...more,
    'cache-control': 'no-store',
    'content-type': 'text/html; charset=utf-8',
    'content-security-policy': pagePolicy,
  }
  return { status, headers, body }
}

export function plain(status: number, sentence: string, more: Reply['headers'] = {}): Reply {
  const headers = { ...common, 'content-type': 'text/plain; charset=utf-8', ...more }
  return { status, headers, body: `${sentence}\n` }
}
