// Chooses a file's media type from its extension or its first bytes. Browsers are told not to sniff, and types that can
// run scripts are sandboxed.
import mime from 'mime'

const plainTextType = 'text/plain; charset=utf-8'

/**
 * Extensions that decide the type regardless of the content. Other extensions are left out because they are ambiguous
 * (`.ts` is video or TypeScript), would turn readable text into a download, or would let more files run scripts.
 */
const trustedExtensions = new Set(
  `aac apng avif bmp css csv epub gif gz heic jpeg jpg js json log m4a map mjs mkv mov mp3 mp4 oga ogg ogv opus otf
   pdf png svg tar tif tiff ttf txt wasm wav webm webp woff woff2 xhtml xml zip`.split(/\s+/),
)

/** Types by extension that take precedence over those of the `mime` package. */
const overrides = new Map([
  ['flac', 'audio/flac'],
  // Without a charset, which would override the one that the page declares.
  ['htm', 'text/html'],
  ['html', 'text/html'],
  ['ico', 'image/x-icon'],
  ['m4v', 'video/mp4'],
  ['md', plainTextType],
])

/** File signatures, matched against the first bytes decoded as Latin-1. */
const signatures: [RegExp, string][] = [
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
  [/^(\xef\xbb\xbf)?\s*(<!--((?!-->).)*-->\s*)*<(!doctype html|html|(head|body|title)[\s>])/is, 'text/html'],
  [/^\s*(<\?xml[^>]*>\s*)?<svg/i, 'image/svg+xml'],
]

/** The media type of a file name; undefined unless its extension is in `trustedExtensions` or `overrides`. */
export function typeByName(name: string): string | undefined {
  const extension = extensionOf(name)
  const type = trustedExtensions.has(extension) ? mime.getType(extension) : null
  if (type === null) return overrides.get(extension)
  return type.startsWith('text/') ? `${type}; charset=utf-8` : type
}

/**
 * If sniffing found only `application/octet-stream`, returns the type for the name's extension instead, unless a
 * browser could run or interpret that type (as a script, style sheet or PDF, for example). Otherwise returns `sniffed`.
 */
export function refineType(sniffed: string, name: string): string {
  if (sniffed !== 'application/octet-stream') return sniffed

  const type = mime.getType(extensionOf(name))
  if (type === null) return sniffed

  const isInterpreted = isActive(type) || /^(text|message|multipart)\/|script|json|flash|pdf/.test(type)
  return isInterpreted ? sniffed : type
}

function extensionOf(name: string): string {
  return /\.([a-z0-9]+)$/i.exec(name)?.[1]?.toLowerCase() ?? ''
}

/** The number of bytes that are matched against the file signatures. */
const signatureBytes = 512

/** Detects the media type from a file's first bytes. `isWhole` means that they are the entire file. */
export function typeByBytes(bytes: Uint8Array, isWhole: boolean): string {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const characters = buffer.toString('latin1', 0, signatureBytes)

  const [, signatureType] = signatures.find(([beginning]) => beginning.test(characters)) ?? []
  if (signatureType) return signatureType

  if (!isText(bytes)) return 'application/octet-stream'
  return isJson(buffer, characters, isWhole) ? 'application/json' : plainTextType
}

/** Whether content of this type can run scripts in a browser. */
export function isActive(type: string): boolean {
  return /html|xml|svg/.test(type)
}

/** Parses a complete file. For a partial one, checks only that it begins like JSON. */
function isJson(buffer: Buffer, characters: string, isWhole: boolean): boolean {
  const jsonObjectOrListStart = /^\s*(\{\s*"|\[\s*[{"])/
  if (!isWhole) return jsonObjectOrListStart.test(characters)

  const startsWithBracket = /^\s*[[{]/.test(characters)
  if (!startsWithBracket) return false

  try {
    return Boolean(JSON.parse(buffer.toString()))
  } catch {
    return false
  }
}

function isText(bytes: Uint8Array): boolean {
  // Fast path: nearly every binary file has an early control byte, and a failed decode is slower than this scan.
  if (bytes.some((byte) => byte <= 0x08 || (byte >= 0x0e && byte <= 0x1a))) return false

  try {
    // `stream` tolerates a UTF-8 sequence that is cut off at the end.
    new TextDecoder('utf-8', { fatal: true }).decode(bytes, { stream: true })
    return true
  } catch {
    return false
  }
}

/**
 * Whether displaying this type in this browser would leak its URL: Firefox sends a sandboxed document's URL as the
 * Referer of its links. If the URL contains a secret, the document must then be served as a download.
 */
export function leaksAddress(type: string, userAgent: string | string[] | undefined): boolean {
  return isActive(type) && /\bGecko\//.test(String(userAgent))
}
