// The owner's end of a web link: answers the requests that a *hub*, a reachable peer, passes on from visitors. They
// reach only the link pages, and there only the links that were made for the web.
import { linkedController } from '../../../base/abort.ts'
import { BaseError } from '../../../base/errors.ts'
import { abandoned } from '../../../base/failures.ts'
import type { Channel } from '../../../core/ports.ts'
import { headerList, readHead, replyHeads, requestHeads, writeHead } from '../../../peer/sharing/links/web-protocol.ts'
import { gatewayTimes } from '../limits.ts'
import { Refused, type Reply } from '../reply.ts'
import { formIn, hasFiles } from './form.ts'
import { plain } from './replies.ts'
import { LinkPages, type LinkPagesDeps } from './serve.ts'

export class WebLinkOwner {
  readonly #clock: LinkPagesDeps['clock']
  readonly #links: LinkPagesDeps['links']
  readonly #pages: LinkPages

  constructor(deps: LinkPagesDeps) {
    this.#clock = deps.clock
    this.#links = deps.links
    this.#pages = new LinkPages(deps, { shows: (link) => link.web !== undefined })
  }

  /** If this throws, the caller must drop the stream, so that the visitor does not take a part for the whole. */
  async answer(channel: Channel): Promise<void> {
    const { controller, detach } = linkedController(channel.gone)
    const onTimeout = (): void => controller.abort(new BaseError('TIMED_OUT', 'the reply did not begin in time'))
    const liftDeadline = this.#clock.timer(gatewayTimes.gatewayMs, onTimeout)

    try {
      await this.#answer(channel, controller.signal, liftDeadline)
    } finally {
      liftDeadline()
      detach()
    }

    // The hub drops the stream once it has the whole reply, and with it the rest of a refused upload.
    await channel.close().catch(abandoned)
  }

  async #answer(channel: Channel, signal: AbortSignal, liftDeadline: () => void): Promise<void> {
    const { head, body: content } = await readHead(channel, requestHeads, { signal })
    const { method, url, address } = head
    const headers = Object.fromEntries(head.headers.map(({ name, value }) => [name, value]))

    const writer = new ReplyWriter(channel, { isHead: method === 'HEAD', signal, onBegin: liftDeadline })
    const send = (reply: Reply) => writer.send(reply)
    const hasBegun = () => writer.hasBegun

    const files = (): AsyncIterable<Uint8Array> => {
      liftDeadline()
      return content()
    }

    try {
      const body = hasFiles(method, headers['content-type']) ? files : undefined
      // Read a password form only if the URL (`/link/SECRET/…`) has a valid secret. Otherwise anybody could occupy one
      // of the hub's slots with an unfinished form.
      const secret = url.split(/[/?]/)[2] ?? ''
      const isWebLink = this.#links.find(secret)?.web !== undefined
      const form = method === 'POST' && !body && isWebLink ? await formIn(content()) : undefined

      await this.#pages.answer({ method, url, headers, address, form, body, signal, send, hasBegun })
    } catch (error) {
      if (writer.hasBegun || !(error instanceof Refused)) throw error
      await send(plain(error.status, error.message))
    }
  }
}

interface WriterOptions {
  /** The reply to a HEAD request has no body. */
  isHead: boolean
  signal: AbortSignal
  onBegin: () => void
}

/** Writes the reply to one request to the hub: first its head (status and headers), then its body. */
class ReplyWriter {
  /** Once the head is on its way, a failure can no longer get an error status. */
  hasBegun = false
  readonly #channel: Channel
  readonly #options: WriterOptions

  constructor(channel: Channel, options: WriterOptions) {
    this.#channel = channel
    this.#options = options
  }

  /** The head waits for the first piece, so that an early failure gets an error status. */
  async send(reply: Reply): Promise<void> {
    const { isHead, signal } = this.#options
    const pieces = isHead ? [] : piecesOf(reply)

    for await (const piece of pieces) {
      if (!this.hasBegun) await this.#begin(reply)
      const bytes = typeof piece === 'string' ? Buffer.from(piece) : piece
      await this.#channel.write([bytes], { signal })
    }

    if (!this.hasBegun) await this.#begin(reply)
  }

  async #begin({ status, headers }: Reply): Promise<void> {
    const { signal, onBegin } = this.#options
    this.hasBegun = true
    onBegin()
    await writeHead(this.#channel, replyHeads, { status, headers: headerList(headers) }, { signal })
  }
}

function piecesOf({ body }: Reply): AsyncIterable<Uint8Array | string> | (Uint8Array | string)[] {
  if (body === undefined) return []
  return typeof body === 'string' || body instanceof Uint8Array ? [body] : body
}
