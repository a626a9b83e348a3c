// Encrypts an IPNS key for the admins. The key is encrypted once, with a new *wrapping key*, and each admin gets that
// in an envelope: an RSA key is too large to be repeated for each of them.
import { createCipheriv, createDecipheriv } from 'node:crypto'
import type { Random } from '../../../base/random.ts'
import { type IpnsKey, parseIpnsKey } from '../../../core/ipns-key.ts'
import type { PeerId } from '../../../core/peer.ts'
import type { Envelopes } from '../../../core/rights.ts'
import type { SealedKey, StoredKey } from '../../node/ipns/record.ts'

const algorithm = 'aes-256-gcm'
const wrappingKeyBytes = 32
const authTagLength = 16
/** A constant is safe, because each wrapping key encrypts only once. */
const nonce = new Uint8Array(12)

export function sealKey(key: IpnsKey, peers: readonly PeerId[], envelopes: Envelopes, random: Random): SealedKey {
  const wrappingKey = random.bytes(wrappingKeyBytes)
  const cipher = createCipheriv(algorithm, wrappingKey, nonce, { authTagLength })
  const box = Buffer.concat([cipher.update(key.bytes), cipher.final(), cipher.getAuthTag()])

  const readers = peers.map((peer) => ({ peer, envelope: envelopes.seal(peer, wrappingKey, contextOf(key.name)) }))
  return { box, readers }
}

/** Undefined unless the key is encrypted for this machine. */
export function openKey({ name, sealed }: StoredKey, self: PeerId, envelopes: Envelopes): IpnsKey | undefined {
  for (const { box, readers } of sealed) {
    const reader = readers.find(({ peer }) => peer === self)
    const wrappingKey = reader && envelopes.open(reader.envelope, contextOf(name))
    const key = wrappingKey && decrypt(box, wrappingKey)
    if (key?.name === name) return key
  }

  return undefined
}

function decrypt(box: Uint8Array, wrappingKey: Uint8Array): IpnsKey | undefined {
  try {
    const decipher = createDecipheriv(algorithm, wrappingKey, nonce, { authTagLength })
    decipher.setAuthTag(box.subarray(-authTagLength))
    return parseIpnsKey(Buffer.concat([decipher.update(box.subarray(0, -authTagLength)), decipher.final()]))
  } catch {
    // Another sibling may be intact.
    return undefined
  }
}

function contextOf(name: PeerId): Uint8Array {
  return Buffer.from(`/potluck/ipns-key/1/${name}`)
}
