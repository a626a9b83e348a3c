// A hub's HTTP server, which offers the routing API (routing.ts) on a separate port. It is publicly reachable, so it
// never serves the peer's API, and it limits connections, requests per address, concurrent searches, request size and
// time. In a private network it requires a network token and refuses requests from web pages. In the open network it
// accepts all clients.

import type { IncomingMessage } from 'node:http'
import Fastify, { type FastifyInstance } from 'fastify'
import type { Clock } from '../../base/clock.ts'
import { sentenceOf } from '../../base/errors.ts'
import { limits } from '../../core/limits.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import { times } from '../../core/times.ts'
import { describeError } from '../../peer/home/errors.ts'
import { httpLimits } from './limits.ts'
import { hasToken, listen, noSchemas } from './listen.ts'
import { ConcurrencyLimiter, isLoopbackClient, RequestRate, shareConnections } from './request-rate.ts'
import { refuse, routeRouting } from './routing.ts'

export interface RoutingServer extends AsyncDisposable {
  /** `http://0.0.0.0:8102` */
  readonly address: string
  readonly port: number
}

/** The configured reverse proxies. */
interface Proxies {
  has(ip: string): boolean
  clientOf(request: IncomingMessage): { ip: string; isProxied: boolean }
}

/** Starts a hub's routing server. Throws NodeError API_FAILED. */
export async function openRoutingServer(
  deps: { index: RoutingIndex; clock: Clock },
  { host, port, proxies }: { host: string; port: number; proxies: Proxies },
): Promise<RoutingServer> {
  const app = Fastify({
    schemaController: noSchemas,
    bodyLimit: limits.ipnsRecordBytesMax,
    forceCloseConnections: true,
    connectionTimeout: times.routingIdleMs,
    keepAliveTimeout: times.routingIdleMs,
    requestTimeout: times.routingIdleMs,
    http: { maxHeaderSize: httpLimits.routingHeaderBytesMax, headersTimeout: times.routingIdleMs },
    routerOptions: { maxParamLength: limits.cidCharactersMax },
  })
  app.server.maxConnections = httpLimits.routingConnectionsMax
  shareConnections(app.server, (ip) => proxies.has(ip))
  admit(app, deps, proxies)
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
  routeRouting(app, deps, { hubs: false })
  const bound = await listen(app, { host, port, what: 'the index of this hub', flag: '--routing' })
  return { address: `http://${host}:${bound}`, port: bound, [Symbol.asyncDispose]: async () => app.close() }
}

function admit(app: FastifyInstance, { index, clock }: { index: RoutingIndex; clock: Clock }, proxies: Proxies): void {
  const rate = new RequestRate(clock)
  const open = new ConcurrencyLimiter({ perClient: httpLimits.routingSearchesMax / 4, total: Number.POSITIVE_INFINITY })
  let searches = 0
  app.addHook('onRequest', async (request, reply) => {
    const { ip, isProxied } = proxies.clientOf(request.raw)
    // Loopback addresses are exempt from per-client limits, but a client behind a proxy must not be. If the proxy
    // reports a loopback address, prefix it so that it no longer looks like one.
    const client = isProxied && isLoopbackClient(ip) ? `proxied ${ip}` : ip
    const waitMs = rate.waitMs(client)
    const end = open.begin(client)
    if (end) reply.raw.once('close', end)
    const isBusy = !end || searches >= httpLimits.routingSearchesMax
    if (waitMs > 0 || isBusy) {
      reply.header('retry-after', Math.max(1, Math.ceil(waitMs / 1000)))
      return refuse(reply, 429, isBusy ? 'this hub is busy; try again later' : 'too many requests; try again later')
    }
    const tokens = index.tokens()
    if (tokens === undefined) {
      reply.header('access-control-allow-origin', '*')
      if (request.method !== 'OPTIONS') return
      reply.headers({ 'access-control-allow-methods': 'GET, PUT, OPTIONS', 'access-control-allow-headers': '*' })
      return reply.status(204).send()
    }
    if (request.headers.origin !== undefined) return refuse(reply, 403, 'this hub does not answer web pages')
    if (!tokens.some((token) => hasToken(request, token)))
      return refuse(
        reply.header('www-authenticate', 'Bearer'),
        401,
        'this hub requires the token of its private network',
      )
  })
  app.addHook('preHandler', async (_request, reply) => {
    searches++
    reply.raw.once('close', () => searches--)
  })
}
