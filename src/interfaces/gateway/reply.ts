// A gateway response as data: a status, headers, and a body that is read at the client's pace. Also builds the common
// headers for content type and caching, and handles conditional and range requests.

import type { CID } from 'multiformats/cid'
import type { Resolved } from '../../content/files/read/resolve.ts'
import type { BlockReader } from '../../core/ports.ts'
import type { Denial } from '../../peer/public/deny/denial.ts'
import { filenameParameters, matchesIfNoneMatch } from '../http/content-headers.ts'
import { type Bytes, rangeOf } from '../http/ranges.ts'
import { pagePolicy } from './page.ts'
import type { PathCache } from './path-cache.ts'
import type { ContentRequest } from './request.ts'

/** A parsed request, and the services needed to build its reply. */
export interface RequestContext {
  asked: ContentRequest
  headers: Record<string, string | string[] | undefined>
  content: BlockReader
  /** Resolves paths, with a cache. */
  ways: PathCache
  denial?: Denial | undefined
  /** Whether a block is available locally. */
  isHere(cid: CID): boolean
  /** How long the response may be cached if it was requested by a mutable name; undefined for a CID. */
  freshSeconds: number | undefined
  isPublic: boolean
  /** The time of the request. */
  atMs: number
  signal: AbortSignal
}

type Body = AsyncIterable<Uint8Array | string> | Uint8Array | string

export interface Reply {
  status: number
  headers: Record<string, string | number>
  body?: Body
  /** Whether the body reuses its buffers, so that each chunk is valid only until the next one is requested. */
  isPassing?: boolean
}

/** An HTTP error whose message is sent to the client. */
export class Refused extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

export interface Representation {
  etag: string
  type: string
  /** The file name for Content-Disposition. */
  filename?: string | undefined
  disposition?: 'inline' | 'attachment'
}

const immutableMaxAgeSeconds = 29_030_400

/**
 * `way` has the CIDs along the path. `freshSeconds` is the max-age for a mutable name. Without it the response is
 * immutable.
 */
export function headersOf(
  asked: ContentRequest,
  { way }: Pick<Resolved, 'way'>,
  { etag, type, filename = asked.filename, disposition = 'inline' }: Representation,
  { freshSeconds, isPublic }: { freshSeconds: number | undefined; isPublic: boolean },
): Reply['headers'] {
  const actualDisposition = asked.query.get('download') === 'true' ? 'attachment' : disposition
  const hasDisposition = filename !== undefined || actualDisposition === 'attachment'
  const maxAge = freshSeconds ?? `${immutableMaxAgeSeconds}, immutable`

  return {
    'content-type': type,
    etag,
    'cache-control': cacheControl(isPublic, maxAge),
    'x-ipfs-path': asked.path,
    'x-ipfs-roots': way.join(','),
    ...(hasDisposition && { 'content-disposition': `${actualDisposition}${filenameParameters(filename)}` }),
  }
}

function cacheControl(isPublic: boolean, maxAge: number | string): string {
  const visibility = isPublic ? 'public' : 'private'
  return `${visibility}, max-age=${maxAge}`
}

/** Replies with 304 if If-None-Match has the ETag, and otherwise with the result of `buildReply`. */
export function conditionalReply(
  context: RequestContext,
  found: Pick<Resolved, 'way'>,
  representation: Representation,
  buildReply: (headers: Reply['headers']) => Reply,
): Reply {
  const headers = headersOf(context.asked, found, representation, context)
  if (matchesIfNoneMatch(context.headers['if-none-match'] as string | undefined, representation.etag))
    return { status: 304, headers }
  return buildReply(headers)
}

/** Browsers would otherwise keep a permanent redirect for ever, though the next version of a site may not have it. */
export function redirectReply({ isPublic, freshSeconds }: RequestContext, status: number, location: string): Reply {
  const caching = freshSeconds !== undefined && { 'cache-control': cacheControl(isPublic, freshSeconds) }
  return { status, headers: { location, ...caching } }
}

/** Adds `Cache-Control: no-store`, for content of a private folder, which must stay out of caches on disk. */
export function unstored(reply: Reply): Reply {
  return { ...reply, headers: { ...reply.headers, 'cache-control': 'no-store' } }
}

/** A generated HTML page. It is never immutable, because it may look different after an update of this program. */
export function htmlReply(context: RequestContext, found: Resolved, etag: string, body: () => Body): Reply {
  const maxAge = context.freshSeconds ?? '604800, stale-while-revalidate=2678400'
  const caching = cacheControl(context.isPublic, maxAge)

  return conditionalReply(context, found, { etag, type: 'text/html; charset=utf-8' }, (headers) => ({
    status: 200,
    headers: { ...headers, 'cache-control': caching, 'content-security-policy': pagePolicy },
    body: body(),
  }))
}

/** The bytes of the block that was found, or the requested range of them. */
export function blockReply(context: RequestContext, found: Resolved, representation: Representation): Reply {
  const { bytes } = found.block
  return conditionalReply(context, found, representation, (headers) =>
    ranged(context.headers, headers, bytes.byteLength, ({ offset, length }) => bytes.subarray(offset, offset + length)),
  )
}

/** Content of a known size, or the range of it that was asked for. */
export function ranged(
  request: Record<string, string | string[] | undefined>,
  headers: Reply['headers'],
  sizeBytes: number,
  read: (bytes: Bytes) => Body,
): Reply {
  // With If-Range, the client wants the range only if the content still has that ETag, and otherwise everything.
  const isUnchanged = request['if-range'] === undefined || request['if-range'] === headers.etag
  const range = isUnchanged ? rangeOf(request.range as string | undefined, sizeBytes) : undefined
  if (range === 'none') return { status: 416, headers: { 'content-range': `bytes */${sizeBytes}` } }

  const commonHeaders = { ...headers, 'accept-ranges': 'bytes' }
  if (!range) {
    const body = read({ offset: 0, length: sizeBytes })
    return { status: 200, headers: { ...commonHeaders, 'content-length': sizeBytes }, body }
  }

  const lastByte = range.offset + range.length - 1
  const contentRange = `bytes ${range.offset}-${lastByte}/${sizeBytes}`
  return {
    status: 206,
    headers: { ...commonHeaders, 'content-length': range.length, 'content-range': contentRange },
    body: read(range),
  }
}
