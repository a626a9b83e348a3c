// The gateway's HTTP server, which serves content read-only to browsers, curl and IPFS clients on its own port, and
// also serves links. It limits connections, requests per client, header size and the time to the first byte. Replies
// from answer.ts are streamed with backpressure, and work stops when the client disconnects.
//
// A request goes through `admitAndRespond` (the limits) to `respond`. That gets a `Reply` from answer.ts, or for a path
// below `/link` from links/serve.ts, and writes it with `sendReply`.

import { createServer, type IncomingMessage, type Server, ServerResponse } from 'node:http'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Clock } from '../../base/clock.ts'
import { BaseError } from '../../base/errors.ts'
import { lazy } from '../../base/lazy.ts'
import type { Sentence } from '../../base/suggestions.ts'
import { times } from '../../core/times.ts'
import type { Listen, Listening } from '../../peer/sharing/links/home-listener.ts'
import type { Drain } from '../http/drain.ts'
import { listen } from '../http/listen.ts'
import { abortOnDisconnect, drained, writeAndFlush } from '../http/replies.ts'
import { ConcurrencyLimiter, limitBody, shareConnections } from '../http/request-rate.ts'
import { showsContent } from './access.ts'
import {
  type AnswerDeps,
  type AnswerOptions,
  answer,
  errorReplyFor,
  type GatewayCaches,
  type PendingRequest,
} from './answer.ts'
import { gatewayLimits, gatewayTimes } from './limits.ts'
import { formIn, hasFiles } from './links/form.ts'
import type { LinkPages, LinkPagesDeps } from './links/serve.ts'
import { PathCache } from './path-cache.ts'
import type { Reply } from './reply.ts'

export interface Gateway extends AsyncDisposable {
  /** `http://127.0.0.1:8101` */
  readonly address: string
  /** Whether content is served by CID. If false, only links are served. */
  readonly showsContent: boolean
  /** Handles a request that another listener accepted. Serves only links. */
  answerLink(request: IncomingMessage, response: ServerResponse): void
  /** Opens a listener that serves only links. */
  listenAtHome: Listen
}

/** Without `links`, a path below `/link` is a path like any other. */
export type GatewayDeps = AnswerDeps & { clock: Clock; drain?: Drain } & (LinkPagesDeps | { links?: undefined })

export interface GatewayOptions extends AnswerOptions {
  port: number
  /** What error messages call this listener, and how its address is changed. */
  naming?: { what: string; flag: Sentence }
}

/** Stops browsers from sniffing, which could make them treat a file as active content. */
const securityHeaders = { 'x-content-type-options': 'nosniff' }

/** The CORS headers of a gateway in an open network. */
const openNetworkHeaders = {
  ...securityHeaders,
  'access-control-allow-origin': '*',
  'access-control-allow-methods': 'GET, HEAD, OPTIONS',
  'access-control-allow-headers': 'Content-Type, Range, User-Agent, X-Requested-With',
  'access-control-expose-headers':
    'Content-Range, Content-Length, X-Ipfs-Path, X-Ipfs-Roots, X-Chunked-Output, X-Stream-Output',
}

/** Throws NodeError API_FAILED. */
export async function openGateway(deps: GatewayDeps, options: GatewayOptions): Promise<Gateway> {
  const { host, port, network, naming = { what: 'the gateway', flag: option('gateway') } } = options
  const server = limitedServer(network === 'open' ? openNetworkHeaders : securityHeaders)
  const requestLimiter = new ConcurrencyLimiter({
    perClient: gatewayLimits.requestsPerClient,
    total: gatewayLimits.requestsMax,
  })
  const linkPages = deps.links && lazy(() => loadLinkPages(deps))
  // The public gateway, which has no token, must forget a path when any block on it is unpublished.
  const pathCache = new PathCache(options.token === undefined ? (cid) => deps.reading.isHere(cid) : undefined)

  const admitAndRespond = (request: IncomingMessage, response: ServerResponse) => {
    const cancelBodyTimeout = limitBody(deps.clock, request, response)
    const pages = isLink(request.url ?? '') ? linkPages : undefined
    const freeSlot = admit(requestLimiter, request, response, { isForLink: pages !== undefined })
    if (!freeSlot) return

    response.once('close', freeSlot)
    void respond({ ...deps, pages, ways: pathCache, cancelBodyTimeout }, options, request, response)
  }

  const answerLink: Gateway['answerLink'] = (request, response) => {
    response.setHeaders(new Map(Object.entries(securityHeaders)))
    if (isLink(request.url ?? '')) return admitAndRespond(request, response)

    limitBody(deps.clock, request, response)
    request.resume()
    response.writeHead(404, { 'content-type': 'text/plain' }).end('this address serves only links\n')
  }

  server.on('request', admitAndRespond)
  if (network === 'open') answerTunnels(server)
  deps.drain?.watch(server)

  return {
    ...(await listenOn(server, { host, port, ...naming })),
    showsContent: showsContent(options) && (network === 'open' || !options.hasProxy),
    answerLink,
    listenAtHome: (hostPort, admits) => listenAtHome(hostPort, admits, answerLink, deps.drain),
  }
}

async function loadLinkPages(deps: LinkPagesDeps): Promise<LinkPages> {
  const { LinkPages } = await import('./links/serve.ts')
  return new LinkPages(deps)
}

function listenAtHome(
  hostPort: string,
  admits: (ip: string) => boolean,
  answerLink: Gateway['answerLink'],
  drain: Drain | undefined,
): Promise<Listening> {
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port] = hostPort.split(/:(?=\d+$)/)
  const server = limitedServer(securityHeaders).on('request', answerLink)
  server.on('connection', (socket) => {
    const ip = (socket.remoteAddress ?? '').replace(/^::ffff:/, '')
    if (!admits(ip)) socket.destroy()
  })
  drain?.watch(server)

  return listenOn(server, { host, port: Number(port), what: 'links', flag: commands.configLinksHome() })
}

function limitedServer(common: Record<string, string>): Server {
  const server = createServer({
    ServerResponse: responseClassWith(common),
    maxHeaderSize: gatewayLimits.headerBytesMax,
    headersTimeout: times.routingIdleMs,
    // Uploads have no time limit; `limitBody` ends all other slow requests.
    requestTimeout: 0,
    keepAliveTimeout: times.routingIdleMs,
  })

  server.timeout = gatewayTimes.idleMs
  server.maxConnections = gatewayLimits.gatewayConnectionsMax
  shareConnections(server)
  return server
}

async function listenOn(server: Server, where: Parameters<typeof listen>[1]): Promise<Listening> {
  const port = await listen(asListenable(server), where)
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()).closeAllConnections())
  return { address: `http://${where.host}:${port}`, [Symbol.asyncDispose]: close }
}

/**
 * A response class whose `writeHead` adds the `common` headers. In Node.js this is much faster than calling `setHeader`
 * on each response.
 */
function responseClassWith(common: Record<string, string>): typeof ServerResponse {
  return class<Request extends IncomingMessage> extends ServerResponse<Request> {
    override writeHead(status: number, headers?: unknown): this {
      return super.writeHead(status, { ...common, ...(headers as Reply['headers']) })
    }
  }
}

function isLink(url: string): boolean {
  return /^\/link(\/|\?|$)/.test(url)
}

function asListenable(server: Server): Parameters<typeof listen>[0] {
  const open = (where: { host: string; port: number }) =>
    new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(where, () => resolve())
    })
  return { server, listen: open }
}

/**
 * Takes a concurrency slot for a request and returns the function that frees it. Returns undefined if it has already
 * answered the request: for OPTIONS, for a method that is not allowed, or when no slot is free.
 */
function admit(
  requestLimiter: ConcurrencyLimiter,
  request: IncomingMessage,
  response: ServerResponse,
  { isForLink }: { isForLink: boolean },
): (() => void) | undefined {
  const isForm = (request.method === 'POST' || request.method === 'PUT') && isForLink
  // Only a POST or PUT to a link needs its body.
  if (!isForm) request.resume()

  if (request.method === 'OPTIONS') {
    response.writeHead(204).end()
    return undefined
  }

  const refuse = (status: number, headers: Record<string, string>, why: string): void => {
    response.writeHead(status, { ...headers, 'content-type': 'text/plain' }).end(`${why}\n`)
  }
  const isRead = request.method === 'GET' || request.method === 'HEAD'
  if (!isRead && !isForm) {
    refuse(405, { allow: 'GET, HEAD, OPTIONS' }, 'a gateway is for reading only')
    return undefined
  }

  const freeSlot = requestLimiter.begin(request.socket.remoteAddress ?? '')
  if (!freeSlot) refuse(429, { 'retry-after': '1' }, 'the gateway is busy; try again later')
  return freeSlot
}

/** Accepts CONNECT from browsers that use the gateway as a proxy. Every tunnel leads back to this server. */
function answerTunnels(server: Server): void {
  server.on('connect', (_request, socket, head) => {
    socket.write('HTTP/1.1 200 Connection Established\r\n\r\n')
    if (head.byteLength > 0) socket.unshift(head)
    server.emit('connection', socket)
  })
}

interface RequestDeps extends AnswerDeps, GatewayCaches {
  clock: Clock
  /** Set if the request is for a link. */
  pages: (() => Promise<LinkPages>) | undefined
  /** Removes the time limit for the request's body. */
  cancelBodyTimeout: () => void
}

interface PendingLinkRequest extends PendingRequest {
  response: ServerResponse
  /** Removes the time limit for the start of the reply. */
  cancelReplyTimeout: () => void
}

async function respond(
  deps: RequestDeps,
  options: GatewayOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  // The work is aborted when the client disconnects, or when the reply does not begin in time.
  const controller = abortOnDisconnect(response, 'the reader went away')
  const { signal } = controller
  const timeoutError = () =>
    new BaseError('TIMED_OUT', `the content was not found within ${gatewayTimes.gatewayMs / 1000} seconds`)
  const cancelReplyTimeout = deps.clock.timer(gatewayTimes.gatewayMs, () => controller.abort(timeoutError()))

  const isHead = request.method === 'HEAD'
  const send = (reply: Reply) => sendReply(response, reply, { isHead, signal, cancelReplyTimeout })

  try {
    const { pages } = deps
    if (pages) await respondForLink(deps, await pages(), { request, response, signal, send, cancelReplyTimeout })
    else await answer(deps, options, { request, signal, send })
  } catch (error) {
    sendFailure(request, response, signal.aborted ? signal.reason : error)
  } finally {
    cancelReplyTimeout()
  }
}

async function respondForLink(
  deps: RequestDeps,
  pages: LinkPages,
  { request, response, signal, send, cancelReplyTimeout }: PendingLinkRequest,
): Promise<void> {
  const { method = '', url = '', headers, socket } = request
  const isUpload = hasFiles(method, headers['content-type'])
  const form = method === 'POST' && !isUpload ? await formIn(request) : undefined

  // An upload may take any time, so the limits end when the link's page begins to read it.
  const readUpload = (): AsyncIterable<Uint8Array> => {
    cancelReplyTimeout()
    deps.cancelBodyTimeout()
    return request.iterator({ destroyOnReturn: false })
  }
  const body = isUpload ? readUpload : undefined
  const address = socket.remoteAddress ?? ''
  const hasBegun = () => response.headersSent

  await pages.answer({ method, url, headers, address, form, body, signal, send, hasBegun })
}

function sendFailure(request: IncomingMessage, response: ServerResponse, error: unknown): void {
  if (response.headersSent || response.destroyed) {
    response.destroy()
    return
  }

  const { status, headers, text } = errorReplyFor(error, request.headers.accept)
  response.writeHead(status, headers).end(request.method === 'HEAD' ? undefined : text)
}

/** Sends a reply with backpressure. Headers wait for the first chunk, so an early failure gets an error status. */
async function sendReply(
  response: ServerResponse,
  { status, headers, body, isPassing: reusesBuffers = false }: Reply,
  { isHead, signal, cancelReplyTimeout }: { isHead: boolean; signal: AbortSignal; cancelReplyTimeout: () => void },
): Promise<void> {
  if (isHead || typeof body !== 'object' || body instanceof Uint8Array) {
    response.writeHead(status, headers).end(isHead ? undefined : body)
    return
  }

  const pieces = body[Symbol.asyncIterator]()
  try {
    let next = await pieces.next()
    cancelReplyTimeout()
    response.writeHead(status, headers)

    while (!next.done) {
      // A buffer that the body will reuse must have been sent before the next chunk is requested.
      if (reusesBuffers) await writeAndFlush(response, next.value, signal)
      else if (!response.write(next.value)) await drained(response, signal)
      signal.throwIfAborted()
      next = await pieces.next()
    }
    response.end()
  } finally {
    await pieces.return?.()
  }
}
