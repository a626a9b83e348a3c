// Recognizes the CID of a raw block in its encoded form, so that walks over metadata need not construct it. Pure.
import { codecs } from '../../../core/block.ts'

const sha256Code = 0x12
const digestBytes = 32

/** True if the range holds exactly a CIDv1 with the raw codec and a SHA-256 hash. */
export function isUsualRawCid(bytes: Uint8Array, from: number, to: number): boolean {
  // Four bytes precede the digest: version, codec, hash code and digest length.
  const isRaw = to - from === 4 + digestBytes && bytes[from] === 1 && bytes[from + 1] === codecs.raw
  return isRaw && bytes[from + 2] === sha256Code && bytes[from + 3] === digestBytes
}
