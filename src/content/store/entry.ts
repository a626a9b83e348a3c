// The catalog entry of one block and its encoding: where the bytes are, when the block was written, and whether it is
// held for the cluster. Entries of earlier catalog versions decode as they are.
//
// An entry begins with four varints: kind plus 8 times `leafCodec`, size, generation and `since`. What follows depends
// on the kind:
//
//   inline      [held [slot]]
//   file        file ID, [held]
//   cloned      file ID, offset, [held]
//   reference   held with the flag `broken`, [the legacy location]
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { readVarint, varintBytes } from '../../base/frames.ts'
import { codecs } from '../../core/block.ts'
import type { BlockReference } from '../../core/ports.ts'

/** The fields that all kinds of entries share. */
export interface Life {
  sizeBytes: number
  /** The catalog's generation (a counter of collections and losses) when the block was last written or touched. */
  generation: number
  /**
   * A generation in which the store already had the block. It is encoded times two, in the field where older versions
   * of potluck kept their garbage collection mark.
   */
  since: number
  /** Set if the block counts against the space that this peer offers to its cluster. */
  held?: Held | undefined
  /** A codec under which the block is known to have no links (leaf-marks.ts). */
  leafCodec?: number | undefined
}

export interface Held {
  generation: number
  /**
   * True if `held` was set by a write under a lease, for content that this peer is about to hold; false if a garbage
   * collection set it.
   */
  isLeased: boolean
}

/** The bytes are in the catalog, under `slot` if there is one, and otherwise under the block's own key. */
type InCatalog = { kind: 'inline'; slot?: number }
type InOwnFile = { kind: 'file'; fileId: string }
/** The bytes are only in users' files (references.ts). Before version 3, the entry itself held its one location. */
type InUsersFiles = { kind: 'reference'; broken: boolean; legacy?: BlockReference }
/** The bytes are in a clone or pack, a file that holds many blocks. */
type InSharedFile = { kind: 'cloned'; fileId: string; offset: number }

export type Entry = Life & (InCatalog | InOwnFile | InUsersFiles | InSharedFile)

const kinds = ['inline', 'file', 'reference', 'cloned'] as const
/** The first number of an entry has room for this many kinds. */
const kindsMax = 8
const idLength = 12
const utf8Encoder = new TextEncoder()
const utf8Decoder = new TextDecoder()

/** A CID for the key of an entry, which is a multihash. It has the raw codec, because the catalog records none. */
export function rawCidOf(key: Uint8Array): CID {
  return CID.createV1(codecs.raw, Digest.decode(key))
}

/** The space that a block takes in the store. */
export function ownBytesOf({ kind, sizeBytes }: Entry): number {
  return kind === 'reference' ? 0 : sizeBytes
}

/** True if the block is only in users' files, and the last attempt to read it failed. */
export function isBrokenReference(entry: Entry): boolean {
  return entry.kind === 'reference' && entry.broken
}

/** True if both entries name the same stored bytes. */
export function isSameCopy(current: Entry | undefined, before: Entry): boolean {
  const fileOf = (entry: Entry | undefined) => entry && 'fileId' in entry && entry.fileId
  return current?.kind === before.kind && fileOf(current) === fileOf(before)
}

export function encodeEntry(entry: Entry): Uint8Array {
  const kindAndCodec = kinds.indexOf(entry.kind) + kindsMax * (entry.leafCodec ?? 0)
  const fields = [kindAndCodec, entry.sizeBytes, entry.generation, 2 * entry.since].map(varintBytes)
  const held = heldNumber(entry.held)

  if (entry.kind === 'reference') {
    fields.push(varintBytes(withFlag(held, entry.broken)))
    if (entry.legacy) fields.push(...encodeLegacy(entry.legacy))
    return Buffer.concat(fields)
  }

  if (entry.kind !== 'inline') fields.push(utf8Encoder.encode(entry.fileId))
  if (entry.kind === 'cloned') fields.push(varintBytes(entry.offset))

  // `held` and `slot` come last, where older versions that do not know these fields ignore them.
  const slot = entry.kind === 'inline' ? entry.slot : undefined
  if (held > 0 || slot) fields.push(varintBytes(held))
  if (slot) fields.push(varintBytes(slot))
  return Buffer.concat(fields)
}

function encodeLegacy({ path, offset, length, mtimeMs }: BlockReference): Uint8Array[] {
  const mtime = new Uint8Array(Float64Array.of(mtimeMs).buffer)
  return [varintBytes(offset), varintBytes(length), mtime, utf8Encoder.encode(path)]
}

/** Packs a flag into the lowest bit. */
function withFlag(number: number, flag: boolean): number {
  return 2 * number + (flag ? 1 : 0)
}

function heldNumber(held: Held | undefined): number {
  return held ? withFlag(held.generation, held.isLeased) : 0
}

function heldOf(number: number): Pick<Life, 'held'> {
  if (number === 0) return {}
  return { held: { generation: Math.floor(number / 2), isLeased: number % 2 === 1 } }
}

export function decodeEntry(bytes: Uint8Array): Entry {
  const reader = new EntryReader(bytes)
  const kindAndCodec = reader.number()
  const kind = kinds[kindAndCodec % kindsMax]
  const life: Life = { sizeBytes: reader.number(), generation: reader.number(), since: Math.floor(reader.number() / 2) }
  if (kindAndCodec >= kindsMax) life.leafCodec = Math.floor(kindAndCodec / kindsMax)

  switch (kind) {
    case 'inline': {
      const held = reader.optionalHeld()
      const slot = reader.isAtEnd ? {} : { slot: reader.number() }
      return Object.assign(life, { kind }, held, slot)
    }
    case 'file':
      return { ...life, kind, fileId: reader.fileId(), ...reader.optionalHeld() }
    case 'cloned':
      return { ...life, kind, fileId: reader.fileId(), offset: reader.number(), ...reader.optionalHeld() }
    default:
      return decodeReference(reader, life)
  }
}

function decodeReference(reader: EntryReader, life: Life): Entry {
  const heldAndBroken = reader.number()
  const held = heldOf(Math.floor(heldAndBroken / 2))
  const entry = { ...life, ...held, kind: 'reference', broken: heldAndBroken % 2 === 1 } as const
  return reader.isAtEnd ? entry : { ...entry, legacy: reader.legacyLocation() }
}

/** Reads the fields of an encoded entry, one after the other. */
class EntryReader {
  readonly #bytes: Uint8Array
  #position = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#bytes.byteLength
  }

  number(): number {
    const { value, next } = readVarint(this.#bytes, this.#position)
    this.#position = next
    return value
  }

  optionalHeld(): Pick<Life, 'held'> {
    return this.isAtEnd ? {} : heldOf(this.number())
  }

  fileId(): string {
    const start = this.#position
    this.#position += idLength
    return utf8Decoder.decode(this.#bytes.subarray(start, this.#position))
  }

  /** Reads what `encodeLegacy` writes. The path takes the rest of the entry. */
  legacyLocation(): BlockReference {
    const bytes = this.#bytes
    const offset = this.number()
    const length = this.number()
    const mtimeMs = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).readDoubleLE(this.#position)
    const path = utf8Decoder.decode(bytes.subarray(this.#position + Float64Array.BYTES_PER_ELEMENT))
    return { path, offset, length, mtimeMs }
  }
}
