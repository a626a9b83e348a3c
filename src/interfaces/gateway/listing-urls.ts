// Where the links of a folder's page lead: to the folders above it, to what is in it, and to each content by its own CID. That depends
// on whether the folder was asked for by a path, at a host of its own, or as a site with a DNS name. Pure.
import type { Asked } from './request.ts'
import type { FolderPage, PageEntry } from './folder-page.ts'

export function placesOf({ kind, names: asked, origin }: Asked): Omit<FolderPage, 'entries'> {
  const names = asked.filter((name) => name !== '')
  const encoded = names.map((name) => `/${encodeURIComponent(name.toWellFormed())}`)
  const below = encoded.slice(1).join('')
  // A site with a DNS name shows nothing else.
  const isSite = origin !== undefined && origin.site === undefined
  const others = isSite ? `//${names[0]}` : origin ? `//${origin.site}` : ''
  const hrefOf = (depth: number) =>
    isSite
      ? `${others}${encoded.slice(1, depth + 1).join('') || '/'}`
      : `${others}/${kind}${encoded.slice(0, depth + 1).join('')}`
  return {
    title: names.length > 1 ? names.at(-1)! : 'Folder',
    above: `/${kind}/`,
    way: names.map((name, depth) => ({ name, href: hrefOf(depth) })),
    base: origin ? below : hrefOf(names.length - 1),
    contentLink: isSite ? siteLink : (entry) => contentLink(others, entry),
  }
}

// Readers of other gateways look for links that are written just so, the name encoded twice.
function contentLink(others: string, { name, cid }: PageEntry): string {
  const filename = encodeURIComponent(encodeURIComponent(name.toWellFormed()))
  return `href="${others}/ipfs/${cid}?filename=${filename}"`
}

function siteLink({ cid }: PageEntry): string {
  return `href="https://cid.ipfs.tech/#${cid}" target="_blank" rel="noreferrer noopener"`
}
