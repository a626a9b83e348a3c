// Finds 8-bit ("narrow") lines in a file that also has UTF-16 or UTF-32 ("wide") text. The two kinds are told apart by
// their zero bytes: `ab` is 61 62 in 8-bit text, and 61 00 62 00 in UTF-16. A line feed is the byte 0A.
import { isLineEnd, isUtf8, lineFeed, startsWithMark, unitAt, type WideEncoding } from './wide-units.ts'

const tab = 0x09

/** The prefix that could be 8-bit text: all bytes before the first control byte other than a tab or a line end. */
function printableRun(bytes: Buffer): Buffer {
  const end = bytes.findIndex((byte) => byte < 0x20 && byte !== tab && !isLineEnd(byte))
  return end < 0 ? bytes : bytes.subarray(0, end)
}

/** The length of the whole 8-bit lines at the start. */
export function narrowLength(bytes: Buffer, encoding: WideEncoding): number {
  if (startsWithMark(bytes, encoding)) return 0

  const printable = printableRun(bytes)
  if (printable.length === bytes.length) {
    // All the rest could be 8-bit text. It is, if it ends with a line end or has an odd length, as wide text cannot.
    const isNarrow = isLineEnd(printable.at(-1)) || printable.length % 2 === 1
    return isNarrow ? printable.length : 0
  }

  // No shell appends big-endian text, so assume that no 8-bit lines come before it.
  if (!encoding.isLittleEndian) return 0

  // In 61 0A 62 00, the printable run is 61 0A 62. Its last byte begins the wide `b`, and the 8-bit line ends before
  // it.
  const beforeWideCharacter = printable.subarray(0, -1)
  const lastLineFeedAt = beforeWideCharacter.lastIndexOf(lineFeed)
  if (lastLineFeedAt < 0) return 0

  const end = lastLineFeedAt + 1
  return isRealLineEnd(bytes, end, encoding) ? end : 0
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
export function mayStartNarrow(
  bytes: Buffer,
  encoding: WideEncoding,
  { followsWideLine }: { followsWideLine: boolean },
): boolean {
  if (bytes.length === 0 || startsWithMark(bytes, encoding)) return false

  const printable = printableRun(bytes)
  const hasNoControlByte = printable.length === bytes.length
  if (hasNoControlByte) return isUtf8(printable)

  // Directly after a wide line, the same program has probably written this one too.
  if (followsWideLine) return false

  // Wide ASCII has a zero byte after every character. So 61 62 63 00 is probably an 8-bit `ab` and then a wide `c`.
  const endsAtZeroByte = bytes[printable.length] === 0
  return endsAtZeroByte && printable.length > 2
}
