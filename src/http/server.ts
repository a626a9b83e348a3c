// The HTTP API of a running peer, which the commands and the page talk to. It listens on loopback only (in a container, if asked, where
// its port can be published), wants a bearer token, and refuses requests whose Host or Origin is not its own, so that no web
// page can reach it through a browser.
import type { IncomingMessage } from 'node:http'
import Fastify, { type FastifyInstance } from 'fastify'
import { named } from '../api/operation.ts'
import { operations, type Peer } from '../api/operations.ts'
import { systemClock } from '../base/clock.ts'
import { limits } from '../core/limits.ts'
import { describeError, NodeError } from '../home/errors.ts'
import type { RoutingIndex } from '../operations/routing-index.ts'
import type { Rpc } from '../operations/rpc/rpc.ts'
import { serveOperations } from './answers.ts'
import { serveEvents } from './events.ts'
import { isFileRequest, serveFiles } from './files.ts'
import { ForeignProtocols, foreignRootOf } from './foreign.ts'
import { legacyRoutes } from './legacy.ts'
import { hasToken, listen, noSchemas } from './listen.ts'
import { metricsOf, metricsText } from './metrics.ts'
import { openApi } from './openapi.ts'
import { isOpen, type PageDeps, servePage } from './page.ts'
import { asRequestError } from './replies.ts'
import { routeRouting } from './routing.ts'

export interface ApiServer extends AsyncDisposable {
  /** `http://127.0.0.1:5101` */
  readonly address: string
}

export interface ApiServerOptions {
  host: string
  port: number
  /** Listen on all addresses, as a container must whose port is published on loopback. Token and Host are checked as ever. */
  published?: boolean
  token: string
  version: string
  /** What `/routing/v1` answers from; without it there is no such path. */
  index?: RoutingIndex
  /** Without it there is no page. */
  page?: PageDeps
  /** Without it there is no `/api/v0` and no `/pins`. */
  rpc?: Rpc
}

/** Starts the API of a peer. Throws NodeError ADDRESS_IN_USE. */
export async function openApiServer(peer: Peer, options: ApiServerOptions): Promise<ApiServer> {
  const app = Fastify({
    bodyLimit: limits.apiBodyBytesMax,
    forceCloseConnections: true,
    routerOptions: { maxParamLength: 1_000 },
    schemaController: noSchemas,
    // The `ipfs` command puts its secret into the query, and Fastify quotes URLs in its errors.
    rewriteUrl: ({ url = '' }) => foreignRootOf(url) ?? url,
  })
  app.addContentTypeParser('application/octet-stream', (_request, payload, done) => done(null, payload))
  guard(app, options)
  app.setErrorHandler((error, _request, reply) => {
    const { http, ...shown } = describeError(asRequestError(error))
    void reply.status(http).send({ error: shown })
  })
  app.setNotFoundHandler((request, reply) => {
    void reply
      .status(404)
      .send({ error: { code: 'REQUEST_INVALID', message: `there is no ${request.method} ${request.url}` } })
  })
  app.get('/health', async () => ({ ok: true, version: options.version }))
  app.get('/metrics', async (_request, reply) => {
    const { user, system } = process.cpuUsage()
    const use = { cpuSeconds: (user + system) / 1e6, memoryBytes: process.memoryUsage.rss() }
    return await reply.type('text/plain; version=0.0.4').send(metricsText(metricsOf(await peer.status(), use)))
  })
  app.get('/api/v1/openapi.json', async () => openApi(options.version))
  serveOperations(app, () => peer, [...named(operations), ...legacyRoutes])
  serveEvents(app, () => peer)
  serveFiles(app, () => peer)
  if (options.page) servePage(app, options.page)
  if (options.index) routeRouting(app, { index: options.index, clock: systemClock }, { hubs: true })
  const { host } = options
  const all = host === '[::1]' || host === '::1' ? '::' : '0.0.0.0'
  const where = { host: options.published ? all : host, port: options.port }
  const port = await listen(app, { ...where, what: 'the API', flag: '--api' })
  return { address: `http://${host}:${port}`, [Symbol.asyncDispose]: async () => app.close() }
}

function guard(app: FastifyInstance, { token, page, rpc }: Pick<ApiServerOptions, 'token' | 'page' | 'rpc'>): void {
  const foreign = rpc && new ForeignProtocols(rpc, token)
  app.addHook('onRequest', async (request, reply) => {
    const refusal = refusalOf(request.raw)
    if (foreign && foreignRootOf(request.originalUrl))
      return await foreign.serve(request.raw, reply.hijack().raw, request.originalUrl, refusal)
    if (refusal) throw new NodeError('TOKEN_INVALID', refusal)
    if (request.url === '/health' || request.url === '/metrics') return
    if (page && (isOpen(request.url) || page.sessions.admits(request))) return
    if (isFileRequest(request) && page?.sessions.admitsReader(request)) return
    if (!hasToken(request, token))
      throw new NodeError('TOKEN_INVALID', 'the token is missing or wrong; it is in api.json in the home')
  })
}

function refusalOf({ headers: { host, origin } }: IncomingMessage): string | undefined {
  if (!isLoopback(host)) return 'this API answers to loopback names only'
  return origin === undefined || origin === `http://${host}` ? undefined : 'this API does not answer other web sites'
}

function isLoopback(host: string | undefined): boolean {
  return /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/.test(host ?? '')
}
