// The identity of a peer: an Ed25519 private key in libp2p's protobuf form (68 bytes). The PeerId encodes its public
// key. Where it is stored is decided elsewhere.
import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { privateKeyFromProtobuf, privateKeyFromRaw, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { Ed25519PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { ed25519KeyFrom } from '../../core/crypto/ed25519.ts'
import type { PeerId } from '../../core/peer.ts'
import { NetError } from './errors.ts'

/** Generates an identity. The bytes are secret: anyone who has them can act as this peer. */
export function newIdentity(): Uint8Array {
  return identityOf(generateKeyPairSync('ed25519').privateKey)
}

/** The identity whose Ed25519 seed is these 32 bytes. Throws IDENTITY_INVALID. */
export function identityFromSeed(seed: Uint8Array): Uint8Array {
  if (seed.byteLength !== 32) throw new NetError('IDENTITY_INVALID', 'the seed of an identity must have 32 bytes')
  return identityOf(ed25519KeyFrom(seed))
}

function identityOf(key: KeyObject): Uint8Array {
  const { d: seed = '', x: publicKey = '' } = key.export({ format: 'jwk' })
  const raw = Buffer.concat([Buffer.from(seed, 'base64url'), Buffer.from(publicKey, 'base64url')])
  return privateKeyToProtobuf(privateKeyFromRaw(new Uint8Array(raw)))
}

/** The PeerId of an identity. Throws IDENTITY_INVALID. */
export function peerIdOf(identity: Uint8Array): PeerId {
  return peerIdFromPrivateKey(privateKeyOf(identity)).toString() as PeerId
}

/** libp2p's form of an identity. Throws IDENTITY_INVALID. */
export function privateKeyOf(identity: Uint8Array): Ed25519PrivateKey {
  try {
    const key = privateKeyFromProtobuf(identity)
    if (key.type === 'Ed25519') return key
  } catch {
    // libp2p's error would not help the user. Throw the one below.
  }
  throw new NetError(
    'IDENTITY_INVALID',
    "the identity key is damaged (it must hold an Ed25519 key, 68 bytes); restore 'identity.key' from a backup, or move it away to become a new peer",
  )
}
