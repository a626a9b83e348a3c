// The page of a file that a link shows: the picture, film, sound or text itself, as large as there is room, with a way to save it and to
// the pictures beside it. And its bytes, which browsers show and run nothing of.
import type { Abortable } from '../../../base/abort.ts'
import { limits } from '../../../core/limits.ts'
import type { BlockReader } from '../../../core/ports.ts'
import { readFile } from '../../../content/files/read/read.ts'
import type { Resolved } from '../../../content/files/read/resolve.ts'
import { typeByBytes, typeByName } from '../../http/media-type.ts'
import { escaped, escapedContent } from '../page.ts'
import { hrefOf, kindOf, mayHaveThumbnail, shortSize } from './folder.ts'
import { cardPage, pageBegin, pageEnd, signs } from './layout.ts'

export interface FilePage {
  name: string
  /** The folder that it is in; undefined if the link shows this file alone. */
  folder: string | undefined
  /** Names of the pictures and films before and after it. */
  beside: [before: string | undefined, after: string | undefined]
  type: string
  sizeBytes: number
  /** How a text begins; undefined for everything else. */
  text: string | undefined
  /** Whether the visitor has asked for originals of pictures, which holds for its neighbours too. */
  wantsOriginal: boolean
  /** Why a photo has no thumbnail. */
  failure: string | undefined
  note: string
}

/** A thumbnail of an animation would not move. */
export function isShownAsThumbnail(type: string): boolean {
  return mayHaveThumbnail(type) && !/gif|apng/.test(type)
}

export function filePage(file: FilePage): string {
  const { name, folder, beside, type, sizeBytes, wantsOriginal, note } = file
  const kind = kindOf(type)
  const facts = shortSize(sizeBytes)
  const download = `<a class="button" href="?download" aria-label="Download">${signs.download}<span>Download</span></a>`
  if (kind === 'other' || kind === 'sound') {
    const player = kind === 'sound' ? '<audio src="?raw" controls preload="metadata"></audio>' : ''
    const up = folder === undefined ? '' : `<a class="button quiet" rel="up" href="./">${signs.back}Folder</a>`
    const more = `${player}<div class="buttons">${up}${download}</div>`
    return cardPage({ sign: kind === 'sound' ? 'sound' : 'file', title: name, text: facts, more, note })
  }
  const up = folder === undefined ? '' : `<nav><a rel="up" href="./">${escaped(folder)}</a></nav>`
  const open =
    kind === 'book' ? `<a class="button quiet" href="?raw" aria-label="Open">${signs.open}<span>Open</span></a>` : ''
  const [before, after] = beside
  const step = (to: string | undefined, rel: string, label: string, sign: string): string => {
    if (to === undefined) return ''
    const preload = !wantsOriginal && isShownAsThumbnail(typeByName(to) ?? '') ? ' data-preload' : ''
    return `<a class="step" rel="${rel}" href="${hrefOf(to)}${wantsOriginal ? '?original' : ''}" aria-label="${label}"${preload}>${sign}</a>`
  }
  const steps = [step(before, 'prev', 'Previous', signs.back), step(after, 'next', 'Next', signs.next)]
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
    return `<div class="card">${signs.picture}<p>There is no preview: ${escaped(failure)}.</p><a class="button quiet" href="?original">Show the original</a></div>`
  if (kind === 'picture')
    return `<img src="${isShownAsThumbnail(type) && !wantsOriginal ? '?size=large' : '?raw'}" alt="${escaped(name)}">`
  if (kind === 'film') return '<video src="?raw" controls playsinline preload="metadata"></video>'
  if (kind === 'book')
    return `<iframe data-pdf hidden title="${escaped(name)}"></iframe><div class="card">${signs.text}<p>This browser cannot show a PDF inside a page.</p><a class="button quiet" href="?raw">Open</a></div>`
  if (kind === 'page') return `<iframe src="?raw" sandbox title="${escaped(name)}"></iframe>`
  return `<pre>${escapedContent(text ?? '')}</pre>`
}

/** By its name, or by how it begins. */
export async function typeOf(
  content: BlockReader,
  { cid, sizeBytes = 0 }: Resolved,
  name: string,
  options: Abortable,
): Promise<string> {
  const named = typeByName(name)
  if (named) return named
  const beginning = await beginningOf(content, cid, limits.mediaTypeBytes, options)
  return typeByBytes(beginning, sizeBytes <= limits.mediaTypeBytes)
}

export async function textOf(content: BlockReader, { cid, sizeBytes = 0 }: Resolved, options: Abortable) {
  const bytes = await beginningOf(content, cid, limits.linkTextBytes, options)
  // The end may be inside a character.
  const text = new TextDecoder().decode(bytes, { stream: true })
  return sizeBytes > limits.linkTextBytes ? `${text}\n\n… and so on: this is the beginning.` : text
}

async function beginningOf(content: BlockReader, cid: Resolved['cid'], length: number, { signal }: Abortable) {
  const pieces: Uint8Array[] = []
  for await (const bytes of readFile(content, cid, { length, signal })) pieces.push(bytes)
  return Buffer.concat(pieces)
}

/**
 * What browsers may do with the bytes of a file: show them. Nothing in them runs, loads or sends anything, and no other site can
 * embed them. Viewers of PDFs do not work in a sandbox, and have one of their own.
 */
export function bytesPolicy(type: string): string {
  const shows = "default-src 'none'; img-src 'self' data:; media-src 'self' data:; style-src 'unsafe-inline'"
  return `${shows}; frame-ancestors 'self'${type === 'application/pdf' ? '' : '; sandbox'}`
}
