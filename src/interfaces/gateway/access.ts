// Access control for the gateway. Content of an open network is public, but a peer's names and labels are not. In a
// private network the gateway serves content (apart from links) only to this machine, and to no web page but the gateway's own: another site must not learn what
// the cluster stores by fetching or embedding it. Such a gateway also refuses host names other than loopback, which
// prevents DNS rebinding. Pure.
import * as commands from '../../advice/commands.ts'
import type { Kind } from './request.ts'

export interface Requester {
  /** The remote IP address of the connection. */
  address: string
  /** The requested host. In a private network, X-Forwarded-Host is ignored. */
  host: string
  headers: Record<string, string | string[] | undefined>
  hasToken: boolean
}

export interface Listener {
  network: 'private' | 'open'
  /** The address on which the gateway listens. */
  host: string
  /** A reverse proxy is configured, so a request that looks local may be a stranger's. */
  hasProxy?: boolean | undefined
}

export interface Refusal {
  status: 401 | 403
  why: string
}

const loopbackAddress = /^(127\.|::1$|::ffff:127\.)/
const loopbackListener = /^(127\.[\d.]+|\[?::1\]?|localhost)$/
/** A Host header with a loopback name, including subdomains such as `CID.ipfs.localhost`, and an optional port. */
const loopbackHost = /^(127\.0\.0\.1|([a-z0-9.-]+\.ip[fn]s\.)?localhost|\[::1\])(:\d+)?$/i
/** Headers that reverse proxies add. */
const forwardingHeaders = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-real-ip', 'via']

const ownNames: Refusal = {
  status: 403,
  why: "names and labels are known only on this machine, and require this peer's API token; others use /ipfs/ or /ipns/",
}

/** Whether the gateway serves content by CID, at least to this machine. Otherwise it serves only links. */
export function showsContent({ network, host }: Pick<Listener, 'network' | 'host'>): boolean {
  return network === 'open' || loopbackListener.test(host)
}

/** Returns why the request is refused, or undefined if it is allowed. */
export function refusalOf(
  asker: Requester,
  { network, host: listener, hasProxy }: Listener,
  kind: Kind,
): Refusal | undefined {
  const { address, host, headers, hasToken } = asker
  if (network === 'open') return kind === 'name' && !hasToken ? ownNames : undefined

  const refused = (why: string): Refusal => ({ status: 403, why: `the gateway of a private network ${why}` })

  if (!showsContent({ network, host: listener }))
    return refused(
      `serves content by CID only when it listens on loopback, not on ${listener}; use '${commands.link()}' to share content`,
    )

  if (!loopbackAddress.test(address)) return refused('accepts requests only from the machine that it runs on')
  if (forwardingHeaders.some((name) => headers[name] !== undefined))
    return refused('serves only shared links through a reverse proxy')

  if (!loopbackHost.test(host)) return refused('answers to loopback names only, such as localhost')
  if (isForeignPage(headers, host)) return refused('does not accept requests from other web sites')

  if (hasProxy && !hasToken)
    return {
      status: 401,
      why: "links.url or page.origins names a reverse proxy, so everything but links requires this peer's API token",
    }

  if (kind !== 'ipfs' && !hasToken)
    return {
      status: 401,
      why: "resolving a name requires this peer's API token, which is in api.json in its home directory",
    }

  return undefined
}

/**
 * Whether another site made the request. Top-level navigation is allowed, because the linking page cannot read the
 * result. Our sandboxed pages have an opaque origin, and are recognized by their Referer.
 */
function isForeignPage(headers: Requester['headers'], host: string): boolean {
  const ownOrigin = `http://${host}`
  if (headers.origin !== undefined && headers.origin !== ownOrigin) return true

  const site = headers['sec-fetch-site']
  if (site === undefined || site === 'same-origin' || site === 'none') return false

  const isVisit = headers['sec-fetch-mode'] === 'navigate' && headers['sec-fetch-dest'] === 'document'
  return !isVisit && !String(headers.referer).startsWith(`${ownOrigin}/`)
}
