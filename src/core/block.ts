// A Block is bytes whose hash has been checked, by verifying them against a CID or by computing the CID from them. Code
// that receives a Block may store or serve it without hashing it again.

import { hash } from 'node:crypto'
import type { CID } from 'multiformats/cid'
import { bytesOfText, sameBytes, textOf } from '../base/bytes.ts'
import { CodedError } from '../base/errors.ts'
import { varintBytes } from '../base/frames.ts'
import { cidFrom } from './cid.ts'
import { type BlakeName, blake, blakeDigestBytes } from './crypto/blake.ts'
import { limits } from './limits.ts'

export type CoreErrorCode =
  | 'MISMATCH'
  | 'HASH_UNSUPPORTED'
  | 'NOT_ADMITTED'
  | 'BLOCK_TOO_LARGE'
  | 'CALL_REFUSED'
  | 'CALLS_FULL'
  | 'IPNS_EXPIRED'
  | 'IPNS_INVALID'
  | 'NOT_TAKEN'
  | 'REF_INVALID'
  | 'ROLE_REFUSED'
  | 'SIZE_INVALID'
  | 'STREAM_BROKEN'
  | 'TIME_INVALID'

export class CoreError extends CodedError<CoreErrorCode> {}

/** Multicodec numbers of the formats that are read here; plain CBOR and JSON have no links. */
export const codecs = { cbor: 0x51, raw: 0x55, dagPb: 0x70, dagCbor: 0x71, dagJson: 0x0129, json: 0x0200 } as const
/** Signed or encrypted CBOR. Its blocks can be stored, but they are not converted and their links are not followed. */
export const dagJoseCodec = 0x85

export const sha256Code = 0x12
/**
 * SHA-256 under a multihash code of the private-use range. It names encrypted blocks and their manifests, so that a
 * request for a sealed CID can never return a plain block.
 */
export const sealedCode = 0x300001
/**
 * The multihash code of a digest that consists of a local secret and a SHA-256. The store keeps the plaintext of
 * private folders under such hashes, so other peers cannot request it.
 */
export const hiddenCode = 0x300002
const sha256Bytes = 32
const identityCode = 0x00
const hashNames = new Map([
  [sha256Code, 'sha256'],
  [sealedCode, 'sha256'],
  [hiddenCode, 'sha256'],
  [0x13, 'sha512'],
  [0x14, 'sha3-512'],
  [0x15, 'sha3-384'],
  [0x16, 'sha3-256'],
])
const blakeNames = new Map<number, BlakeName>([
  [0xb220, 'blake2b-256'],
  [0x1e, 'blake3'],
])

const noBytes = new Uint8Array(0)
/** The digest of empty input, by multihash code. Computing those of BLAKE would load its code, so they are constants. */
const emptyDigests = new Map<number, Uint8Array>([
  [0xb220, Buffer.from('0e5751c026e543b2e8ab2eb06099daa1d1e5df47778f7787faab45cdf12fe3a8', 'hex')],
  [0x1e, Buffer.from('af1349b9f5f9a1a6a0404dea36dcc9499bcb25c9adc112b7cc9a93cae41f3262', 'hex')],
])

/** A reference-counted buffer that is reused as soon as its last reference is released. */
export interface LentMemory {
  readonly bytes: Uint8Array
  /** Adds a reference. Code that needs the bytes later must call this before the call that passed them returns. */
  hold(): void
  release(): void
  /**
   * Starts to hash the bytes on another thread, or returns undefined if that is not worthwhile. The bytes must never
   * change afterwards, and the caller must keep its reference until the promise resolves. It never rejects.
   */
  hashAhead?(): Promise<void> | undefined
  /** The SHA-256 that `hashAhead` has computed, with one character per byte. */
  readonly sha256?: string | undefined
}

/** The SHA-256 of `bytes`, if they are the whole of this buffer and another thread has hashed it. */
function hashedAhead(bytes: Uint8Array, memory: LentMemory | undefined): string | undefined {
  return memory?.bytes === bytes ? memory.sha256 : undefined
}

/** Starts `hashAhead` if SHA-256 is the hash that will be needed. */
export function hashAheadFor(hashCode: number, memory: LentMemory | undefined): Promise<void> | undefined {
  return hashNames.get(hashCode) === 'sha256' ? memory?.hashAhead?.() : undefined
}

export class Block {
  readonly cid: CID
  readonly bytes: Uint8Array
  /** Set if the bytes are in a borrowed buffer. They are then valid only while a reference to it is held. */
  readonly memory: LentMemory | undefined

  private constructor(cid: CID, bytes: Uint8Array, memory?: LentMemory) {
    this.cid = cid
    this.bytes = bytes
    this.memory = memory
  }

  /** This block, with its bytes copied out of the borrowed buffer if it has one. */
  lasting(): Block {
    return this.memory ? new Block(this.cid, new Uint8Array(this.bytes)) : this
  }

  /** Checks bytes against their CID. Throws MISMATCH, HASH_UNSUPPORTED or BLOCK_TOO_LARGE. */
  static verify(cid: CID, bytes: Uint8Array, memory?: LentMemory): Block {
    if (bytes.byteLength > limits.blockBytesMax)
      throw new CoreError(
        'BLOCK_TOO_LARGE',
        `block ${cid} has ${bytes.byteLength} bytes; the limit is ${limits.blockBytesMax}`,
      )
    if (!matches(cid, bytes, memory))
      throw new CoreError('MISMATCH', `the data does not match the hash of block ${cid}`)

    return new Block(cid, bytes, memory)
  }

  /** Like `verify`, for bytes read from disk: returns undefined on a mismatch. Throws HASH_UNSUPPORTED. */
  static matching(cid: CID, bytes: Uint8Array, memory?: LentMemory): Block | undefined {
    return matches(cid, bytes, memory) ? new Block(cid, bytes, memory) : undefined
  }

  /**
   * Skips verification. Only for bytes that the store has verified before and knows to be unchanged, or that another
   * thread of this process has read and hashed.
   */
  static known(cid: CID, bytes: Uint8Array, memory?: LentMemory): Block {
    return new Block(cid, bytes, memory)
  }

  /** A new block: SHA-256, CIDv1 (or v0, for dag-pb only). */
  static of(codec: number, bytes: Uint8Array, version: 0 | 1 = 1, memory?: LentMemory): Block {
    // Build the CID as a string with one character per byte. 0x12 is SHA-256, 0x20 its length, and 0x01 the CID
    // version.
    const multihash = `\x12\x20${hashedAhead(bytes, memory) ?? sha256Text(bytes)}`
    const prefix = version === 0 ? '' : `\x01${textOf(varintBytes(codec))}`
    return new Block(cidFrom(bytesOfText(prefix + multihash)), bytes, memory)
  }
}

export function isSealed({ multihash }: CID): boolean {
  return multihash.code === sealedCode
}

/** True for the names under which the store has the blocks of private folders. */
export function isPrivateBlock(cid: CID): boolean {
  return isSealed(cid) || cid.multihash.code === hiddenCode
}

/** The digest by multihash code; undefined for hashes that we do not know. */
export function digestOf(code: number, bytes: Uint8Array): Uint8Array | undefined {
  if (code === identityCode) return bytes.byteLength <= limits.identityBytesMax ? bytes : undefined

  const name = hashNames.get(code)
  if (name !== undefined) return hashed(name, bytes)

  const blakeName = blakeNames.get(code)
  return blakeName && blake(blakeName, bytes)
}

/** True if the bytes have the CID's hash. Throws HASH_UNSUPPORTED. */
export function matches(cid: CID, bytes: Uint8Array, memory?: LentMemory): boolean {
  requireKnownHash(cid)

  // A truncated digest never matches, since accepting it would make forgery cheap.
  const { code, digest } = cid.multihash
  const name = hashNames.get(code)
  if (name !== undefined) {
    const expected = code === hiddenCode ? digest.subarray(-sha256Bytes) : digest
    const known = name === 'sha256' ? hashedAhead(bytes, memory) : undefined
    return (known ?? hash(name, bytes, 'binary')) === textOf(expected)
  }

  const actual = code === identityCode ? bytes : blake(blakeNames.get(code)!, bytes)
  return sameBytes(actual, digest)
}

/** Throws HASH_UNSUPPORTED unless we can check blocks of this CID. */
export function requireKnownHash(cid: CID): void {
  const { code, digest } = cid.multihash
  if (code === identityCode && digest.byteLength > limits.identityBytesMax)
    throw new CoreError('HASH_UNSUPPORTED', `${cid} has more than ${limits.identityBytesMax} bytes of inline data`)

  if (code === identityCode || hashNames.has(code)) return
  if (!blakeNames.has(code))
    throw new CoreError(
      'HASH_UNSUPPORTED',
      `${cid} uses multihash 0x${code.toString(16)}, which potluck cannot verify (it knows SHA-2, SHA-3, BLAKE2b-256 and BLAKE3)`,
    )
  if (digest.byteLength !== blakeDigestBytes)
    throw new CoreError(
      'HASH_UNSUPPORTED',
      `${cid} has a ${blakeNames.get(code)} digest of ${digest.byteLength} bytes; potluck verifies only those of ${blakeDigestBytes}`,
    )
}

/** The bytes that an identity CID carries; undefined for all others. */
export function inlineBytes(cid: CID): Uint8Array | undefined {
  return cid.multihash.code === identityCode ? cid.multihash.digest : undefined
}

/**
 * The bytes of a block that need not be fetched: the content of an identity CID, or an empty array for the hash of
 * empty input (an empty file). Kubo does not send empty blocks.
 */
export function impliedBytes(cid: CID): Uint8Array | undefined {
  const { code, digest } = cid.multihash
  if (code === identityCode) return digest

  const isPrivateHash = code >= sealedCode
  const emptyDigest = isPrivateHash ? undefined : emptyDigestOf(code)
  if (!emptyDigest) return undefined

  // The first byte rules out nearly all CIDs, at less cost than a full comparison.
  const isEmpty = emptyDigest[0] === digest[0] && sameBytes(emptyDigest, digest)
  return isEmpty ? noBytes : undefined
}

/** Computed at first use, so that a command that hashes nothing does not load `node:crypto`. */
function emptyDigestOf(code: number): Uint8Array | undefined {
  const known = emptyDigests.get(code)
  if (known) return known

  const computed = digestOf(code, noBytes)
  if (computed) emptyDigests.set(code, computed)
  return computed
}

export function sha256(bytes: Uint8Array): Uint8Array {
  return hashed('sha256', bytes)
}

/** SHA-256 as a string; `binary` has one character per byte. A string is hashed as UTF-8. */
export function sha256Text(content: Uint8Array | string, encoding: 'binary' | 'hex' = 'binary'): string {
  return hash('sha256', content, encoding)
}

// Gets the digest as a string and converts it: for short inputs, Node.js takes three times as long to return a Buffer.
function hashed(name: string, bytes: Uint8Array): Uint8Array {
  return bytesOfText(hash(name, bytes, 'binary'))
}

/** A map key that is the same for all CIDs with the same multihash. */
export function keyOfBlock({ multihash }: CID): string {
  return textOf(multihash.bytes)
}
