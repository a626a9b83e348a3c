// Serves `/link/SECRET/` and the paths below it. Browsers get HTML pages; `?raw` returns a file's bytes, `?size=` its
// thumbnail, and `?download` the file or a ZIP of a directory, which is the default for clients such as curl. No token
// is needed, and only the link's content is reachable. upload.ts handles links that receive files.

import type { Clock } from '../../../base/clock.ts'
import { codeOf } from '../../../base/errors.ts'
import { FilesError } from '../../../content/files/errors.ts'
import { budgeted } from '../../../content/files/read/read-ahead-budget.ts'
import { resolvePath } from '../../../content/files/read/resolve.ts'
import type { ReadAheadBudget } from '../../../core/ports.ts'
import { isHiddenName } from '../../../peer/ground/local-paths/hidden.ts'
import type { Reading } from '../../../peer/ground/reading/reading.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import type { Link } from '../../../peer/sharing/links/link-table.ts'
import type { Links } from '../../../peer/sharing/links/links.ts'
import type { PasswordResult } from '../../../peer/sharing/links/password-gate.ts'
import type { ThumbnailSize } from '../../../peer/thumbnails/sizes.ts'
import type { Thumbnails } from '../../../peer/thumbnails/thumbnails.ts'
import { accepts } from '../../http/accept.ts'
import { type Reply, unstored } from '../reply.ts'
import { contentReply, type Wanted } from './content-replies.ts'
import { checkCredentials } from './credentials.ts'
import { cardPage } from './layout.ts'
import type { LinkRequest } from './link-request.ts'
import { type LinkUrl, namesIn, parseLinkUrl, redirectTo } from './link-url.ts'
import { LinkListingCache } from './listing.ts'
import { clientBehind, formReply, passwordPage, passwordRefusal } from './password-replies.ts'
import { page, plain } from './replies.ts'
import { answerUpload } from './upload.ts'

export interface LinkPagesDeps {
  links: Pick<Links, 'answer' | 'find' | 'whileOpen' | 'shownBy' | 'placeOf' | 'receive' | 'isClosed' | 'passwords'>
  reading: Pick<Reading, 'run' | 'takedowns'>
  thumbnails: Pick<Thumbnails, 'of'>
  readAhead?: ReadAheadBudget
  clock: Clock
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

    // `/link/try/QUESTION` is not a link. It is a probe, whose answer shows that an address leads to this peer.
    if (secret === 'try') {
      const question = String(subPath).slice(1)
      return await send(plain(200, this.#deps.links.answer(question)))
    }

    const isBrowser = accepts(headers.accept, 'text/html')
    const link = this.#find(secret)
    const names = namesIn(subPath ?? '')

    if (!link) return await send(endedReply(isBrowser))

    // A link with an `inbox` receives uploads.
    if (!names) {
      const isUpload = link.inbox && request.body
      return await send(isUpload ? plain(400, 'this file name is not allowed') : endedReply(isBrowser))
    }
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
      const isFormRequest = !request.body && names.length === 0
      if (isFormRequest && (await this.#deps.links.isClosed(link, { signal }))) return await send(endedReply(isBrowser))

      const client = clientBehind(request.address, headers)
      const visit = { link, names, search, isBrowser, client, nowMs: this.#deps.clock.nowMs() }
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
    const { links, reading, thumbnails, readAhead, clock } = this.#deps
    const { signal, send } = request
    const root = await links.shownBy(wanted.link, { signal })

    // Read the link again, because that lookup may have followed a rename.
    const { hidden, isMovedToHidden } = links.find(wanted.link.secret) ?? wanted.link
    const isWithheld = !hidden && (isMovedToHidden || wanted.names.some(isHiddenName))
    if (isWithheld) throw new FilesError('PATH_NOT_FOUND', 'this link shows no hidden files')

    const guard = (await reading.takedowns({ signal }))?.guard
    const paths = guard?.requireRef({ root, path: wanted.names }) ?? []
    paths.push(...(guard?.requireGiven(links.find(wanted.link.secret) ?? wanted.link, wanted.names) ?? []))

    const resolved = links.placeOf(wanted.link, root)
    await reading.run(`/ipfs/${root}`, 'link download', { signal, resolved }, async (content, { space }, signal) => {
      // `space` is the private folder that the content is in, if any.
      if (space?.access === 'none') throw new NodeError('LINK_ENDED', 'this link has ended')

      const found = await resolvePath(content, { root, path: wanted.names }, { signal })
      guard?.requireWay(found.way, wanted.names)
      const isListing = found.type === 'directory' && wanted.view !== 'download'
      if (!isListing) await guard?.requireTree(found.cid, paths, { signal })

      const thumbnail = (size: ThumbnailSize) => thumbnails.of({ cid: found.cid, space }, size, { signal })
      const listings = this.#listings
      const reply = await contentReply({
        ...wanted,
        content: budgeted(content, readAhead),
        data: budgeted(guard?.reader(content) ?? content, readAhead),
        found,
        request,
        thumbnail,
        listings,
        atMs: clock.nowMs(),
        signal,
      })

      // Back and Forward show what a browser has stored without asking, even after the link has ended.
      const isNavigation = accepts(request.headers.accept, 'text/html')
      await send(space || isNavigation ? unstored(reply) : reply)
    })
  }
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

function endedReply(isBrowser: boolean): Reply {
  const text = 'The link has expired, was revoked, or is incomplete. Ask the sender for a new one.'
  if (!isBrowser) return plain(404, `there is no such link: ${text}`)
  return page(404, cardPage({ sign: 'ended', title: 'This link does not work', text }))
}

const failures = {
  missing: {
    status: 404,
    title: 'There is nothing here',
    text: 'This link shares no file or folder at this address. Check the address, or ask the sender.',
  },
  symlink: {
    status: 404,
    title: 'This is a symbolic link',
    text: 'A browser gets neither it nor its target. Ask the sender for the file that it points to.',
  },
  denied: {
    status: 410,
    title: 'This has been taken down',
    text: 'This file, or a part of this folder, is no longer served.',
  },
  unavailable: {
    status: 503,
    title: 'This cannot be shown now',
    text: 'The machine that stores the files may be offline. Try again later.',
  },
}

const failuresByCode: Record<string, typeof failures.missing> = {
  NOT_FILE: failures.symlink,
  CONTENT_DENIED: failures.denied,
}

function failureReply(error: unknown, isBrowser: boolean): Reply {
  const code = codeOf(error)
  if (code === 'LINK_ENDED') return endedReply(isBrowser)

  // NOT_DIRECTORY is for a path below a file, so trying again does not help.
  const isMissing = ['PATH_NOT_FOUND', 'REF_NOT_FOUND', 'NOT_DIRECTORY'].includes(code ?? '')
  const { status, title, text } = isMissing ? failures.missing : (failuresByCode[code ?? ''] ?? failures.unavailable)
  if (!isBrowser) return plain(status, `${title}: ${text}`)
  return page(status, cardPage({ sign: 'ended', title, text }))
}
