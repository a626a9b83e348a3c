// The S3 server: authenticates each request, runs its operation, and turns every failure into S3's own error.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { option } from '../../advice/option.ts'
import { type Clock, systemClock } from '../../base/clock.ts'
import { type Log, silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import type { Channel } from '../../core/ports.ts'
import { describeError } from '../../peer/home/errors.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { Backlog } from '../http/backlog.ts'
import type { Drain } from '../http/drain.ts'
import { type Exposed, type Handler, openExposed } from '../http/exposed.ts'
import { FailedLogins } from '../http/failed-logins.ts'
import { abortOnDisconnect, dropBody } from '../http/replies.ts'
import { Addressing } from './addressing.ts'
import { authenticate, claimOf } from './authenticate.ts'
import { errorReply, type Reply, S3Call, sendError, sendReply, wireOf } from './call.ts'
import { Cors } from './cors.ts'
import { S3Error, s3ErrorOf } from './errors.ts'
import { Form, isForm } from './form.ts'
import { s3Limits } from './limits.ts'
import { answerRelayed, relayToHost } from './relay.ts'
import { parseRequest, type S3Request } from './request.ts'
import { operationOf } from './routes.ts'

export interface S3Options {
  /** HOST:PORT */
  address: string
  log?: Log
  clock?: Clock
  drain?: Drain
}

interface ServerDeps extends Pick<LocalPeer, 'keys' | 'served' | 'uploads'> {
  addressing: Addressing
  backlog: Backlog
  cors: Cors
  logins: FailedLogins
  clock: Clock
  log: Log
}

/** Throws CONFIG_INVALID and API_FAILED. */
export async function openS3(
  peer: Pick<LocalPeer, 'keys' | 'served' | 'uploads' | 'settings'>,
  { address, log = silentLog, clock = systemClock, drain }: S3Options,
): Promise<Exposed> {
  const { keys, served, uploads, settings } = peer
  const addressing = new Addressing(() => peer.settings)
  const deps = {
    keys,
    served,
    uploads,
    addressing,
    backlog: new Backlog(clock),
    cors: new Cors(peer, clock),
    log,
    clock,
    logins: new FailedLogins(clock),
  }

  const handler: Handler = (incoming, response) => {
    handleHttp(deps, incoming, response).catch(() => response.destroy())
  }
  const exposed = await openExposed(handler, { address, what: 'S3', flag: option('s3'), settings, drain, clock, log })

  const serveRelayed = relayedRequestServer(deps, drain)
  served.uploadHosts.servers.add(serveRelayed)

  return {
    address: exposed.address,
    async [Symbol.asyncDispose]() {
      served.uploadHosts.servers.delete(serveRelayed)
      await exposed[Symbol.asyncDispose]()
    },
  }
}

/** An unfinished upload exists on one member only, to which the others relay the requests about it. */
function relayedRequestServer(deps: ServerDeps, drain: Drain | undefined): (channel: Channel) => Promise<void> {
  return async (channel) => {
    using _running = drain?.hold()
    const answerOrFailure = (request: S3Request, wire: AsyncIterable<Buffer>): Promise<Reply> =>
      answerAsHost(deps, request, wire, channel).catch((error: unknown) => {
        channel.gone.throwIfAborted()
        return failureReply(deps, request.method, error)
      })

    await answerRelayed(channel, deps.clock, answerOrFailure)
  }
}

async function handleHttp(deps: ServerDeps, incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  const wire = wireOf(incoming, response)
  const gone = abortOnDisconnect(response, 'the client closed the connection')

  try {
    await authenticateAndRun(deps, { incoming, response, wire }, gone)
  } catch (error) {
    if (gone.signal.aborted) return
    sendError(response, failureReply(deps, incoming.method, error))
  }

  // Close the body's iterator, which is still open if a form was refused between two of its parts.
  await wire.return(undefined)
  if (!incoming.readableEnded) discardBody(incoming)
}

function failureReply(deps: ServerDeps, method: string | undefined, error: unknown): Reply {
  const failure = s3ErrorOf(error)
  const id = Buffer.from(systemRandom.bytes(8)).toString('hex')

  const isInternal = error instanceof S3Error ? error.code === 'InternalError' : describeError(error).http === 500
  // URLs and headers are never logged: they contain signatures.
  if (isInternal) deps.log.warn(`an S3 ${method} request failed: ${failure.message} (request ${id})`)

  return errorReply(failure, id)
}

/** One HTTP request and its response. */
interface Exchange {
  incoming: IncomingMessage
  response: ServerResponse
  /** The body as it was sent. */
  wire: AsyncIterable<Buffer>
}

/**
 * Answers a CORS preflight at once. Any other request is authenticated, and then stored as a form, relayed to the
 * member that has its upload, or run here.
 */
async function authenticateAndRun(
  deps: ServerDeps,
  { incoming, response, wire }: Exchange,
  gone: AbortController,
): Promise<void> {
  const { served, uploads, addressing, cors, clock } = deps
  const sentRequest = parseRequest(incoming.method ?? '', incoming.url ?? '', incoming.rawHeaders, (host) =>
    addressing.bucketOf(host),
  )

  // `served.run` runs a piece of work with a signal that aborts when the client is gone.
  if (sentRequest.method === 'OPTIONS')
    return await served.run(gone, async (signal) =>
      sendReply(response, await cors.preflight(incoming, sentRequest, signal), signal),
    )

  // Set the CORS headers before authenticating, so that a web page can read a refusal too.
  if (sentRequest.headers.has('origin'))
    await served.run(gone, (signal) => cors.allow(response, sentRequest, undefined, signal))

  // A POST form becomes the equivalent PUT `request`, with its file as `content`. Other requests are unchanged.
  // `claim` is the key ID and signature, not yet verified.
  const form = isForm(sentRequest) ? new Form(sentRequest, wire) : undefined
  const { claim, request, content } = form
    ? await form.read()
    : { claim: claimOf(sentRequest), request: sentRequest, content: wire }
  const caller = await authenticate(deps, incoming, claim)
  // This throws if the peer is overloaded.
  deps.backlog.admit(response)

  using _revocation = deps.keys.onRevoked(caller.grant.id, () => response.destroy())
  await served.run(gone, async (signal) => {
    await addressing.requireUnambiguous(sentRequest, () => served.names(caller.grant, { signal }))
    // Try CORS again with the caller's rights, which may reach a bucket that the first attempt could not.
    await cors.allow(response, sentRequest, caller.grant, signal)

    const call = new S3Call({ served, uploads, clock, wire: content, response, request, caller, signal })
    if (form) return await sendReply(response, await form.store(call, originOf(incoming)), signal)

    const operation = operationOf(request)
    const relayed = await relayToHost(call, { url: incoming.url ?? '', wire })
    await sendReply(response, relayed ?? (await operation(call)), signal)
  })
}

/** Answers a request about one of this member's uploads, which another member has relayed. */
async function answerAsHost(
  { keys, served, uploads, clock }: ServerDeps,
  request: S3Request,
  wire: AsyncIterable<Buffer>,
  channel: Channel,
): Promise<Reply> {
  if (!request.query.has('uploadId')) throw new S3Error('InvalidRequest', 'only requests about uploads are relayed')

  const claim = claimOf(request)
  claim.checkTime(clock.nowMs())
  const grant = await keys.byId(claim.keyId)
  if (!grant)
    throw new S3Error('InvalidAccessKeyId', 'the access key does not work on the member that stores this upload')

  const chunkSignatures = claim.verify(grant.secret)
  const caller = { grant, region: claim.region, signatures: chunkSignatures }

  using _revocation = keys.onRevoked(grant.id, () => channel.abort(new Error('the access key was revoked')))
  return await served.run({ signal: channel.gone }, async (signal) => {
    const call = new S3Call({ served, uploads, clock, wire, request, caller, signal })
    return await operationOf(request)(call)
  })
}

function originOf({ socket, headers }: IncomingMessage): string {
  const scheme = 'encrypted' in socket ? 'https' : 'http'
  return `${scheme}://${headers.host}`
}

function discardBody(incoming: IncomingMessage): void {
  let leftBytes = s3Limits.discardedBytesMax
  dropBody(incoming).on('data', (piece: Buffer) => {
    leftBytes -= piece.byteLength
    if (leftBytes < 0) incoming.destroy()
  })
}
