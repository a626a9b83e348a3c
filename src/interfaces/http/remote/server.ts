// The listener of the setting `api.remote`, for applications on other machines and for load balancers. Probes are open
// to anybody. Metrics, the operations of allowlist.ts, Kubo's RPC and the Pinning Service API need an access key that
// was created with `--api`.

import Fastify, { type FastifyInstance, type FastifyRequest } from 'fastify'
import * as commands from '../../../advice/commands.ts'
import { systemClock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import { advise } from '../../../base/suggestions.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { version } from '../../../peer/home/version.ts'
import type { Caller } from '../../../peer/kubo/deps.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import { serveOperations } from '../answers.ts'
import type { Drain } from '../drain.ts'
import { type Exposed, type Handler, openExposed } from '../exposed.ts'
import { type Authenticate, ForeignProtocols, foreignRootOf } from '../foreign.ts'
import { httpLimits } from '../limits.ts'
import { noSchemas } from '../listen.ts'
import { Logins } from '../logins.ts'
import { serveMetrics } from '../metrics.ts'
import { serveOpenApi } from '../openapi.ts'
import { serveReady } from '../ready.ts'
import { sendError } from '../replies.ts'
import { argumentsForKey, narrowed, notOffered, remoteRoutes } from './allowlist.ts'
import { performForKey } from './deploying.ts'

const probes = new Set<string | undefined>(['/health', '/ready'])

/** The silence after which TCP checks that the client of a watch is still there. */
const watchKeepAliveMs = 60_000

/** Throws CONFIG_INVALID and API_FAILED. */
export async function openRemoteApi(
  peer: LocalPeer,
  { address, log, drain }: { address: string; log: Log; drain?: Drain },
): Promise<Exposed> {
  const app = Fastify({ bodyLimit: httpLimits.apiBodyBytesMax, schemaController: noSchemas })
  app.addContentTypeParser('application/octet-stream', (_request, payload, done) => done(null, payload))
  app.setErrorHandler(sendError)
  app.setNotFoundHandler((request, reply) => sendError(notOffered('this route'), request, reply))
  const authenticate = byApiKey(peer)
  const callers = guard(app, peer, authenticate)

  app.get('/health', async () => ({ ok: true }))
  serveReady(app, () => peer.ready(), drain)
  serveMetrics(app, peer)

  const description = 'The remote API of a cluster. The bearer token is the secret of an access key.'
  const described = { routes: remoteRoutes.map(narrowed), url: '/', description }
  serveOpenApi(app, version, described)

  serveOperations(
    app,
    () => peer,
    remoteRoutes,
    (request, operation, args) => {
      // A watch may be silent for longer than the listener lets a connection idle.
      if (operation.gives === 'watch') request.socket.setTimeout(0).setKeepAlive(true, watchKeepAliveMs)

      return argumentsForKey(operation, args, callers.get(request)!)
    },
    (request, operation, performing) => {
      const context = { deps: peer.rpc.deps, caller: callers.get(request)!, signal: performing.signal }
      return performForKey(context, operation, performing)
    },
  )
  await app.ready()

  const foreign = new ForeignProtocols(peer.rpc, authenticate, { sendsContinue: true })
  const handler: Handler = (request, response) => {
    const { url = '' } = request
    if (foreignRootOf(url)) void foreign.serve(request, response, url)
    else app.routing(request, response)
  }

  const naming = { what: 'the remote API', flag: commands.config('api.remote') }
  const options = { address, ...naming, settings: peer.settings, headerBytesMax: httpLimits.remoteHeaderBytesMax }
  return await openExposed(handler, { ...options, drain, clock: systemClock, log })
}

function byApiKey(peer: LocalPeer): Authenticate {
  const logins = new Logins(peer.rpc.deps, undefined)

  return async (request, response) => {
    const caller = await logins.callerOf(request, response)
    if (!caller.isApi)
      throw new NodeError(
        'ACCESS_DENIED',
        advise`the remote API needs a key from '${commands.keyCreateForApi('NAME')}'`,
      )

    // Turn off nginx's buffering, which would delay watches and progress.
    response.setHeader('x-accel-buffering', 'no')
    return { ...caller, isRemote: true }
  }
}

/** Authenticates every request but the probes, and returns where it records the callers. */
function guard(app: FastifyInstance, peer: LocalPeer, authenticate: Authenticate): WeakMap<FastifyRequest, Caller> {
  const callers = new WeakMap<FastifyRequest, Caller>()

  app.addHook('onRequest', async (request, reply) => {
    if (probes.has(request.routeOptions.url)) return
    await authenticate(request.raw, reply.raw)

    if (request.headers.expect?.toLowerCase() === '100-continue') reply.raw.writeContinue()
  })

  // Check again once the arguments have arrived: this machine may have left the key's cluster meanwhile.
  app.addHook('preHandler', async (request, reply) => {
    if (probes.has(request.routeOptions.url)) return

    const caller = await authenticate(request.raw, reply.raw)
    if (request.socket.destroyed) throw new NodeError('CLIENT_GONE', 'the caller went away')
    callers.set(request, caller)

    const revocation = peer.keys.onRevoked(caller.keyId!, () => reply.raw.destroy())
    reply.raw.once('close', () => revocation[Symbol.dispose]())
  })

  return callers
}
