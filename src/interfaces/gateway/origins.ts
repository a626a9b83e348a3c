// The subdomain gateway. Each root CID or IPNS name gets its own browser origin, `CID.ipfs.DOMAIN` or a configured
// DNSLink host, so that scripts of one site cannot access another. DOMAIN is `localhost` or the setting `public.domain`.
// Path requests to it are redirected to the subdomain, except for verifiable formats (raw, CAR, IPNS record), which run
// no scripts. Pure. Format: https://specs.ipfs.tech/http-gateways/subdomain-gateway/
import { base32 } from 'multiformats/bases/base32'
import { base36 } from 'multiformats/bases/base36'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { limits } from '../../core/limits.ts'
import { keyMultihashOf } from '../../core/peer-id.ts'
import { parseRef } from '../../core/ref.ts'
import { Refused } from './reply.ts'
import type { ContentRequest, Origin } from './request.ts'

/** The maximum length of a DNS label. */
const labelMax = 63
const libp2pKeyCodec = 0x72

const hostnameOf = (host: string): string => host.toLowerCase().replace(/\.?(:\d+)?$/, '')

function hasSubdomains(host: string, domain: string | undefined): boolean {
  const hostname = hostnameOf(host)
  return hostname === 'localhost' || (hostname !== '' && hostname === domain)
}

export function originOf(host: string, dnslinks: ReadonlyMap<string, string>, domain?: string): Origin | undefined {
  // A subdomain has the form `LABEL.ipfs.DOMAIN:PORT` or `LABEL.ipns.DOMAIN:PORT`. DOMAIN may itself contain `.ipfs.`.
  const lowerHost = host.toLowerCase()
  for (const { 1: kind, index } of lowerHost.matchAll(/\.(ipfs|ipns)(?=\.)/g)) {
    const label = lowerHost.slice(0, index)
    const site = lowerHost.slice(index + '.ipfs.'.length)
    if (!/^[a-z0-9.-]+$/.test(label) || !hasSubdomains(site, domain)) continue

    const name = kind === 'ipns' ? nameInLabel(label) : label
    return { path: `/${kind}/${name}`, site }
  }

  const hostname = hostnameOf(host)
  return dnslinks.has(hostname) ? { path: `/ipns/${hostname}`, site: undefined } : undefined
}

/** The gateway's own domain may be a DNSLink site too, which then gets all other paths. */
export function isGatewayPath({ host, url }: Address, domain: string | undefined): boolean {
  return /^\/(ipfs|ipns|routing\/v1)\//.test(url) && hasSubdomains(host, domain)
}

export interface Address {
  protocol: 'http' | 'https'
  host: string
  /** Path and query as they were sent. */
  url: string
}

/**
 * The subdomain URL to redirect to, or undefined to serve the request here. Throws Refused if the CID or name is too
 * long for a DNS label.
 */
export function subdomainRedirectOf(asked: ContentRequest, address: Address, domain?: string): string | undefined {
  const { kind, origin } = asked
  if (kind === 'name') return undefined
  if (!origin) return hasSubdomains(address.host, domain) ? redirectFromPath(asked, address) : undefined

  // A DNSLink site keeps its own host name.
  if (origin.site === undefined) return undefined
  return redirectToCanonical(asked, origin.site, address)
}

/** Redirects a subdomain to the canonical encoding of its IPNS key, because each encoding is a separate origin. */
function redirectToCanonical(asked: ContentRequest, site: string, { protocol, url }: Address): string | undefined {
  const label = labelOf(asked)
  const rootName = asked.names[0]!

  const isIpnsKey = asked.kind === 'ipns' && !rootName.includes('.')
  if (!isIpnsKey || label === rootName) return undefined
  return `${protocol}://${label}.${asked.kind}.${site}${url}`
}

/** Redirects `DOMAIN/ipfs/CID/a` to `CID.ipfs.DOMAIN/a`. */
function redirectFromPath(asked: ContentRequest, { protocol, host, url }: Address): string | undefined {
  const { kind, format } = asked
  const isVerifiable = format === 'raw' || format === 'car' || format === 'ipns-record'
  if (isVerifiable) return undefined

  // Drop `/ipfs/CID` from the path, since the subdomain now says that.
  const rest = url.replace(/^\/ip[fn]s\/[^/?]*\/*/, '/')
  return `${protocol}://${labelOf(asked)}.${kind}.${host}${rest}`
}

function labelOf({ kind, names }: ContentRequest): string {
  const label = kind === 'ipns' ? labelOfName(names[0]!) : parseRef(names[0]!).root.toV1().toString(base32)
  if (label.length <= labelMax) return label

  const why = `CID incompatible with DNS label length limit of ${labelMax}: it can be read at an address without subdomains, such as 127.0.0.1`
  throw new Refused(400, why)
}

/**
 * Encodes a DNS name as one label, since wildcard certificates cover only one: `en.wiki-site.org` becomes
 * `en-wiki--site-org`.
 */
function labelOfName(name: string): string {
  return name.includes('.') ? name.replaceAll('-', '--').replaceAll('.', '-') : canonicalIpnsName(name)
}

/** The inverse of `labelOfName`. */
function nameInLabel(label: string): string {
  if (label.includes('.') || !label.includes('-')) return label
  return label.replace(/--?/g, (dashes) => (dashes === '--' ? '-' : '.'))
}

/** The canonical form of an IPNS key: a base36 CID, which fits in a DNS label. Other names are unchanged. */
export function canonicalIpnsName(name: string): string {
  const multihash = keyMultihashOf(name) ?? multihashIn(name)
  return multihash ? CID.createV1(libp2pKeyCodec, Digest.decode(multihash)).toString(base36) : name
}

/** Accepts a CID with any codec, because some programs do not use `libp2p-key` for keys. */
function multihashIn(name: string): Uint8Array | undefined {
  if (name.length > limits.cidCharactersMax) return undefined
  try {
    return CID.parse(name, base36.decoder.or(base32.decoder).or(base58btc.decoder)).multihash.bytes
  } catch {
    return undefined
  }
}

/**
 * The redirect target for `/ipfs/?uri=ipfs://CID/a`, which a browser requests if the gateway is its `ipfs:` handler.
 */
export function uriRedirectOf(url: string): string | undefined {
  const [path = '', query] = url.split('?', 2)
  if (!/^\/ip[fn]s\/$/.test(path)) return undefined

  const uri = new URLSearchParams(query).get('uri') ?? ''
  const [, kind, rest] = /^(ip[fn]s):\/\/([^/\\].*)$/s.exec(uri) ?? []
  return kind === undefined ? undefined : encodeURI(`/${kind}/${rest}`)
}
