// Handles a gateway request for content: parses its host and path, checks access, and replies with the content, a
// redirect or an error message.

import type { IncomingMessage, ServerResponse } from 'node:http'
import type { CID } from 'multiformats/cid'
import type { Clock } from '../../base/clock.ts'
import { codeOf, sentenceOf } from '../../base/errors.ts'
import { lazy } from '../../base/lazy.ts'
import { budgeted } from '../../content/files/read/read-ahead-budget.ts'
import { parseIpnsName } from '../../core/ipns-name.ts'
import type { BlockReader, ReadAheadBudget } from '../../core/ports.ts'
import type { RoutingIndex } from '../../core/routing-index.ts'
import type { Reading, ReadOptions, Resolved } from '../../peer/ground/reading/reading.ts'
import type { NameResolvers } from '../../peer/ground/reading/refs.ts'
import { describeError } from '../../peer/home/errors.ts'
import { Denial } from '../../peer/public/deny/denial.ts'
import { accepts } from '../http/accept.ts'
import { hasToken } from '../http/listen.ts'
import { isLoopbackClient as isThisMachine, type TrustedProxies } from '../http/request-rate.ts'
import { type Listener, refusalOf } from './access.ts'
import { freshSecondsOf, recordSeconds, withCacheKeys } from './caching.ts'
import { gatewayTimes } from './limits.ts'
import {
  type Address,
  canonicalIpnsName,
  isGatewayPath,
  originOf,
  subdomainRedirectOf,
  uriRedirectOf,
} from './origins.ts'
import { escaped, pageHead, pagePolicy } from './page.ts'
import type { PathCache } from './path-cache.ts'
import { headersOf, Refused, type Reply, unstored } from './reply.ts'
import { type ContentRequest, mediaTypes, parseContentRequest } from './request.ts'

/** Loaded on first use, because it imports the media type database, which an idle gateway does not need. */
const contentReplies = lazy(() => import('./content.ts'))

export interface AnswerDeps {
  reading: Pick<Reading, 'isHere' | 'dnslinks' | 'takedowns'> & {
    run(
      ref: string,
      reason: string,
      options: ReadOptions,
      work: (content: BlockReader, resolved: Resolved, signal: AbortSignal) => Promise<void>,
    ): Promise<void>
  }
  routing: Pick<RoutingIndex, 'ipns'>
  /** Answers the paths below `/routing/v1/`, which are otherwise unknown. */
  answerRouting?(request: IncomingMessage, response: ServerResponse): Promise<void>
  clock: Pick<Clock, 'nowMs'>
}

/** What all requests share. */
export interface GatewayShared {
  /** The CIDs along recently resolved paths. */
  ways: PathCache
  readAhead: ReadAheadBudget
}

export interface AnswerOptions extends Listener {
  /**
   * The API token. It is required for `/name/` paths, and in a private network for `/ipns/` too. The public gateway
   * has none.
   */
  token: string | undefined
  /** In an open network: false for a block that is withheld. */
  mayServe?: ((cid: CID) => boolean) | undefined
  /** The domain that has subdomains for content, as `localhost` always has. */
  domain?: string | undefined
  proxies?: TrustedProxies | undefined
}

export interface PendingRequest {
  request: IncomingMessage
  response: ServerResponse
  signal: AbortSignal
  send(reply: Reply): Promise<void>
}

/** Throws Refused, and passes on errors from reading the content. */
export async function answer(
  deps: AnswerDeps & GatewayShared,
  options: AnswerOptions,
  pendingRequest: PendingRequest,
): Promise<void> {
  const { request, response, send } = pendingRequest
  const { headers } = request
  const address = addressOf(request, options)
  const { domain } = options
  const origin = isGatewayPath(address, domain) ? undefined : originOf(address.host, deps.reading.dnslinks, domain)
  const contentRequest = parseContentRequest(address.url, headers.accept, origin)

  if (contentRequest?.kind === 'name' && options.token === undefined) throw new Refused(404, gatewayPaths)

  const requester = {
    address: request.socket.remoteAddress ?? '',
    host: address.host,
    headers,
    hasToken: isAuthorized(request, options.token),
  }
  const refusal = refusalOf(requester, options, contentRequest?.kind ?? 'ipfs')
  if (refusal) throw new Refused(refusal.status, refusal.why)

  if (contentRequest) {
    const sendCacheable = (reply: Reply) => send(withCacheKeys(reply, contentRequest, headers))
    try {
      return await serve(deps, options, contentRequest, address, { ...pendingRequest, send: sendCacheable })
    } catch (error) {
      if (codeOf(error) !== 'REF_INVALID') throw error
      throw new Refused(
        400,
        `invalid path "${contentRequest.path.slice(0, quotedPathCharactersMax)}": ${sentenceOf(error)}`,
      )
    }
  }

  if (deps.answerRouting && address.url.startsWith('/routing/v1/')) return await deps.answerRouting(request, response)

  const location = uriRedirectOf(address.url)
  if (location) return await send({ status: 301, headers: { location } })
  throw new Refused(404, gatewayPaths)
}

const gatewayPaths =
  'this is a gateway: /ipfs/CID shows content, and /ipns/NAME shows the content that an IPNS name points to'

function isAuthorized(request: IncomingMessage, token: string | undefined): boolean {
  return token !== undefined && hasToken(request, token)
}

/** The URL that the client requested. In an open network, X-Forwarded headers of loopback and `proxies` count. */
function addressOf({ url = '', headers, socket }: IncomingMessage, { network, proxies }: AnswerOptions): Address {
  // A browser that uses the gateway as a proxy sends an absolute URL: `http://HOST/PATH` instead of `/PATH`.
  const [, urlHost, urlPath] = /^http:\/\/([^/?]+)(.*)$/s.exec(url) ?? []
  const isAbsolute = urlHost !== undefined

  const ip = socket.remoteAddress ?? ''
  const isTrusted = network === 'open' && (isThisMachine(ip) || proxies?.has(ip) === true)
  const forwarded = (name: string) => (isTrusted ? headers[name]?.toString().split(',', 1)[0]?.trim() : undefined)

  return {
    protocol: forwarded('x-forwarded-proto') === 'https' ? 'https' : 'http',
    host: urlHost ?? forwarded('x-forwarded-host') ?? headers.host ?? '',
    url: isAbsolute ? urlPath || '/' : url,
  }
}

async function serve(
  { reading, routing, clock, ways, readAhead }: AnswerDeps & GatewayShared,
  { network, token, mayServe, domain }: AnswerOptions,
  asked: ContentRequest,
  address: Address,
  { request, signal, send }: PendingRequest,
): Promise<void> {
  const { kind, format } = asked
  const isPublic = network === 'open' && kind !== 'name'

  const takedowns = await reading.takedowns({ signal })
  const denial = takedowns && new Denial(network === 'open' ? takedowns.publicGuard : takedowns.guard, asked)

  const redirect = redirectFor(asked, address, domain)
  if (redirect) return await send(redirect)

  if (format === 'ipns-record') {
    if (kind !== 'ipns') throw new Refused(400, 'an IPNS record can be requested only for /ipns/NAME')
    return await send(await recordReply({ routing, clock }, asked, isPublic, signal))
  }

  const ref = refOf(asked)
  const isAnonymous = !isAuthorized(request, token)
  // Other text than a CID would be tried as a name or a label, which only `/name/` may reveal.
  const restrict = kind === 'name' ? undefined : onlyIpns
  const options = { signal, patienceMs: gatewayTimes.patienceMs, isAnonymous, restrict }

  await reading.run(ref, 'gateway', options, async (stored, resolved, signal) => {
    const served = network === 'open' && mayServe ? onlyServed(stored, resolved.root, mayServe) : stored
    const content = budgeted(denial?.enter(resolved, served) ?? served, readAhead)

    const isHere = (cid: CID) => reading.isHere(cid) && !denial?.refuses(cid)
    const atMs = clock.nowMs()
    const freshSeconds = freshSecondsOf(kind, resolved.ipnsNames, atMs)
    const context = {
      asked,
      headers: request.headers,
      content,
      ways,
      denial,
      isHere,
      freshSeconds,
      isPublic,
      atMs,
      signal,
    }

    const { replyTo } = await contentReplies()
    const reply = await replyTo(context, resolved)
    // `space` is set for content of a private folder, which browsers must not cache.
    await send(resolved.space ? unstored(reply) : reply)
  })
}

/** Checks the root at once, and each block as it is read, because anybody can make a root that links to any block. */
function onlyServed(reader: BlockReader, root: CID, mayServe: (cid: CID) => boolean): BlockReader {
  const requireServed = (cid: CID): CID => {
    if (!mayServe(cid)) throw new Refused(404, 'this gateway serves only public content')
    return cid
  }
  requireServed(root)

  return { get: async (cid, options) => await reader.get(requireServed(cid), options) }
}

function onlyIpns({ ipns }: NameResolvers): NameResolvers {
  return { ipns, names: { get: async () => ({ value: null }) } }
}

/** The reference to resolve: `NAME/PATH` for a name of the cluster, otherwise `/ipfs/CID/PATH` or `/ipns/NAME/PATH`. */
function refOf({ kind, names }: ContentRequest): string {
  const parts = kind === 'name' ? names : [`/${kind}`, ...names]
  return parts.join('/')
}

/** A redirect to the content's own subdomain, or to the canonical spelling of an IPNS name, if either is needed. */
function redirectFor(asked: ContentRequest, address: Address, domain: string | undefined): Reply | undefined {
  const subdomainUrl = subdomainRedirectOf(asked, address, domain)
  if (subdomainUrl) return movedTo(subdomainUrl)
  if (asked.kind !== 'ipns') return undefined

  const name = asked.names[0]!
  const canonicalName = canonicalIpnsName(name)
  if (canonicalName === name || asked.origin) return undefined

  const location = address.url.replace(/^\/ipns\/[^/?]*/, `/ipns/${canonicalName}`)
  return { status: 302, headers: { location } }
}

/** A redirect. Its body explains it to users of programs that do not follow redirects. */
function movedTo(location: string): Reply {
  const headers = { location, 'content-type': 'text/plain; charset=utf-8' }
  return { status: 301, headers, body: `this is at ${location} ('curl -L' follows the redirect)\n` }
}

async function recordReply(
  { routing, clock }: Pick<AnswerDeps, 'routing' | 'clock'>,
  asked: ContentRequest,
  isPublic: boolean,
  signal: AbortSignal,
): Promise<Reply> {
  const [name = '', ...pathNames] = asked.names.filter((part) => part !== '')
  if (pathNames.length > 0)
    throw new Refused(400, 'an IPNS record can be requested only for a name, not for a path below the name')

  const record = await routing.ipns(parseIpnsName(name), { signal })
  if (!record) throw new Refused(502, `no valid record was found for /ipns/${name}`)

  const filename = asked.filename ?? `${name}.ipns-record`
  const etag = `"${name}.${record.sequence}.ipns-record"`
  const representation = { etag, type: mediaTypes['ipns-record'], filename, disposition: 'attachment' as const }
  const freshSeconds = recordSeconds(record, clock.nowMs())

  // `way` is the list of CIDs along a path. A record has none, so drop the header that would list them.
  const contentHeaders = headersOf(asked, { way: [] }, representation, { freshSeconds, isPublic })
  const { 'x-ipfs-roots': _roots, ...headers } = contentHeaders
  return { status: 200, headers: { ...headers, 'content-length': record.bytes.byteLength }, body: record.bytes }
}

/** Formats an error as an HTML page for browsers, and as plain text for other clients. */
export function errorReplyFor(error: unknown, accept = ''): Pick<Reply, 'status' | 'headers'> & { text: string } {
  const isRefused = error instanceof Refused
  const status = isRefused ? error.status : statusOf(error)
  const why = isRefused ? error.message : describeError(error).message

  const isPage = accepts(accept, 'text/html')
  const title = titles[status] ?? 'This did not work'
  const text = isPage ? `${pageHead(title, '')}<h1>${title}</h1><p>${escaped(why)}</p></body></html>\n` : `${why}\n`

  return {
    status,
    headers: {
      'content-type': isPage ? 'text/html; charset=utf-8' : 'text/plain; charset=utf-8',
      'content-security-policy': pagePolicy,
      'cache-control': 'no-store',
      ...errorHeaders[status],
    },
    text,
  }
}

/** An error message quotes at most this many characters of a path. */
const quotedPathCharactersMax = 200

const errorHeaders: Record<number, Reply['headers']> = {
  401: { 'www-authenticate': 'Bearer' },
  405: { allow: 'GET, HEAD, OPTIONS' },
  429: { 'retry-after': '1' },
}

const titles: Record<number, string> = {
  400: 'This is not a valid content address',
  401: 'This needs a token',
  403: 'You may not read this here',
  404: 'This was not found',
  406: 'This content is not available in that format',
  410: 'This is no longer available',
  429: 'There are too many requests',
  504: 'The request timed out',
}

/** An IPNS name that cannot be resolved gives 502, not 404: the lookup failed, but the name may exist. */
function statusOf(error: unknown): number {
  return codeOf(error)?.startsWith('IPNS_') ? 502 : describeError(error).http
}
