// A name in a DAG is bytes, which need not be UTF-8. In text, each invalid byte is the unpaired surrogate U+DC00 plus
// its value, as in Python's "surrogateescape". Different names therefore stay different, and `isWellFormed` is false
// exactly for those that are not UTF-8. Pure.
import { isUtf8 } from 'node:buffer'

const escapeBase = 0xdc00
const escapedByte = /([\udc80-\udcff])/u
const sequenceLengths = [1, 2, 3, 4]

export function nameOfBytes(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString()

  let name = ''
  for (let at = 0; at < bytes.length;) {
    const length = sequenceLengths.find((length) => isUtf8(bytes.subarray(at, at + length)))
    name += length ? bytes.toString('utf8', at, at + length) : String.fromCharCode(escapeBase + bytes[at]!)
    at += length ?? 1
  }
  return name
}

export function bytesOfName(name: string): Buffer {
  if (name.isWellFormed()) return Buffer.from(name)

  const bytesOf = (part: string): Buffer =>
    escapedByte.test(part) ? Buffer.of(part.charCodeAt(0) - escapeBase) : Buffer.from(part)
  return Buffer.concat(name.split(escapedByte).map(bytesOf))
}

/** Like `encodeURIComponent`, for any name. */
export function percentEncoded(name: string): string {
  if (name.isWellFormed()) return encodeURIComponent(name)
  return bytesOfName(name).toString('hex').toUpperCase().replace(/../g, '%$&')
}

/** Like `decodeURIComponent`, but the bytes need not be UTF-8. Throws a URIError for a stray percent sign. */
export function percentDecoded(text: string): string {
  if (/%(?![\da-f]{2})/i.test(text)) throw new URIError('URI malformed')
  return text.replace(/(%[\da-f]{2})+/gi, (run) => nameOfBytes(Buffer.from(run.replaceAll('%', ''), 'hex')))
}
