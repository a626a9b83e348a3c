// Decodes small text files however an editor or shell saved them. Below, "wide" means UTF-16 or UTF-32, and "narrow"
// means 8-bit text. Nothing here does I/O.
//
// One file can mix both: `>>` in Windows PowerShell appends UTF-16 to a file of any encoding, and other shells append
// 8-bit text even to UTF-16. So the wide lines are first converted to UTF-8, and then each line is decoded on its own.
// The two kinds are told apart by their zero bytes: `ab` is 61 62 in 8-bit text, and 61 00 62 00 in UTF-16.

/** UTF-16 or UTF-32. */
interface WideEncoding {
  unitBytes: 2 | 4
  isLittleEndian: boolean
}

// UTF-32 comes first because its little-endian byte order mark starts with the two bytes of the UTF-16 mark.
const wideEncodings: readonly WideEncoding[] = [
  { unitBytes: 4, isLittleEndian: true },
  { unitBytes: 4, isLittleEndian: false },
  { unitBytes: 2, isLittleEndian: true },
  { unitBytes: 2, isLittleEndian: false },
]

export interface TextLine {
  text: string
  /** The line is not Unicode and was read as Windows-1252, which cannot be told from similar code pages. */
  isGuessed: boolean
}

/**
 * The text with `\n` line ends and no byte order marks. Reads UTF-8, UTF-16, UTF-32 and Windows-1252. If it detects
 * another encoding or format, it throws a SyntaxError whose message can follow "FILE cannot be read: ".
 */
export function decodeText(bytes: Uint8Array): string {
  return decodeLines(bytes)
    .map(({ text }) => text)
    .join('\n')
}

/** Like `decodeText`, line by line. */
export function decodeLines(bytes: Uint8Array): TextLine[] {
  const utf8 = wideTextToUtf8(Buffer.from(bytes))

  // Latin-1 keeps each byte as one character, so each line can be decoded separately after the split. Drop the Ctrl-Z
  // with which DOS programs end a file.
  const length = utf8.at(-1) === ctrlZ ? utf8.length - 1 : utf8.length
  const raw = utf8.toString('latin1', 0, length)
  if (raw.startsWith('{\\rtf')) throw unreadable('it is rich text (RTF)')

  const lines = raw.split(/\r\n?|\n/)
  return lines.map((line, index) => decodeLine(line.replace(utf8ByteOrderMarks, ''), index + 1))
}

/** Converts wide text to UTF-8. A file has some if it begins with a byte order mark or contains a zero byte. */
function wideTextToUtf8(bytes: Buffer): Buffer {
  const markedEncoding = wideEncodings.find((encoding) => startsWithMark(bytes, encoding))
  if (markedEncoding) return bestTranscoding(bytes, [markedEncoding])

  return bytes.includes(0) ? bestTranscoding(bytes, wideEncodings) : bytes
}

const byteOrderMark = 0xfeff
const utf8ByteOrderMarks = /^(\xef\xbb\xbf)+/
const ctrlZ = 0x1a
const tab = 0x09
const lineFeed = 0x0a
const carriageReturn = 0x0d
/** A control character other than a tab, a line end or a form feed. */
const controlCharacter = /(?![\t\n\f\r])\p{Cc}/u

function unreadable(reason: string): SyntaxError {
  return new SyntaxError(`${reason}; save it as plain text in UTF-8`)
}

function decodeLine(raw: string, number: number): TextLine {
  const bytes = Buffer.from(raw, 'latin1')
  const isGuessed = !isUtf8(bytes)
  const text = isGuessed ? new TextDecoder('windows-1252').decode(bytes) : bytes.toString()

  // Reject the guess of Windows-1252 if the line has four non-ASCII bytes in a row. That is rare in Western text, but
  // usual in Cyrillic, Greek and East Asian encodings.
  if (isGuessed && (controlCharacter.test(text) || /[\x80-\xff]{4}/.test(raw)))
    throw unreadable(`line ${number} is in an unknown encoding`)
  if (controlCharacter.test(text)) throw unreadable(`line ${number} contains control characters`)

  return { text, isGuessed }
}

/** Converts to UTF-8 from the encoding that yields the most ASCII, since a wrong byte order or width garbles ASCII. */
function bestTranscoding(bytes: Buffer, encodings: readonly WideEncoding[]): Buffer {
  const asciiIn = (text: Buffer): number => text.reduce((sum, byte) => sum + Number(byte < 0x80), 0)
  const readings = encodings.map((encoding) => transcode(bytes, encoding)).filter((text) => text !== undefined)
  const [best] = readings.sort((a, b) => asciiIn(b) - asciiIn(a))

  // Without a byte order mark to name the encoding, a reading that has no ASCII at all is not believed.
  const isNamedByMark = encodings.length === 1
  if (best && (isNamedByMark || asciiIn(best) > 0)) return best
  throw unreadable('it is not text, or mixes encodings within a line')
}

/** Converts wide lines to UTF-8 and keeps 8-bit lines between them. Undefined if the bytes do not fit the encoding. */
function transcode(bytes: Buffer, encoding: WideEncoding): Buffer | undefined {
  const parts: Buffer[] = []
  let rest = bytes
  // Each round takes any number of 8-bit lines, and then one wide line.
  while (rest.length > 0) {
    const isStartOfFile = rest === bytes
    const narrowBytes = startsWithMark(rest, encoding) ? 0 : narrowLength(rest, encoding)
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

/** The prefix that could be 8-bit text: all bytes before the first control byte other than a tab or a line end. */
function printableRun(bytes: Buffer): Buffer {
  const end = bytes.findIndex((byte) => byte < 0x20 && byte !== tab && !isLineEnd(byte))
  return end < 0 ? bytes : bytes.subarray(0, end)
}

/** The length of the whole 8-bit lines at the start. */
function narrowLength(bytes: Buffer, encoding: WideEncoding): number {
  const printable = printableRun(bytes)
  if (printable.length === bytes.length) {
    // All the rest could be 8-bit text. It is, if it ends with a line end or has an odd length, as wide text cannot.
    const isNarrow = isLineEnd(printable.at(-1)) || printable.length % 2 === 1
    return isNarrow ? printable.length : 0
  }

  // No shell appends big-endian text, so assume that no 8-bit lines come before it.
  if (!encoding.isLittleEndian) return 0

  // The 8-bit lines end at the last line feed. The run's final byte is ignored, since it begins a wide character.
  const end = printable.subarray(0, -1).lastIndexOf(lineFeed) + 1
  return end > 0 && isRealLineEnd(bytes, end, encoding) ? end : 0
}

/** False if the byte 0A before `end` is probably half of a wide character, and not an 8-bit line feed. */
function isRealLineEnd(bytes: Buffer, end: number, encoding: WideEncoding): boolean {
  // In wide Gujarati text, every second byte is 0A.
  const looksLikeGujarati = /^([^\r\n]\n){2,}$/.test(bytes.toString('latin1', 0, end))
  if (looksLikeGujarati) return false

  // Some Chinese characters contain it too. Splitting inside one would misalign the wide text that follows.
  return isNextLineEndAligned(bytes, end, encoding)
}

/** True if the next wide line end, or else the end of the bytes, is a whole number of units after `start`. */
function isNextLineEndAligned(bytes: Buffer, start: number, encoding: WideEncoding): boolean {
  let offset = start
  while (offset < bytes.length && !isLineEnd(unitAt(bytes, offset, encoding))) offset++
  return (offset - start) % encoding.unitBytes === 0
}

/** True if the bytes may start with an unterminated 8-bit line, which would decode as Chinese characters. */
function mayStartNarrow(
  bytes: Buffer,
  encoding: WideEncoding,
  { followsWideLine }: { followsWideLine: boolean },
): boolean {
  if (bytes.length === 0 || startsWithMark(bytes, encoding)) return false

  const printable = printableRun(bytes)
  if (printable.length === bytes.length) return isUtf8(printable)
  if (followsWideLine) return false

  // Wide ASCII has a zero byte after every character. So 61 62 63 00 is probably an 8-bit `ab` and then a wide `c`.
  const endsAtZeroByte = bytes[printable.length] === 0
  return endsAtZeroByte && printable.length > 2
}

function startsWithMark(bytes: Buffer, encoding: WideEncoding): boolean {
  return unitAt(bytes, 0, encoding) === byteOrderMark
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

  // If an 8-bit character and line feed were appended to an unterminated wide line, they read as one final character
  // from U+0A00 to U+0A7F. In real text, another character of that script would come before it.
  const endsInNarrowLineFeed = /(^|[^\u0a00-\u0aff])[\u0a00-\u0a7f]$/.test(text)
  if (endsInNarrowLineFeed) return undefined
  return text.isWellFormed() ? { text, sizeBytes } : undefined
}

function unitAt(bytes: Buffer, offset: number, { unitBytes, isLittleEndian }: WideEncoding): number | undefined {
  if (offset + unitBytes > bytes.length) return undefined
  return isLittleEndian ? bytes.readUIntLE(offset, unitBytes) : bytes.readUIntBE(offset, unitBytes)
}

function isUtf8(bytes: Buffer): boolean {
  return Buffer.from(bytes.toString()).equals(bytes)
}

function isLineEnd(unit: number | undefined): boolean {
  return unit === lineFeed || unit === carriageReturn
}
