// The page of a folder that a link shows: pictures and films as tiles, everything else as a list, and all of it as one archive. It is
// sent while the folder is read; one that is too large to be sorted is a list in the order in which it comes.

import { limits } from '../../core/limits.ts'
import type { Entry } from '../../files/read/list.ts'
import { typeByName } from '../../http/media-type.ts'
import { escaped, pageBegin, pageEnd, type Sign, signs } from './look.ts'

export interface FolderPage {
  /** What people call it, then the folders down to this one. */
  names: string[]
  entries: AsyncIterable<Entry>
  /** Of all below, as far as the folder says. */
  sizeBytes: number
  /** Something to say at the end. */
  note: string
}

/** Pictures that browsers show. */
const shownPictures = /^image\/(apng|avif|bmp|gif|jpeg|png|svg\+xml|webp)/

export type Kind = 'picture' | 'film' | 'sound' | 'text' | 'page' | 'book' | 'other'

export function kindOf(type: string): Kind {
  if (shownPictures.test(type)) return 'picture'
  if (type.startsWith('video/')) return 'film'
  if (type.startsWith('audio/')) return 'sound'
  if (type.startsWith('text/html')) return 'page'
  if (type.startsWith('application/pdf')) return 'book'
  return /^text\/|^application\/(json|xml)/.test(type) ? 'text' : 'other'
}

const signOf: Record<Kind, Sign> = {
  picture: 'picture',
  film: 'film',
  sound: 'sound',
  text: 'text',
  page: 'text',
  book: 'text',
  other: 'file',
}

export async function* folderPage({ names, entries, sizeBytes, note }: FolderPage): AsyncGenerator<string> {
  const [first, rest] = await begun(entries)
  const title = names.at(-1)!
  yield pageBegin(title)
  yield `<header><div>${crumbs(names.slice(0, -1))}<h1>${escaped(title)}</h1>`
  if (first.length === 0)
    return yield `</div></header><main class="alone"><div class="card">${signs.folder}<p>There is nothing in this folder.</p></div></main>${pageEnd(note)}`
  const more = rest ? '' : `<p class="soft">${escaped(`${summaryOf(first)} · ${shortSize(sizeBytes)}`)}</p>`
  yield `${more}</div><div class="buttons"><a class="button" href="?download">${signs.download}Download all</a></div></header><main>`
  if (rest) {
    yield '<ul class="files">'
    for (const entry of first) yield rowOf(entry)
    for await (const entry of rest) yield rowOf(entry)
    return yield `</ul></main>${pageEnd(note)}`
  }
  const tiles = first.filter(isTile)
  const others = first.filter((entry) => !isTile(entry))
  const folders = others.filter(({ type }) => type === 'directory')
  const films = new Set(tiles.filter(({ name }) => kindByName(name) === 'film').slice(0, limits.linkFilmsShown))
  if (folders.length > 0) yield `<ul class="files">${folders.map(rowOf).join('')}</ul>`
  if (tiles.length > 0)
    yield `<ul class="pictures">${tiles.map((entry) => tileOf(entry, films.has(entry))).join('')}</ul>`
  const files = others.filter(({ type }) => type !== 'directory')
  if (files.length > 0) yield `<ul class="files">${files.map(rowOf).join('')}</ul>`
  yield `</main>${pageEnd(note)}`
}

/** The entries in the order in which people sort; or the first ones, and the rest as it comes. */
export async function begun(entries: AsyncIterable<Entry>): Promise<[Entry[], AsyncIterable<Entry> | undefined]> {
  const first: Entry[] = []
  const all = entries[Symbol.asyncIterator]()
  for (let next = await all.next(); !next.done; next = await all.next()) {
    // Such a name would lead somewhere else.
    if (next.value.name === '.' || next.value.name === '..') continue
    first.push(next.value)
    if (first.length >= limits.folderPageSorted) return [first, { [Symbol.asyncIterator]: () => all }]
  }
  const { compare } = new Intl.Collator(undefined, { numeric: true })
  return [first.sort((one, other) => compare(one.name, other.name)), undefined]
}

export function hrefOf(name: string, folder = ''): string {
  return escaped(`${folder || './'}${encodeURIComponent(name.toWellFormed())}`)
}

/** `2.4 MB`, as phones and most systems count. */
export function shortSize(sizeBytes: number): string {
  const units = ['bytes', 'KB', 'MB', 'GB', 'TB']
  const step = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(sizeBytes, 1)) / 3))
  const value = sizeBytes / 1000 ** step
  return `${step === 0 || value >= 100 ? Math.round(value) : Number(value.toFixed(1))} ${units[step]}`
}

function kindByName(name: string): Kind {
  return kindOf(typeByName(name) ?? '')
}

export function isTile({ name, type }: Pick<Entry, 'name' | 'type'>): boolean {
  return type === 'file' && ['picture', 'film'].includes(kindByName(name))
}

function crumbs(names: string[]): string {
  if (names.length === 0) return ''
  const links = names.map((name, index) => `<a href="${'../'.repeat(names.length - index)}">${escaped(name)}</a>`)
  return `<nav>${links.join('')}</nav>`
}

function summaryOf(entries: Entry[]): string {
  const count = (many: number, one: string) => (many === 0 ? [] : [`${many} ${one}${many === 1 ? '' : 's'}`])
  const kinds = entries.map(({ name, type }) => (type === 'directory' ? 'folder' : kindByName(name)))
  const numberOf = (kind: string) => kinds.filter((one) => one === kind).length
  const [folders, pictures, films] = ['folder', 'picture', 'film'].map(numberOf) as [number, number, number]
  const counts = [
    ...count(folders, 'folder'),
    ...count(pictures, 'picture'),
    ...count(films, 'video'),
    ...count(entries.length - folders - pictures - films, folders + pictures + films > 0 ? 'other file' : 'file'),
  ]
  return counts.join(', ')
}

function rowOf({ name, type, sizeBytes }: Entry): string {
  const isFolder = type === 'directory'
  const sign = signs[isFolder ? 'folder' : signOf[kindByName(name)]]
  const size = sizeBytes === undefined ? '' : shortSize(sizeBytes)
  return `<li><a href="${hrefOf(name)}${isFolder ? '/' : ''}">${sign}<b>${escaped(name)}</b><small>${size}</small></a></li>\n`
}

function tileOf({ name, sizeBytes = 0 }: Entry, isOpened: boolean): string {
  const href = hrefOf(name)
  const title = escaped(name)
  if (kindByName(name) === 'picture' && sizeBytes <= limits.folderPagePictureBytes)
    return `<li><a href="${href}"><img src="${href}?raw" alt="${title}" loading="lazy" decoding="async"></a></li>\n`
  if (isOpened)
    return `<li><a href="${href}" aria-label="${title}"><video src="${href}?raw#t=0.1" preload="metadata" muted playsinline></video><span class="sign">${signs.play}</span></a></li>\n`
  const sign = signs[signOf[kindByName(name)]]
  return `<li><a href="${href}"><span class="film">${sign}${title}</span></a></li>\n`
}
