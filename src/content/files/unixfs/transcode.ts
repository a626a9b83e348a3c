// Converts a node from one codec to another. The result has the same bytes as Kubo's, and so the same CID, except that
// plain CBOR and JSON have no canonical form and may differ. Pure.
import * as dagCbor from '@ipld/dag-cbor'
import * as dagPb from '@ipld/dag-pb'
import { CID } from 'multiformats/cid'
import { codecs, dagJoseCodec } from '../../../core/block.ts'
import { FilesError } from '../errors.ts'
import { jsonOfValue, orInvalid, valueOfJson } from './values.ts'

/** A number that was written as a float, such as `1.0`. CBOR has other bytes for it than for the integer. */
class Float {
  readonly value: number

  constructor(value: number) {
    this.value = value
  }
}

/** The upper three bits of the first byte of a CBOR list or map, and the first byte of a 64-bit float. */
const cborList = 0x80
const cborMap = 0xa0
const cborFloat = 0xfb

/** Makes `JSON.stringify` write the text unchanged. TypeScript does not declare it yet. */
const { rawJSON: rawJson } = JSON as unknown as { rawJSON(text: string): unknown }

const isCbor = (codec: number): boolean => codec === codecs.dagCbor || codec === codecs.cbor
const isJson = (codec: number): boolean => codec === codecs.dagJson || codec === codecs.json

/** Throws VALUE_INVALID and CODEC_UNSUPPORTED. */
export function transcode(bytes: Uint8Array, { from, to }: { from: number; to: number }): Uint8Array {
  if (from === dagJoseCodec && to === dagJoseCodec)
    return transcode(bytes, { from: codecs.dagCbor, to: codecs.dagCbor })

  const value = decodeNode(bytes, from)
  const encoded = encodeNode(value, to)
  if (!isCbor(to)) return encoded

  if (isJson(from)) {
    // The library's result is exact unless a number was written as a float.
    const mayHaveFloats = /\d[.e]/i.test(textOf(bytes))
    if (to === codecs.dagCbor && !mayHaveFloats) return encoded

    const options = { isSorted: to === codecs.dagCbor }
    return orInvalid('this node cannot be stored', () => cborOf(withFloats(value, numbersIn(bytes)), options))
  }

  // The length changes only if the decoder has turned a float into an integer. The input is then the exact form.
  const hasLostFloats = isCbor(from) && encoded.byteLength !== bytes.byteLength
  return hasLostFloats ? bytes : encoded
}

function decodeNode(bytes: Uint8Array, codec: number): unknown {
  if (codec === codecs.raw) return bytes
  if (codec === codecs.dagJson) return valueOfJson(bytes)
  if (codec === codecs.json) return orInvalid('this is not JSON', () => JSON.parse(textOf(bytes), exactInteger))
  if (codec === codecs.dagPb) return orInvalid('this is not DAG-PB', () => dagPb.decode(bytes))
  if (isCbor(codec)) return orInvalid('this is not DAG-CBOR', () => dagCbor.decode(bytes))

  throw new FilesError('CODEC_UNSUPPORTED', `potluck cannot decode a node with codec 0x${codec.toString(16)}`)
}

/** Throws VALUE_INVALID. */
export function encodeNode(value: unknown, codec: number): Uint8Array {
  if (codec === codecs.dagJson) return jsonOfValue(value)

  return orInvalid('this node cannot be written in that codec', () => {
    if (codec === codecs.dagCbor) return dagCbor.encode(value)
    if (codec === codecs.dagPb) return dagPb.encode(withSortedLinks(value as dagPb.PBNode))

    if (codec === dagJoseCodec) throw new Error('DAG-JOSE must be given in that codec')

    if (codec === codecs.raw) {
      if (!(value instanceof Uint8Array)) throw new Error('a raw block holds only bytes')
      return value
    }

    // Links in plain CBOR and JSON are never followed, so a pin would not keep their targets.
    if (contains(value, (part) => CID.asCID(part) !== null)) throw new Error('it has a link')
    if (codec === codecs.cbor) return cborOf(value, { isSorted: false })

    if (contains(value, (part) => part instanceof Uint8Array)) throw new Error('it has bytes')
    const exact = (_key: string, part: unknown): unknown => (typeof part === 'bigint' ? rawJson(`${part}`) : part)
    return Buffer.from(`${JSON.stringify(value, exact, '\t')}\n`)
  })
}

/** Kubo sorts the links of a node, whereas the library refuses unsorted ones. */
function withSortedLinks(node: dagPb.PBNode): dagPb.PBNode {
  if (!Array.isArray(node?.Links)) return node

  const nameOf = ({ Name = '' }: dagPb.PBLink): Buffer => Buffer.from(Name)
  return { ...node, Links: node.Links.toSorted((a, b) => Buffer.compare(nameOf(a), nameOf(b))) }
}

function textOf(bytes: Uint8Array): string {
  return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
}

function isContainer(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  return !(value instanceof Uint8Array || value instanceof Float || CID.asCID(value))
}

function contains(value: unknown, matches: (part: unknown) => boolean): boolean {
  return isContainer(value) ? Object.values(value).some((part) => contains(part, matches)) : matches(value)
}

/** A reviver that keeps integers beyond 2^53 exact. */
function exactInteger(_key: string, value: unknown, { source = '' }: { source?: string } = {}): unknown {
  const isRounded = typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d+$/.test(source)
  return isRounded ? BigInt(source) : value
}

/** The JSON document with each number replaced by its text. */
function numbersIn(json: Uint8Array): unknown {
  return JSON.parse(textOf(json), (_key, value, { source }: { source?: string } = {}) =>
    typeof value === 'number' ? source : value,
  )
}

/** Marks the numbers of `value` that were written as floats. `written` has the same shape, with their texts. */
function withFloats(value: unknown, written: unknown): unknown {
  if (typeof value === 'number') return /[.e]/i.test(written as string) ? new Float(value) : value
  if (!isContainer(value)) return value

  const texts = written as Record<string, unknown>
  if (Array.isArray(value)) return value.map((part, index) => withFloats(part, texts[index]))
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, withFloats(part, texts[key])]))
}

/** Encodes floats, lists and maps itself, and leaves other values to the library. */
function cborOf(value: unknown, options: { isSorted: boolean }): Uint8Array {
  if (value instanceof Float) {
    const bytes = Buffer.alloc(9, cborFloat)
    bytes.writeDoubleBE(value.value, 1)
    return bytes
  }
  if (!isContainer(value)) return dagCbor.encode(value)

  if (Array.isArray(value)) return Buffer.concat([cborHead(cborList, value.length), ...cborOfItems(value, options)])

  const entries = Object.entries(value).map(([key, part]) => [dagCbor.encode(key), cborOf(part, options)] as const)
  // An encoded key begins with its length, so this puts shorter keys first, as DAG-CBOR requires.
  if (options.isSorted) entries.sort(([a], [b]) => Buffer.compare(a, b))
  return Buffer.concat([cborHead(cborMap, entries.length), ...entries.flat()])
}

/** Leaves each run of simple items to the library at once, because a call costs far more than an item. */
function* cborOfItems(items: unknown[], options: { isSorted: boolean }): Generator<Uint8Array> {
  const withoutHead = (run: unknown[]) => dagCbor.encode(run).subarray(cborHead(cborList, run.length).byteLength)
  let start = 0

  for (const [at, item] of items.entries()) {
    if (!(item instanceof Float) && !isContainer(item)) continue

    if (start < at) yield withoutHead(items.slice(start, at))
    yield cborOf(item, options)
    start = at + 1
  }
  if (start < items.length) yield withoutHead(items.slice(start))
}

/** A list or map begins with its length as an unsigned integer, with other upper bits. */
function cborHead(type: number, length: number): Uint8Array {
  const head = Uint8Array.from(dagCbor.encode(length))
  head[0]! |= type
  return head
}
