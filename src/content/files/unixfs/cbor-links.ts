// Finds the links of a DAG-CBOR block without building its values. It accepts only the plain, canonical encodings that
// potluck itself writes, and leaves every other block to the full decoder, which also reports the errors.
import type { CID } from 'multiformats/cid'
import { copyOf } from '../../../base/bytes.ts'
import { cidFrom } from '../../../core/cid.ts'
import { isUsualRawCid } from './raw-cid.ts'

/** The major types, which are the upper three bits of an item's first byte. `count` is an unsigned integer. */
const major = { count: 0, bytes: 2, text: 3, list: 4, map: 5, tag: 6 } as const
const falseByte = 0xf4
const nullByte = 0xf6
const cidTag = 42
const depthMax = 32
/** The smallest numbers whose canonical encoding has 1, 2, 4 and 8 bytes after an item's initial byte. */
const canonicalMinimum = [24, 2 ** 8, 2 ** 16, 2 ** 32]

/** The links in order, or undefined if the block needs the full decoder. */
export function scanCborLinks(bytes: Uint8Array, skipRaw: boolean): CID[] | undefined {
  const scanner = new CborLinkScanner(bytes, skipRaw)
  try {
    const isAccepted = scanner.item(0) && scanner.at === bytes.length
    return isAccepted ? scanner.links : undefined
  } catch {
    // A malformed CID.
    return undefined
  }
}

/** Methods return false or -1 for input that they do not accept. */
class CborLinkScanner {
  readonly links: CID[] = []
  at = 0
  readonly #bytes: Uint8Array
  readonly #skipRaw: boolean

  constructor(bytes: Uint8Array, skipRaw: boolean) {
    this.#bytes = bytes
    this.#skipRaw = skipRaw
  }

  item(depth: number): boolean {
    const first = this.#bytes[this.at]
    if (first === undefined || depth > depthMax) return false
    const isBooleanOrNull = first >= falseByte && first <= nullByte
    if (isBooleanOrNull) return this.#skip(1)

    const kind = first >> 5
    const count = this.#head(kind)
    if (count < 0) return false

    switch (kind) {
      case major.count:
        return true
      case major.bytes:
      case major.text:
        return this.#skip(count)
      case major.tag:
        return count === cidTag && this.#link()
      case major.map:
        return this.#map(count, depth)
      case major.list:
        return this.#list(count, depth)
      default:
        return false
    }
  }

  #list(size: number, depth: number): boolean {
    for (let index = 0; index < size; index++) if (!this.item(depth + 1)) return false
    return true
  }

  /**
   * Keys must be lowercase words in canonical order. That excludes duplicates, and keys that JavaScript would reorder.
   */
  #map(size: number, depth: number): boolean {
    let previousKey = ''
    for (let index = 0; index < size; index++) {
      const length = this.#head(major.text)
      if (length < 1 || length > 32 || !this.#skip(length)) return false

      const key = String.fromCharCode(...this.#bytes.subarray(this.at - length, this.at))
      const isInOrder = key.length > previousKey.length || (key.length === previousKey.length && key > previousKey)
      if (!isInOrder || !/^[a-z]+$/.test(key)) return false

      if (!this.item(depth + 1)) return false
      previousKey = key
    }
    return true
  }

  #link(): boolean {
    const length = this.#head(major.bytes)
    // The CID follows a zero byte.
    const from = this.at + 1
    if (length < 1 || this.#bytes[this.at] !== 0 || !this.#skip(length)) return false

    const isSkipped = this.#skipRaw && isUsualRawCid(this.#bytes, from, this.at)
    if (!isSkipped) this.links.push(cidFrom(copyOf(this.#bytes, from, this.at)))
    return true
  }

  /** Reads the number or length that starts the next item, which must have the major type `kind`. */
  #head(kind: number): number {
    const first = this.#bytes[this.at++]
    if (first === undefined || first >> 5 !== kind) return -1

    // The lower five bits hold a number below 24 themselves.
    const lowBits = first & 0x1f
    if (lowBits < 24) return lowBits

    // 24 to 27 announce a number of 1, 2, 4 or 8 bytes.
    if (lowBits > 27) return -1
    const sizeClass = lowBits - 24
    const from = this.at
    if (!this.#skip(1 << sizeClass)) return -1

    let count = 0
    for (let at = from; at < this.at; at++) count = count * 256 + this.#bytes[at]!
    const isCanonical = count >= canonicalMinimum[sizeClass]!
    return isCanonical && count <= Number.MAX_SAFE_INTEGER ? count : -1
  }

  #skip(length: number): boolean {
    this.at += length
    return this.at <= this.#bytes.length
  }
}
