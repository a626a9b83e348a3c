// The DNS names that a peer knows content for, as its user wrote them down: `site.example=/ipfs/CID`. Nobody in the DNS is asked.
// Format of what they stand for: https://dnslink.dev
import { parseIpnsRef } from '../../core/ipns-name.ts'
import { parseRef } from '../../core/ref.ts'

const dnsName = /^(?=.{3,253}$)([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?\.)+[a-z0-9-]{2,63}$/

/** Content paths by name. Throws REF_INVALID for a path that is none; undefined if a text is not like `NAME=PATH`. */
export function dnslinksIn(texts: readonly string[]): ReadonlyMap<string, string> | undefined {
  const links = new Map<string, string>()
  for (const text of texts) {
    const [, name = '', path = ''] = /^([^=]+)=(\/ip[fn]s\/.+)$/.exec(text) ?? []
    if (!dnsName.test(name.toLowerCase())) return undefined
    if (!parseIpnsRef(path)) parseRef(path)
    links.set(name.toLowerCase(), path.replace(/\/+$/, ''))
  }
  return links
}

/** `/ipns/NAME/a/b` as what the name stands for, if it is known. */
export function throughDnslink(path: string, links: ReadonlyMap<string, string> | undefined): string {
  const [, name = '', below = ''] = /^(?:\/ipns\/|ipns:\/\/)([^/]+)(.*)$/s.exec(path) ?? []
  const target = links?.get(name.toLowerCase())
  return target === undefined ? path : `${target}${below}`
}
