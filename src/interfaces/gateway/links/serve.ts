// Serves `/link/SECRET/` and the paths below it. Browsers get HTML pages; `?raw` returns a file's bytes, `?size=` its
// thumbnail, and `?download` the file or a ZIP of a directory, which is the default for clients such as curl. No token
// is needed, and only the link's content is reachable. upload.ts handles links that receive files.

import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { readFile } from '../../../content/files/read/read.ts'
import { type Resolved, resolvePath } from '../../../content/files/read/resolve.ts'
import { zipLayout, zipOf, zipSize } from '../../../content/files/read/zip.ts'
import { unixfsOf } from '../../../content/files/unixfs/unixfs.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { describeError, NodeError } from '../../../peer/home/errors.ts'
import type { Link } from '../../../peer/links/link-table.ts'
import type { Links } from '../../../peer/links/links.ts'
import type { PasswordResult } from '../../../peer/links/password-gate.ts'
import type { Reading } from '../../../peer/operations/reading.ts'
import { ThumbnailFailure } from '../../../peer/thumbnails/failure.ts'
import { type ThumbnailSize, thumbnailSizeOf } from '../../../peer/thumbnails/sizes.ts'
import type { Thumbnails } from '../../../peer/thumbnails/thumbnails.ts'
import { acceptsGzip, gzipHeaders, gzipped } from '../../http/compress.ts'
import { filenameParameters, matchesIfNoneMatch } from '../../http/content-headers.ts'
import { leaksAddress } from '../../http/media-type.ts'
import { escaped } from '../page.ts'
import { type Reply, ranged, unstored } from '../reply.ts'
import { checkCredentials, cookieHeader } from './credentials.ts'
import { bytesPolicy, filePage, isShownAsThumbnail, textOf, typeOf } from './file.ts'
import { folderPage, isTile, kindOf } from './folder.ts'
import { cardPage } from './layout.ts'
import { entriesIn, LinkListingCache } from './listing.ts'
import { common, noteOf, page, plain } from './replies.ts'
import { answerUpload, type UploadRequest } from './upload.ts'

export interface LinkPagesDeps {
  links: Pick<Links, 'answer' | 'find' | 'whileOpen' | 'shownBy' | 'receive' | 'passwords'>
  reading: Pick<Reading, 'run'>
  thumbnails: Pick<Thumbnails, 'of'>
  clock: Clock
}

export interface LinkRequest extends UploadRequest {
  url: string
  /** The remote IP address of the connection. */
  address: string
  /** The fields of a submitted password form. */
  form: URLSearchParams | undefined
  send(reply: Reply): Promise<void>
  /** Whether the response headers have been sent. */
  hasBegun(): boolean
}

interface Wanted {
  link: Link
  names: string[]
  as: 'page' | 'raw' | 'download'
  query: URLSearchParams
}

export class LinkPages {
  readonly #deps: LinkPagesDeps
  readonly #shows: (link: Link) => boolean
  readonly #listings = new LinkListingCache()

  /** A link that `shows` rejects is answered like one that does not exist. */
  constructor(deps: LinkPagesDeps, { shows = () => true }: { shows?: (link: Link) => boolean } = {}) {
    this.#shows = shows
    this.#deps = deps
  }

  async answer(request: LinkRequest): Promise<void> {
    const { url, headers, signal, send } = request
    const [, secret = '', below, search = ''] = /^\/link\/([^/?]*)(\/[^?]*)?(?:\?(.*))?$/s.exec(url) ?? []
    if (secret === 'try') return await send(plain(200, this.#deps.links.answer(String(below).slice(1))))
    const isBrowser = /\btext\/html\b/.test(String(headers.accept))
    const link = this.#find(secret)
    const names = namesIn(below ?? '')
    if (link?.inbox && !names && request.body) return await send(plain(400, 'this file name is not allowed'))
    if (!link || !names) return await send(ended(isBrowser))
    if (request.body && !link.inbox)
      return await send(plain(405, 'this link does not accept uploads', { allow: 'GET, HEAD' }))
    // Status 307 makes the browser resend the body, such as a submitted password.
    if (below === undefined && isBrowser)
      return await send({
        ...moved(`${secret}/${search && `?${search}`}`),
        status: request.form || request.body ? 307 : 303,
      })
    const opened = await this.#open(link, request)
    if (opened !== 'open')
      return await send(isBrowser ? passwordPage(below ?? '/', request.form, opened) : refused(opened))
    if (link.inbox && request.form && !request.form.has('password'))
      return await send(plain(400, 'send files with PUT to URL/NAME, or as multipart/form-data'))
    if (request.form)
      return await send(
        moved(safeRedirectTarget(request.form), { 'set-cookie': cookieHeader(link, isSecure(headers)) }),
      )
    if (link.inbox) {
      const visit = { link, names, search, isBrowser, nowMs: this.#deps.clock.nowMs() }
      return await send(await answerUpload(this.#deps.links, visit, request))
    }
    const query = new URLSearchParams(search)
    const as = query.has('raw') ? 'raw' : query.has('download') || !isBrowser ? 'download' : 'page'
    try {
      await this.#deps.links.whileOpen(link, { signal }, (signal) =>
        this.#sendContent({ link, names, as, query }, { ...request, signal }),
      )
    } catch (error) {
      if (request.hasBegun() || signal.aborted) throw error
      await send(failed(error, isBrowser))
    }
  }

  #find(secret: string): Link | undefined {
    const link = this.#deps.links.find(secret)
    return link && this.#shows(link) ? link : undefined
  }

  async #open(link: Link, { headers, address, form }: LinkRequest): Promise<PasswordResult> {
    const client = clientBehind(address, headers)
    if (form) return await this.#deps.links.passwords.enter(link, form.get('password') ?? '', client)
    return await checkCredentials(this.#deps.links.passwords, link, { headers, client })
  }

  async #sendContent(wanted: Wanted, request: LinkRequest): Promise<void> {
    const { links, reading, thumbnails, clock } = this.#deps
    const { signal, send } = request
    const root = await links.shownBy(wanted.link, { signal })
    await reading.run(`/ipfs/${root}`, 'link download', { signal }, async (content, { space }, signal) => {
      if (space?.access === 'none') throw new NodeError('LINK_ENDED', 'this link has ended')

      const found = await resolvePath(content, { root, path: wanted.names }, { signal })
      const give = wanted.query.has('size') ? thumbnailReply : found.type === 'directory' ? folderReply : fileReply
      const thumbnail = (size: ThumbnailSize) => thumbnails.of({ cid: found.cid, space }, size, { signal })
      const parts = { content, found, request, thumbnail, listings: this.#listings }
      const reply = await give({ ...wanted, ...parts, atMs: clock.nowMs(), signal })
      await send(space ? unstored(reply) : reply)
    })
  }
}

interface ReplyContext extends Wanted {
  content: BlockReader
  found: Resolved
  request: LinkRequest
  thumbnail(size: ThumbnailSize): Promise<Uint8Array>
  listings: LinkListingCache
  atMs: number
  signal: AbortSignal
}

async function thumbnailReply({ query, found, request, thumbnail }: ReplyContext): Promise<Reply> {
  try {
    const size = thumbnailSizeOf(query.get('size'))
    const headers = { ...common, 'content-type': 'image/webp', etag: `W/"${found.cid}.${size}"` }
    if (matchesIfNoneMatch(request.headers['if-none-match'] as string | undefined, headers.etag))
      return { status: 304, headers }
    const body = await thumbnail(size)
    return { status: 200, headers: { ...headers, 'content-length': body.byteLength }, body }
  } catch (error) {
    const { code, http, message } = describeError(error)
    if (!['NO_THUMBNAIL', 'THUMBNAILS_BUSY', 'REQUEST_INVALID'].includes(code)) throw error
    return plain(http, message)
  }
}

async function folderReply(context: ReplyContext): Promise<Reply> {
  const { link, names, as, content, found, request, listings, atMs, signal } = context
  const title = titleOf(link)
  const name = names.at(-1) ?? title
  if (as === 'download') return await archiveReply(context, name)
  if (!/\/(\?|$)/.test(request.url)) return moved(`./${encodeURIComponent(name)}/`)
  const entries = (await listings.sorted(content, found.cid, signal)) ?? entriesIn(content, found.cid, signal)
  const { links } = unixfsOf(found.block) as { links: { tsize: number }[] }
  const sizeBytes = links.reduce((all, { tsize }) => all + tsize, 0)
  const body = folderPage({ names: [title, ...names], entries, sizeBytes, note: noteOf(link, atMs) })
  return acceptsGzip(request.headers) ? page(200, gzipped(body), gzipHeaders) : page(200, body)
}

/** Every entry has the time at which the link was made, so an unchanged directory always gives the same bytes. */
async function archiveReply({ link, content, found, request, signal }: ReplyContext, name: string): Promise<Reply> {
  const options = { name, atMs: link.madeMs, signal }
  const headers = {
    ...common,
    'content-type': 'application/zip',
    'content-disposition': `attachment${filenameParameters(`${name}.zip`)}`,
    'accept-ranges': 'bytes',
    etag: `"${found.cid}.zip${zipLayout}"`,
  }

  // Only a range needs the size, for which the whole tree must be listed before the first byte is sent.
  if (request.headers.range === undefined) return { status: 200, headers, body: zipOf(content, found, options) }

  const sizeBytes = await zipSize(content, found, options)
  return ranged(request.headers, headers, sizeBytes, (range) => zipOf(content, found, { ...options, range }))
}

async function fileReply(context: ReplyContext): Promise<Reply> {
  const { link, names, as, query, content, found, request, atMs, signal } = context
  const name = names.at(-1) ?? titleOf(link)
  const { sizeBytes = 0 } = found
  const type = await typeOf(content, found, name, { signal })
  if (as === 'page') {
    const text = kindOf(type) === 'text' ? await textOf(content, found, { signal }) : undefined
    const folder = names.length === 0 ? undefined : (names.at(-2) ?? titleOf(link))
    const beside = await neighborsOf(context, name)
    const wantsOriginal = query.has('original')
    const failure = isShownAsThumbnail(type) && !wantsOriginal ? await previewFailure(context) : undefined
    return page(
      200,
      filePage({ name, folder, beside, type, sizeBytes, text, wantsOriginal, failure, note: noteOf(link, atMs) }),
    )
  }
  const headers = {
    ...common,
    'content-type': type,
    'content-security-policy': bytesPolicy(type),
    'content-disposition': `${as === 'raw' && !leaksAddress(type, request.headers['user-agent']) ? 'inline' : 'attachment'}${filenameParameters(name)}`,
    etag: `"${found.cid}"`,
  }
  if (matchesIfNoneMatch(request.headers['if-none-match'] as string | undefined, headers.etag))
    return { status: 304, headers }
  return ranged(request.headers, headers, sizeBytes, (bytes) => readFile(content, found.cid, { ...bytes, signal }))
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
async function neighborsOf({ content, found, listings, signal }: ReplyContext, name: string) {
  const folder = isTile({ name, type: 'file' }) ? found.way.at(-2) : undefined
  const entries = (folder && (await listings.sorted(content, folder, signal))) ?? []
  const tiles = entries.filter(isTile).map((entry) => entry.name)
  const at = tiles.indexOf(name)
  return (at < 0 ? [undefined, undefined] : [tiles[at - 1], tiles[at + 1]]) as [string | undefined, string | undefined]
}

/** Splits and decodes a path. Undefined if it has invalid encoding, an encoded slash, `.` or `..`. */
function namesIn(path: string): string[] | undefined {
  try {
    const names = path
      .split('/')
      .filter((name) => name !== '')
      .map(decodeURIComponent)
    return names.some((name) => name.includes('/') || name === '.' || name === '..') ? undefined : names
  } catch {
    return undefined
  }
}

function titleOf({ name, isFolder }: Link): string {
  return name || (isFolder ? 'Shared folder' : 'Shared file')
}

function moved(location: string, more: Reply['headers'] = {}): Reply {
  return { status: 303, headers: { ...common, ...more, location } }
}

function ended(isBrowser: boolean): Reply {
  const text = 'The link has expired, was revoked, or is incomplete. Ask the sender for a new one.'
  if (!isBrowser) return plain(404, `there is no such link: ${text}`)
  return page(404, cardPage({ sign: 'ended', title: 'This link does not work', text }))
}

function failed(error: unknown, isBrowser: boolean): Reply {
  if (codeOf(error) === 'LINK_ENDED') return ended(isBrowser)
  const isMissing = ['PATH_NOT_FOUND', 'REF_NOT_FOUND'].includes(codeOf(error) ?? '')
  const [status, title, text] = isMissing
    ? [404, 'There is nothing here any more', 'The shared file or folder was deleted or renamed.']
    : [503, 'This cannot be shown now', 'The machine that stores the files may be offline. Try again later.']
  if (!isBrowser) return plain(status as number, `${title}: ${text}`)
  return page(status as number, cardPage({ sign: 'ended', title: title as string, text: text as string }))
}

function refused(opened: PasswordResult): Reply {
  if (opened === 'busy') return plain(429, 'too many passwords were tried; wait a few minutes', { 'retry-after': 300 })
  return plain(401, 'this link requires a password', { 'www-authenticate': 'Basic realm="link", charset="UTF-8"' })
}

/** The password page. Its form posts to the link's root, so that the cookie is valid for all paths below it. */
function passwordPage(below: string, form: URLSearchParams | undefined, opened: PasswordResult): Reply {
  const place = form?.get('to') ?? below
  const top = '../'.repeat(below.split('/').length - 2) || './'
  const said = { wrong: 'Wrong password.', busy: 'Too many passwords were tried. Wait a few minutes.' }
  const why = opened === 'wrong' || opened === 'busy' ? `<p class="wrong" role="alert">${said[opened]}</p>` : ''
  const more = `${why}<form method="post" action="${top}"><input type="hidden" name="to" value="${escaped(place)}"><input type="password" name="password" aria-label="Password" placeholder="Password" required autofocus autocomplete="current-password"><button>Open</button></form>`
  const title = 'This link has a password'
  const text = 'Ask the person who sent you the link for the password.'
  return page(opened === 'busy' ? 429 : 403, cardPage({ sign: 'locked', title, text, more }))
}

/** The redirect target after login: the form's `to` path, restricted to paths within the link. */
function safeRedirectTarget(form: URLSearchParams): string {
  const place = form.get('to') ?? ''
  const names = namesIn(place) ?? []
  return `./${names.map(encodeURIComponent).join('/')}${names.length > 0 && place.endsWith('/') ? '/' : ''}`
}

/** The client's IP address. X-Forwarded-For is trusted only from a reverse proxy on this machine. */
function clientBehind(address: string, headers: LinkRequest['headers']): string {
  const isServer = /^(127\.|::1$|::ffff:127\.)/.test(address)
  const [last] = String(headers['x-forwarded-for'] ?? '')
    .split(',')
    .slice(-1)
  return (isServer && last?.trim()) || address
}

function isSecure(headers: LinkRequest['headers']): boolean {
  return headers['x-forwarded-proto'] === 'https'
}
