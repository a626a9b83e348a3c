// Tells caches how long they may keep a response, and on which parts of its request it depends. Pure.
// Rules: https://specs.ipfs.tech/http-gateways/path-gateway/#response-headers
import type { IncomingHttpHeaders } from 'node:http'
import type { IpnsRecord, SignedName } from '../../core/ipns-record.ts'
import { times } from '../../core/times.ts'
import type { Reply } from './reply.ts'
import { type ContentRequest, type Kind, mediaTypes, urlPathOf } from './request.ts'

/** A record's TTL, but no longer than it is valid. */
export function recordSeconds({ ttlMs, validUntilNs }: IpnsRecord, nowMs: number): number {
  const leftMs = Number(validUntilNs / 1_000_000n) - nowMs
  return Math.max(0, Math.floor(Math.min(ttlMs, leftMs) / 1000))
}

/** How long content stays fresh that was reached through these names. Undefined for a CID, which is immutable. */
export function freshSecondsOf(
  kind: Kind,
  names: readonly SignedName[] | undefined,
  nowMs: number,
): number | undefined {
  if (kind === 'ipfs') return undefined
  // The names of a cluster and the setting `dnslinks` have no TTL.
  if (!names?.length) return times.ipnsFreshMs / 1000

  return Math.min(...names.map(({ record }) => recordSeconds(record, nowMs)))
}

/** A proxy passes these on from its client unless it sets them, so a stranger could choose what a URL is cached as. */
const forwardedHeaders = ['x-forwarded-host', 'x-forwarded-proto']

/** Adds Vary, and Content-Location if the Accept header has chosen the format. */
export function withCacheKeys(reply: Reply, asked: ContentRequest, requestHeaders: IncomingHttpHeaders): Reply {
  const vary = ['Accept', ...forwardedHeaders.filter((name) => name in requestHeaders)].join(', ')
  const location = negotiatedUrlOf(asked, reply)

  return { ...reply, headers: { ...reply.headers, vary, ...(location && { 'content-location': location }) } }
}

/** The URL that gives the same format without an Accept header. */
function negotiatedUrlOf(
  { format, query, parameters, path, origin }: ContentRequest,
  { headers }: Reply,
): string | undefined {
  const isInFormat = format !== undefined && String(headers['content-type']).startsWith(mediaTypes[format])
  if (!isInFormat || query.get('format') === format) return undefined

  const explicit = new URLSearchParams(query)
  explicit.set('format', format)
  for (const name of format === 'car' ? ['version', 'order', 'dups'] : []) {
    const value = parameters.get(name)
    if (value !== undefined && !query.has(`car-${name}`)) explicit.set(`car-${name}`, value)
  }

  return `${urlPathOf({ path, origin })}?${explicit}`
}
