// Converts the UTF-16 or UTF-32 ("wide") lines of a file to UTF-8, and leaves its 8-bit ("narrow") lines as they are.
// Without a byte order mark, it tries each encoding and takes the most plausible result.

import { mayStartNarrow, narrowLength } from './narrow-lines.ts'
import { byteOrderMark, isLineEnd, startsWithMark, unitAt, type WideEncoding } from './wide-units.ts'

// UTF-32 comes first because its little-endian byte order mark starts with the two bytes of the UTF-16 mark.
const wideEncodings: readonly WideEncoding[] = [
  { unitBytes: 4, isLittleEndian: true },
  { unitBytes: 4, isLittleEndian: false },
  { unitBytes: 2, isLittleEndian: true },
  { unitBytes: 2, isLittleEndian: false },
]

/**
 * A file has wide text if it begins with a byte order mark or contains a zero byte. Undefined if no encoding fits that
 * text.
 */
export function wideTextToUtf8(bytes: Buffer): Buffer | undefined {
  const markedEncoding = wideEncodings.find((encoding) => startsWithMark(bytes, encoding))
  if (markedEncoding) return bestTranscoding(bytes, [markedEncoding])

  return bytes.includes(0) ? bestTranscoding(bytes, wideEncodings) : bytes
}

/** Converts to UTF-8 from the encoding that yields the most ASCII, since a wrong byte order or width garbles ASCII. */
function bestTranscoding(bytes: Buffer, encodings: readonly WideEncoding[]): Buffer | undefined {
  const asciiIn = (text: Buffer): number => text.reduce((sum, byte) => sum + Number(byte < 0x80), 0)
  const readings = encodings.map((encoding) => transcode(bytes, encoding)).filter((text) => text !== undefined)
  const [best] = readings.sort((a, b) => asciiIn(b) - asciiIn(a))

  // Without a byte order mark to name the encoding, a reading that has no ASCII at all is not believed.
  const isNamedByMark = encodings.length === 1
  if (best && (isNamedByMark || asciiIn(best) > 0)) return best
  return undefined
}

/** Converts wide lines to UTF-8 and keeps 8-bit lines between them. Undefined if the bytes do not fit the encoding. */
function transcode(bytes: Buffer, encoding: WideEncoding): Buffer | undefined {
  const parts: Buffer[] = []
  let rest = bytes
  // Each round takes any number of 8-bit lines, and then one wide line.
  while (rest.length > 0) {
    const isStartOfFile = rest === bytes
    const narrowBytes = narrowLength(rest, encoding)
    parts.push(rest.subarray(0, narrowBytes))
    rest = rest.subarray(narrowBytes)

    // Give up if the supposed wide line is invalid, or could just as well be 8-bit text.
    const followsWideLine = !isStartOfFile && narrowBytes === 0
    const line = wideLine(rest, encoding)
    if (!line || mayStartNarrow(rest, encoding, { followsWideLine })) return undefined

    parts.push(Buffer.from(line.text))
    rest = rest.subarray(line.sizeBytes)
  }

  return Buffer.concat(parts)
}

/** Decodes wide text up to and including a line end or a byte order mark. Undefined if it is invalid. */
function wideLine(bytes: Buffer, encoding: WideEncoding): { text: string; sizeBytes: number } | undefined {
  let text = ''
  let sizeBytes = 0
  while (sizeBytes < bytes.length) {
    const unit = unitAt(bytes, sizeBytes, encoding)
    // Reject a truncated unit, a zero, a number beyond Unicode, and a byte order mark in the wrong order.
    if (!unit || unit > 0x10ffff || unit === 0xfffe) return undefined

    text += String.fromCodePoint(unit)
    sizeBytes += encoding.unitBytes
    if (isLineEnd(unit) || unit === byteOrderMark) break
  }

  if (!text.isWellFormed() || endsInNarrowLine(text)) return undefined
  return { text, sizeBytes }
}

/**
 * Detects an 8-bit character and line feed that were appended to an unterminated wide line. Their bytes, such as 61 0A,
 * read as one character from U+0A00 to U+0A7F. In real text, another character from U+0A00 to U+0AFF would precede it.
 */
function endsInNarrowLine(text: string): boolean {
  return /(^|[^\u0a00-\u0aff])[\u0a00-\u0a7f]$/.test(text)
}
