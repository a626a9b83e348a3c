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

export interface FilePage {
  name: string
  /** The name of the file's directory; undefined if the link shows this file alone. */
  folder: string | undefined
  /** Names of the previous and the next picture or video in the directory. */
  beside: [before: string | undefined, after: string | undefined]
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

export function filePage(file: FilePage): string {
  const { name, folder, beside, type, sizeBytes, wantsOriginal, note } = file
  const kind = kindOf(type)
  const facts = shortSize(sizeBytes)
  const download = `<a class="button" href="?download" aria-label="Download">${icons.download}<span>Download</span></a>`
  if (kind === 'other' || kind === 'sound') {
    const player = kind === 'sound' ? '<audio src="?raw" controls preload="metadata"></audio>' : ''
    const up = folder === undefined ? '' : `<a class="button quiet" rel="up" href="./">${icons.back}Folder</a>`
    const more = `${player}<div class="buttons">${up}${download}</div>`
    return cardPage({ sign: kind === 'sound' ? 'sound' : 'file', title: name, text: facts, more, note })
  }
  const up = folder === undefined ? '' : `<nav><a rel="up" href="./">${escaped(folder)}</a></nav>`
  const open =
    kind === 'book' ? `<a class="button quiet" href="?raw" aria-label="Open">${icons.open}<span>Open</span></a>` : ''
  const [before, after] = beside
  const step = (to: string | undefined, rel: string, label: string, sign: string): string => {
    if (to === undefined) return ''
    const preload = !wantsOriginal && isShownAsThumbnail(typeByName(to) ?? '') ? ' data-preload' : ''
    return `<a class="step" rel="${rel}" href="${hrefOf(to)}${wantsOriginal ? '?original' : ''}" aria-label="${label}"${preload}>${sign}</a>`
  }
  const steps = [step(before, 'prev', 'Previous', icons.back), step(after, 'next', 'Next', icons.next)]
  return [
    pageBegin(name),
    `<header class="one"><div>${up}<h1>${escaped(name)}</h1><p class="soft">${facts}</p></div>`,
    `<div class="buttons">${open}${download}</div></header>`,
    `<main class="show">${shown(file)}${steps.join('')}</main>`,
    pageEnd(note),
  ].join('')
}

function shown({ name, type, text, wantsOriginal, failure }: FilePage): string {
  const kind = kindOf(type)
  if (failure !== undefined)
    return `<div class="card">${icons.picture}<p>There is no preview: ${escaped(failure)}.</p><a class="button quiet" href="?original">Show the original</a></div>`
  if (kind === 'picture')
    return `<img src="${isShownAsThumbnail(type) && !wantsOriginal ? '?size=large' : '?raw'}" alt="${escaped(name)}">`
  if (kind === 'film') return '<video src="?raw" controls playsinline preload="metadata"></video>'
  if (kind === 'book')
    return `<iframe data-pdf hidden title="${escaped(name)}"></iframe><div class="card">${icons.text}<p>This browser cannot show a PDF inside a page.</p><a class="button quiet" href="?raw">Open</a></div>`
  if (kind === 'page') return `<iframe src="?raw" sandbox title="${escaped(name)}"></iframe>`
  return `<pre>${escapedContent(text ?? '')}</pre>`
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
  return sizeBytes > gatewayLimits.linkTextBytes
    ? `${text}\n\n… The preview ends here. Download the file to read the rest.`
    : text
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
  return `${shows}; frame-ancestors 'self'${type === 'application/pdf' ? '' : '; sandbox'}`
}
