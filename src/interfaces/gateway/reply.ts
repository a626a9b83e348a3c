// What an answer of the gateway is, before anybody sends it: a status, headers and content that is read as the reader takes it. And
// the headers that all answers share: what the content is, how long it may be kept, and whether the reader has it already.

import type { CID } from 'multiformats/cid'
import type { BlockReader } from '../../core/ports.ts'
import type { Resolved } from '../../content/files/read/resolve.ts'
import { called, isKnown } from '../http/content-headers.ts'
import { type Bytes, rangeOf } from '../http/ranges.ts'
import type { Asked } from './request.ts'
import { pagePolicy } from './page.ts'
import type { Ways } from './path-cache.ts'

/** Who asks, and what there is to answer with. */
export interface Reader {
  asked: Asked
  headers: Record<string, string | string[] | undefined>
  content: BlockReader
  /** Finds what a path names. */
  ways: Ways
  /** Whether a block can be read without asking anybody. */
  isHere(cid: CID): boolean
  /** How long the name that led here may be believed; undefined for content by CID. */
  freshSeconds: number | undefined
  isPublic: boolean
  /** The present moment. */
  atMs: number
  signal: AbortSignal
}

type Body = AsyncIterable<Uint8Array | string> | Uint8Array | string

export interface Reply {
  status: number
  headers: Record<string, string | number>
  body?: Body
  /** Each piece of it is good until the next one is asked for. */
  isPassing?: boolean
}

/** Why there is no content; the message is for whoever asked. */
export class Refused extends Error {
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

export interface Shown {
  etag: string
  type: string
  /** What the copy is called that a reader keeps. */
  filename?: string | undefined
  disposition?: 'inline' | 'attachment'
}

const yearOfSeconds = 29_030_400

/** `freshSeconds`: how long a name may be believed; content itself never changes. */
export function headersOf(
  asked: Asked,
  { way }: Pick<Resolved, 'way'>,
  { etag, type, filename = asked.filename, disposition = 'inline' }: Shown,
  { freshSeconds, isPublic }: { freshSeconds: number | undefined; isPublic: boolean },
): Reply['headers'] {
  const how = asked.query.get('download') === 'true' ? 'attachment' : disposition
  const whose = isPublic ? 'public' : 'private'
  const fresh = freshSeconds === undefined ? `${yearOfSeconds}, immutable` : freshSeconds
  return {
    'content-type': type,
    etag,
    'cache-control': `${whose}, max-age=${fresh}`,
    'x-ipfs-path': asked.path,
    'x-ipfs-roots': way.join(','),
    ...((filename !== undefined || how === 'attachment') && { 'content-disposition': `${how}${called(filename)}` }),
  }
}

/** `give` is called unless the reader has the same already. */
export function unlessKnown(
  reader: Reader,
  found: Pick<Resolved, 'way'>,
  shown: Shown,
  give: (headers: Reply['headers']) => Reply,
): Reply {
  const headers = headersOf(reader.asked, found, shown, reader)
  if (isKnown(reader.headers['if-none-match'] as string | undefined, shown.etag)) return { status: 304, headers }
  return give(headers)
}

/** For content of a private folder, which must stay out of caches on disk. */
export function unstored(reply: Reply): Reply {
  return { ...reply, headers: { ...reply.headers, 'cache-control': 'no-store' } }
}

/** A generated HTML page. It is never immutable, because it may look different after an update of this program. */
export function htmlReply(reader: Reader, found: Resolved, etag: string, body: () => Body): Reply {
  const fresh = reader.freshSeconds ?? '604800, stale-while-revalidate=2678400'
  const caching = `${reader.isPublic ? 'public' : 'private'}, max-age=${fresh}`
  return unlessKnown(reader, found, { etag, type: 'text/html; charset=utf-8' }, (headers) => ({
    status: 200,
    headers: { ...headers, 'cache-control': caching, 'content-security-policy': pagePolicy },
    body: body(),
  }))
}

/** The bytes of the block that was found, or the requested range of them. */
export function blockReply(reader: Reader, found: Resolved, shown: Shown): Reply {
  const { bytes } = found.block
  return unlessKnown(reader, found, shown, (headers) =>
    ranged(reader.headers, headers, bytes.byteLength, ({ offset, length }) => bytes.subarray(offset, offset + length)),
  )
}

/** Content of a known size, or the range of it that was asked for. */
export function ranged(
  request: Record<string, string | string[] | undefined>,
  headers: Reply['headers'],
  sizeBytes: number,
  read: (bytes: Bytes) => Body,
): Reply {
  const isSame = request['if-range'] === undefined || request['if-range'] === headers.etag
  const range = isSame ? rangeOf(request.range as string | undefined, sizeBytes) : undefined
  if (range === 'none') return { status: 416, headers: { 'content-range': `bytes */${sizeBytes}` } }
  const bytes = range ?? { offset: 0, length: sizeBytes }
  const place = range && { 'content-range': `bytes ${range.offset}-${range.offset + range.length - 1}/${sizeBytes}` }
  const all = { ...headers, 'accept-ranges': 'bytes', 'content-length': bytes.length, ...place }
  return { status: range ? 206 : 200, headers: all, body: read(bytes) }
}
