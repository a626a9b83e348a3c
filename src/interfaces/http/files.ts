// `GET /file/FOLDER/PATH` and `GET /view/VIEW/PATH`: the content of folders, and of the views of `browse`, for browsers,
// on the page's own port. The listener authenticates the client, and `peerFor` limits what the client may read. Users'
// and strangers' files share the page's origin here, so only types that cannot run a script escape the sandbox.
import type { OutgoingHttpHeaders } from 'node:http'
import { buffer } from 'node:stream/consumers'
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import type { Peer, PeerFolders } from '../../api/operations.ts'
import { NodeError } from '../../peer/home/errors.ts'
import { notAFile } from '../../peer/operations/folders/reads.ts'
import { thumbnailSizeOf } from '../../peer/thumbnails/sizes.ts'
import { filenameParameters, matchesIfNoneMatch } from './content-headers.ts'
import { isActive, leaksAddress, refineType, typeByBytes, typeByName } from './media-type.ts'
import { rangeOf } from './ranges.ts'
import { abortOnDisconnect, drained } from './replies.ts'

export interface FilePeer {
  readonly folders: Pick<PeerFolders, 'stat' | 'read' | 'thumbnail' | 'zip'>
}

interface FileRequest {
  folders: FilePeer['folders']
  folder: string
  path: string
  query: URLSearchParams
  headers: FastifyRequest['headers']
  signal: AbortSignal
}

interface Answer {
  status: number
  headers: OutgoingHttpHeaders
  /** Not called for HEAD. */
  body?: () => AsyncIterable<Uint8Array>
}

const route = '/file/*'
const viewRoute = '/view/*'

/** Whether a session's read-only file key is enough for this request. Usable in `onRequest` and later hooks. */
export function isFileRequest(request: FastifyRequest): boolean {
  return request.routeOptions.url === route || request.routeOptions.url === viewRoute
}

export function serveFiles(
  app: FastifyInstance,
  peerFor: (request: FastifyRequest) => FilePeer | Promise<FilePeer>,
): void {
  app.route({
    method: ['GET', 'HEAD'],
    url: route,
    handler: async (request, reply) => {
      const { signal } = abortOnDisconnect(reply.raw, 'the reader went away')
      const { folders } = await peerFor(request)
      const fileRequest = { ...parseAddress(request.url), folders, headers: request.headers, signal }

      await send(reply, await answerTo(fileRequest), signal)
      return reply
    },
  })
}

/** Only for the owner's listener: a view can show any content that this machine can get. */
export function serveViews(app: FastifyInstance, peer: Pick<Peer, 'browse'>): void {
  app.route({
    method: ['GET', 'HEAD'],
    url: viewRoute,
    handler: async (request, reply) => {
      const { signal } = abortOnDisconnect(reply.raw, 'the reader went away')
      const viewRequest = { ...parseAddress(request.url), headers: request.headers, signal }

      await send(reply, await viewAnswer(peer.browse, viewRequest), signal)
      return reply
    },
  })
}

/** How much of a file is read to find its type, if its name has none. */
const sniffedBytes = 1024

/** `?name=` replaces the name, which for a plain CID says nothing. Nothing of a view may stay in a browser's cache. */
async function viewAnswer(browse: Peer['browse'], request: Omit<FileRequest, 'folders'>): Promise<Answer> {
  const { folder: view, path, query, signal } = request
  const { type, cid, size, ...entry } = await browse.stat(view, path, { signal })
  const name = query.get('name') || entry.name

  if (type === 'directory' && query.get('format') === 'zip')
    return zipAnswer(name, () => browse.zip(view, path, { name, signal }))
  if (type !== 'file' || size === null) throw new NodeError('REQUEST_INVALID', `'${name}' is not a file`)

  let mediaType = typeOf(name)
  if (mediaType === 'application/octet-stream' && !query.has('download')) {
    const beginning = await buffer(browse.read(view, path, { length: sniffedBytes, signal }))
    mediaType = typeByBytes(beginning, size <= sniffedBytes)
  }

  // Only a download reads without a range, which tells the sender of a ticket that the file has been delivered.
  const whole = query.has('download') ? undefined : { offset: 0, length: size }
  const read: Served['read'] = (range = whole) => browse.read(view, path, { ...range, signal })
  return contentAnswer({ name, cid, size, mediaType, cacheControl: 'no-store', read }, request)
}

function answerTo(fileRequest: FileRequest): Promise<Answer> {
  if (fileRequest.query.has('format')) return archiveAnswer(fileRequest)
  return fileRequest.query.has('size') ? thumbnailAnswer(fileRequest) : fileAnswer(fileRequest)
}

/**
 * Parses `/file/FOLDER/PATH?QUERY`, where a slash within FOLDER is percent-encoded. Decoding cannot fail, because the
 * router has already refused invalid encodings.
 */
function parseAddress(url: string): Pick<FileRequest, 'folder' | 'path' | 'query'> {
  const [, pathname = '', search] = /^([^?#]*)\??([^#]*)/.exec(url)!
  const [folder = '', ...names] = pathname.split('/').slice(2).map(decodeURIComponent)
  if (folder === '') throw new NodeError('REQUEST_INVALID', 'the address of a file is /file/FOLDER/PATH')
  return { folder, path: names.join('/'), query: new URLSearchParams(search) }
}

type Chosen = { version: string } | { cid: string }

/** The version that the address asks for; undefined for the current one. */
function chosenIn(query: URLSearchParams): Chosen | undefined {
  const version = query.get('version')
  if (version) return { version }

  const cid = query.get('cid')
  return cid ? { cid } : undefined
}

async function fileAnswer({
  folders,
  folder,
  path,
  query,
  headers: requestHeaders,
  signal,
}: FileRequest): Promise<Answer> {
  const chosen = chosenIn(query)
  const { name, type, cid, size, private: isPrivate } = await folders.stat(folder, path, { ...chosen, signal })
  if (type !== 'file') throw notAFile(path, type)

  const cacheControl = cacheControlOf(chosen, isPrivate)
  const read: Served['read'] = (range) => folders.read(folder, path, { ...(chosen ?? { cid: cid! }), ...range, signal })
  const served = { name, cid: cid!, size, mediaType: typeOf(name), cacheControl, read }
  return contentAnswer(served, { query, headers: requestHeaders })
}

interface Served {
  name: string
  cid: string
  size: number
  mediaType: string
  cacheControl: string
  read(range: { offset: number; length: number } | undefined): AsyncIterable<Uint8Array>
}

function contentAnswer(
  { name, cid, size, mediaType, cacheControl, read }: Served,
  { query, headers: requestHeaders }: Pick<FileRequest, 'query' | 'headers'>,
): Answer {
  const download = query.get('download')
  const asksToDownload = download !== null && download !== 'false' && download !== '0'
  const isDownload = leaksAddress(mediaType, requestHeaders['user-agent']) || asksToDownload
  const disposition = isDownload ? 'attachment' : 'inline'
  const etag = `"${cid}"`
  const headers = {
    ...typeHeaders(mediaType),
    etag,
    'cache-control': cacheControl,
    'content-disposition': disposition + filenameParameters(name),
    'accept-ranges': 'bytes',
  }
  if (matchesIfNoneMatch(requestHeaders['if-none-match'], etag)) return { status: 304, headers }

  const isUnchanged = (requestHeaders['if-range'] ?? etag) === etag
  const range = size > 0 && isUnchanged ? rangeOf(requestHeaders.range, size) : undefined
  if (range === 'none') return { status: 416, headers: { 'content-range': `bytes */${size}`, 'content-length': 0 } }

  const { offset, length } = range ?? { offset: 0, length: size }
  const rangeHeader = range && { 'content-range': `bytes ${offset}-${offset + length - 1}/${size}` }
  return {
    status: range ? 206 : 200,
    headers: { ...headers, ...rangeHeader, 'content-length': length },
    body: () => read(range),
  }
}

async function thumbnailAnswer({
  folders,
  folder,
  path,
  query,
  headers: requestHeaders,
  signal,
}: FileRequest): Promise<Answer> {
  const chosen = chosenIn(query)
  const size = thumbnailSizeOf(query.get('size'))
  const { type, cid, private: isPrivate } = await folders.stat(folder, path, { ...chosen, signal })
  if (type !== 'file') throw notAFile(path, type)

  const headers = {
    ...typeHeaders('image/webp'),
    etag: `W/"${cid}.${size}"`,
    'cache-control': cacheControlOf(chosen, isPrivate),
  }
  if (matchesIfNoneMatch(requestHeaders['if-none-match'], headers.etag)) return { status: 304, headers }

  const options = { ...(chosen ?? { cid: cid! }), size, signal }
  return { status: 200, headers, body: () => folders.thumbnail(folder, path, options) }
}

/** Forbids caching a private folder's files: a browser's disk cache is not encrypted, and outlives a revocation. */
function cacheControlOf(version: Chosen | undefined, isPrivate = false): string {
  if (isPrivate) return 'no-store'
  return version ? 'private, max-age=31536000, immutable' : 'private, no-cache'
}

/** A ZIP of a directory's current state. `?cid=` is ignored, because only files have versions. */
async function archiveAnswer({ folders, folder, path, query, signal }: FileRequest): Promise<Answer> {
  if (query.get('format') !== 'zip') throw new NodeError('REQUEST_INVALID', 'the only format is zip')

  const { name } = await folders.stat(folder, path, { signal })
  const only = query.has('only') ? query.getAll('only') : undefined
  return zipAnswer(name, () => folders.zip(folder, path, { only, signal }))
}

function zipAnswer(name: string, body: NonNullable<Answer['body']>): Answer {
  const headers = {
    ...typeHeaders('application/zip'),
    'cache-control': 'no-store',
    'content-disposition': `attachment${filenameParameters(`${name}.zip`)}`,
  }
  return { status: 200, headers, body }
}

/**
 * The media type to serve. Scripts, style sheets and WebAssembly are served as plain text, because the page's
 * Content-Security-Policy trusts everything from its own origin, which users' files share.
 */
function typeOf(name: string): string {
  const type = typeByName(name) ?? refineType('application/octet-stream', name)
  return /script|css|wasm/.test(type) ? 'text/plain; charset=utf-8' : type
}

/**
 * The Content-Type and Content-Security-Policy of a file. PDFs and media other than SVG are not sandboxed, because a
 * sandbox breaks browsers' viewers. `nosniff` keeps those files from running as HTML.
 */
function typeHeaders(type: string): OutgoingHttpHeaders {
  const hasViewer = /^(image|video|audio)\/|^application\/pdf$/.test(type) && !isActive(type)
  const allowed = hasViewer
    ? "script-src 'none'"
    : "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:"
  return { 'content-type': type, 'content-security-policy': `${allowed}; frame-ancestors 'self'` }
}

const securityHeaders = {
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
}

/**
 * Reads the first chunk before sending the headers, so that unavailable content gets an error status. A later failure
 * closes the connection.
 */
async function send(reply: FastifyReply, { status, headers, body }: Answer, signal: AbortSignal): Promise<void> {
  const pieces = reply.request.method === 'HEAD' ? undefined : body?.()[Symbol.asyncIterator]()
  let next = await pieces?.next()

  const { raw } = reply.hijack()
  try {
    raw.strictContentLength = pieces !== undefined
    raw.writeHead(status, { ...securityHeaders, ...headers })

    while (next && !next.done) {
      if (!raw.write(next.value)) await drained(raw, signal)
      signal.throwIfAborted()
      next = await pieces?.next()
    }
    raw.end()
  } catch {
    raw.destroy()
  } finally {
    await pieces?.return?.()
  }
}
