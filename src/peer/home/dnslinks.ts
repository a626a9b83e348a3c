// Maps DNS names to content, from entries of the `dnslinks` setting such as `site.example=/ipfs/CID`. No DNS queries
// are made. The format of the paths: https://dnslink.dev
import { parseIpnsRef } from '../../core/ipns-name.ts'
import { parseRef } from '../../core/ref.ts'

/** Two or more labels of letters, digits and hyphens, with at most 253 characters in all. */
const dnsName = /^(?=.{3,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z0-9-]{2,63}$/

/** Content paths by name. Throws REF_INVALID for an invalid path; undefined if an entry is not `NAME=PATH`. */
export function dnslinksIn(texts: readonly string[]): ReadonlyMap<string, string> | undefined {
  const links = new Map<string, string>()
  for (const text of texts) {
    // Split `NAME=/ipfs/…` or `NAME=/ipns/…`.
    const [, name = '', path = ''] = /^([^=]+)=(\/ip[fn]s\/.+)$/.exec(text) ?? []
    if (!dnsName.test(name.toLowerCase())) return undefined

    // `parseRef` throws for an invalid path.
    if (!parseIpnsRef(path)) parseRef(path)
    links.set(name.toLowerCase(), path.replace(/\/+$/, ''))
  }
  return links
}

/** Replaces `/ipns/NAME` or `ipns://NAME` at the start of a path with the name's content path, if one is configured. */
export function throughDnslink(path: string, links: ReadonlyMap<string, string> | undefined): string {
  const [, name = '', below = ''] = /^(?:\/ipns\/|ipns:\/\/)([^/]+)(.*)$/s.exec(path) ?? []
  const target = links?.get(name.toLowerCase())
  return target === undefined ? path : `${target}${below}`
}
