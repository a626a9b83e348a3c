// Content of files: where a browser loads it from, and what can be shown of it. A file is `{ folder, path, cid }`: `path` is a string,
// and an optional `cid` or `version` (an ID) selects a version, which the browser may cache. A file in a view of
// `browse/open` is `{ view, path, name }`.
import { load, pass, typeAt } from './peer.js'

const extensionsByKind = {
  image: 'jpg jpeg png gif webp avif bmp ico svg tif tiff heic heif',
  video: 'mp4 m4v webm mov ogv mkv',
  sound: 'mp3 m4a aac ogg oga opus wav flac',
  text: 'txt md csv tsv log json xml yaml yml toml ini conf js mjs ts css html htm py rb go rs c h cpp java sh sql tex srt vtt',
}

/** `image`, `video`, `sound`, `text` or `file`, by the name alone. */
export function kindOf(name) {
  const extension = /\.([^.]+)$/.exec(name)?.[1].toLowerCase()
  return Object.keys(extensionsByKind).find((kind) => extensionsByKind[kind].split(' ').includes(extension)) ?? 'file'
}

/** The part of the session credential that permits only reading files; see src/interfaces/http/sessions.ts. */
const fileKey = () => pass().slice(0, 22)

/**
 * `format: 'zip'` archives a directory, or the entries of it that `only` names. `size` asks for a thumbnail.
 * @param {{ folder?: string, view?: string, name?: string, path?: string, cid?: string | null, version?: string }} file
 * @param {{ download?: boolean, format?: 'zip', size?: 'small' | 'large', only?: string[] }} [options]
 */
export function addressOf(
  { folder, view, name, path = '', cid, version },
  { download = false, format, size, only = [] } = {},
) {
  const query = new URLSearchParams({
    ...(cid && !format && !version && { cid }),
    ...(version && { version }),
    ...(download && { download }),
    ...(format && { format }),
    ...(size && { size }),
    ...(view && name && { name }),
    key: fileKey(),
  })
  for (const name of only) query.append('only', name)

  const names = [view ?? folder, ...path.split('/').filter(Boolean)]
  return `/${view ? 'view' : 'file'}/${names.map((name) => encodeURIComponent(name.toWellFormed())).join('/')}?${query}`
}

/** The kind of a file in a view, as `kindOf` or `pdf`, by the type that the peer finds in its first bytes. */
export async function sniffedKindOf(file, { signal }) {
  const type = await typeAt(addressOf(file), { signal })
  if (type === 'application/pdf') return 'pdf'
  if (/^text|json|xml/.test(type) && !type.startsWith('image')) return 'text'
  return { image: 'image', video: 'video', audio: 'sound' }[type.split('/')[0]] ?? 'file'
}

/** The beginning of a file as text; `isCut` if there is more. */
export async function textOf(file, { most = 200_000, signal } = {}) {
  const bytes = await load(addressOf(file), { most: most + 1, signal })
  return { text: decoded(bytes.subarray(0, most)), isCut: bytes.byteLength > most }
}

/** Decodes as UTF-16 if there is a byte order mark, else as UTF-8, else as Windows-1252, which old files often use. */
function decoded(bytes) {
  const [first, second] = bytes
  if (first === 0xff && second === 0xfe) return new TextDecoder('utf-16le').decode(bytes)
  if (first === 0xfe && second === 0xff) return new TextDecoder('utf-16be').decode(bytes)

  try {
    // `stream` tolerates a character that is cut off at the end.
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true })
  } catch {
    return new TextDecoder('windows-1252').decode(bytes)
  }
}
