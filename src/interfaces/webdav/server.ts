// The WebDAV server (RFC 4918, classes 1 and 2): authentication, and the dispatch of methods. Each folder is at /NAME/.

import type { IncomingMessage, ServerResponse } from 'node:http'
import * as commands from '../../advice/commands.ts'
import { option } from '../../advice/option.ts'
import { type Clock, systemClock } from '../../base/clock.ts'
import { type Log, silentLog } from '../../base/log.ts'
import { systemRandom } from '../../base/random.ts'
import { type Grant, idOf } from '../../peer/access-keys/record.ts'
import type { LocalPeer } from '../../peer/operations/local-peer.ts'
import { Backlog } from '../http/backlog.ts'
import type { Drain } from '../http/drain.ts'
import { type Exposed, openExposed } from '../http/exposed.ts'
import { FailedLogins } from '../http/failed-logins.ts'
import { abortOnDisconnect, dropBody } from '../http/replies.ts'
import { DavCall, type Services, sendXml } from './call.ts'
import { DeadProperties } from './dead-properties.ts'
import { get } from './get.ts'
import { lock, unlock } from './locking.ts'
import { DavLocks } from './locks.ts'
import { propfind, propfindEmptyFile } from './propfind.ts'
import { proppatch } from './proppatch.ts'
import { Refusal, refusalOf } from './refusal.ts'
import { Space } from './space.ts'
import { transfer } from './transfer.ts'
import { erase, mkcol, put } from './write.ts'

export interface WebdavOptions {
  /** HOST:PORT */
  address: string
  /** Gets internal errors. */
  log?: Log
  clock?: Clock
  drain?: Drain
}

interface ServerDeps {
  peer: LocalPeer
  services: Services
  logins: FailedLogins
  backlog: Backlog
  log: Log
}

const methods = new Map<string, (call: DavCall) => Promise<void>>([
  ['GET', get],
  ['HEAD', get],
  ['PUT', put],
  ['DELETE', erase],
  ['MKCOL', mkcol],
  ['COPY', transfer],
  ['MOVE', transfer],
  ['PROPFIND', propfind],
  ['PROPPATCH', proppatch],
  ['LOCK', lock],
  ['UNLOCK', unlock],
])
const allow = ['OPTIONS', ...methods.keys()].join(', ')

/**
 * Headers of every response. A browser remembers the credentials, so users' files must not run scripts in this origin,
 * and other sites must not embed them.
 */
const everyAnswer = new Map([
  ['content-security-policy', 'sandbox'],
  ['x-content-type-options', 'nosniff'],
  ['cross-origin-resource-policy', 'same-origin'],
  ['cache-control', 'private, no-cache'],
])

/**
 * The server pretends to macOS that these empty files exist in the root and at the top of each folder. They stop it
 * from downloading every file to index or preview it.
 */
const finderMarkers = new Set(['.metadata_never_index', '.ql_disablethumbnails'])

/** Throws CONFIG_INVALID and API_FAILED. */
export function openWebdav(
  peer: LocalPeer,
  { address, log = silentLog, clock = systemClock, drain }: WebdavOptions,
): Promise<Exposed> {
  const { served, settings } = peer
  const services: Services = {
    served,
    clock,
    locks: new DavLocks({ clock, random: systemRandom }),
    properties: new DeadProperties(served.table('webdav')),
    space: new Space(peer, clock),
  }
  const deps = { peer, services, logins: new FailedLogins(clock), backlog: new Backlog(clock), log }

  const handler = (request: IncomingMessage, response: ServerResponse): void => {
    respond(deps, request, response).catch(() => response.destroy())
  }
  return openExposed(handler, { address, what: 'WebDAV', flag: option('webdav'), settings, drain, clock, log })
}

/** Answers a request, and turns any failure into a refusal. */
async function respond(deps: ServerDeps, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const gone = abortOnDisconnect(response, 'the client closed the connection')
  response.setHeaders(everyAnswer)

  try {
    await deps.services.served.run({ signal: gone.signal }, (signal) => answer(deps, request, response, signal))
  } catch (error) {
    if (gone.signal.aborted || request.socket.destroyed) return

    const refusal = refusalOf(error)
    if (refusal.status === 500) deps.log.warn(`WebDAV ${request.method} failed: ${refusal.message}`)
    refuse(response, refusal)
  } finally {
    // Discard the rest of the body, because many clients read the response only after they have sent all of it.
    dropBody(request)
  }
}

async function answer(
  { peer, services, logins, backlog }: ServerDeps,
  request: IncomingMessage,
  response: ServerResponse,
  signal: AbortSignal,
): Promise<void> {
  // Close the connection on abort, or a client that stalls would keep the peer from stopping.
  signal.addEventListener('abort', () => {
    if (!response.writableEnded) request.socket.destroy()
  })

  const grant = await authenticate(peer, logins, request)
  backlog.admit(response)

  using _revocation = peer.keys.onRevoked(grant.id, () => response.destroy())
  if (request.method === 'OPTIONS') {
    response.writeHead(200, { allow, dav: '1, 2', 'ms-author-via': 'DAV', 'content-length': 0 }).end()
  } else {
    await dispatch(new DavCall({ services, request, response, grant, signal }))
  }
}

async function authenticate(peer: LocalPeer, logins: FailedLogins, request: IncomingMessage): Promise<Grant> {
  const encoded = /^basic +(\S+)$/i.exec(request.headers.authorization ?? '')?.[1]
  // Do not count this as a failed login: clients normally send their first request without credentials.
  if (encoded === undefined) throw unauthorized()

  const credentials = Buffer.from(encoded, 'base64').toString()
  // Split at the last colon, because a key's name may contain one and its secret cannot.
  const colon = credentials.lastIndexOf(':')
  const user = credentials.slice(0, Math.max(0, colon))
  const secret = credentials.slice(colon + 1)

  const grant = await logins.lookUp(request, idOf(secret), () => peer.keys.bySecret(secret))
  if (grant && (user === grant.id || user === grant.name)) return grant

  const waitSeconds = logins.fail(request)
  if (waitSeconds === 0) throw unauthorized()
  throw new Refusal(429, 'too many failed logins; try again later', { headers: { 'retry-after': waitSeconds } })
}

function unauthorized(): Refusal {
  const headers = { 'www-authenticate': 'Basic realm="potluck", charset="UTF-8"' }
  return new Refusal(401, `log in with the name or ID of an access key and its secret; see '${commands.keyCreate()}'`, {
    headers,
  })
}

async function dispatch(call: DavCall): Promise<void> {
  const { path, request } = call
  const method = methods.get(request.method ?? '')
  if (!method) throw new Refusal(405, 'this method is not supported', { headers: { allow } })

  const isMarker =
    path.length <= 2 && finderMarkers.has(path.at(-1) ?? '') && call.header('user-agent')?.includes('WebDAVFS')
  if (isMarker && method === get) return call.end(200)
  if (isMarker && method === propfind) return await propfindEmptyFile(call)

  await method(call).catch((error: unknown) => {
    const isNewFolder = (method === mkcol || method === put) && refusalOf(error).status === 404
    if (!isNewFolder) throw error

    const status = path.length === 1 ? 403 : 409
    throw new Refusal(status, `there is no folder '${path[0]}'; '${commands.folderCreate()}' makes one`)
  })
}

function refuse(response: ServerResponse, { status, message, condition, headers }: Refusal): void {
  // Break the connection, so that the client does not mistake a partial response for a complete one.
  if (response.headersSent) {
    response.destroy()
    return
  }

  for (const [name, value] of Object.entries(headers)) response.setHeader(name, value)

  if (status === 304) {
    response.writeHead(status).end()
  } else if (condition) {
    sendXml(response, status, 'D:error', condition)
  } else {
    const text = `${message}\n`
    response
      .writeHead(status, { 'content-type': 'text/plain; charset=utf-8', 'content-length': Buffer.byteLength(text) })
      .end(text)
  }
}
