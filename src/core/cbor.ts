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
const majorMask = 0xe0
/** The lower five bits hold a count below `inlineCountLimit`, or else say how many bytes of count follow. */
const countMask = 0x1f
const inlineCountLimit = 24
const falseByte = 0xf4
const trueByte = 0xf5
const nullByte = 0xf6
const cidTag = 42
const headBytesMax = 9

/** Triggers the fallback to the library. It is reused because capturing a stack is most of an error's cost. */
const needsLibrary = new Error('this is for the library')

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
  // Null and booleans are a single byte, which is the same as a head with a count of 0.
  if (value === null) return putHead(nullByte, 0, at)
  if (typeof value === 'boolean') return putHead(value ? trueByte : falseByte, 0, at)
  if (Array.isArray(value)) return putList(value, at)
  if (value instanceof Uint8Array) return putBytes(value, putHead(major.bytes, value.length, at))
  if (value instanceof CID) return putCid(value, at)

  return putMap(value as Record<string, unknown>, at)
}

function putList(list: unknown[], at: number): number {
  let next = putHead(major.list, list.length, at)
  for (let index = 0; index < list.length; index++) next = put(list[index], next)
  return next
}

/** A CID is a tagged byte string that begins with a zero byte. */
function putCid({ bytes }: CID, at: number): number {
  const afterTag = putHead(major.tag, cidTag, at)
  const start = putHead(major.bytes, bytes.length + 1, afterTag)
  draft[start] = 0

  return putBytes(bytes, start + 1)
}

function putMap(map: Record<string, unknown>, at: number): number {
  if (Object.getPrototypeOf(map) !== Object.prototype || 'asCID' in map) throw needsLibrary

  const keys = Object.keys(map).sort(compareKeys)
  let next = putHead(major.map, keys.length, at)
  for (const key of keys) {
    // Leave keys with other than ASCII word characters to the library: their bytes may sort differently than the
    // strings.
    if (!/^\w+$/.test(key)) throw needsLibrary
    next = put(map[key], putText(key, next))
  }

  return next
}

/** The canonical order of map keys: shorter ones first. */
function compareKeys(a: string, b: string): number {
  if (a.length !== b.length) return a.length - b.length
  return a < b ? -1 : 1
}

function putText(text: string, at: number): number {
  const length = Buffer.byteLength(text)
  const start = putHead(major.text, length, at)
  if (start + length > draft.length) throw needsLibrary

  const isAscii = length === text.length
  if (isAscii) {
    for (let index = 0; index < length; index++) draft[start + index] = text.charCodeAt(index)
  } else {
    draft.write(text, start)
  }

  return start + length
}

function putBytes(bytes: Uint8Array, at: number): number {
  draft.set(bytes, at)
  return at + bytes.length
}

/** Writes the head of an item: its major type, with a number or a length. */
function putHead(kind: number, count: number, at: number): number {
  if (at + headBytesMax > draft.length) throw needsLibrary

  const width = widthOf(count)
  const lowBits = width === 0 ? count : inlineCountLimit + Math.log2(width)
  draft[at] = kind | lowBits

  // The count follows in big-endian order.
  let rest = count
  for (let index = width; index > 0; index--) {
    draft[at + index] = rest % 256
    rest = Math.floor(rest / 256)
  }

  return at + 1 + width
}

/** How many bytes follow an item's first byte in the shortest encoding of `count`. */
function widthOf(count: number): number {
  if (count < inlineCountLimit) return 0
  if (count < 2 ** 8) return 1
  if (count < 2 ** 16) return 2
  if (count < 2 ** 32) return 4
  return 8
}

class Reader {
  readonly #bytes: Buffer
  #at = 0

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, byteLength)
  }

  all(): unknown {
    const value = this.#item()
    if (this.#at !== this.#bytes.length) throw needsLibrary
    return value
  }

  #item(): unknown {
    const firstByte = this.#byte()
    if (firstByte === nullByte) return null
    if (firstByte === trueByte || firstByte === falseByte) return firstByte === trueByte

    const count = this.#count(firstByte)
    switch (firstByte & majorMask) {
      case major.count:
        return count
      case major.bytes:
        return this.#copy(count)
      case major.text:
        return this.#text(count)
      case major.list:
        return this.#list(count)
      case major.map:
        return this.#map(count)
      case major.tag:
        return this.#cid(count)
      default:
        throw needsLibrary
    }
  }

  #copy(length: number): Uint8Array {
    const start = this.#skip(length)
    return copyOf(this.#bytes, start, this.#at)
  }

  #text(length: number): string {
    const start = this.#skip(length)
    return this.#bytes.toString(undefined, start, this.#at)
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
      if (typeof key !== 'string' || key in map) throw needsLibrary
      map[key] = this.#item()
    }
    return map
  }

  #cid(tag: number): CID {
    const firstByte = this.#byte()
    const length = this.#count(firstByte)
    const isTaggedBytes = tag === cidTag && (firstByte & majorMask) === major.bytes
    if (!isTaggedBytes || length === 0 || this.#byte() !== 0) throw needsLibrary

    return cidFrom(this.#copy(length - 1))
  }

  #count(firstByte: number): number {
    const lowBits = firstByte & countMask
    if (lowBits < inlineCountLimit) return lowBits

    const width = 1 << (lowBits - inlineCountLimit)
    let count = 0
    for (let index = 0; index < width; index++) count = count * 256 + this.#byte()

    if (width !== widthOf(count) || count > Number.MAX_SAFE_INTEGER) throw needsLibrary
    return count
  }

  #byte(): number {
    return this.#bytes[this.#skip(1)]!
  }

  /** Advances the offset and returns its previous value. */
  #skip(length: number): number {
    const at = this.#at
    this.#at += length
    if (this.#at > this.#bytes.length) throw needsLibrary
    return at
  }
}
