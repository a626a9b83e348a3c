// The private key of an IPNS name: Ed25519 or RSA, in libp2p's protobuf form, which `ipfs key export` writes.
// Format: https://github.com/libp2p/specs/blob/master/peer-ids/peer-ids.md#keys

import { createPrivateKey, createPublicKey, generateKeyPair, type KeyObject, sign, verify } from 'node:crypto'
import { base58btc } from 'multiformats/bases/base58'
import { bytesField, fields, varintField } from '../base/protobuf.ts'
import type { Random } from '../base/random.ts'
import { CoreError, sha256 } from './block.ts'
import { ed25519KeyFrom } from './crypto/ed25519.ts'
import type { IpnsSigner } from './ipns-record.ts'
import type { PeerId } from './peer.ts'
import { rsaBits } from './rsa-key.ts'

export interface IpnsKey extends IpnsSigner {
  readonly name: PeerId
  /** The secret key as a protobuf. */
  readonly bytes: Uint8Array
}

export type IpnsKeyKind = { type: 'ed25519' } | { type: 'rsa'; bits: number }

/** The largest RSA key has about 6,400 bytes as PEM. */
export const ipnsKeyBytesMax = 16_384

const fieldNumbers = { type: 1, data: 2 } as const
const keyTypes = { rsa: 0, ed25519: 1 } as const
const seedBytes = 32
const multihashCodes = { identity: 0x00, sha256: 0x12 } as const

/** Reads a protobuf, or an unencrypted PEM file. Throws IPNS_INVALID. */
export function parseIpnsKey(bytes: Uint8Array): IpnsKey {
  let secret: KeyObject | undefined
  try {
    secret = decodeSecret(Buffer.from(bytes))
  } catch {
    // The error below says what is expected. The parser's own could quote a part of the key.
  }
  if (!secret) throw invalid("it must be an Ed25519 or RSA key without a password, as 'ipfs key export' writes it")

  return keyOf(secret)
}

/** Throws IPNS_INVALID. */
export async function generateIpnsKey(kind: IpnsKeyKind, random: Random): Promise<IpnsKey> {
  if (kind.type === 'ed25519') return keyOf(ed25519KeyFrom(random.bytes(seedBytes)))

  // This can take seconds, so it must not block the thread.
  requireRsaSize(kind.bits)
  const { promise, resolve, reject } = Promise.withResolvers<KeyObject>()
  generateKeyPair('rsa', { modulusLength: kind.bits }, (error, _, secret) => (error ? reject(error) : resolve(secret)))
  return keyOf(await promise)
}

function decodeSecret(bytes: Buffer): KeyObject | undefined {
  const text = bytes.toString('latin1')
  if (text.trimStart().startsWith('-----BEGIN')) return createPrivateKey({ key: text, passphrase: '' })

  const byNumber = new Map([...fields(bytes)].map((field) => [field.number, field]))
  const type = byNumber.get(fieldNumbers.type)?.value ?? keyTypes.rsa
  const data = Buffer.from(byNumber.get(fieldNumbers.data)?.bytes ?? [])
  if (type === keyTypes.rsa) return createPrivateKey({ key: data, format: 'der', type: 'pkcs1' })
  if (type !== keyTypes.ed25519) return undefined

  // The seed is followed by the public key, which early versions of IPFS wrote twice.
  const d = data.subarray(0, seedBytes).toString('base64url')
  const x = data.subarray(seedBytes, 2 * seedBytes).toString('base64url')
  const secret = createPrivateKey({ key: { kty: 'OKP', crv: 'Ed25519', d, x }, format: 'jwk' })

  // A damaged seed is a valid key too, but that of another name.
  return createPublicKey(secret).export({ format: 'jwk' }).x === x ? secret : undefined
}

function keyOf(secret: KeyObject): IpnsKey {
  if (secret.asymmetricKeyType === 'ed25519') return ed25519KeyOf(secret)
  if (secret.asymmetricKeyType === 'rsa') return rsaKeyOf(secret)

  throw invalid('it is neither Ed25519 nor RSA')
}

function ed25519KeyOf(secret: KeyObject): IpnsKey {
  const { d = '', x = '' } = secret.export({ format: 'jwk' })
  const publicKey = Buffer.from(x, 'base64url')

  return {
    name: nameOf(multihashCodes.identity, protobufOf(keyTypes.ed25519, publicKey)),
    bytes: protobufOf(keyTypes.ed25519, Buffer.concat([Buffer.from(d, 'base64url'), publicKey])),
    sign: (data) => sign(null, data, secret),
  }
}

function rsaKeyOf(secret: KeyObject): IpnsKey {
  requireRsaSize(secret.asymmetricKeyDetails?.modulusLength ?? 0)
  const spki = createPublicKey(secret)
  const publicKey = protobufOf(keyTypes.rsa, spki.export({ format: 'der', type: 'spki' }))

  const isConsistent = verify('sha256', publicKey, spki, sign('sha256', publicKey, secret))
  if (!isConsistent) throw invalid('it is damaged')

  return {
    name: nameOf(multihashCodes.sha256, sha256(publicKey)),
    bytes: protobufOf(keyTypes.rsa, secret.export({ format: 'der', type: 'pkcs1' })),
    publicKey,
    sign: (data) => sign('sha256', data, secret),
  }
}

function requireRsaSize(bits: number): void {
  if (bits < rsaBits.least || bits > rsaBits.most)
    throw invalid(`an RSA key must have from ${rsaBits.least} to ${rsaBits.most} bits`)
}

function protobufOf(type: number, data: Uint8Array): Uint8Array {
  return Buffer.concat([...varintField(fieldNumbers.type, type), ...bytesField(fieldNumbers.data, data)])
}

function nameOf(multihashCode: number, digest: Uint8Array): PeerId {
  return base58btc.baseEncode(Uint8Array.of(multihashCode, digest.byteLength, ...digest)) as PeerId
}

function invalid(why: string): CoreError {
  return new CoreError('IPNS_INVALID', `this is not a usable IPNS key: ${why}`)
}
