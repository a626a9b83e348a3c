// Text files in the encodings that editors and shells produce.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { decodeText } from '../../src/base/text-file.ts'

const utf8 = (text: string) => Buffer.from(text)
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const utf32 = (text: string) => Buffer.from(Uint32Array.from(text, (char) => char.codePointAt(0)!).buffer)
const latin1 = (text: string) => Buffer.from(text, 'latin1')
const markedUtf8 = (text: string) => utf8(`\ufeff${text}`)
const markedUtf16 = (text: string) => utf16(`\ufeff${text}`)
const bigEndian = (text: string) => markedUtf16(text).swap16()

test('UTF-8, and UTF-16 with a byte order mark, are read with any line end', () => {
  for (const text of ['', '.env', '{}\n', '.env\n\nBüro/\n写真\nあい\n😀.txt\n', '写真\nфото'])
    for (const encode of [utf8, markedUtf8, markedUtf16, bigEndian])
      for (const end of ['\n', '\r\n', '\r']) {
        const bytes = encode(text.replaceAll('\n', end))
        assert.equal(decodeText(bytes), text, bytes.toString('hex'))
      }

  assert.equal(decodeText(Buffer.concat([markedUtf8('\ufeffa\n'), markedUtf8('b')])), 'a\nb')
})

test('lines appended by different shells are all read, or the file is refused', async () => {
  const line = fc.tuple(
    fc.constantFrom('.env', '*.key', 'Büro/', 'node_modules', 'ab', 'a', '', '# été'),
    fc.constantFrom(utf8, latin1, utf16, markedUtf16, bigEndian),
    fc.constantFrom('\n', '\r\n'),
  )
  const property = fc.property(fc.array(line, { maxLength: 5 }), (lines) => {
    const bytes = Buffer.concat(lines.map(([text, encode, end]) => encode(text + end)))
    let text: string
    try {
      text = decodeText(bytes)
    } catch (error) {
      return assert.match(String(error), /SyntaxError.*save it as plain text in UTF-8/)
    }
    assert.equal(text, lines.map(([text]) => `${text}\n`).join(''))
  })
  await fc.assert(property, { seed: 1, numRuns: 5_000 })
})

test('other encodings and formats are refused with the reason', () => {
  const mixed = /begins in UTF-16, but may go on in another encoding/
  for (const [parts, reason] of [
    [[utf8('{\\rtf1\\ansi .env}')], /rich text/],
    [[utf8('a\nb\x01')], /line 2 contains control/],
    [[latin1('Büro\n')], /not in UTF-8/],
    [[utf16('.env\n')], /line 1 .* another encoding/],
    [[utf32('\ufeff.env\n')], /line 1 .* another encoding/],
    [[utf8('dist\n'), utf16('.env\r\n')], /line 2 .* another encoding/],
    [[markedUtf16('dist\r\n'), utf8('.env\n')], mixed],
    [[markedUtf16('dist\r\n'), utf8('key\n')], mixed],
    [[markedUtf16('dist\r\n'), utf8('.env')], mixed],
    [[markedUtf16('dist\r\n'), utf8('key\n'), utf16('.env\r\n')], mixed],
    [[bigEndian('dist\n'), utf8('key\n'), bigEndian('.env\n')], mixed],
  ] as const)
    assert.throws(() => decodeText(Buffer.concat(parts)), reason, Buffer.concat(parts).toString('hex'))
})
