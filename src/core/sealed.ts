// The encryption of private folders: convergent encryption under a secret. A block's key is the HMAC of its SHA-256, so
// equal blocks give equal ciphertext and no key ever encrypts two different texts. A fixed nonce is therefore safe.
// docs/internals/cryptography.md has the construction, and docs/reference/security.md its limits. Pure.
//
// A *sealed* block is an encrypted one. The store keeps the plaintext under a *hidden* CID, which includes a local
// secret so that other peers cannot request it.
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createHmac,
  createSecretKey,
  hkdfSync,
  type KeyObject,
} from 'node:crypto'
import { CID } from 'multiformats/cid'
import * as Digest from 'multiformats/hashes/digest'
import { free, sameBytes } from '../base/bytes.ts'
import { codecs, hiddenCode, impliedBytes, sealedCode, sha256, sha256Code } from './block.ts'

const version = 1
const idBytes = 12
const digestBytes = 32
const wrappedBytes = 40
const tagBytes = 16
export const folderKeyBytes = 32
/** A sealed block begins with its label: the version, the ID of the key, and the encrypted hash of the plaintext. */
export const labelBytes = 1 + idBytes + wrappedBytes
export const sealingBytes = labelBytes + tagBytes

/** The initial value of AES Key Wrap (RFC 3394). */
const wrapValue = Buffer.alloc(8, 0xa6)
const zeroNonce = new Uint8Array(12)

/** One generation of a folder's key. */
export class FolderKey {
  readonly id: string
  readonly secret: Uint8Array
  readonly #versionAndId: Uint8Array
  readonly #labelKey: KeyObject
  readonly #blockKey: KeyObject

  constructor(secret: Uint8Array) {
    const derive = (purpose: string, length: number): Buffer =>
      Buffer.from(hkdfSync('sha256', secret, new Uint8Array(0), `potluck folder ${purpose} 1`, length))
    const id = derive('key ID', idBytes)

    this.secret = secret
    this.id = id.toString('base64url')
    this.#versionAndId = Buffer.concat([Uint8Array.of(version), id])
    this.#labelKey = createSecretKey(derive('label key', 32))
    this.#blockKey = createSecretKey(derive('block key', 32))
  }

  labelOf(digest: Uint8Array): Uint8Array {
    const wrapping = createCipheriv('aes256-wrap', this.#labelKey, wrapValue)
    return Buffer.concat([this.#versionAndId, wrapping.update(digest), wrapping.final()])
  }

  /** The SHA-256 of the plaintext that a label or a sealed block stands for; undefined if this key has not made it. */
  digestIn(sealed: Uint8Array): Uint8Array | undefined {
    if (keyIdIn(sealed) !== this.id) return undefined

    try {
      const unwrapping = createDecipheriv('aes256-wrap', this.#labelKey, wrapValue)
      const digest = unwrapping.update(sealed.subarray(this.#versionAndId.byteLength, labelBytes))
      return digest.byteLength === digestBytes ? digest : undefined
    } catch {
      return undefined
    }
  }

  /** Encrypts a block. `digest` must be the SHA-256 of `plain`, or one key could encrypt two different texts. */
  seal(plain: Uint8Array, digest: Uint8Array = sha256(plain)): Uint8Array {
    const { label, ciphertext, tag } = this.#encrypt(plain, digest)
    const sealed = Buffer.concat([label, ciphertext, tag])
    free(ciphertext)
    return sealed
  }

  /** The CID and label of the block that `seal` would return, without keeping its ciphertext in memory. */
  nameOf(plain: Uint8Array, digest: Uint8Array): { cid: CID; label: Uint8Array } {
    const { label, ciphertext, tag } = this.#encrypt(plain, digest)
    const cid = sealedCid(createHash('sha256').update(label).update(ciphertext).update(tag).digest())
    free(ciphertext)
    return { cid, label }
  }

  /** Undefined for anything that this key has not sealed, or that was altered. */
  open(sealed: Uint8Array): { plain: Uint8Array; digest: Uint8Array } | undefined {
    const digest = sealed.byteLength >= sealingBytes ? this.digestIn(sealed) : undefined
    if (!digest) return undefined

    const cipher = createDecipheriv('aes-256-gcm', this.#blockKeyFor(digest), zeroNonce, { authTagLength: tagBytes })
    cipher.setAAD(sealed.subarray(0, labelBytes)).setAuthTag(sealed.subarray(-tagBytes))
    const plain = cipher.update(sealed.subarray(labelBytes, -tagBytes))
    try {
      cipher.final()
    } catch {
      return undefined
    }

    // Check the hash too: anyone who has the folder key could encrypt other bytes under this label.
    return sameBytes(sha256(plain), digest) ? { plain, digest } : undefined
  }

  #encrypt(plain: Uint8Array, digest: Uint8Array): { label: Uint8Array; ciphertext: Uint8Array; tag: Uint8Array } {
    const label = this.labelOf(digest)
    const cipher = createCipheriv('aes-256-gcm', this.#blockKeyFor(digest), zeroNonce).setAAD(label)
    const ciphertext = cipher.update(plain)
    cipher.final()
    return { label, ciphertext, tag: cipher.getAuthTag() }
  }

  #blockKeyFor(digest: Uint8Array): Uint8Array {
    return createHmac('sha256', this.#blockKey).update(digest).digest()
  }
}

/** The ID of the key that a label or a sealed block names. */
export function keyIdIn(sealed: Uint8Array): string | undefined {
  if (sealed.byteLength < labelBytes || sealed[0] !== version) return undefined
  return Buffer.from(sealed.buffer, sealed.byteOffset + 1, idBytes).toString('base64url')
}

export function sealedCid(digest: Uint8Array, codec: number = codecs.raw): CID {
  return CID.createV1(codec, Digest.create(sealedCode, digest))
}

export function plainCid(digest: Uint8Array, codec: number = codecs.raw): CID {
  return CID.createV1(codec, Digest.create(sha256Code, digest))
}

/**
 * The name under which the store keeps a block of a private folder. A CID with a hash other than SHA-256 gets a name
 * that matches no block. Sealed CIDs, and those that imply their bytes, are returned unchanged.
 */
export function hide(cid: CID, secret: Uint8Array): CID {
  if (cid.multihash.code === sealedCode || impliedBytes(cid)) return cid
  const digest = cid.multihash.code === sha256Code ? cid.multihash.digest : new Uint8Array(0)
  return CID.createV1(cid.code, Digest.create(hiddenCode, Buffer.concat([secret, digest])))
}

/** The secret in a hidden CID; undefined for any other. */
export function secretIn({ multihash }: CID): Uint8Array | undefined {
  return multihash.code === hiddenCode ? multihash.digest.subarray(0, -digestBytes) : undefined
}

export function reveal(cid: CID): CID {
  return secretIn(cid) ? plainCid(cid.multihash.digest.subarray(-digestBytes), cid.code) : cid
}
