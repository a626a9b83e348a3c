// The S3 server: authenticates each request, runs its operation, and turns every failure into S3's own error.

import type { IncomingMessage, ServerResponse } from 'node:http'
import { type Clock, systemClock } from '../base/clock.ts'
import { type Log, silentLog } from '../base/log.ts'
import { NodeError } from '../home/errors.ts'
import { type Exposed, FailedLogins, openExposed } from '../http/exposed.ts'
import { dropBody } from '../http/replies.ts'
import type { LocalPeer } from '../operations/local-peer.ts'
import { Addressing } from './addressing.ts'
import { authenticate } from './authenticate.ts'
import { Call, sendError, sendReply } from './call.ts'
import { s3ErrorOf } from './errors.ts'
import { s3Limits } from './limits.ts'
import { parseRequest } from './request.ts'
import { operationOf } from './routes.ts'

export interface S3Options {
  /** HOST:PORT */
  address: string
  log?: Log
  clock?: Clock
}

interface ServerDeps extends Pick<LocalPeer, 'keys' | 'served' | 'uploads'> {
  addressing: Addressing
  logins: FailedLogins
  clock: Clock
  log: Log
}

/** Throws CONFIG_INVALID and API_FAILED. */
export function openS3(
  peer: Pick<LocalPeer, 'keys' | 'served' | 'uploads' | 'settings'>,
  { address, log = silentLog, clock = systemClock }: S3Options,
): Promise<Exposed> {
  const { keys, served, uploads, settings } = peer
  const addressing = new Addressing(() => peer.settings)
  const deps = { keys, served, uploads, addressing, log, clock, logins: new FailedLogins(clock) }
  return openExposed((incoming, response) => void respond(deps, incoming, response).catch(() => response.destroy()), {
    address,
    what: 'S3',
    flag: '--s3',
    settings,
    clock,
    log,
  })
}

async function respond(deps: ServerDeps, incoming: IncomingMessage, response: ServerResponse): Promise<void> {
  const { served, uploads, addressing, clock, log } = deps
  const gone = new AbortController()
  response.once('close', () => {
    if (!response.writableFinished) gone.abort(new NodeError('CLIENT_GONE', 'the client closed the connection'))
  })
  try {
    const request = parseRequest(incoming.method ?? '', incoming.url ?? '', incoming.rawHeaders, (host) =>
      addressing.bucketOf(host),
    )
    const caller = await authenticate(deps, incoming, request)
    using _revocation = deps.keys.onRevoked(caller.grant.id, () => response.destroy())
    const operation = operationOf(request)
    await served.run(gone, async (signal) => {
      await addressing.requireUnambiguous(request, () => served.names(caller.grant, { signal }))
      const reply = await operation(new Call({ served, uploads, clock, incoming, response, request, caller, signal }))
      await sendReply(response, reply, signal)
    })
  } catch (error) {
    if (gone.signal.aborted) return
    const failure = s3ErrorOf(error)
    // URLs and headers are never logged: they contain signatures.
    if (failure.code === 'InternalError') log.warn(`an S3 ${incoming.method} request failed: ${failure.message}`)
    sendError(response, failure)
  }
  if (!incoming.readableEnded) discardBody(incoming)
}

function discardBody(incoming: IncomingMessage): void {
  let leftBytes = s3Limits.discardedBytesMax
  dropBody(incoming).on('data', (piece: Buffer) => {
    leftBytes -= piece.byteLength
    if (leftBytes < 0) incoming.destroy()
  })
}
