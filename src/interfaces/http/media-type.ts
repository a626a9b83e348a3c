// Chooses a file's media type from its extension or its first bytes. Browsers are told not to sniff, and types that can run scripts
// are sandboxed.
import mime from 'mime'

const text = 'text/plain; charset=utf-8'

/**
 * Extensions that decide the type regardless of the content. Others are ambiguous (`.ts` is video or TypeScript), would turn
 * readable text into a download, or would make more files active content.
 */
const trusted = new Set(
  `aac apng avif bmp css csv epub gif gz heic htm html jpeg jpg js json log m4a map mjs mkv mov mp3 mp4 oga ogg ogv opus otf
   pdf png svg tar tif tiff ttf txt wasm wav webm webp woff woff2 xhtml xml zip`.split(/\s+/),
)

/** Served in place of the database's type. */
const overrides = new Map([
  ['flac', 'audio/flac'],
  ['ico', 'image/x-icon'],
  ['m4v', 'video/mp4'],
  ['md', text],
])

/** How files begin, one byte a character. */
const byBeginning: [RegExp, string][] = [
  [/^\x89PNG\r\n/, 'image/png'],
  [/^\xff\xd8\xff/, 'image/jpeg'],
  [/^GIF8[79]a/, 'image/gif'],
  [/^RIFF.{4}WEBP/s, 'image/webp'],
  [/^RIFF.{4}WAVE/s, 'audio/wav'],
  [/^.{4}ftypavif/s, 'image/avif'],
  [/^.{4}ftyphei[cx]/s, 'image/heic'],
  [/^.{4}ftypqt/s, 'video/quicktime'],
  [/^.{4}ftyp/s, 'video/mp4'],
  [/^\x1a\x45\xdf\xa3/, 'video/webm'],
  [/^(ID3|\xff[\xfb\xf3\xf2])/, 'audio/mpeg'],
  [/^OggS/, 'audio/ogg'],
  [/^fLaC/, 'audio/flac'],
  [/^%PDF-/, 'application/pdf'],
  [/^PK\x03\x04/, 'application/zip'],
  [/^\x1f\x8b/, 'application/gzip'],
  [/^\s*(<!doctype html|<html)/i, 'text/html; charset=utf-8'],
  [/^\s*(<\?xml[^>]*>\s*)?<svg/i, 'image/svg+xml'],
]

/** By the name alone; undefined if that does not tell. */
export function typeByName(name: string): string | undefined {
  const extension = extensionOf(name)
  const type = trusted.has(extension) ? mime.getType(extension) : null
  if (type === null) return overrides.get(extension)
  return type.startsWith('text/') ? `${type}; charset=utf-8` : type
}

/** Replaces the type of unrecognised binary content with that of its extension, unless a browser could run or apply it. */
export function refineType(sniffed: string, name: string): string {
  const type = sniffed === 'application/octet-stream' ? mime.getType(extensionOf(name)) : null
  return type === null || isActive(type) || /^(text|message|multipart)\/|script|json|flash|pdf/.test(type)
    ? sniffed
    : type
}

function extensionOf(name: string): string {
  return /\.([a-z0-9]+)$/i.exec(name)?.[1]?.toLowerCase() ?? ''
}

/** Bytes in which all of these beginnings are. */
const beginningBytes = 512

/** By the first bytes; `isWhole` if there are no more. */
export function typeByBytes(bytes: Uint8Array, isWhole: boolean): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const characters = buffer.toString('latin1', 0, beginningBytes)
  const found = byBeginning.find(([beginning]) => beginning.test(characters))
  if (found) return found[1]
  if (!isText(bytes)) return 'application/octet-stream'
  return isJson(buffer, characters, isWhole) ? 'application/json' : text
}

/** Whether a browser may run what is in it. */
export function isActive(type: string): boolean {
  return /html|xml|svg/.test(type)
}

/** Of what is longer only the beginning tells. */
function isJson(buffer: Buffer, characters: string, isWhole: boolean): boolean {
  if (!isWhole) return /^\s*(\{\s*"|\[\s*[{"])/.test(characters)
  if (!/^\s*[[{]/.test(characters)) return false
  try {
    return Boolean(JSON.parse(buffer.toString()))
  } catch {
    return false
  }
}

function isText(bytes: Uint8Array): boolean {
  // Nearly every binary file has some of these at once, and decoding it would end in an error, which takes longer.
  if (bytes.some((byte) => byte <= 0x08 || (byte >= 0x0e && byte <= 0x1a))) return false
  try {
    // The end may be inside a character.
    new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true })
    return true
  } catch {
    return false
  }
}

/** Firefox lets a sandboxed document send its address as the Referer of its links. If that has a secret, it must be a download. */
export function leaksAddress(type: string, userAgent: string | string[] | undefined): boolean {
  return isActive(type) && /\bGecko\//.test(String(userAgent))
}
