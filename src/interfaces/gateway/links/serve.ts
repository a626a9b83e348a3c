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
import { bytesPolicy, filePage, isShownAsThumbnail, type Neighbors, textOf, typeOf } from './file.ts'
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
  view: 'page' | 'raw' | 'download'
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
    const { headers, send } = request
    const url = parseLinkUrl(request.url)
    const { secret, subPath, search } = url
    // `/link/try/QUESTION` is a test of whether this machine can be reached.
    if (secret === 'try') return await send(plain(200, this.#deps.links.answer(String(subPath).slice(1))))

    const isBrowser = /\btext\/html\b/.test(String(headers.accept))
    const link = this.#find(secret)
    const names = namesIn(subPath ?? '')

    // A link with an `inbox` receives uploads. `names` is undefined for an invalid path.
    if (link?.inbox && !names && request.body) return await send(plain(400, 'this file name is not allowed'))
    if (!link || !names) return await send(endedReply(isBrowser))
    if (request.body && !link.inbox)
      return await send(plain(405, 'this link does not accept uploads', { allow: 'GET, HEAD' }))
    if (subPath === undefined && isBrowser) return await send(addingSlash(request, secret, search))

    await this.#answerVisit({ link, names, isBrowser }, url, request)
  }

  /** Answers a well-formed request for an existing link: first the password, and then the upload or the content. */
  async #answerVisit(
    { link, names, isBrowser }: { link: Link; names: string[]; isBrowser: boolean },
    { subPath = '/', search }: LinkUrl,
    request: LinkRequest,
  ): Promise<void> {
    const { form, headers, signal, send } = request

    const passwordResult = await this.#checkPassword(link, request)
    if (passwordResult !== 'open') {
      const reply = isBrowser ? passwordPage(subPath, form, passwordResult) : passwordRefusal(passwordResult)
      return await send(reply)
    }
    if (form) return await send(formReply(link, form, headers))

    if (link.inbox) {
      const visit = { link, names, search, isBrowser, nowMs: this.#deps.clock.nowMs() }
      return await send(await answerUpload(this.#deps.links, visit, request))
    }

    const query = new URLSearchParams(search)
    const wanted = { link, names, view: viewOf(query, isBrowser), query }
    try {
      await this.#deps.links.whileOpen(link, { signal }, (signal) => this.#sendContent(wanted, { ...request, signal }))
    } catch (error) {
      if (request.hasBegun() || signal.aborted) throw error
      await send(failureReply(error, isBrowser))
    }
  }

  #find(secret: string): Link | undefined {
    const link = this.#deps.links.find(secret)
    return link && this.#shows(link) ? link : undefined
  }

  async #checkPassword(link: Link, { headers, address, form }: LinkRequest): Promise<PasswordResult> {
    const client = clientBehind(address, headers)
    if (form) return await this.#deps.links.passwords.enter(link, form.get('password') ?? '', client)
    return await checkCredentials(this.#deps.links.passwords, link, { headers, client })
  }

  async #sendContent(wanted: Wanted, request: LinkRequest): Promise<void> {
    const { links, reading, thumbnails, clock } = this.#deps
    const { signal, send } = request
    const root = await links.shownBy(wanted.link, { signal })

    await reading.run(`/ipfs/${root}`, 'link download', { signal }, async (content, { space }, signal) => {
      // `space` is the private folder that the content is in, if any.
      if (space?.access === 'none') throw new NodeError('LINK_ENDED', 'this link has ended')

      const found = await resolvePath(content, { root, path: wanted.names }, { signal })
      const thumbnail = (size: ThumbnailSize) => thumbnails.of({ cid: found.cid, space }, size, { signal })
      const listings = this.#listings
      const reply = await contentReply({
        ...wanted,
        content,
        found,
        request,
        thumbnail,
        listings,
        atMs: clock.nowMs(),
        signal,
      })

      await send(space ? unstored(reply) : reply)
    })
  }
}

/** The parts of `/link/SECRET`, which may be followed by a path and a query. */
interface LinkUrl {
  secret: string
  /** Begins with a slash. Undefined if not even a slash follows the secret. */
  subPath: string | undefined
  /** The query, without its question mark. */
  search: string
}

function parseLinkUrl(url: string): LinkUrl {
  const [, secret = '', subPath, search = ''] = /^\/link\/([^/?]*)(\/[^?]*)?(?:\?(.*))?$/s.exec(url) ?? []
  return { secret, subPath, search }
}

function viewOf(query: URLSearchParams, isBrowser: boolean): Wanted['view'] {
  if (query.has('raw')) return 'raw'
  return query.has('download') || !isBrowser ? 'download' : 'page'
}

/** Redirects `/link/SECRET` to `/link/SECRET/`. */
function addingSlash({ form, body }: LinkRequest, secret: string, search: string): Reply {
  const query = search && `?${search}`
  // Status 307 makes the browser resend the body, such as a submitted password.
  const status = form || body ? 307 : 303
  return { ...redirectTo(`${secret}/${query}`), status }
}

/** The reply to a form that was posted to a link that is open to the visitor. */
function formReply(link: Link, form: URLSearchParams, headers: LinkRequest['headers']): Reply {
  if (link.inbox && !form.has('password'))
    return plain(400, 'send files with PUT to URL/NAME, or as multipart/form-data')

  return redirectTo(safeRedirectTarget(form), { 'set-cookie': cookieHeader(link, isSecure(headers)) })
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

function contentReply(context: ReplyContext): Promise<Reply> {
  if (context.query.has('size')) return thumbnailReply(context)
  return context.found.type === 'directory' ? folderReply(context) : fileReply(context)
}

async function thumbnailReply({ query, found, request, thumbnail }: ReplyContext): Promise<Reply> {
  try {
    const size = thumbnailSizeOf(query.get('size'))
    const headers = { ...common, 'content-type': 'image/webp', etag: `W/"${found.cid}.${size}"` }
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
  if (!endsInSlash) return redirectTo(`./${encodeURIComponent(name)}/`)

  const entries = (await listings.sorted(content, found.cid, signal)) ?? entriesIn(content, found.cid, signal)
  const { links } = unixfsOf(found.block) as { links: { tsize: number }[] }
  const sizeBytes = links.reduce((sum, { tsize }) => sum + tsize, 0)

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

function bytesReply({ view, content, found, request, signal }: ReplyContext, name: string, type: string): Reply {
  const isInline = view === 'raw' && !leaksAddress(type, request.headers['user-agent'])
  const disposition = isInline ? 'inline' : 'attachment'
  const headers = {
    ...common,
    'content-type': type,
    'content-security-policy': bytesPolicy(type),
    'content-disposition': `${disposition}${filenameParameters(name)}`,
    etag: `"${found.cid}"`,
  }
  if (isCached(request, headers.etag)) return { status: 304, headers }

  const { sizeBytes = 0 } = found
  return ranged(request.headers, headers, sizeBytes, (bytes) => readFile(content, found.cid, { ...bytes, signal }))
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
async function neighborsOf({ content, found, listings, signal }: ReplyContext, name: string): Promise<Neighbors> {
  // `way` has the CIDs along the path, so the one before the last is the file's directory.
  const folder = isTile({ name, type: 'file' }) ? found.way.at(-2) : undefined
  const entries = folder && (await listings.sorted(content, folder, signal))
  const tiles = (entries ?? []).filter(isTile).map((entry) => entry.name)

  const index = tiles.indexOf(name)
  if (index < 0) return { previous: undefined, next: undefined }
  return { previous: tiles[index - 1], next: tiles[index + 1] }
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

function redirectTo(location: string, more: Reply['headers'] = {}): Reply {
  return { status: 303, headers: { ...common, ...more, location } }
}

function endedReply(isBrowser: boolean): Reply {
  const text = 'The link has expired, was revoked, or is incomplete. Ask the sender for a new one.'
  if (!isBrowser) return plain(404, `there is no such link: ${text}`)
  return page(404, cardPage({ sign: 'ended', title: 'This link does not work', text }))
}

const failures = {
  missing: {
    status: 404,
    title: 'There is nothing here any more',
    text: 'The shared file or folder was deleted or renamed.',
  },
  unavailable: {
    status: 503,
    title: 'This cannot be shown now',
    text: 'The machine that stores the files may be offline. Try again later.',
  },
}

function failureReply(error: unknown, isBrowser: boolean): Reply {
  const code = codeOf(error)
  if (code === 'LINK_ENDED') return endedReply(isBrowser)

  const isMissing = code === 'PATH_NOT_FOUND' || code === 'REF_NOT_FOUND'
  const { status, title, text } = isMissing ? failures.missing : failures.unavailable
  if (!isBrowser) return plain(status, `${title}: ${text}`)
  return page(status, cardPage({ sign: 'ended', title, text }))
}

function passwordRefusal(passwordResult: PasswordResult): Reply {
  if (passwordResult === 'busy')
    return plain(429, 'too many passwords were tried; wait a few minutes', { 'retry-after': 300 })
  return plain(401, 'this link requires a password', { 'www-authenticate': 'Basic realm="link", charset="UTF-8"' })
}

/** The password page. Its form posts to the link's root, so that the cookie is valid for all paths below it. */
function passwordPage(subPath: string, form: URLSearchParams | undefined, passwordResult: PasswordResult): Reply {
  const returnPath = form?.get('to') ?? subPath
  // One `../` for each directory between the link's root and this page.
  const linkRoot = '../'.repeat(subPath.split('/').length - 2) || './'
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
  return `./${names.map(encodeURIComponent).join('/')}${slash}`
}

/** The client's IP address. X-Forwarded-For is trusted only from a reverse proxy on this machine. */
function clientBehind(address: string, headers: LinkRequest['headers']): string {
  const isLoopback = /^(127\.|::1$|::ffff:127\.)/.test(address)
  if (!isLoopback) return address

  const forwardedFor = String(headers['x-forwarded-for'] ?? '').split(',')
  return forwardedFor.at(-1)?.trim() || address
}

function isSecure(headers: LinkRequest['headers']): boolean {
  return headers['x-forwarded-proto'] === 'https'
}
