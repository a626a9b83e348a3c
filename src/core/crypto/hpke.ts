// Hybrid public key encryption (RFC 9180): single-shot, base mode, with DHKEM(X25519, HKDF-SHA256), HKDF-SHA256 and
// ChaCha20-Poly1305. Base mode does not authenticate the sender, so messages that need an author are also signed.
import { createCipheriv, createDecipheriv, createHmac } from 'node:crypto'
import type { Random } from '../../base/random.ts'
import { type X25519KeyPair, x25519, x25519KeyBytes, x25519KeyPair } from './x25519.ts'

/** Both must be the same for sealing and opening. */
export interface HpkeContext {
  info: Uint8Array
  aad: Uint8Array
}

const cipherName = 'chacha20-poly1305'
const tagBytes = 16
const empty = new Uint8Array(0)
/** The `suite_id` values of the RFC: a prefix, and the two-byte IDs of the algorithms named above. */
const kemSuite = Buffer.from('KEM\x00\x20', 'latin1')
const hpkeSuite = Buffer.from('HPKE\x00\x20\x00\x01\x00\x03', 'latin1')
const baseMode = Uint8Array.of(0)

/**
 * Returns the encapsulated key followed by the ciphertext: 48 bytes more than `plain`. Throws for a key of low order.
 */
export function hpkeSeal(
  recipient: Uint8Array,
  plain: Uint8Array,
  { info, aad }: HpkeContext,
  random: Pick<Random, 'bytes'>,
): Uint8Array {
  const ephemeral = x25519KeyPair(random.bytes(x25519KeyBytes))
  const shared = sharedSecret(x25519(ephemeral, recipient), ephemeral.publicKey, recipient)
  const { key, nonce } = keySchedule(shared, info)

  const cipher = createCipheriv(cipherName, key, nonce, { authTagLength: tagBytes })
  cipher.setAAD(aad, { plaintextLength: plain.byteLength })
  return new Uint8Array(Buffer.concat([ephemeral.publicKey, cipher.update(plain), cipher.final(), cipher.getAuthTag()]))
}

/** Undefined unless the message was sealed for this key with this context, and is unaltered. */
export function hpkeOpen(
  recipient: X25519KeyPair,
  sealed: Uint8Array,
  { info, aad }: HpkeContext,
): Uint8Array | undefined {
  if (sealed.byteLength < x25519KeyBytes + tagBytes) return undefined

  const encapsulated = sealed.subarray(0, x25519KeyBytes)
  const body = sealed.subarray(x25519KeyBytes, -tagBytes)
  try {
    const shared = sharedSecret(x25519(recipient, encapsulated), encapsulated, recipient.publicKey)
    const { key, nonce } = keySchedule(shared, info)

    const decipher = createDecipheriv(cipherName, key, nonce, { authTagLength: tagBytes })
    decipher.setAAD(aad, { plaintextLength: body.byteLength })
    decipher.setAuthTag(sealed.subarray(-tagBytes))
    return new Uint8Array(Buffer.concat([decipher.update(body), decipher.final()]))
  } catch {
    return undefined
  }
}

/** ExtractAndExpand of section 4.1. */
function sharedSecret(dh: Uint8Array, encapsulated: Uint8Array, recipient: Uint8Array): Uint8Array {
  const prk = labeledExtract(kemSuite, empty, 'eae_prk', dh)
  return labeledExpand(kemSuite, prk, 'shared_secret', Buffer.concat([encapsulated, recipient]), 32)
}

/** Section 5.1, without a pre-shared key. The nonce of the only message is the base nonce. */
function keySchedule(shared: Uint8Array, info: Uint8Array): { key: Uint8Array; nonce: Uint8Array } {
  const context = Buffer.concat([
    baseMode,
    labeledExtract(hpkeSuite, empty, 'psk_id_hash', empty),
    labeledExtract(hpkeSuite, empty, 'info_hash', info),
  ])
  const secret = labeledExtract(hpkeSuite, shared, 'secret', empty)

  return {
    key: labeledExpand(hpkeSuite, secret, 'key', context, 32),
    nonce: labeledExpand(hpkeSuite, secret, 'base_nonce', context, 12),
  }
}

// Node.js offers HKDF only as a whole, and HPKE uses its two steps separately. Each is one HMAC (RFC 5869).
function labeledExtract(suite: Uint8Array, salt: Uint8Array, label: string, ikm: Uint8Array): Uint8Array {
  return createHmac('sha256', salt).update('HPKE-v1').update(suite).update(label).update(ikm).digest()
}

/** Gives at most 32 bytes, because it computes only the first block of HKDF-Expand. */
function labeledExpand(suite: Uint8Array, prk: Uint8Array, label: string, info: Uint8Array, bytes: number): Uint8Array {
  const hmac = createHmac('sha256', prk).update(Uint8Array.of(0, bytes)).update('HPKE-v1').update(suite)
  return hmac.update(label).update(info).update(Uint8Array.of(1)).digest().subarray(0, bytes)
}
