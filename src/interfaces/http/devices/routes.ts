// The routes of the listener for paired devices: the page, pairing, and the operations and files that a device's
// access key allows (its *grant*). This listener accepts neither the API token nor the browser sessions of
// ../sessions.ts.
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify'
import { listOperations } from '../../../api/operation.ts'
import { operations, type Peer } from '../../../api/operations.ts'
import { systemClock } from '../../../base/clock.ts'
import type { Log } from '../../../base/log.ts'
import type { Grant } from '../../../peer/access-keys/record.ts'
import { notPaired } from '../../../peer/devices/devices.ts'
import { NodeError } from '../../../peer/home/errors.ts'
import { devicePeer, isForDevices, notForDevices } from '../../../peer/operations/devices/device-peer.ts'
import { deviceError } from '../../../peer/operations/devices/errors.ts'
import type { LocalPeer } from '../../../peer/operations/local-peer.ts'
import { serveOperations } from '../answers.ts'
import { eventsPath, serveEvents } from '../events.ts'
import { FailedLogins } from '../failed-logins.ts'
import { isFileRequest, serveFiles } from '../files.ts'
import { servePageFiles } from '../page.ts'
import { asRequestError, describeForApi } from '../replies.ts'
import { Credentials, type Proof, resumePath } from './credentials.ts'

/** Routes that need no credentials. The files of the page hold no secret. */
const openRoutes = new Set(['/', '/page/*', '/page/lib/*', '/favicon.ico', '/pair'])
const pairingBodyBytesMax = 1_024

interface RouteDeps {
  peer: LocalPeer
  log: Log
  /** Whether this listener answers to the host `name`, which has no port or brackets. */
  isOwnHost: (name: string, request: FastifyRequest) => boolean
}

export function routeDevices(app: FastifyInstance, deps: RouteDeps): void {
  const { peer, log } = deps
  const gate = new Gate(peer)
  const peers = new WeakMap<FastifyRequest, Peer>()
  const peerFor = (request: FastifyRequest): Peer => peers.get(request)!

  app.addContentTypeParser('application/octet-stream', (_request, payload, done) => done(null, payload))
  app.addHook('onRequest', async (request, reply) => {
    requireOwnOrigin(request, deps)
    const route = request.routeOptions.url ?? ''
    if (openRoutes.has(route) || route === resumePath) return

    const { grant, signal } = await gate.admit(request, reply, isFileRequest(request) ? 'file' : 'pass')
    peers.set(request, devicePeer({ peer, grant, log, signal }))
  })

  app.setErrorHandler((error, _request, reply) => {
    const { http, ...shown } = describeForApi(deviceError(asRequestError(error), log))
    void reply.status(http).send({ error: shown })
  })
  app.setNotFoundHandler((request) => {
    throw notForDevices(`${request.method} ${request.url.split('?')[0]}`)
  })

  servePageFiles(app, { isForDevices: true })
  app.post('/pair', { bodyLimit: pairingBodyBytesMax }, (request, reply) => gate.pair(request, reply))
  app.post(resumePath, { bodyLimit: pairingBodyBytesMax }, (request, reply) => gate.resume(request, reply))

  const allowed = listOperations(operations).filter(({ operation }) => isForDevices(operation))
  serveOperations(app, peerFor, allowed)
  serveEvents(app, peerFor)
  serveFiles(app, peerFor)
}

/** Throws ACCESS_DENIED for a request from another web site, or for a foreign host name (DNS rebinding). */
function requireOwnOrigin(request: FastifyRequest, { isOwnHost }: RouteDeps): void {
  const { host = '', origin } = request.headers
  // The header is `[IPV6]` or `NAME`, with an optional port.
  const [, ipv6, hostName] = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d{1,5})?$/.exec(host.toLowerCase()) ?? []
  const name = hostName ?? ipv6
  if (name === undefined || !isOwnHost(name, request))
    throw new NodeError(
      'ACCESS_DENIED',
      "potluck does not answer to this host name; to allow it, put its URL in the setting 'devices.url'",
    )

  if (origin !== undefined && origin !== `https://${host}`)
    throw new NodeError('ACCESS_DENIED', 'potluck does not answer other web sites')
}

/** Pairs devices, and finds the device of a request. */
class Gate {
  readonly #devices: LocalPeer['devices']
  readonly #credentials: Credentials
  readonly #failedLogins = new FailedLogins(systemClock)

  constructor(peer: LocalPeer) {
    this.#devices = peer.devices
    this.#credentials = new Credentials(peer.identity().peerId)
  }

  async pair(request: FastifyRequest, reply: FastifyReply): Promise<object> {
    const { code } = (request.body ?? {}) as { code?: unknown }

    const { id } = await this.#devices.redeem(typeof code === 'string' ? code : '').catch((error: unknown) => {
      this.#countFailure(request, reply)
      throw error
    })

    return this.#issueCredentials(reply, await this.#admitDevice(id, request, reply))
  }

  async resume(request: FastifyRequest, reply: FastifyReply): Promise<object> {
    return this.#issueCredentials(reply, await this.admit(request, reply, 'resume'))
  }

  /**
   * Authenticates the device that sent a request. The returned `signal` aborts if the device is revoked during the
   * request. Throws TOKEN_INVALID and LOGINS_LIMITED.
   */
  async admit(
    request: FastifyRequest,
    reply: FastifyReply,
    proof: Proof,
  ): Promise<{ grant: Grant; signal: AbortSignal }> {
    const claim = this.#credentials.claimOf(request, proof)
    if (!claim) throw new NodeError('TOKEN_INVALID', 'this device is not paired yet')
    const secret = this.#devices.secretOf(claim.id)
    if (!secret) throw notPaired()

    if (!claim.holds(secret)) {
      this.#countFailure(request, reply)
      throw new NodeError('TOKEN_INVALID', 'the credentials of this device are wrong; load the page again')
    }

    return await this.#admitDevice(claim.id, request, reply)
  }

  async #admitDevice(
    id: string,
    request: FastifyRequest,
    { raw }: FastifyReply,
  ): Promise<{ grant: Grant; signal: AbortSignal }> {
    const revoked = new AbortController()
    const { grant, release } = await this.#devices.admit(id, revoked)
    if (raw.closed) release()
    raw.once('close', release)

    // On revocation, close the connection of a response that has begun, because a download has no other way to report
    // an error. An event stream is exempt, since it ends by itself.
    const isStream = request.routeOptions.url === eventsPath
    revoked.signal.addEventListener('abort', () => {
      if (raw.headersSent && !isStream) raw.destroy()
    })

    return { grant, signal: revoked.signal }
  }

  #issueCredentials(reply: FastifyReply, { grant: { id, name, isReadOnly } }: { grant: Grant }): object {
    const secret = this.#devices.secretOf(id)
    if (!secret) throw notPaired()

    const { cookies, pass } = this.#credentials.issue(id, secret)
    void reply.headers({ 'cache-control': 'no-store', 'set-cookie': cookies })
    return { pass, device: { name, isReadOnly } }
  }

  /** Throws LOGINS_LIMITED if the client has failed too often. */
  #countFailure(request: FastifyRequest, reply: FastifyReply): void {
    const waitSeconds = this.#failedLogins.fail(request.raw)
    if (waitSeconds === 0) return

    void reply.header('retry-after', waitSeconds)
    throw new NodeError('LOGINS_LIMITED', `too many failed attempts; try again in ${waitSeconds} s`)
  }
}
