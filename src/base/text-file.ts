// Decodes small text files however an editor or shell saved them. Nothing here does I/O.
//
// One file can mix encodings: `>>` in Windows PowerShell appends UTF-16 to a file of any encoding, and other shells
// append 8-bit text even to UTF-16. So UTF-16 and UTF-32 lines are first converted to UTF-8 (wide-text.ts), and then
// each line is decoded on its own.
import { wideTextToUtf8 } from './wide-text.ts'
import { isUtf8 } from './wide-units.ts'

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
  if (!utf8) throw unreadable('it is not text, or mixes encodings within a line')

  // Latin-1 keeps each byte as one character, so each line can be decoded separately after the split. Drop the Ctrl-Z
  // with which DOS programs end a file.
  const length = utf8.at(-1) === ctrlZ ? utf8.length - 1 : utf8.length
  const raw = utf8.toString('latin1', 0, length)
  if (raw.startsWith('{\\rtf')) throw unreadable('it is rich text (RTF)')

  const lines = raw.split(/\r\n?|\n/)
  return lines.map((line, index) => decodeLine(line.replace(utf8ByteOrderMarks, ''), index + 1))
}

const utf8ByteOrderMarks = /^(\xef\xbb\xbf)+/
const ctrlZ = 0x1a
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
