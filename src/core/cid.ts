// Fast decoding of binary CIDs. A folder has a link for each of its thousands of files, and the general decoder takes
// several microseconds per link. Nearly all CIDs use SHA-256 and a one-byte codec, so their layout is fixed.
import { CID } from 'multiformats/cid'
import { Digest } from 'multiformats/hashes/digest'

const sha256Code = 0x12
const digestBytes = 32
const multihashBytes = 2 + digestBytes
const dagPbCode = 0x70

/** The CID shares the bytes, which must not change afterwards. Throws a plain Error for an invalid CID. */
export function cidFrom(bytes: Uint8Array): CID {
  // A CIDv0 is only a multihash. A CIDv1 has a prefix before it: the version, and the codec as a varint.
  const prefixBytes = bytes.byteLength - multihashBytes
  const isSha256 = bytes[prefixBytes] === sha256Code && bytes[prefixBytes + 1] === digestBytes
  if (isSha256 && prefixBytes === 0) return cidSharing(0, dagPbCode, bytes, 0)

  const isShortV1 = prefixBytes === 2 && bytes[0] === 1 && bytes[1]! < 0x80
  if (isSha256 && isShortV1) return cidSharing(1, bytes[1]!, bytes, 2)

  return CID.decode(bytes)
}

/**
 * Decodes the CID at the start of `bytes`, and returns it with the remaining bytes. As with `cidFrom`, the CID shares
 * the input's memory, and an invalid CID throws.
 */
export function firstCid(bytes: Uint8Array): [CID, Uint8Array] {
  const length = 2 + multihashBytes
  const isSha256 = bytes[0] === 1 && bytes[1]! < 0x80 && bytes[2] === sha256Code && bytes[3] === digestBytes
  if (!isSha256 || bytes.byteLength < length) return CID.decodeFirst(bytes)

  return [cidSharing(1, bytes[1]!, bytes, 2), bytes.subarray(length)]
}

/** Builds a SHA-256 CID whose parts are views of the given bytes. The multihash follows `prefixBytes` bytes. */
function cidSharing(version: 0 | 1, codec: number, { buffer, byteOffset }: Uint8Array, prefixBytes: number): CID {
  const at = byteOffset + prefixBytes
  const multihash = new Uint8Array(buffer, at, multihashBytes)
  const digest = new Digest(sha256Code, digestBytes, new Uint8Array(buffer, at + 2, digestBytes), multihash)
  const whole = version === 0 ? multihash : new Uint8Array(buffer, byteOffset, prefixBytes + multihashBytes)
  return new CID(version, codec, digest, whole)
}

/** Undefined if the text is missing or is not a CID. */
export function parseCid(text: string | undefined): CID | undefined {
  try {
    return text === undefined ? undefined : CID.parse(text)
  } catch {
    return undefined
  }
}

/** The CIDv1 of a CIDv0, and the reverse. Undefined if there is no CIDv0, which requires DAG-PB and a full SHA-256. */
export function otherVersionOf(cid: CID): CID | undefined {
  if (cid.version === 0) return cid.toV1()

  const { code, size } = cid.multihash
  const hasV0 = cid.code === dagPbCode && code === sha256Code && size === digestBytes
  return hasV0 ? cid.toV0() : undefined
}
