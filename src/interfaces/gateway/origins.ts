// Each content as an origin of its own in a browser: `CID.ipfs.localhost`, so that the scripts of one page reach no other, and sites
// whose DNS name is in the table of this gateway. Who opens a path at `localhost` is sent there; who checks blocks himself runs
// nothing, and stays. Pure. Format: https://specs.ipfs.tech/http-gateways/subdomain-gateway/
import { base32 } from 'multiformats/bases/base32'
import { base36 } from 'multiformats/bases/base36'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { limits } from '../../core/limits.ts'
import { keyMultihashOf } from '../../core/peer-id.ts'
import { parseRef } from '../../core/ref.ts'
import type { Asked, Origin } from './request.ts'
import { Refused } from './reply.ts'

/** Characters of a label in the DNS. */
const labelMax = 63
const libp2pKeyCodec = 0x72

export function originOf(host: string, dnslinks: ReadonlyMap<string, string>): Origin | undefined {
  const [, name, kind, site] = /^([a-z0-9.-]+)\.(ipfs|ipns)\.(localhost(?::\d+)?)$/.exec(host.toLowerCase()) ?? []
  if (name !== undefined) return { path: `/${kind}/${kind === 'ipns' ? nameInLabel(name) : name}`, site }
  const own = host.toLowerCase().replace(/:\d+$/, '')
  return dnslinks.has(own) ? { path: `/ipns/${own}`, site: undefined } : undefined
}

export interface Address {
  protocol: 'http' | 'https'
  host: string
  /** Path and query as they were sent. */
  url: string
}

/** Where the same content is that was asked for, if not here. Throws Refused if it can have no origin. */
export function ownPlace(asked: Asked, { protocol, host, url }: Address): string | undefined {
  const { kind, names, format, origin } = asked
  if (kind === 'name') return undefined
  if (origin?.site !== undefined) {
    const label = labelOf(asked)
    // A key has several spellings; each would be another origin.
    const isUsual = kind === 'ipfs' || names[0]!.includes('.') || label === names[0]
    return isUsual ? undefined : `${protocol}://${label}.${kind}.${origin.site}${url}`
  }
  const checksItself = format === 'raw' || format === 'car' || format === 'ipns-record'
  if (origin || checksItself || !/^localhost(:\d+)?$/i.test(host)) return undefined
  const rest = url.replace(/^\/ip[fn]s\/[^/?]*\/*/, '/')
  return `${protocol}://${labelOf(asked)}.${kind}.${host}${rest}`
}

function labelOf({ kind, names }: Asked): string {
  const label = kind === 'ipns' ? labelOfName(names[0]!) : parseRef(names[0]!).root.toV1().toString(base32)
  if (label.length <= labelMax) return label
  const why = `CID incompatible with DNS label length limit of ${labelMax}: it can be read at 127.0.0.1, and not at localhost`
  throw new Refused(400, why)
}

/** A DNS name as one label, since certificates cover one: `en.wiki-site.org` is `en-wiki--site-org`. */
function labelOfName(name: string): string {
  return name.includes('.') ? name.replaceAll('-', '--').replaceAll('.', '-') : usualName(name)
}

function nameInLabel(label: string): string {
  if (label.includes('.') || !label.includes('-')) return label
  return label.replace(/--?/g, (dashes) => (dashes === '--' ? '-' : '.'))
}

/** A key has several spellings; this one fits into a host. */
export function usualName(name: string): string {
  const multihash = keyMultihashOf(name) ?? multihashIn(name)
  return multihash ? CID.createV1(libp2pKeyCodec, Digest.decode(multihash)).toString(base36) : name
}

/** Programs that know nothing of keys write them as CIDs of other things. */
function multihashIn(name: string): Uint8Array | undefined {
  if (name.length > limits.cidCharactersMax) return undefined
  try {
    return CID.parse(name, base36.decoder.or(base32.decoder).or(base58btc.decoder)).multihash.bytes
  } catch {
    return undefined
  }
}

/** `/ipfs/?uri=ipfs://CID/a` is what browsers open for a link to `ipfs://CID/a`, if they were told to. */
export function placeOfUri(url: string): string | undefined {
  const [path = '', query] = url.split('?', 2)
  if (!/^\/ip[fn]s\/$/.test(path)) return undefined
  const [, kind, rest] = /^(ip[fn]s):\/\/([^/\\].*)$/s.exec(new URLSearchParams(query).get('uri') ?? '') ?? []
  return kind === undefined ? undefined : encodeURI(`/${kind}/${rest}`)
}
