// The hub's end of a web link. A *hub* is a reachable peer through which others connect. It passes a request for
// `/at/PEER/link/…` to that peer, the link's *owner*, if it is connected, and streams the reply back. Nothing is stored
// or logged, because the URL is the link's secret.

import { type Clock, sleep } from '../../../base/clock.ts'
import { BaseError } from '../../../base/errors.ts'
import { Scope } from '../../../base/scope.ts'
import { RateLimiter } from '../../../base/token-bucket.ts'
import { clientOf } from '../../../core/client-address.ts'
import type { PeerId } from '../../../core/peer.ts'
import { readPeerId } from '../../../core/peer-id.ts'
import type { Channel, Network } from '../../../core/ports.ts'
import {
  readHead,
  replyHeads,
  requestHeads,
  visitProtocol,
  webLimits,
  writeHead,
} from '../../../peer/sharing/links/web-protocol.ts'
import { accepts } from '../../http/accept.ts'
import { httpLimits } from '../../http/limits.ts'
import { abortOnDisconnect, drained, dropBody } from '../../http/replies.ts'
import { ConcurrencyLimiter, isLoopbackClient } from '../../http/request-rate.ts'
import type { Visit } from '../../http/routing-server.ts'
import { cardPage } from './layout.ts'
import { page, plain } from './replies.ts'
import { headersForOwner, headersForVisitor } from './web-headers.ts'

interface WebLinkHubDeps {
  /** Throws while the hub is offline. */
  host: () => {
    network: Pick<Network, 'connected' | 'open' | 'onPeer'>
    relayRate: { take(bytes: number, options: { signal: AbortSignal }): Promise<void> }
  }
  serves: (owner: PeerId) => boolean
  clock: Clock
}

/** A request on its way to the owner. */
interface Passage {
  channel: Channel
  signal: AbortSignal
  /** Waits until `relay.rate` allows this many bytes, and restarts the idle limit. */
  pace(bytes: number): Promise<void>
}

const methods = ['GET', 'HEAD', 'POST', 'PUT']

const refusals = {
  unknown: {
    status: 404,
    title: 'This link does not work',
    text: 'The link is incomplete, or this server no longer serves it. Ask the sender for a new one.',
  },
  method: { status: 405, title: 'This request is not allowed', text: `Links accept only ${methods.join(', ')}.` },
  busy: { status: 429, title: 'There are too many requests', text: 'Try again in a moment.' },
  failed: {
    status: 502,
    title: 'This cannot be shown now',
    text: 'The machine that shares this link did not answer. Try again later.',
  },
  offline: {
    status: 503,
    title: 'The sender’s machine is offline',
    text: 'This link works only while that machine is on and connected. Try again later, or ask the sender.',
  },
} as const

export class WebLinkHub {
  readonly #deps: WebLinkHubDeps
  readonly #rate: RateLimiter<string>
  readonly #visitors = new ConcurrencyLimiter({ perClient: webLimits.requestsPerVisitor, total: webLimits.requestsMax })
  readonly #owners = new ConcurrencyLimiter({ perClient: webLimits.requestsPerOwner, total: webLimits.requestsMax })

  constructor(deps: WebLinkHubDeps) {
    this.#deps = deps
    this.#rate = new RateLimiter(deps.clock, webLimits.visitorRate, httpLimits.routingClientsMax)
  }

  async forward(visit: Visit): Promise<void> {
    const { request, response, address } = visit
    // `request` returns how long the client would have to wait.
    if (!isLoopbackClient(address) && this.#rate.request(clientOf(address)) > 0) return refuse(visit, 'busy')
    if (!methods.includes(request.method!)) return refuse(visit, 'method')

    const [, id = '', url = ''] = /^\/at\/(\w{1,100})(\/link\/.*)$/.exec(request.url!) ?? []
    const owner = readPeerId(id)
    // A service worker would stay in the browser after the link has ended.
    if (!owner || !this.#deps.serves(owner) || 'service-worker' in request.headers) return refuse(visit, 'unknown')

    const freeVisitorSlot = this.#visitors.begin(address)
    if (!freeVisitorSlot) return refuse(visit, 'busy')

    let freeOwnerSlot: (() => void) | undefined
    try {
      freeOwnerSlot = await this.#awaitOwnerSlot(owner)
      if (!freeOwnerSlot) return refuse(visit, 'busy')

      await this.#pass(visit, owner, url)
    } catch {
      // Only the visitor is told, since visitors and owners may leave at any time.
      if (response.headersSent) response.destroy()
      else refuse(visit, 'failed')
    } finally {
      freeVisitorSlot()
      freeOwnerSlot?.()
    }
  }

  /** Waits a little, because most requests are short, and a page does not ask again for a refused picture. */
  async #awaitOwnerSlot(owner: PeerId): Promise<(() => void) | undefined> {
    for (let waitedMs = 0; ; waitedMs += webLimits.slotPollMs) {
      const release = this.#owners.begin(owner)
      if (release || waitedMs >= webLimits.slotWaitMs) return release

      await sleep(this.#deps.clock, webLimits.slotPollMs)
    }
  }

  async #pass(visit: Visit, owner: PeerId, url: string): Promise<void> {
    const { request, response, address } = visit
    const { network, relayRate } = this.#deps.host()
    if (request.socket.destroyed) return
    if (!network.connected().some(({ peer }) => peer === owner)) return refuse(visit, 'offline')

    await using scope = new Scope()
    const controller = abortOnDisconnect(response, 'the visitor went away')
    const { signal } = controller
    const end = (): void => controller.abort(new BaseError('TRUNCATED', 'the visit has ended'))
    // Without this, `open` would dial an owner whose connection closes meanwhile.
    const stopWatching = network.onPeer(({ peer, connected }) => {
      if (peer === owner && !connected) end()
    })
    scope.defer(stopWatching)

    const channel = await network.open(owner, [visitProtocol], { signal })
    channel.resetUnlessClosed?.()
    channel.followReader?.()
    channel.gone.addEventListener('abort', end)

    const pacer = new Pacer({ relayRate, clock: this.#deps.clock, signal, onIdle: end })
    const pace = (bytes: number) => pacer.pace(bytes)
    scope.defer(() => {
      end()
      pacer.cancelIdleTimer()
      channel.abort(signal.reason)
    })

    visit.liftLimits()
    await pace(url.length)
    const head = { method: request.method!, url, address, headers: headersForOwner(request.headers) }
    await writeHead(channel, requestHeads, head, { signal })

    // Both directions run at once, because the owner may refuse an upload without reading it.
    passRequestBody(visit, { channel, signal, pace }).catch(end)
    await passReply(visit, { channel, signal, pace })
  }
}

interface PacerDeps {
  relayRate: ReturnType<WebLinkHubDeps['host']>['relayRate']
  clock: Clock
  signal: AbortSignal
  onIdle: () => void
}

/** Limits the rate of both directions of a visit, and reports when neither has passed any bytes for too long. */
class Pacer {
  readonly #deps: PacerDeps
  #cancelTimer: (() => void) | undefined

  constructor(deps: PacerDeps) {
    this.#deps = deps
  }

  /** Waiting for the rate limit does not count as idle time. */
  async pace(bytes: number): Promise<void> {
    const { relayRate, clock, signal, onIdle } = this.#deps
    this.cancelIdleTimer()
    await relayRate.take(bytes, { signal })
    signal.throwIfAborted()

    // The other direction may have restarted the timer meanwhile.
    this.cancelIdleTimer()
    this.#cancelTimer = clock.timer(webLimits.idleMs, onIdle)
  }

  cancelIdleTimer(): void {
    this.#cancelTimer?.()
  }
}

async function passRequestBody({ request }: Visit, { channel, signal, pace }: Passage): Promise<void> {
  try {
    for await (const piece of request.iterator({ destroyOnReturn: false })) {
      await pace(piece.byteLength)
      await channel.write([piece], { signal })
    }
  } finally {
    // Some clients read a refusal only after they have finished sending.
    dropBody(request)
  }

  await channel.close({ signal })
}

async function passReply({ response }: Visit, { channel, signal, pace }: Passage): Promise<void> {
  const { head, body } = await readHead(channel, replyHeads, { signal })
  if (head.status < 200) throw new BaseError('TRUNCATED', 'the reply has no final status')

  const headers = headersForVisitor(head, channel.peer)
  response.strictContentLength = true
  response.writeHead(head.status, headers)

  // A reverse proxy reuses its connections, so surplus bytes would become the reply to another visitor.
  let leftBytes = Number(headers['content-length'] ?? Infinity)
  for await (const piece of body()) {
    leftBytes -= piece.byteLength
    if (leftBytes < 0) throw new BaseError('FRAME_TOO_LARGE', 'the reply is longer than it states')

    await pace(piece.byteLength)
    if (!response.write(piece)) await drained(response, signal)
  }

  response.end()
}

function refuse({ request, response }: Visit, why: keyof typeof refusals): void {
  const { status, title, text } = refusals[why]
  const extraHeaders = {
    ...(status >= 429 && { 'retry-after': 10 }),
    ...(why === 'method' && { allow: methods.join(', ') }),
  }

  const isBrowser = accepts(request.headers.accept, 'text/html')
  const { headers, body } = isBrowser
    ? page(status, cardPage({ sign: 'ended', title, text }), extraHeaders)
    : plain(status, `${title}. ${text}`, extraHeaders)

  response.writeHead(status, headers).end(body)
}
