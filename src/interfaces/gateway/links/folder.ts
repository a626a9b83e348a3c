// The page of a directory that a link shows: pictures and videos as tiles, everything else as a list, and a button that
// downloads a ZIP. A directory that is too large to be sorted is a list in the order in which it is read.

import { percentEncoded } from '../../../base/name-bytes.ts'
import { chunksOf } from '../../../base/parallel.ts'
import { typeByName } from '../../http/media-type.ts'
import { escaped } from '../page.ts'
import { type Icon, icons, pageBegin, pageEnd } from './layout.ts'
import type { Listed as Entry } from './listing.ts'
import { tilesInGroup } from './style.ts'

export interface FolderPage {
  /** The link's title, then each directory down to this one. */
  names: string[]
  /** A sorted array, or an unsorted stream if the directory is too large to sort. */
  entries: Entry[] | AsyncIterable<Entry>
  /** The recursive size, as the directory's block states it. */
  sizeBytes: number
  /** The text of the footer. */
  note: string
}

const browserPictureTypes = /^image\/(apng|avif|bmp|gif|hei[cf]|jpeg|png|svg\+xml|tiff|webp)/

export function mayHaveThumbnail(type: string): boolean {
  return /^image\/(apng|avif|gif|hei[cf]|jpeg|png|tiff|webp)/.test(type)
}

/** How a file is previewed. `page` is HTML, and `book` is a PDF. */
export type Kind = 'picture' | 'film' | 'sound' | 'text' | 'page' | 'book' | 'other'

export function kindOf(type: string): Kind {
  if (browserPictureTypes.test(type)) return 'picture'
  if (type.startsWith('video/')) return 'film'
  if (type.startsWith('audio/')) return 'sound'
  if (type.startsWith('text/html')) return 'page'
  if (type.startsWith('application/pdf')) return 'book'
  return /^text\/|^application\/(json|xml)/.test(type) ? 'text' : 'other'
}

const iconByKind: Record<Kind, Icon> = {
  picture: 'picture',
  film: 'film',
  sound: 'sound',
  text: 'text',
  page: 'text',
  book: 'text',
  other: 'file',
}

export async function* folderPage({ names, entries, sizeBytes, note }: FolderPage): AsyncGenerator<string> {
  const sorted = Array.isArray(entries) ? entries : undefined
  const title = names.at(-1)!

  yield pageBegin(title)
  yield `<header><div>${crumbs(names.slice(0, -1))}<h1>${escaped(title)}</h1>`

  if (sorted?.length === 0) {
    yield `</div></header><main class="alone"><div class="card">${icons.folder}<p>There is nothing in this folder.</p></div></main>${pageEnd(note)}`
    return
  }

  const summary = sorted ? summaryOf(sorted, sizeBytes) : ''
  yield `${summary}</div><div class="buttons"><a class="button" href="?download">${icons.download}Download all</a></div></header><main>`

  if (sorted) {
    const { folders, tiles, files } = Object.groupBy(sorted, sectionOf)
    if (folders) yield* listOf(folders)
    if (tiles) yield* galleryOf(tiles)
    if (files) yield* listOf(files)
  } else {
    yield* listOf(entries)
  }

  yield `</main>${pageEnd(note)}`
}

function sectionOf(entry: Entry): 'folders' | 'tiles' | 'files' {
  if (isTile(entry)) return 'tiles'
  return entry.type === 'directory' ? 'folders' : 'files'
}

async function* listOf(entries: FolderPage['entries']): AsyncGenerator<string> {
  yield '<ul class="files">'
  for await (const entry of entries) yield rowOf(entry)
  yield '</ul>'
}

function* galleryOf(tiles: Entry[]): Generator<string> {
  yield '<div class="gallery">'
  for (const group of chunksOf(tiles, tilesInGroup)) yield `<ul class="pictures">${group.map(tileOf).join('')}</ul>`
  yield '</div>'
}

export function hrefOf(name: string, folder = ''): string {
  return escaped(`${folder || './'}${percentEncoded(name)}`)
}

/** Formats a size in decimal units, such as `2.4 MB`, as phones and most systems do. */
export function shortSize(sizeBytes: number): string {
  const units = ['bytes', 'KB', 'MB', 'GB', 'TB']
  const digits = Math.log10(Math.max(sizeBytes, 1))
  const power = Math.min(units.length - 1, Math.floor(digits / 3))
  const value = sizeBytes / 1000 ** power

  const isWhole = power === 0 || value >= 100
  const rounded = isWhole ? Math.round(value) : Number(value.toFixed(1))
  return `${rounded} ${units[power]}`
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

/** A paragraph such as `2 folders, 1 picture · 2.4 MB`. */
function summaryOf(entries: Entry[], sizeBytes: number): string {
  const kinds = entries.map(({ name, type }) => (type === 'directory' ? 'folder' : kindByName(name)))
  const folders = kinds.filter((kind) => kind === 'folder').length
  const pictures = kinds.filter((kind) => kind === 'picture').length
  const films = kinds.filter((kind) => kind === 'film').length
  const others = entries.length - folders - pictures - films
  const otherNoun = others < entries.length ? 'other file' : 'file'

  const counts = [
    counted(folders, 'folder'),
    counted(pictures, 'picture'),
    counted(films, 'video'),
    counted(others, otherNoun),
  ]
  const text = `${counts.filter((count) => count !== '').join(', ')} · ${shortSize(sizeBytes)}`
  return `<p class="soft">${escaped(text)}</p>`
}

/** Empty for a count of zero. */
function counted(count: number, noun: string): string {
  if (count === 0) return ''
  return count === 1 ? `1 ${noun}` : `${count} ${noun}s`
}

function rowOf({ name, type, sizeBytes }: Entry): string {
  if (type === 'symlink')
    return `<li><a>${icons.file}<b>${escaped(name)}</b><small>symbolic link, not shared</small></a></li>\n`

  const isFolder = type === 'directory'
  const href = isFolder ? `${hrefOf(name)}/` : hrefOf(name)
  const icon = isFolder ? icons.folder : icons[iconByKind[kindByName(name)]]
  const size = sizeBytes === undefined ? '' : shortSize(sizeBytes)

  return `<li><a href="${href}">${icon}<b>${escaped(name)}</b><small>${size}</small></a></li>\n`
}

/** A tile of the class `pending` gets its thumbnail in the browser, from script.ts. */
function tileOf({ name }: Entry): string {
  const type = typeByName(name) ?? ''
  const className = mayHaveThumbnail(type) ? 'pending' : kindOf(type)
  return `<li><a class="${className}" href="${hrefOf(name)}"><bdi>${escaped(name)}</bdi></a></li>`
}
