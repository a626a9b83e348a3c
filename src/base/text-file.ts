// Decodes small text files: UTF-8, or UTF-16 with a byte order mark. Nothing here does I/O.

/** A control character other than a tab, a line end or a form feed. UTF-16 that is read as UTF-8 has them too. */
const controlCharacter = /(?![\t\n\f\r])\p{Cc}/u

const lineFeed = 0x0a
const mixedEncodings = 'it begins in UTF-16, but may go on in another encoding'

/** The encoding that the byte order mark names, and UTF-8 if there is none. */
export function encodingOf(bytes: Uint8Array): 'utf-8' | 'utf-16le' | 'utf-16be' {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return 'utf-16le'
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return 'utf-16be'
  return 'utf-8'
}

/**
 * The text with `\n` line ends and no byte order marks. For another encoding or format, it throws a SyntaxError whose
 * message can follow "FILE cannot be read: ".
 */
export function decodeText(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes)

  let text: string
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch {
    throw unreadable(encoding === 'utf-8' ? 'it is not in UTF-8' : mixedEncodings)
  }

  if (encoding !== 'utf-8' && mayHaveAppendedBytes(bytes, text)) throw unreadable(mixedEncodings)
  if (text.startsWith('{\\rtf')) throw unreadable('it is rich text (RTF)')

  // Files that were joined have a byte order mark at the start of a later line.
  const lines = text.split(/\r\n?|\n/).map((line) => line.replace(/^\ufeff+/, ''))
  const badLine = lines.findIndex((line) => controlCharacter.test(line))
  if (badLine >= 0) throw unreadable(`line ${badLine + 1} contains control characters or is in another encoding`)

  return lines.join('\n')
}

/** True if a shell may have appended 8-bit text to UTF-16. Each two of those bytes read as a valid character. */
function mayHaveAppendedBytes(bytes: Uint8Array, text: string): boolean {
  // 8-bit text has no control bytes below a tab, so the last character would be above U+08FF.
  if (/[^\0-\u08ff\ufeff]$/.test(text)) return true

  // If UTF-16 follows again, the 8-bit line feed is the second byte of a character other than a line feed.
  const isBigEndian = encodingOf(bytes) === 'utf-16be'
  if (isBigEndian && bytes.some((byte, at) => byte === lineFeed && bytes[at - 1] !== 0)) return true
  return /[\u0a00-\u0aff]/.test(text)
}

function unreadable(reason: string): SyntaxError {
  return new SyntaxError(`${reason}; save it as plain text in UTF-8`)
}
