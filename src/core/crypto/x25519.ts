// X25519 (RFC 7748) on raw 32-byte keys, and the conversion of Ed25519 keys that libsodium and age also use. It lets a
// PeerId, which is an Ed25519 public key, receive encrypted messages.
import { createHash, createPrivateKey, createPublicKey, diffieHellman, type KeyObject } from 'node:crypto'

export const x25519KeyBytes = 32

/** The PKCS #8 header of an X25519 private key (RFC 8410). */
const pkcs8Header = Buffer.from('302e020100300506032b656e04220420', 'hex')
const prime = 2n ** 255n - 19n

export interface X25519KeyPair {
  privateKey: KeyObject
  publicKey: Uint8Array
}

/** Any 32 bytes are a private key. */
export function x25519KeyPair(secret: Uint8Array): X25519KeyPair {
  if (secret.byteLength !== x25519KeyBytes) throw new RangeError('an X25519 private key has 32 bytes')

  const privateKey = createPrivateKey({ key: Buffer.concat([pkcs8Header, secret]), format: 'der', type: 'pkcs8' })
  const { x = '' } = createPublicKey(privateKey).export({ format: 'jwk' })
  return { privateKey, publicKey: new Uint8Array(Buffer.from(x, 'base64url')) }
}

/** The shared secret. Throws for a public key of low order, whose result would be all zeros. */
export function x25519({ privateKey }: X25519KeyPair, publicKey: Uint8Array): Uint8Array {
  const x = Buffer.from(publicKey).toString('base64url')
  return diffieHellman({
    privateKey,
    publicKey: createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x }, format: 'jwk' }),
  })
}

/** The X25519 private key of an Ed25519 seed: its clamped scalar (RFC 8032, section 5.1.5). */
export function x25519SecretOfEd25519(seed: Uint8Array): Uint8Array {
  const scalar = new Uint8Array(createHash('sha512').update(seed).digest().subarray(0, x25519KeyBytes))
  // Clamp: clear the lowest three bits and the highest bit, and set the second highest.
  scalar[0] = scalar[0]! & 248
  scalar[31] = (scalar[31]! & 127) | 64
  return scalar
}

/** The X25519 public key of an Ed25519 public key: u = (1 + y) / (1 - y) (RFC 7748, section 4.1). Not constant-time. */
export function x25519PublicOfEd25519(publicKey: Uint8Array): Uint8Array {
  if (publicKey.byteLength !== x25519KeyBytes) throw new RangeError('an Ed25519 public key has 32 bytes')

  // Keys are little-endian. The top bit is the sign of x, on which u does not depend.
  const encoded = BigInt(`0x${Buffer.from(publicKey).reverse().toString('hex')}`)
  const y = BigInt.asUintN(255, encoded) % prime
  const u = ((1n + y) * inverse(prime + 1n - y)) % prime

  const hex = u.toString(16).padStart(2 * x25519KeyBytes, '0')
  return new Uint8Array(Buffer.from(hex, 'hex').reverse())
}

/** The inverse modulo `prime`, by Fermat's little theorem. Returns 0 for 0. */
function inverse(value: bigint): bigint {
  let result = 1n
  let base = value % prime
  for (let exponent = prime - 2n; exponent > 0n; exponent >>= 1n) {
    if (exponent & 1n) result = (result * base) % prime
    base = (base * base) % prime
  }
  return result
}
