// Text files in the encodings that editors and shells produce.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { decodeLines, decodeText } from '../../src/base/text-file.ts'

const utf8 = (text: string) => Buffer.from(text)
const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const utf32 = (text: string) => Buffer.from(Uint32Array.from(text, (char) => char.codePointAt(0)!).buffer)
const latin1 = (text: string) => Buffer.from(text, 'latin1')

test('every Unicode encoding is read, with any line end, with or without a byte order mark', () => {
  const texts = ['', '.env', '{}\n', '.env\n\nBüro/\nфото\n海上一\n不\nあい\nગજર\n😀.txt\n', 'фото\n写真']
  const encoders = [utf8, utf16, utf32, (text: string) => utf16(text).swap16(), (text: string) => utf32(text).swap32()]
  for (const text of texts)
    for (const encode of encoders)
      for (const mark of ['', '\ufeff'])
        for (const end of ['\n', '\r\n', '\r']) {
          const bytes = encode(mark + text.replaceAll('\n', end))
          assert.equal(decodeText(bytes), text, bytes.toString('hex'))
        }
})

test('lines that are not UTF-8 are read as Windows-1252 and marked as guessed', () => {
  assert.deepEqual(decodeLines(Buffer.concat([latin1('Größe \x80\r\n'), utf8('Büro\x1a')])), [
    { text: 'Größe €', isGuessed: true },
    { text: 'Büro', isGuessed: false },
  ])
})

test('lines appended by different shells are all read', () => {
  const line = fc.tuple(
    fc.constantFrom('.env', '*.key', 'Büro/', 'node_modules', 'ab', '', '# été'),
    fc.constantFrom(utf8, latin1, utf16, (text: string) => utf16(`\ufeff${text}`)),
    fc.constantFrom('\n', '\r\n'),
  )
  const property = fc.property(fc.array(line, { maxLength: 5 }), (lines) => {
    const bytes = Buffer.concat(lines.map(([text, encode, end]) => encode(text + end)))
    assert.equal(decodeText(bytes), lines.map(([text]) => `${text}\n`).join(''))
  })
  fc.assert(property, { seed: 1, numRuns: 2_000 })
})

test('what cannot be read with confidence is refused with the reason', () => {
  for (const [parts, reason] of [
    [[utf8('{\\rtf1\\ansi .env}')], /rich text/],
    [[utf8('a\nb\x01')], /line 2 contains control/],
    [[latin1('a\n\xf4\xee\xf2\xee')], /line 2 is in an unknown encoding/],
    [[Buffer.alloc(64)], /not text/],
    [[utf16('\ufeff.env').subarray(0, -1)], /not text/],
    [[utf8('dist'), utf16('.env\r\n')], /mixes encodings/],
    [[utf8('a.b\nbuild'), utf16('.env\r\n')], /mixes encodings/],
    [[utf16('\ufeffdist\r\n'), utf8('.env')], /mixes encodings/],
    [[utf16('\ufeffdist'), utf8('.env\r\n')], /mixes encodings/],
  ] as const)
    assert.throws(() => decodeText(Buffer.concat(parts)), reason, Buffer.concat(parts).toString('hex'))
})
