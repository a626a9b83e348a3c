// Decides from Host and Origin whether a request to the API port is local, proxied, for links, or refused. No other web
// site may reach the API through a browser, nor through a DNS name that points at this machine, so every name but
// loopback must be configured. Pure.
import type { IncomingHttpHeaders } from 'node:http'
import * as commands from '../../advice/commands.ts'
import { advise, type Sentence } from '../../base/suggestions.ts'
import type { WebConfig } from '../../peer/home/config-web.ts'

export type HostSettings = Pick<WebConfig, 'page.origins' | 'links.url'>

/**
 * How a request arrived. `local`: at a loopback name, directly or through a forwarded port. `proxy`: at a host in
 * `page.origins`. `links`: at a host that serves only links.
 */
export type Entrance = { kind: 'local' | 'proxy' | 'links'; refusal?: never } | { kind: 'refused'; refusal: Sentence }

const loopbackHost = /^(127\.0\.0\.1|localhost|\[::1\])(:\d+)?$/
/** Browsers resolve `links.localhost` to loopback, which gives links an origin of their own on a forwarded port. */
const localLinksHost = /^links\.localhost(:\d+)?$/
const forwarding = ['forwarded', 'x-forwarded-for', 'x-forwarded-host', 'x-forwarded-proto', 'x-real-ip', 'via']

export function isLoopbackHost(host = ''): boolean {
  return loopbackHost.test(host.toLowerCase())
}

export function isForwarded(headers: IncomingHttpHeaders): boolean {
  return forwarding.some((name) => headers[name] !== undefined)
}

/**
 * True if the settings name a reverse proxy. One that replaces Host and adds no headers cannot be told from a local
 * program, so nothing is then served merely because a request looks local.
 */
export function hasProxy(settings: HostSettings): boolean {
  return settings['page.origins'].length > 0 || settings['links.url'] !== ''
}

export function entranceOf(headers: IncomingHttpHeaders, settings: HostSettings): Entrance {
  const { origin } = headers
  const host = headers.host?.toLowerCase() ?? ''
  const { 'page.origins': origins, 'links.url': linksUrl } = settings

  const isLoopback = isLoopbackHost(host)
  // If a proxy is configured, a request with forwarding headers is never local: a remote visitor could send a loopback
  // name as Host, and the proxy would pass it on.
  const isProxied = origins.length > 0 && isForwarded(headers)
  const isOwnOrigin = origin === undefined || origin === `http://${host}`
  if (isLoopback && !isProxied && isOwnOrigin) return { kind: 'local' }

  const proxyOrigins = origins.filter((url) => hasHost(url, host))
  if (proxyOrigins.length > 0) {
    const isProxyOrigin = origin === undefined || proxyOrigins.includes(origin)
    return isProxyOrigin ? { kind: 'proxy' } : refused(otherSite)
  }

  if (isLoopback) {
    const cameThroughProxy = isProxied || origins.includes(origin ?? '')
    return refused(cameThroughProxy ? hostReplaced : otherSite)
  }

  const isLinksHost = localLinksHost.test(host) || (linksUrl !== '' && hasHost(linksUrl, host))
  if (isLinksHost) return { kind: 'links' }

  return refused(
    advise`this API answers to loopback names only, unless '${commands.configPageOrigins('URL')}' names the address of a reverse proxy`,
  )
}

const otherSite = 'this API does not answer other web sites'
const hostReplaced =
  "the reverse proxy must pass on the browser's Host header, and the proxy's URL must be in page.origins"

const refused = (refusal: Sentence): Entrance => ({ kind: 'refused', refusal })

function hasHost(url: string, host: string): boolean {
  const { host: usual, hostname, port, protocol } = new URL(url)
  const defaultPort = protocol === 'https:' ? 443 : 80
  return host === usual || host === `${hostname}:${port || defaultPort}`
}
