// The page of a file that a link shows: the picture, film, sound or text itself, as large as there is room, with a way to save it and to
// the pictures beside it. And its bytes, which browsers show and run nothing of.
import type { Abortable } from '../../base/abort.ts'
import { limits } from '../../core/limits.ts'
import type { BlockReader } from '../../core/ports.ts'
import { readFile } from '../../files/read/read.ts'
import type { Resolved } from '../../files/read/resolve.ts'
import { typeByBytes, typeByName } from '../../http/media-type.ts'
import { hrefOf, kindOf, shortSize } from './folder.ts'
import { cardPage, escaped, pageBegin, pageEnd, signs } from './look.ts'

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
  note: string
}

export function filePage({ name, folder, beside, type, sizeBytes, text, note }: FilePage): string {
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
  const steps = [
    before === undefined
      ? ''
      : `<a class="step" rel="prev" href="${hrefOf(before)}" aria-label="Previous">${signs.back}</a>`,
    after === undefined ? '' : `<a class="step" rel="next" href="${hrefOf(after)}" aria-label="Next">${signs.next}</a>`,
  ]
  return [
    pageBegin(name),
    `<header class="one"><div>${up}<h1>${escaped(name)}</h1><p class="soft">${facts}</p></div>`,
    `<div class="buttons">${open}${download}</div></header>`,
    `<main class="show">${shown(kind, name, text)}${steps.join('')}</main>`,
    pageEnd(note),
  ].join('')
}

function shown(kind: ReturnType<typeof kindOf>, name: string, text: string | undefined): string {
  if (kind === 'picture') return `<img src="?raw" alt="${escaped(name)}">`
  if (kind === 'film') return '<video src="?raw" controls playsinline preload="metadata"></video>'
  if (kind === 'book') return `<iframe src="?raw" title="${escaped(name)}"></iframe>`
  if (kind === 'page') return `<iframe src="?raw" sandbox title="${escaped(name)}"></iframe>`
  return `<pre>${escaped(text ?? '')}</pre>`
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
