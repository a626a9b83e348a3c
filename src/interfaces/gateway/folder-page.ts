// The HTML listing of a directory, with names, sizes and icons. It is streamed while the directory is read, so memory
// is bounded; smaller directories are sorted first. The page has no scripts, and all names are escaped.

import { percentEncoded } from '../../base/name-bytes.ts'
import { formatSize } from '../../core/units.ts'
import { typeByName } from '../http/media-type.ts'
import { gatewayLimits } from './limits.ts'
import { escaped, pageHead } from './page.ts'

export interface PageEntry {
  name: string
  cid: string
  isFolder: boolean
  /** Undefined for directories. */
  sizeBytes: number | undefined
}

export interface FolderPage {
  title: string
  /** The text before the first breadcrumb, such as `/ipfs/`. */
  above: string
  /** The breadcrumbs: the root CID or name, then each directory down to this one. */
  way: { name: string; href: string }[]
  /** The URL of this directory, without a slash at its end. */
  base: string
  /** Returns the HTML attributes of a link to an entry's own CID. If absent, the page has no such links. */
  contentLink?: (entry: PageEntry) => string
  entries: AsyncIterable<PageEntry>
}

const style = `ul{border-top:1px solid var(--line);list-style:none;margin:0 0 1rem;padding:0}
li{align-items:center;border-bottom:1px solid var(--line);contain-intrinsic-size:auto 3.5rem;content-visibility:auto;display:grid;gap:0 .75rem;grid-template-columns:2.75rem minmax(0,1fr) auto;min-height:3.5rem;padding:.25rem 0;position:relative}
li>a{overflow-wrap:anywhere}li>a:first-of-type{color:var(--text);padding:.5rem 0}
li>a:first-of-type::after{content:"";inset:0;position:absolute}
li:hover{background:var(--card)}
i{background:var(--card);border-radius:.5rem;display:grid;font-size:1.3rem;font-style:normal;height:2.75rem;overflow:hidden;place-items:center}
li span{color:var(--soft);font-size:.85rem;font-variant-numeric:tabular-nums;text-align:right;white-space:nowrap}
.ipfs-hash{color:var(--soft);display:none;font:.75rem ui-monospace,monospace;position:relative}
header{align-items:start;display:flex;gap:1rem;justify-content:space-between}
.all{background:var(--card);border-radius:.5rem;font-size:.9rem;padding:.45rem .9rem;white-space:nowrap}
@media(min-width:44rem){li{grid-template-columns:2.75rem minmax(0,1fr) auto 6rem}.ipfs-hash{display:block}}`

export async function* folderPage({
  title,
  above,
  way,
  base,
  contentLink,
  entries,
}: FolderPage): AsyncGenerator<string> {
  yield headingOf({ title, above, way, base })
  const hasParent = way.length > 1
  if (hasParent) yield `<li><i>↩</i><a href="${escaped(base)}/..">..</a></li>\n`

  let count = 0
  let lines = ''
  for await (const entry of inOrder(entries)) {
    count++
    // Later rows omit the CID link, to limit the size of a page that may have a hundred thousand rows.
    const showsCid = count <= gatewayLimits.folderPageSorted
    lines += lineOf(entry, base, showsCid ? contentLink : undefined)

    if (lines.length < pieceCharacters) continue
    yield lines
    lines = ''
  }

  yield `${lines}</ul><p>${totalText(count)}</p></body></html>\n`
}

/** The page up to the start of its list: the title, a button that downloads everything, and the breadcrumbs. */
function headingOf({ title, above, way, base }: Omit<FolderPage, 'entries'>): string {
  // The gateway decodes `filename` twice.
  const filename = percentEncoded(percentEncoded(`${archiveName({ title, above, way })}.zip`))
  const archiveLink = `<a class="all" href="${escaped(`${base}/?format=zip&filename=${filename}`)}">Save all</a>`
  const header = `<header><h1>${escaped(title)}</h1>${archiveLink}</header>`
  const breadcrumbs = way.map(({ name, href }) => `<a href="${escaped(href)}">${escaped(name)}</a>`).join('/')

  return `${pageHead(title, style)}${header}<p>Index of ${escaped(above)}${breadcrumbs}</p><ul>\n`
}

/** The directory's name. A root has one only if it is a domain. */
function archiveName({ title, above, way }: Pick<FolderPage, 'title' | 'above' | 'way'>): string {
  const root = way[0]?.name ?? ''
  const isDomain = way.length === 1 && above === '/ipns/' && root.includes('.')
  return isDomain ? root : title
}

function totalText(count: number): string {
  if (count === 0) return 'This folder is empty.'
  return count === 1 ? '1 entry' : `${count.toLocaleString('en')} entries`
}

const iconsByKind: Record<string, string> = { image: '🖼️', video: '🎞️', audio: '🎵' }

/** The page is sent in chunks of about this size. */
const pieceCharacters = 16_384

function lineOf(entry: PageEntry, base: string, contentLink: FolderPage['contentLink']): string {
  const { name, cid, isFolder, sizeBytes } = entry
  const href = escaped(`${base}/${percentEncoded(name)}`)
  const kind = typeByName(name)?.split('/', 1)[0] ?? ''
  const icon = isFolder ? '📁' : (iconsByKind[kind] ?? '📄')
  const size = sizeBytes === undefined ? '' : formatSize(sizeBytes)
  const shortCid = `${cid.slice(0, 6)}…${cid.slice(-6)}`
  const cidLink = contentLink ? `<a class="ipfs-hash" translate="no" ${contentLink(entry)}>${shortCid}</a>` : ''

  return `<li><i>${icon}</i><a href="${href}">${escaped(name)}</a>${cidLink}<span>${size}</span></li>\n`
}

/** Yields directories first, in natural name order. With over `folderPageSorted` entries, nothing is sorted. */
async function* inOrder(entries: AsyncIterable<PageEntry>): AsyncGenerator<PageEntry> {
  const buffered: PageEntry[] = []
  let isTooLargeToSort = false

  for await (const entry of entries) {
    if (isTooLargeToSort) {
      yield entry
      continue
    }

    buffered.push(entry)
    if (buffered.length > gatewayLimits.folderPageSorted) {
      isTooLargeToSort = true
      yield* buffered.splice(0)
    }
  }

  const { compare } = new Intl.Collator(undefined, { numeric: true })
  yield* buffered.sort((a, b) => Number(b.isFolder) - Number(a.isFolder) || compare(a.name, b.name))
}
