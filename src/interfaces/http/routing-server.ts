// The HTTP server of a *hub*, a reachable peer that others use to find each other and content. It offers the routing
// API (routing.ts) on a separate port. It is publicly reachable, so it never serves the peer's API, and it limits
// connections, requests per address, concurrent searches, request size and time. In a private network it requires a
// network token and refuses requests from web pages. In the open network it accepts all clients. Requests below `/at/`
// are for the links that it serves for other peers. They need no token and have limits of their own.

import type { IncomingMessage, ServerResponse } from 'node:http'
import Fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import { option } from '../../advice/option.ts'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import { times } from '../../core/times.ts'
import { describeError } from '../../peer/home/errors.ts'
import { webLimits } from '../../peer/sharing/links/web-protocol.ts'
import type { Drain } from './drain.ts'
import { httpLimits } from './limits.ts'
import { hasToken, listen, noSchemas } from './listen.ts'
import {
  ConcurrencyLimiter,
  isLoopbackClient,
  limitBody,
  RequestRate,
  shareConnections,
  type TrustedProxies,
} from './request-rate.ts'
import { type RoutingDeps, refuse, routeRouting } from './routing.ts'

export interface RoutingServer extends AsyncDisposable {
  /** `http://0.0.0.0:8102` */
  readonly address: string
  readonly port: number
}

/** A request for a web link. */
export interface Visit {
  request: IncomingMessage
  response: ServerResponse
  /** The visitor's address, as limits count it. */
  address: string
  /** Suspends the server's time limits until the response has been sent. */
  liftLimits(): void
}

export type ForwardVisit = (visit: Visit) => Promise<void>

interface RoutingServerDeps {
  index: RoutingIndex
  clock: Clock
  forwardVisit?: ForwardVisit
  drain?: Drain
}

/** Starts a hub's routing server. Throws NodeError API_FAILED. */
export async function openRoutingServer(
  deps: RoutingServerDeps,
  { host, port, proxies }: { host: string; port: number; proxies: TrustedProxies },
): Promise<RoutingServer> {
  const app = Fastify({
    schemaController: noSchemas,
    bodyLimit: limits.ipnsRecordBytesMax,
    forceCloseConnections: true,
    connectionTimeout: times.routingIdleMs,
    keepAliveTimeout: times.routingIdleMs,
    // Uploads to web links have no time limit; `limitBody` ends all other slow requests.
    requestTimeout: 0,
    http: { maxHeaderSize: httpLimits.routingHeaderBytesMax, headersTimeout: times.routingIdleMs },
    routerOptions: { maxParamLength: limits.cidCharactersMax },
  })
  app.server.maxConnections = httpLimits.routingConnectionsMax
  shareConnections(app.server, (ip) => proxies.has(ip))

  divertVisits(app, deps, proxies)
  admit(app, deps, proxies)
  answerFailures(app)

  routeRouting(app, deps, { hubs: false })
  deps.drain?.watch(app.server)

  const boundPort = await listen(app, { host, port, what: 'the index of this hub', flag: option('routing') })
  return { address: `http://${host}:${boundPort}`, port: boundPort, [Symbol.asyncDispose]: async () => app.close() }
}

/** The routing API for another server, which has its own port, limits and rules of access. */
export async function routingHandler(deps: RoutingDeps): Promise<FastifyInstance['routing']> {
  const app = Fastify({ schemaController: noSchemas, routerOptions: { maxParamLength: limits.cidCharactersMax } })
  answerFailures(app)
  routeRouting(app, deps, { hubs: false })

  await app.ready()
  return app.routing
}

function answerFailures(app: FastifyInstance): void {
  app.setErrorHandler((error, _request, reply) => {
    const status = (error as { statusCode?: number }).statusCode
    if (status === 415) return refuse(reply, 406, sentenceOf(error))
    if (status !== undefined && status < 500) return refuse(reply, status, sentenceOf(error))

    const { http, code, message } = describeError(error)
    return reply.status(http).send({ error: { code, message } })
  })

  // The specification prescribes 400 for an unknown path and 501 for an unsupported method.
  app.setNotFoundHandler((request, reply) =>
    request.method === 'GET' || request.method === 'HEAD'
      ? refuse(reply, 400, 'there is no such path: this server offers only the Delegated Routing V1 HTTP API')
      : refuse(reply, 501, `${request.method} is not supported for this path`),
  )
}

function addressOf(request: IncomingMessage, proxies: TrustedProxies): string {
  const { ip, isProxied } = proxies.clientOf(request)

  // Loopback addresses are exempt from per-client limits, but a client behind a proxy must not be. If the proxy
  // reports a loopback address, prefix it so that it no longer looks like one.
  return isProxied && isLoopbackClient(ip) ? `proxied ${ip}` : ip
}

/** Limits the time for every request's body, and hands over the requests for web links. */
function divertVisits(app: FastifyInstance, { clock, forwardVisit }: RoutingServerDeps, proxies: TrustedProxies): void {
  app.addHook('onRequest', async ({ raw: request }, reply) => {
    const liftBodyLimit = limitBody(clock, request, reply.raw)
    if (!forwardVisit || !request.url?.startsWith('/at/')) return

    const { socket } = request
    const response = reply.hijack().raw
    const liftLimits = (): void => {
      liftBodyLimit()
      socket.setTimeout(0)
    }

    await forwardVisit({ request, response, address: addressOf(request, proxies), liftLimits }).catch(() =>
      response.destroy(),
    )

    // The visitor may never read the end of the response.
    if (!response.writableFinished) socket.setTimeout(webLimits.idleMs)
  })
}

/** Refuses requests that exceed the limits, and then those that the hub's network does not allow. */
function admit(
  app: FastifyInstance,
  { index, clock }: { index: RoutingIndex; clock: Clock },
  proxies: TrustedProxies,
): void {
  const rate = new RequestRate(clock)
  // One client may use a quarter of the searches.
  const requestLimiter = new ConcurrencyLimiter({
    perClient: httpLimits.routingSearchesMax / 4,
    total: Number.POSITIVE_INFINITY,
  })
  let searchCount = 0

  app.addHook('onRequest', async (request, reply) => {
    const client = addressOf(request.raw, proxies)
    const waitMs = rate.waitMs(client)
    const freeSlot = requestLimiter.begin(client)
    if (freeSlot) reply.raw.once('close', freeSlot)

    const isBusy = !freeSlot || searchCount >= httpLimits.routingSearchesMax
    if (waitMs > 0 || isBusy) {
      reply.header('retry-after', Math.max(1, Math.ceil(waitMs / 1000)))
      return refuse(reply, 429, isBusy ? 'this hub is busy; try again later' : 'too many requests; try again later')
    }

    return checkAccess(request, reply, index.tokens())
  })

  app.addHook('preHandler', async (_request, reply) => {
    searchCount++
    reply.raw.once('close', () => searchCount--)
  })
}

/** Returns the reply if it has answered the request itself. `tokens` is undefined in the open network. */
function checkAccess(
  request: FastifyRequest,
  reply: FastifyReply,
  tokens: ReturnType<RoutingIndex['tokens']>,
): FastifyReply | undefined {
  if (tokens === undefined) {
    reply.header('access-control-allow-origin', '*')
    if (request.method !== 'OPTIONS') return undefined

    reply.headers({ 'access-control-allow-methods': 'GET, PUT, OPTIONS', 'access-control-allow-headers': '*' })
    return reply.status(204).send()
  }

  if (request.headers.origin !== undefined) return refuse(reply, 403, 'this hub does not answer web pages')
  if (tokens.some((token) => hasToken(request, token))) return undefined

  reply.header('www-authenticate', 'Bearer')
  return refuse(reply, 401, 'this hub requires the token of its private network')
}
