// Makes an Ed25519 key from a seed, so that a key can be derived from a secret, or take its randomness from a port. The
// same seed always gives the same key.
import { createPrivateKey, type KeyObject } from 'node:crypto'

/** The PKCS #8 header of an Ed25519 private key (RFC 8410). */
const pkcs8Header = Buffer.from('302e020100300506032b657004220420', 'hex')

/** `seed` must have 32 bytes. */
export function ed25519KeyFrom(seed: Uint8Array): KeyObject {
  return createPrivateKey({ key: Buffer.concat([pkcs8Header, seed]), format: 'der', type: 'pkcs8' })
}
