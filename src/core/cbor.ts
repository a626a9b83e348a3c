// A fast DAG-CBOR codec for the types that the schemas of shapes.ts use: unsigned integers, text, bytes, CIDs, lists,
// maps, booleans and null. The library, @ipld/dag-cbor, allocates an object per token and a buffer per byte string,
// which is a fifth of the cost of handling a record or a folder's file. Other values and malformed input fall back to
// the library.
// Format: https://ipld.io/specs/codecs/dag-cbor/spec/
import { decode, encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { copyOf } from '../base/bytes.ts'
import { cidFrom } from './cid.ts'

/** The upper three bits of the byte with which an item begins. */
const major = { count: 0, bytes: 0x40, text: 0x60, list: 0x80, map: 0xa0, tag: 0xc0 } as const
const falseByte = 0xf4
const trueByte = 0xf5
const nullByte = 0xf6
const cidTag = 42
const headBytesMax = 9

/** Triggers the fallback to the library. It is reused because capturing a stack is most of an error's cost. */
const unusual = new Error('this is for the library')

/** Throws for a value that DAG-CBOR cannot represent. */
export function encodeCbor(value: unknown): Uint8Array {
  try {
    return copyOf(draft, 0, put(value, 0))
  } catch {
    return encode(value)
  }
}

/** The result shares no memory with the input. Throws for invalid DAG-CBOR. */
export function decodeCbor(bytes: Uint8Array): unknown {
  try {
    return new Reader(bytes).all()
  } catch {
    return decode(bytes)
  }
}

/** Where a value is written before its length is known. */
const draft = Buffer.allocUnsafeSlow(128 * 1024)

/** Like all `put` functions, writes into `draft` and returns the offset of the next item. */
function put(value: unknown, at: number): number {
  if (typeof value === 'string') return putText(value, at)
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return putHead(major.count, value, at)
  if (value === null) return putHead(nullByte, 0, at)
  if (typeof value === 'boolean') return putHead(value ? trueByte : falseByte, 0, at)
  if (Array.isArray(value)) {
    let next = putHead(major.list, value.length, at)
    for (let index = 0; index < value.length; index++) next = put(value[index], next)
    return next
  }
  if (value instanceof Uint8Array) return putBytes(value, putHead(major.bytes, value.length, at))
  if (!(value instanceof CID)) return putMap(value as Record<string, unknown>, at)
  const start = putHead(major.bytes, value.bytes.length + 1, putHead(major.tag, cidTag, at))
  draft[start] = 0
  return putBytes(value.bytes, start + 1)
}

function putMap(map: Record<string, unknown>, at: number): number {
  if (Object.getPrototypeOf(map) !== Object.prototype || 'asCID' in map) throw unusual
  const keys = Object.keys(map).sort((a, b) => a.length - b.length || (a < b ? -1 : 1))
  let next = putHead(major.map, keys.length, at)
  for (const key of keys) {
    // Leave keys with other than ASCII word characters to the library: their bytes may sort differently than the
    // strings.
    if (!/^\w+$/.test(key)) throw unusual
    next = put(map[key], putText(key, next))
  }
  return next
}

function putText(text: string, at: number): number {
  const length = Buffer.byteLength(text)
  const start = putHead(major.text, length, at)
  if (start + length > draft.length) throw unusual
  if (length !== text.length) draft.write(text, start)
  else for (let index = 0; index < length; index++) draft[start + index] = text.charCodeAt(index)
  return start + length
}

function putBytes(bytes: Uint8Array, at: number): number {
  draft.set(bytes, at)
  return at + bytes.length
}

function putHead(kind: number, count: number, at: number): number {
  if (at + headBytesMax > draft.length) throw unusual
  const width = widthOf(count)
  draft[at] = kind | (width === 0 ? count : 24 + Math.log2(width))
  for (let index = width, rest = count; index > 0; index--, rest = Math.floor(rest / 256))
    draft[at + index] = rest % 256
  return at + 1 + width
}

/** How many bytes follow an item's first byte in the shortest encoding of `count`. */
function widthOf(count: number): number {
  return count < 24 ? 0 : count < 2 ** 8 ? 1 : count < 2 ** 16 ? 2 : count < 2 ** 32 ? 4 : 8
}

class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, byteLength)
  }

  all(): unknown {
    const value = this.#item()
    if (this.#at !== this.#bytes.length) throw unusual
    return value
  }

  #item(): unknown {
    const first = this.#byte()
    if (first === nullByte) return null
    if (first === trueByte || first === falseByte) return first === trueByte
    const count = this.#count(first)
    switch (first & 0xe0) {
      case major.count:
        return count
      case major.bytes:
        return copyOf(this.#bytes, this.#skip(count), this.#at)
      case major.text:
        return this.#text(count)
      case major.list:
        return this.#list(count)
      case major.map:
        return this.#map(count)
      case major.tag:
        return this.#cid(count)
      default:
        throw unusual
    }
  }

  #text(length: number): string {
    return this.#bytes.toString(undefined, this.#skip(length), this.#at)
  }

  #list(length: number): unknown[] {
    // Allocate short lists at their exact size. Growing an empty array allocates 17 slots, more than most lists need.
    const list: unknown[] = length <= 16 ? new Array(length) : []
    for (let index = 0; index < length; index++) list[index] = this.#item()
    return list
  }

  #map(size: number): Record<string, unknown> {
    const map: Record<string, unknown> = {}
    for (let index = 0; index < size; index++) {
      const key = this.#item()
      if (typeof key !== 'string' || key in map) throw unusual
      map[key] = this.#item()
    }
    return map
  }

  #cid(tag: number): CID {
    const first = this.#byte()
    const length = this.#count(first)
    if (tag !== cidTag || (first & 0xe0) !== major.bytes || length === 0 || this.#byte() !== 0) throw unusual
    return cidFrom(copyOf(this.#bytes, this.#skip(length - 1), this.#at))
  }

  #count(first: number): number {
    const small = first & 0x1f
    if (small < 24) return small
    const width = 1 << (small - 24)
    let count = 0
    for (let index = 0; index < width; index++) count = count * 256 + this.#byte()
    if (width !== widthOf(count) || count > Number.MAX_SAFE_INTEGER) throw unusual
    return count
  }

  #byte(): number {
    return this.#bytes[this.#skip(1)]!
  }

  /** Advances the offset and returns its previous value. */
  #skip(length: number): number {
    const at = this.#at
    this.#at += length
    if (this.#at > this.#bytes.length) throw unusual
    return at
  }
}
