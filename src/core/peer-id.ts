// Parses PeerIds as other programs write them: the multihash of a public key in base58, or a CID of it in base 36, 32
// or 58. The input is untrusted, and a well-formed PeerId does not prove possession of the key.
// Format: https://github.com/libp2p/specs/blob/master/peer-ids/peer-ids.md#string-representation
import { base32 } from 'multiformats/bases/base32'
import { base36 } from 'multiformats/bases/base36'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import type { PeerId } from './peer.ts'

export const libp2pKeyCodec = 0x72
/** Multihashes of keys: the protobuf of an Ed25519 or a secp256k1 key itself, or the SHA-256 of a longer key. */
const keyForms = [
  { prefix: [0x00, 0x24, 0x08, 0x01, 0x12, 0x20], bytes: 38 },
  { prefix: [0x00, 0x25, 0x08, 0x02, 0x12, 0x21], bytes: 39 },
  { prefix: [0x12, 0x20], bytes: 34 },
]

/** Characters of the longest spelling: a secp256k1 key in base 32 has 67. */
const textCharactersMax = 80

/** Converts any spelling of a PeerId to base58; undefined if the text is not a PeerId. */
export function readPeerId(text: string): PeerId | undefined {
  const multihash = keyMultihashOf(text)
  if (!multihash) return undefined

  const isKey = keyForms.some(
    ({ prefix, bytes }) => multihash.byteLength === bytes && prefix.every((byte, at) => multihash[at] === byte),
  )
  return isKey ? (base58btc.baseEncode(multihash) as PeerId) : undefined
}

/** Decodes the multihash of a text in PeerId syntax, without checking the key type; undefined for other text. */
export function keyMultihashOf(text: string): Uint8Array | undefined {
  if (text.length > textCharactersMax) return undefined

  try {
    if (/^(1|Qm)/.test(text)) return base58btc.baseDecode(text)
    const cid = CID.parse(text, base36.decoder.or(base32.decoder).or(base58btc.decoder))
    return cid.code === libp2pKeyCodec ? cid.multihash.bytes : undefined
  } catch {
    return undefined
  }
}
