// Encodes and decodes dag-pb nodes. Encoding uses @ipld/dag-pb. Decoding is implemented here, just as strictly, because
// that library drops a byte order mark at the start of a name, which would rename the file.
// Format: https://ipld.io/specs/codecs/dag-pb/spec/

import { encode } from '@ipld/dag-pb'
import type { CID } from 'multiformats/cid'
import { textOf } from '../../../base/bytes.ts'
import { bytesOfName, nameOfBytes } from '../../../base/name-bytes.ts'
import { cidFrom } from '../../../core/cid.ts'
import { isUsualRawCid } from './raw-cid.ts'

export interface Link {
  /** Not well-formed if its bytes are not UTF-8; see name-bytes.ts. */
  name: string
  cid: CID
  /** The declared size of the linked DAG. It is unverified, so nothing may rely on it. */
  tsize: number
}

/**
 * A compact form of `Link`, which needs a tenth of the memory of a CID object. That matters because a directory can
 * have any number of entries.
 */
export interface PackedLink {
  name: string
  /** The CID's bytes as a Latin-1 string. */
  cid: string
  tsize: number
}

export function packed({ name, cid, tsize }: Link): PackedLink {
  return { name, cid: textOf(cid.bytes), tsize }
}

export function unpacked({ name, cid, tsize }: PackedLink): Link {
  return { name, cid: cidFrom(Buffer.from(cid, 'latin1')), tsize }
}

export interface PbNode {
  data: Uint8Array | undefined
  links: Link[]
}

/** Links must be in the order of their names' bytes. */
export function encodePb(data: Uint8Array, links: Link[]): Uint8Array {
  return encode({ Data: data, Links: links.map(({ name, cid, tsize }) => ({ Hash: cid, Name: name, Tsize: tsize })) })
}

/**
 * Decodes a node. Links whose names do not start with `begins` are checked for structure but omitted, because
 * constructing all links would dominate a lookup. Throws a plain Error, to which the caller adds the block's CID.
 */
export function decodePb(bytes: Uint8Array, begins = ''): PbNode {
  const cursor = new Cursor(bytes)
  const namePrefix = bytesOfName(begins)
  const links: Link[] = []

  const data = readNode(cursor, (cidAt, cidEnd, nameAt, nameEnd, tsize) => {
    if (!cursor.has(namePrefix, nameAt, nameEnd)) return
    const cid = cidFrom(cursor.piece(cidAt, cidEnd))
    links.push({ cid, name: cursor.text(nameAt, nameEnd), tsize })
  })
  return { data, links }
}

/** Like `decodePb`, but returns only the CIDs of the links. `skipRaw` omits raw CIDs that have a SHA-256 hash. */
export function decodePbLinks(bytes: Uint8Array, skipRaw: boolean): CID[] {
  const cursor = new Cursor(bytes)
  const cids: CID[] = []
  readNode(cursor, (cidAt, cidEnd) => {
    if (skipRaw && isUsualRawCid(bytes, cidAt, cidEnd)) return
    cids.push(cidFrom(cursor.piece(cidAt, cidEnd)))
  })
  return cids
}

/** False if a link's name is not valid UTF-8, so that decoding the node and encoding it again would change the name. */
export function hasExactNames(bytes: Uint8Array): boolean {
  const cursor = new Cursor(bytes)
  let isExact = true
  readNode(cursor, (_cidAt, _cidEnd, nameAt, nameEnd) => {
    isExact &&= cursor.text(nameAt, nameEnd).isWellFormed()
  })
  return isExact
}

/** Receives the positions of a link's CID and name. */
type OnLink = (cidAt: number, cidEnd: number, nameAt: number, nameEnd: number, tsize: number) => void

/** Parses a node, calls `onLink` for each of its links, and returns its data field. */
function readNode(cursor: Cursor, onLink: OnLink): Uint8Array | undefined {
  let data: Uint8Array | undefined
  // The links may come before or after the data, but not on both sides of it.
  let linksBegun = false
  let linksEnded = false

  while (cursor.at < cursor.length) {
    const tag = cursor.varint()
    if (tag !== dataTag && tag !== linkTag) throw new Error('it has an unknown field')
    const end = cursor.end()

    if (tag === dataTag) {
      if (data) throw new Error('it has two data fields')
      data = cursor.piece(cursor.at, end)
      linksEnded = linksBegun
    } else {
      if (linksEnded) throw new Error('its links are not together')
      linksBegun = true
      readLink(cursor, end, onLink)
    }
    cursor.at = end
  }

  return data
}

/** The protobuf tags of the fields of a node, and of the fields of a link. */
const dataTag = 0x0a
const linkTag = 0x12
const hashTag = 0x0a
const nameTag = 0x12
const tsizeTag = 0x18

/** Parses a link into offsets only, so that nothing is allocated for the many links that a caller skips. */
function readLink(cursor: Cursor, end: number, onLink: OnLink): void {
  // An end of 0 means that the field has not appeared yet.
  let cidEnd = 0
  let nameEnd = 0
  let cidAt = 0
  let nameAt = 0
  let tsize: number | undefined

  while (cursor.at < end) {
    const tag = cursor.varint()

    // Each field may appear once, and only before the later ones.
    const allowsTsize = tsize === undefined
    const allowsName = allowsTsize && nameEnd === 0
    const allowsHash = allowsName && cidEnd === 0

    if (tag === hashTag && allowsHash) {
      cidEnd = cursor.end(end)
      cidAt = cursor.at
      cursor.at = cidEnd
    } else if (tag === nameTag && allowsName) {
      nameEnd = cursor.end(end)
      nameAt = cursor.at
      cursor.at = nameEnd
    } else if (tag === tsizeTag && allowsTsize) {
      tsize = cursor.varint()
    } else {
      throw new Error('one of its links has an unknown, repeated or misplaced field')
    }
  }

  if (cursor.at > end) throw new Error('it ends inside a number')
  if (cidEnd === 0) throw new Error('one of its links has no CID')
  onLink(cidAt, cidEnd, nameAt, nameEnd, tsize ?? 0)
}

/** A read position in a block. One cursor serves the whole block, since a directory can have thousands of links. */
class Cursor {
  readonly #bytes: Buffer
  at = 0

  constructor({ buffer, byteOffset, byteLength }: Uint8Array) {
    this.#bytes = Buffer.from(buffer, byteOffset, byteLength)
  }

  get length(): number {
    return this.#bytes.length
  }

  /** Reads up to 64 bits. Values above 2^53 are rounded, but only a bogus `tsize` can be that large. */
  varint(): number {
    let value = 0
    for (let shift = 0, factor = 1; shift < 64; shift += 7, factor *= 128) {
      const byte = this.#bytes[this.at++]
      if (byte === undefined) throw new Error('it ends inside a number')
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
    throw new Error('it has a number that is too large')
  }

  /** Reads a field's length prefix, and returns the offset at which the field ends. */
  end(limit = this.#bytes.byteLength): number {
    const length = this.varint()
    if (this.at + length > limit) throw new Error('it ends inside a field')
    return this.at + length
  }

  /** Whether the range begins with these bytes. */
  has(bytes: Buffer, from: number, to: number): boolean {
    if (to - from < bytes.byteLength) return false
    for (let at = 0; at < bytes.byteLength; at++) if (this.#bytes[from + at] !== bytes[at]) return false
    return true
  }

  piece(from: number, to: number): Uint8Array {
    const { buffer, byteOffset } = this.#bytes
    return new Uint8Array(buffer, byteOffset + from, to - from)
  }

  text(from: number, to: number): string {
    const text = this.#bytes.toString('utf8', from, to)
    return text.includes('\ufffd') ? nameOfBytes(this.#bytes.subarray(from, to)) : text
  }
}
