// The gateway: content for browsers, curl and every IPFS program, read-only, on a port of its own. It gives what `src/interfaces/gateway/answer.ts` finds
// for a path, as fast as the reader takes it. Everything has a limit: connections, requests for each client, their headers, and time
// until the first byte; nothing is read ahead of a slow reader, and the work ends when the reader leaves.

import { createServer, type IncomingMessage, type Server, ServerResponse } from 'node:http'
import type { Clock } from '../../base/clock.ts'
import { BaseError } from '../../base/errors.ts'
import { lazy } from '../../base/lazy.ts'
import { limits } from '../../core/limits.ts'
import { times } from '../../core/times.ts'
import { listen } from '../http/listen.ts'
import { abortOnDisconnect, drained, taken } from '../http/replies.ts'
import { shareConnections, UnderWay } from '../http/request-rate.ts'
import type { Listen, Listening } from '../../peer/links/home-listener.ts'
import { showsContent } from './access.ts'
import { type AnswerDeps, type AnswerOptions, answer, type Remembered, sentenceFor } from './answer.ts'
import type { LinkPages, LinkPagesDeps } from './links/serve.ts'
import { Refused, type Reply } from './reply.ts'
import { Ways } from './path-cache.ts'

export interface Gateway extends AsyncDisposable {
  /** `http://127.0.0.1:8101` */
  readonly address: string
  /** False: it shows links only. */
  readonly showsContent: boolean
  /** Answers a request that another listener has taken, with links and nothing else. */
  answerLink(request: IncomingMessage, response: ServerResponse): void
  /** Opens a listener that serves only links. */
  listenAtHome: Listen
}

export interface GatewayDeps extends AnswerDeps, Pick<LinkPagesDeps, 'links' | 'thumbnails'> {
  clock: Clock
}

export interface GatewayOptions extends AnswerOptions {
  port: number
}

/** Browsers shall not guess what is active content. */
const always = { 'x-content-type-options': 'nosniff' }

/** What web pages elsewhere may do with an open network's gateway. */
const shared = {
  ...always,
  'access-control-allow-origin': '*',
  'access-control-allow-methods': 'GET, HEAD, OPTIONS',
  'access-control-allow-headers': 'Content-Type, Range, User-Agent, X-Requested-With',
  'access-control-expose-headers':
    'Content-Range, Content-Length, X-Ipfs-Path, X-Ipfs-Roots, X-Chunked-Output, X-Stream-Output',
}

/** Throws NodeError API_FAILED. */
export async function openGateway(deps: GatewayDeps, options: GatewayOptions): Promise<Gateway> {
  const { host, port, network } = options
  const server = limitedServer(network === 'open' ? shared : always)
  const underWay = new UnderWay({ perClient: limits.gatewayRequestsPerClient, total: limits.gatewayRequestsMax })
  const pages = lazy(async () => new (await import('./links/serve.ts')).LinkPages(deps))
  const all = { ...deps, pages, ways: new Ways() }
  const serve = (request: IncomingMessage, response: ServerResponse) => {
    const liftLimit = limitBody(deps.clock, request, response)
    const end = admit(underWay, request, response)
    if (!end) return
    response.once('close', end)
    void respond({ ...all, liftLimit }, options, request, response)
  }
  const answerLink: Gateway['answerLink'] = (request, response) => {
    response.setHeaders(new Map(Object.entries(always)))
    if (isLink(request.url ?? '')) return serve(request, response)
    limitBody(deps.clock, request, response)
    request.resume()
    response.writeHead(404, { 'content-type': 'text/plain' }).end('this address serves only links\n')
  }
  server.on('request', serve)
  if (network === 'open') answerTunnels(server)
  return {
    ...(await listenOn(server, { host, port, what: 'the gateway', flag: '--gateway' })),
    showsContent: showsContent(options),
    answerLink,
    listenAtHome: (hostPort, admits) => listenAtHome(hostPort, admits, answerLink),
  }
}

function listenAtHome(
  hostPort: string,
  admits: (ip: string) => boolean,
  answerLink: Gateway['answerLink'],
): Promise<Listening> {
  const [host = '', port] = hostPort.split(/:(?=\d+$)/)
  const server = limitedServer(always).on('request', answerLink)
  server.on('connection', (socket) => {
    if (!admits((socket.remoteAddress ?? '').replace(/^::ffff:/, ''))) socket.destroy()
  })
  return listenOn(server, { host, port: Number(port), what: 'links', flag: 'potluck config links.home' })
}

function limitedServer(common: Record<string, string>): Server {
  const server = createServer({
    ServerResponse: answerWith(common),
    maxHeaderSize: limits.gatewayHeaderBytesMax,
    headersTimeout: times.routingIdleMs,
    // An upload takes as long as it takes; `limitBody` ends all other slow requests.
    requestTimeout: 0,
    keepAliveTimeout: times.routingIdleMs,
  })
  server.timeout = times.gatewayIdleMs
  server.maxConnections = limits.gatewayConnectionsMax
  shareConnections(server)
  return server
}

async function listenOn(server: Server, where: Parameters<typeof listen>[1]): Promise<Listening> {
  const port = await listen(listening(server), where)
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()).closeAllConnections())
  return { address: `http://${where.host}:${port}`, [Symbol.asyncDispose]: close }
}

/** Answers that have some headers whoever writes them. To set those before all others takes Node much longer. */
function answerWith(common: Record<string, string>): typeof ServerResponse {
  return class<Request extends IncomingMessage> extends ServerResponse<Request> {
    override writeHead(status: number, headers?: unknown): this {
      return super.writeHead(status, { ...common, ...(headers as Reply['headers']) })
    }
  }
}

function isLink(url: string): boolean {
  return /^\/link(\/|\?|$)/.test(url)
}

function listening(server: Server): Parameters<typeof listen>[0] {
  const open = (where: { host: string; port: number }) =>
    new Promise<void>((resolve, reject) => {
      server.once('error', reject).listen(where, () => resolve())
    })
  return { server, listen: open }
}

/** Drops a connection whose request body is late. The result lifts that limit until the answer has been sent. */
function limitBody(clock: Clock, request: IncomingMessage, response: ServerResponse): () => void {
  const { headers, socket } = request
  if (headers['transfer-encoding'] === undefined && !Number(headers['content-length'])) return () => {}
  let cancel = (): void => {}
  const limit = (): void => {
    cancel()
    if (request.complete || socket.destroyed) return
    cancel = clock.timer(times.routingIdleMs, () => request.complete || socket.destroy())
  }
  const end = (): void => {
    cancel()
    socket.off('close', end)
  }
  request.once('close', end)
  socket.once('close', end)
  // A client that is still sending may not read a refusal before the rest has been taken.
  response.once('finish', () => request.resume())
  limit()
  return () => {
    cancel()
    response.once('finish', limit)
  }
}

/** Counts a request, and gives what to call at its end; undefined if it has been answered. */
function admit(underWay: UnderWay, request: IncomingMessage, response: ServerResponse): (() => void) | undefined {
  const isForm = (request.method === 'POST' || request.method === 'PUT') && isLink(request.url ?? '')
  // What else is sent to a gateway is of no use to it.
  if (!isForm) request.resume()
  if (request.method === 'OPTIONS') {
    response.writeHead(204).end()
    return undefined
  }
  const refuse = (status: number, headers: Record<string, string>, why: string) =>
    void response.writeHead(status, { ...headers, 'content-type': 'text/plain' }).end(`${why}\n`)
  if (request.method !== 'GET' && request.method !== 'HEAD' && !isForm) {
    refuse(405, { allow: 'GET, HEAD, OPTIONS' }, 'a gateway is for reading only')
    return undefined
  }
  const end = underWay.begin(request.socket.remoteAddress ?? '')
  if (!end) refuse(429, { 'retry-after': '1' }, 'the gateway has too much to do now')
  return end
}

/** Browsers that use a gateway as a proxy may ask for a tunnel to a host. It leads nowhere but to this gateway. */
function answerTunnels(server: Server): void {
  server.on('connect', (_request, socket, head) => {
    socket.write('HTTP/1.1 200 Connection Established\r\n\r\n')
    if (head.byteLength > 0) socket.unshift(head)
    server.emit('connection', socket)
  })
}

async function respond(
  deps: GatewayDeps & Remembered & { pages: () => Promise<LinkPages>; liftLimit: () => void },
  options: GatewayOptions,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const gone = abortOnDisconnect(response, 'the reader went away')
  const late = () => new BaseError('TIMED_OUT', `this was not found within ${times.gatewayMs / 1000} seconds`)
  const begun = deps.clock.timer(times.gatewayMs, () => gone.abort(late()))
  const isHead = request.method === 'HEAD'
  const send = (reply: Reply) => give(response, reply, { isHead, signal: gone.signal, begun })
  try {
    const { method = '', url = '', headers, socket } = request
    if (!isLink(url)) return await answer(deps, options, { request, signal: gone.signal, send })
    const { signal } = gone
    const hasFiles = method === 'PUT' || (method === 'POST' && /^multipart\//i.test(headers['content-type'] ?? ''))
    const form = method === 'POST' && !hasFiles ? await formIn(request) : undefined
    const files = (): AsyncIterable<Uint8Array> => {
      begun()
      deps.liftLimit()
      return request.iterator({ destroyOnReturn: false })
    }
    const body = hasFiles ? files : undefined
    const asking = { method, url, headers, address: socket.remoteAddress ?? '', form, body, signal, send }
    await (await deps.pages()).answer({ ...asking, hasBegun: () => response.headersSent })
  } catch (error) {
    if (response.headersSent || response.destroyed) response.destroy()
    else {
      const { status, headers, text } = sentenceFor(
        gone.signal.aborted ? gone.signal.reason : error,
        request.headers.accept,
      )
      response.writeHead(status, headers).end(isHead ? undefined : text)
    }
  } finally {
    begun()
  }
}

/** What somebody has written into a page of a link. Throws Refused. */
async function formIn(request: IncomingMessage): Promise<URLSearchParams> {
  let text = ''
  for await (const piece of request.setEncoding('latin1')) {
    text += piece
    if (text.length > limits.linkFormBytesMax) throw new Refused(413, 'this form has more than a password')
  }
  return new URLSearchParams(text)
}

/** Sends it as the reader takes it. Headers go when the first bytes are here, so that the status says whether there are any. */
async function give(
  response: ServerResponse,
  { status, headers, body, isPassing = false }: Reply,
  { isHead, signal, begun }: { isHead: boolean; signal: AbortSignal; begun: () => void },
): Promise<void> {
  if (isHead || typeof body !== 'object' || body instanceof Uint8Array) {
    response.writeHead(status, headers).end(isHead ? undefined : body)
    return
  }
  const pieces = body[Symbol.asyncIterator]()
  try {
    let next = await pieces.next()
    begun()
    response.writeHead(status, headers)
    while (!next.done) {
      if (isPassing) await taken(response, next.value, signal)
      else if (!response.write(next.value)) await drained(response, signal)
      signal.throwIfAborted()
      next = await pieces.next()
    }
    response.end()
  } finally {
    await pieces.return?.()
  }
}
