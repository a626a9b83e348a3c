// The gateway's HTTP server, which serves content read-only to browsers, curl and IPFS clients on its own port, and
// also serves links. It limits connections and the size of headers, and traffic.ts limits the requests.
//
// A request goes through `admit` (the limits) to `respond`. That gets a `Reply` from answer.ts, or for a path below
// `/link` from links/serve.ts, and writes it with `sendReply`.

import { createServer, type IncomingMessage, type Server, ServerResponse } from 'node:http'
import type { CID } from 'multiformats/cid'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import type { Clock } from '../../base/clock.ts'
import { lazy } from '../../base/lazy.ts'
import type { Sentence } from '../../base/suggestions.ts'
import { times } from '../../core/times.ts'
import type { GatewayTraffic } from '../../peer/operations/page-links.ts'
import type { Listen, Listening } from '../../peer/sharing/links/home-listener.ts'
import type { Drain } from '../http/drain.ts'
import { listen } from '../http/listen.ts'
import { limitBody, shareConnections } from '../http/request-rate.ts'
import { showsContent } from './access.ts'
import { type AnswerDeps, type AnswerOptions, answer, type GatewayShared, type PendingRequest } from './answer.ts'
import { gatewayLimits, gatewayTimes } from './limits.ts'
import { formIn, hasFiles } from './links/form.ts'
import type { LinkPages, LinkPagesDeps } from './links/serve.ts'
import { PathCache } from './path-cache.ts'
import { Refused, type Reply } from './reply.ts'
import { sendFailure, sendReply } from './send-reply.ts'
import { type AdmittedRequest, busy, Traffic } from './traffic.ts'

export interface Gateway extends AsyncDisposable {
  /** `http://127.0.0.1:8101` */
  readonly address: string
  /** Whether content is served by CID. If false, only links are served. */
  readonly showsContent: boolean
  /** Handles a request that another listener accepted. Serves only links. */
  answerLink(request: IncomingMessage, response: ServerResponse): void
  /** Opens a listener that serves only links. */
  listenAtHome: Listen
  traffic(): GatewayTraffic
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
  const traffic = new Traffic(deps.clock)
  const server = limitedServer(network === 'open' ? openNetworkHeaders : securityHeaders, traffic, options.proxies)
  const linkPages = deps.links && lazy(() => loadLinkPages(deps, traffic))

  // A cached path skips the blocks along it, so strangers may use it only while they could read those.
  const isReadable = (cid: CID): boolean => deps.reading.isHere(cid) && options.mayServe?.(cid) !== false
  const ways = new PathCache((cid) => options.network !== 'open' || isReadable(cid))

  const admitAndRespond = (request: IncomingMessage, response: ServerResponse) => {
    const cancelBodyTimeout = limitBody(deps.clock, request, response)
    const pages = isLink(request.url ?? '') ? linkPages : undefined
    const address = options.proxies?.clientOf(request).ip ?? request.socket.remoteAddress ?? ''
    const admitted = admit(traffic, request, response, { address, isForLink: pages !== undefined })
    if (!admitted) return

    const { readAhead } = traffic
    void respond({ ...deps, pages, ways, readAhead, address, cancelBodyTimeout }, options, admitted)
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
    listenAtHome: (hostPort, admits) => listenAtHome(hostPort, admits, answerLink, { traffic, drain: deps.drain }),
    traffic: () => traffic.counts(),
  }
}

async function loadLinkPages(deps: LinkPagesDeps, { readAhead }: Traffic): Promise<LinkPages> {
  const { LinkPages } = await import('./links/serve.ts')
  return new LinkPages({ ...deps, readAhead })
}

function listenAtHome(
  hostPort: string,
  admits: (ip: string) => boolean,
  answerLink: Gateway['answerLink'],
  { traffic, drain }: { traffic: Traffic; drain: Drain | undefined },
): Promise<Listening> {
  // Split at the colon before the port, since an IPv6 host has colons too.
  const [host = '', port] = hostPort.split(/:(?=\d+$)/)
  const server = limitedServer(securityHeaders, traffic).on('request', answerLink)
  server.on('connection', (socket) => {
    const ip = (socket.remoteAddress ?? '').replace(/^::ffff:/, '')
    if (!admits(ip)) socket.destroy()
  })
  drain?.watch(server)

  return listenOn(server, { host, port: Number(port), what: 'links', flag: commands.configLinksHome() })
}

function limitedServer(common: Record<string, string>, traffic: Traffic, proxies?: GatewayOptions['proxies']): Server {
  const server = createServer({
    ServerResponse: responseClassWith(common, traffic),
    maxHeaderSize: gatewayLimits.headerBytesMax,
    headersTimeout: times.routingIdleMs,
    // Uploads have no time limit; `limitBody` ends all other slow requests.
    requestTimeout: 0,
    keepAliveTimeout: times.routingIdleMs,
  })

  server.timeout = gatewayTimes.idleMs
  server.maxConnections = gatewayLimits.gatewayConnectionsMax
  shareConnections(server, (ip) => proxies?.has(ip) === true)
  return server
}

async function listenOn(server: Server, where: Parameters<typeof listen>[1]): Promise<Listening> {
  const port = await listen(asListenable(server), where)
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()).closeAllConnections())
  return { address: `http://${where.host}:${port}`, [Symbol.asyncDispose]: close }
}

/**
 * A response class whose `writeHead` counts the status, and adds the `common` headers. In Node.js this is much faster
 * than calling `setHeader` on each response.
 */
function responseClassWith(common: Record<string, string>, traffic: Traffic): typeof ServerResponse {
  return class<Request extends IncomingMessage> extends ServerResponse<Request> {
    override writeHead(status: number, headers?: unknown): this {
      traffic.countResponse(status)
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
 * Returns undefined if it has already answered the request: for OPTIONS, for a method that is not allowed, or when it
 * gets no slot.
 */
function admit(
  traffic: Traffic,
  request: IncomingMessage,
  response: ServerResponse,
  { address, isForLink }: { address: string; isForLink: boolean },
): AdmittedRequest | undefined {
  const isForm = (request.method === 'POST' || request.method === 'PUT') && isForLink
  // Only a POST or PUT to a link needs its body.
  if (!isForm) request.resume()

  if (request.method === 'OPTIONS') {
    response.writeHead(204).end()
    return undefined
  }

  const isRead = request.method === 'GET' || request.method === 'HEAD'
  if (!isRead && !isForm) {
    sendFailure(request, response, new Refused(405, 'a gateway is for reading only'))
    return undefined
  }

  const admitted = traffic.admit(request, response, address)
  if (!admitted) sendFailure(request, response, busy())
  return admitted
}

/** Accepts CONNECT from browsers that use the gateway as a proxy. Every tunnel leads back to this server. */
function answerTunnels(server: Server): void {
  server.on('connect', (_request, socket, head) => {
    socket.write('HTTP/1.1 200 Connection Established\r\n\r\n')
    if (head.byteLength > 0) socket.unshift(head)
    server.emit('connection', socket)
  })
}

interface RequestDeps extends AnswerDeps, GatewayShared {
  /** Set if the request is for a link. */
  pages: (() => Promise<LinkPages>) | undefined
  /** The visitor's IP address. */
  address: string
  /** Removes the time limit for the request's body. */
  cancelBodyTimeout: () => void
}

async function respond(deps: RequestDeps, options: GatewayOptions, admitted: AdmittedRequest): Promise<void> {
  const { request, response, signal } = admitted
  const pending = { ...admitted, send: (reply: Reply) => sendReply(admitted, reply) }

  try {
    const { pages } = deps
    if (pages) await respondForLink(deps, await pages(), pending)
    else await answer(deps, options, pending)
  } catch (error) {
    sendFailure(request, response, signal.aborted ? signal.reason : error)
  }
}

async function respondForLink(
  { address, cancelBodyTimeout }: RequestDeps,
  pages: LinkPages,
  { request, response, signal, send, noteProgress }: AdmittedRequest & PendingRequest,
): Promise<void> {
  const { method = '', url = '', headers } = request
  const isUpload = hasFiles(method, headers['content-type'])
  const form = method === 'POST' && !isUpload ? await formIn(request) : undefined

  // An upload may take any time, so the limits end when the link's page begins to read it.
  async function* readUpload(): AsyncGenerator<Uint8Array> {
    cancelBodyTimeout()
    noteProgress()

    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      noteProgress()
      yield chunk
    }
  }
  const body = isUpload ? readUpload : undefined
  const hasBegun = () => response.headersSent

  await pages.answer({ method, url, headers, address, form, body, signal, send, hasBegun })
}
