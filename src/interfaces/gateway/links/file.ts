// The page for one file of a link: a preview of the picture, video, audio or text, a download button, and links to the
// neighboring pictures. Also defines the Content-Security-Policy for the file's raw bytes.
import type { Abortable } from '../../../base/abort.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Resolved } from '../../../content/files/read/resolve.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { typeByBytes, typeByName } from '../../http/media-type.ts'
import { gatewayLimits } from '../limits.ts'
import { escaped, escapedContent } from '../page.ts'
import { hrefOf, kindOf, mayHaveThumbnail, shortSize } from './folder.ts'
import { cardPage, icons, pageBegin, pageEnd } from './layout.ts'

/** Names of the previous and the next picture or video in the directory. */
export interface Neighbors {
  previous: string | undefined
  next: string | undefined
}

export interface FilePage {
  name: string
  /** The name of the file's directory; undefined if the link shows this file alone. */
  folder: string | undefined
  neighbors: Neighbors
  type: string
  sizeBytes: number
  /** The beginning of a text file; undefined for other types. */
  text: string | undefined
  /** Whether to show the original picture instead of a thumbnail. Links to its neighbors keep this choice. */
  wantsOriginal: boolean
  /** Why a photo has no thumbnail. */
  failure: string | undefined
  note: string
}

/**
 * True if the page previews this type as a thumbnail. GIF and APNG are excluded, as they would lose their animation.
 */
export function isShownAsThumbnail(type: string): boolean {
  return mayHaveThumbnail(type) && !/gif|apng/.test(type)
}

const downloadButton = `<a class="button" href="?download" aria-label="Download">${icons.download}<span>Download</span></a>`
const openButton = `<a class="button quiet" href="?raw" aria-label="Open">${icons.open}<span>Open</span></a>`

export function filePage(file: FilePage): string {
  const { name, folder, neighbors, type, sizeBytes, wantsOriginal, note } = file
  const kind = kindOf(type)
  if (kind === 'other' || kind === 'sound') return fileCard(file)

  const up = folder === undefined ? '' : `<nav><a rel="up" href="./">${escaped(folder)}</a></nav>`
  const open = kind === 'book' ? openButton : ''
  const previous = stepLink(neighbors.previous, { rel: 'prev', label: 'Previous', icon: icons.back, wantsOriginal })
  const next = stepLink(neighbors.next, { rel: 'next', label: 'Next', icon: icons.next, wantsOriginal })

  return [
    pageBegin(name),
    `<header class="one"><div>${up}<h1>${escaped(name)}</h1><p class="soft">${shortSize(sizeBytes)}</p></div>`,
    `<div class="buttons">${open}${downloadButton}</div></header>`,
    `<main class="show">${preview(file)}${previous}${next}</main>`,
    pageEnd(note),
  ].join('')
}

/** The page of a file that has nothing to look at: its name, its size, and a player if it is audio. */
function fileCard({ name, folder, type, sizeBytes, note }: FilePage): string {
  const isSound = kindOf(type) === 'sound'
  const player = isSound ? '<audio src="?raw" controls preload="metadata"></audio>' : ''
  const up = folder === undefined ? '' : `<a class="button quiet" rel="up" href="./">${icons.back}Folder</a>`
  const more = `${player}<div class="buttons">${up}${downloadButton}</div>`

  return cardPage({ sign: isSound ? 'sound' : 'file', title: name, text: shortSize(sizeBytes), more, note })
}

function stepLink(
  name: string | undefined,
  { rel, label, icon, wantsOriginal }: { rel: string; label: string; icon: string; wantsOriginal: boolean },
): string {
  if (name === undefined) return ''

  const query = wantsOriginal ? '?original' : ''
  const hasThumbnail = !wantsOriginal && isShownAsThumbnail(typeByName(name) ?? '')
  const preload = hasThumbnail ? ' data-preload' : ''
  return `<a class="step" rel="${rel}" href="${hrefOf(name)}${query}" aria-label="${label}"${preload}>${icon}</a>`
}

function preview({ name, type, text, wantsOriginal, failure }: FilePage): string {
  if (failure !== undefined)
    return `<div class="card">${icons.picture}<p>There is no preview: ${escaped(failure)}.</p><a class="button quiet" href="?original">Show the original</a></div>`

  switch (kindOf(type)) {
    case 'picture': {
      const source = isShownAsThumbnail(type) && !wantsOriginal ? '?size=large' : '?raw'
      return `<img src="${source}" alt="${escaped(name)}">`
    }
    case 'film':
      return '<video src="?raw" controls playsinline preload="metadata"></video>'
    case 'book':
      return `<iframe data-pdf hidden title="${escaped(name)}"></iframe><div class="card">${icons.text}<p>This browser cannot show a PDF inside a page.</p><a class="button quiet" href="?raw">Open</a></div>`
    case 'page':
      return `<iframe src="?raw" sandbox title="${escaped(name)}"></iframe>`
    default:
      return `<pre>${escapedContent(text ?? '')}</pre>`
  }
}

/** Detects the media type from the file's name, or else from its first bytes. */
export async function typeOf(
  content: BlockReader,
  { cid, sizeBytes = 0 }: Resolved,
  name: string,
  options: Abortable,
): Promise<string> {
  const named = typeByName(name)
  if (named) return named

  const beginning = await beginningOf(content, cid, gatewayLimits.mediaTypeBytes, options)
  return typeByBytes(beginning, sizeBytes <= gatewayLimits.mediaTypeBytes)
}

export async function textOf(content: BlockReader, { cid, sizeBytes = 0 }: Resolved, options: Abortable) {
  const bytes = await beginningOf(content, cid, gatewayLimits.linkTextBytes, options)
  // The cut may split a UTF-8 sequence; `stream` drops the incomplete character.
  const text = new TextDecoder().decode(bytes, { stream: true })

  if (sizeBytes <= gatewayLimits.linkTextBytes) return text
  return `${text}\n\n… The preview ends here. Download the file to read the rest.`
}

async function beginningOf(content: BlockReader, cid: Resolved['cid'], length: number, { signal }: Abortable) {
  const pieces: Uint8Array[] = []
  for await (const bytes of readFile(content, cid, { length, signal })) pieces.push(bytes)
  return Buffer.concat(pieces)
}

/**
 * The Content-Security-Policy for a file's raw bytes: no scripts, no requests to other origins, and no framing by
 * other sites. PDFs are exempt from `sandbox`, which breaks browsers' viewers; those have their own sandbox.
 */
export function bytesPolicy(type: string): string {
  const shows = "default-src 'none'; img-src 'self' data:; media-src 'self' data:; style-src 'unsafe-inline'"
  const sandbox = type === 'application/pdf' ? '' : '; sandbox'
  return `${shows}; frame-ancestors 'self'${sandbox}`
}
