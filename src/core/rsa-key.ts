// Verifies RSA signatures, which other programs use for older IPNS names. The name is only the key's hash, so the key
// must accompany the signature. Format: https://github.com/libp2p/specs/blob/master/peer-ids/peer-ids.md#keys

import { createPublicKey, verify } from 'node:crypto'
import { base58btc } from 'multiformats/bases/base58'
import { equals } from 'uint8arrays/equals'
import { fields } from '../base/protobuf.ts'
import { sha256 } from './block.ts'
import type { PeerId } from './peer.ts'

const fieldNumbers = { type: 1, data: 2 } as const
const rsaKeyType = 0
/** The accepted range of key sizes. Shorter keys can be broken, and longer ones are slow to verify. */
export const rsaBits = { least: 2_048, most: 8_192 } as const

/** Whether the name is the hash of a key, and not the key itself. */
export function isHashOfKey(name: PeerId): boolean {
  return name.startsWith('Qm')
}

/** True if `key` hashes to `name` and has signed these bytes. */
export function isSignedWith(key: Uint8Array, name: PeerId, bytes: Uint8Array, signature: Uint8Array): boolean {
  // Skip the two bytes of the multihash's code and length.
  const hash = base58btc.baseDecode(name).subarray(2)
  if (!equals(sha256(key), hash)) return false

  try {
    const fieldsByNumber = new Map([...fields(key)].map((field) => [field.number, field]))
    const type = fieldsByNumber.get(fieldNumbers.type)?.value ?? rsaKeyType
    const spki = createPublicKey({
      key: Buffer.from(fieldsByNumber.get(fieldNumbers.data)!.bytes),
      format: 'der',
      type: 'spki',
    })

    const bits = spki.asymmetricKeyDetails?.modulusLength ?? 0
    const isAcceptedSize = bits >= rsaBits.least && bits <= rsaBits.most
    return type === rsaKeyType && isAcceptedSize && verify('sha256', bytes, spki, signature)
  } catch {
    return false
  }
}
