// Builds the URLs in a directory listing: to its ancestors, to its entries, and to each entry's own CID. They depend on
// whether the request used a path, a subdomain or a DNSLink host. Pure.

import { percentEncoded } from '../../base/name-bytes.ts'
import type { FolderPage, PageEntry } from './folder-page.ts'
import type { ContentRequest } from './request.ts'

export function listingUrlsOf({ kind, names: requestedNames, origin }: ContentRequest): Omit<FolderPage, 'entries'> {
  const names = requestedNames.filter((name) => name !== '')
  const encodedSegments = names.map((name) => `/${percentEncoded(name)}`)
  const pathBelowRoot = encodedSegments.slice(1).join('')

  // A DNSLink host serves only its own site, so it has no `/ipfs/` paths to link to.
  const isDnslinkSite = origin !== undefined && origin.site === undefined
  // From a subdomain, other content is reached through the gateway's own host.
  const gateway = origin?.site === undefined ? '' : `//${origin.site}`

  // The URL of the directory at this depth. The root, `names[0]`, has depth 0.
  const hrefOf = (depth: number): string => {
    if (!isDnslinkSite) return `${gateway}/${kind}${encodedSegments.slice(0, depth + 1).join('')}`

    const path = encodedSegments.slice(1, depth + 1).join('') || '/'
    return `//${names[0]}${path}`
  }

  return {
    title: names.length > 1 ? names.at(-1)! : 'Folder',
    above: `/${kind}/`,
    way: names.map((name, depth) => ({ name, href: hrefOf(depth) })),
    base: origin ? pathBelowRoot : hrefOf(names.length - 1),
    contentLink: isDnslinkSite ? siteLink : (entry) => contentLink(gateway, entry),
  }
}

// Programs written for other gateways expect exactly this form of link, with the name encoded twice.
function contentLink(gateway: string, { name, cid }: PageEntry): string {
  const filename = encodeURIComponent(encodeURIComponent(name.toWellFormed()))
  return `href="${gateway}/ipfs/${cid}?filename=${filename}"`
}

function siteLink({ cid }: PageEntry): string {
  return `href="https://cid.ipfs.tech/#${cid}" target="_blank" rel="noreferrer noopener"`
}
