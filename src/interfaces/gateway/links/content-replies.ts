// Builds the reply for a path in a link: an HTML page, a file's bytes, a thumbnail, or a ZIP of a directory.

import { hash } from 'node:crypto'
import type { CID } from 'multiformats/cid'
import { codeOf } from '../../../base/errors.ts'
import { percentEncoded } from '../../../base/name-bytes.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Resolved } from '../../../content/files/read/resolve.ts'
import { zipLayout, zipOf, zipSize } from '../../../content/files/read/zip.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { isHiddenPath } from '../../../peer/ground/local-paths/hidden.ts'
import { describeError } from '../../../peer/home/errors.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import { ThumbnailFailure } from '../../../peer/thumbnails/failure.ts'
import { type ThumbnailSize, thumbnailSizeOf } from '../../../peer/thumbnails/sizes.ts'
import { acceptsGzip } from '../../http/accept.ts'
import { gzipHeaders, gzipped } from '../../http/compress.ts'
import { filenameParameters, matchesIfNoneMatch } from '../../http/content-headers.ts'
import { leaksAddress } from '../../http/media-type.ts'
import { type Reply, ranged } from '../reply.ts'
import { bytesPolicy, filePage, isShownAsThumbnail, type Neighbors, textOf, typeOf } from './file.ts'
import { folderPage, isTile, kindOf } from './folder.ts'
import type { LinkRequest } from './link-request.ts'
import { redirectTo } from './link-url.ts'
import { entriesIn, type LinkListingCache } from './listing.ts'
import { common, noteOf, page, plain } from './replies.ts'

export interface Wanted {
  link: Link
  names: string[]
  view: 'page' | 'raw' | 'download'
  query: URLSearchParams
}

interface ReplyContext extends Wanted {
  content: BlockReader
  /** For downloads, which a takedown ends. A listing uses `content`, since it shows only names and sizes. */
  data: BlockReader
  found: Resolved
  request: LinkRequest
  thumbnail(size: ThumbnailSize): Promise<Uint8Array>
  listings: LinkListingCache
  atMs: number
  signal: AbortSignal
}

export function contentReply(context: ReplyContext): Promise<Reply> {
  if (context.query.has('size')) return thumbnailReply(context)
  return context.found.type === 'directory' ? folderReply(context) : fileReply(context)
}

async function thumbnailReply({ query, found, request, thumbnail }: ReplyContext): Promise<Reply> {
  try {
    const size = thumbnailSizeOf(query.get('size'))
    const headers = { ...common, 'content-type': 'image/webp', etag: `W/${etagOf(found.cid, size)}` }
    if (isCached(request, headers.etag)) return { status: 304, headers }

    const body = await thumbnail(size)
    return { status: 200, headers: { ...headers, 'content-length': body.byteLength }, body }
  } catch (error) {
    const { code, http, message } = describeError(error)
    if (!['NO_THUMBNAIL', 'THUMBNAILS_BUSY', 'REQUEST_INVALID'].includes(code)) throw error
    return plain(http, message)
  }
}

async function folderReply(context: ReplyContext): Promise<Reply> {
  const { link, names, view, content, found, request, listings, atMs, signal } = context
  const title = titleOf(link)
  const name = names.at(-1) ?? title
  if (view === 'download') return await archiveReply(context, name)

  const endsInSlash = /\/(\?|$)/.test(request.url)
  if (!endsInSlash) return redirectTo(`./${percentEncoded(name)}/`)

  const options = { hidden: link.hidden, signal }
  const entries = (await listings.sorted(content, found.cid, options)) ?? entriesIn(content, found.cid, options)
  const { links } = unixfsOf(found.block) as { links: { tsize: number }[] }
  const sizeBytes = links.reduce((sum, { tsize }) => sum + tsize, 0)

  const body = folderPage({ names: [title, ...names], entries, sizeBytes, note: noteOf(link, atMs) })
  return acceptsGzip(request.headers) ? page(200, gzipped(body), gzipHeaders) : page(200, body)
}

/** Every entry has the time at which the link was made, so an unchanged directory always gives the same bytes. */
async function archiveReply({ link, data, found, request, signal }: ReplyContext, name: string): Promise<Reply> {
  const options = { name, atMs: link.madeMs, omits: link.hidden ? undefined : isHiddenPath, signal }
  const headers = {
    ...common,
    'content-type': 'application/zip',
    'content-disposition': `attachment${filenameParameters(`${name}.zip`)}`,
    'accept-ranges': 'bytes',
    etag: etagOf(found.cid, `zip${zipLayout}`),
  }

  // Only a range needs the size, for which the whole tree must be listed before the first byte is sent.
  if (request.headers.range === undefined) return { status: 200, headers, body: zipOf(data, found, options) }

  const sizeBytes = await zipSize(data, found, options)
  return ranged(request.headers, headers, sizeBytes, (range) => zipOf(data, found, { ...options, range }))
}

async function fileReply(context: ReplyContext): Promise<Reply> {
  const { link, names, view, query, content, found, atMs, signal } = context
  const name = names.at(-1) ?? titleOf(link)
  const type = await typeOf(content, found, name, { signal })
  if (view !== 'page') return bytesReply(context, name, type)

  const text = kindOf(type) === 'text' ? await textOf(content, found, { signal }) : undefined
  const folder = names.length === 0 ? undefined : (names.at(-2) ?? titleOf(link))
  const neighbors = await neighborsOf(context, name)
  const wantsOriginal = query.has('original')
  const needsThumbnail = isShownAsThumbnail(type) && !wantsOriginal
  const failure = needsThumbnail ? await previewFailure(context) : undefined

  const { sizeBytes = 0 } = found
  const note = noteOf(link, atMs)
  return page(200, filePage({ name, folder, neighbors, type, sizeBytes, text, wantsOriginal, failure, note }))
}

function bytesReply({ view, data, found, request, signal }: ReplyContext, name: string, type: string): Reply {
  const isInline = view === 'raw' && !leaksAddress(type, request.headers['user-agent'])
  const disposition = isInline ? 'inline' : 'attachment'
  const headers = {
    ...common,
    'content-type': type,
    'content-security-policy': bytesPolicy(type),
    'content-disposition': `${disposition}${filenameParameters(name)}`,
    etag: etagOf(found.cid),
  }
  if (isCached(request, headers.etag)) return { status: 304, headers }

  const { sizeBytes = 0 } = found
  return ranged(request.headers, headers, sizeBytes, (bytes) => readFile(data, found.cid, { ...bytes, signal }))
}

/** It is a hash, because the CID would let a visitor ask for the content after the link has ended. */
function etagOf(cid: CID, variant: string | number = ''): string {
  return `"${hash('sha256', `${cid} ${variant}`, 'base64url')}"`
}

function isCached({ headers }: LinkRequest, etag: string): boolean {
  return matchesIfNoneMatch(headers['if-none-match'] as string | undefined, etag)
}

/**
 * Returns why the large thumbnail cannot be made, or undefined if it can. Finds out by making it, which also caches it
 * for the browser's request that follows.
 */
async function previewFailure({ thumbnail }: ReplyContext): Promise<string | undefined> {
  try {
    await thumbnail('large')
    return undefined
  } catch (error) {
    if (error instanceof ThumbnailFailure && error.reason === 'unavailable')
      return 'the machine that shares this file cannot create previews'
    if (error instanceof ThumbnailFailure || codeOf(error) === 'THUMBNAILS_BUSY') return (error as Error).message
    throw error
  }
}

/**
 * The names of the previous and the next picture or video in the directory. Both are undefined if this file is neither
 * a picture nor a video, or if the directory is too large to sort.
 */
async function neighborsOf({ link, content, found, listings, signal }: ReplyContext, name: string): Promise<Neighbors> {
  // `way` has the CIDs along the path, so the one before the last is the file's directory.
  const folder = isTile({ name, type: 'file' }) ? found.way.at(-2) : undefined
  const entries = folder && (await listings.sorted(content, folder, { hidden: link.hidden, signal }))
  const tiles = (entries ?? []).filter(isTile).map((entry) => entry.name)

  const index = tiles.indexOf(name)
  if (index < 0) return { previous: undefined, next: undefined }
  return { previous: tiles[index - 1], next: tiles[index + 1] }
}

function titleOf({ name, isFolder }: Link): string {
  return name || (isFolder ? 'Shared folder' : 'Shared file')
}
