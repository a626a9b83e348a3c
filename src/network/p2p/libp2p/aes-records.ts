// AES-256-GCM for the transport messages of Noise, between two peers of a private network whose processors both have
// AES instructions. The handshake and the framing stay as they are. A peer's offer to use AES travels in the
// handshake's encrypted payload, so nobody on the path can remove it.
import { createCipheriv, createDecipheriv, createHmac, createSecretKey, type KeyObject } from 'node:crypto'
import type { ConnectionEncrypter } from '@libp2p/interface'
import { type NoiseComponents, type NoiseInit, noise } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { afterHandshakes } from './internals.ts'

/**
 * The name by which a peer offers AES. It is listed after the stream muxers, where a peer ignores names that it does
 * not know.
 */
const offer = 'potluck-aes-256-gcm-1'
const tagBytes = 16
/** A message up to this size is joined before encryption: the copy is cheaper than one cipher call per piece. */
const joinedBytesMax = 4_096
/**
 * A key is replaced after this many messages, which hold at most 64 GiB. RFC 8446, section 5.5, allows about 360 GiB
 * for one key.
 */
const messagesPerKey = 2 ** 20

type Bytes = Uint8Array | Uint8ArrayList

/** Noise that uses AES with every peer that offers it too. */
export function noiseWithAes(init: NoiseInit): (components: NoiseComponents) => ConnectionEncrypter {
  return (components) => {
    const encrypter = noise(init)(components)

    afterHandshakes(encrypter, {
      offers: () => [...components.upgrader.getStreamMuxers().keys(), offer],
      onDone(handshake, takeKeys) {
        if (!handshake.payload.extensions?.streamMuxers.includes(offer)) return

        const keys = takeKeys()
        const sending = new AesDirection(keys.sending)
        const receiving = new AesDirection(keys.receiving)
        handshake.encrypt = (plain) => sending.seal(plain)
        handshake.decrypt = (sealed) => receiving.open(sealed)
      },
    })
    return encrypter
  }
}

/**
 * Encrypts or decrypts the messages of one direction, in order. The first key is derived from Noise's transport key,
 * and each later key from the one before.
 */
export class AesDirection {
  readonly #nonce = Buffer.alloc(12)
  readonly #messagesPerKey: number
  #key: KeyObject
  #messageCount = 0

  constructor(noiseKey: Uint8Array, messagesMax: number = messagesPerKey) {
    this.#key = createSecretKey(noiseKey)
    this.#messagesPerKey = messagesMax
  }

  seal(plain: Bytes): Uint8ArrayList {
    this.#advance()

    const cipher = createCipheriv('aes-256-gcm', this.#key, this.#nonce)
    const plainPieces = plain.byteLength <= joinedBytesMax ? [plain.subarray()] : piecesOf(plain)
    const pieces = plainPieces.map((piece) => cipher.update(piece))
    cipher.final()

    return Uint8ArrayList.fromUint8Arrays([...pieces, cipher.getAuthTag()])
  }

  /** Throws for a message that was changed, repeated or reordered. */
  open(sealed: Bytes): Uint8ArrayList {
    this.#advance()

    const length = sealed.byteLength - tagBytes
    const cipher = createDecipheriv('aes-256-gcm', this.#key, this.#nonce, { authTagLength: tagBytes })
    cipher.setAuthTag(sealed.subarray(length))

    const body = sealed instanceof Uint8Array ? sealed.subarray(0, length) : sealed.sublist(0, length)
    const pieces = piecesOf(body).map((piece) => cipher.update(piece))

    cipher.final()
    return Uint8ArrayList.fromUint8Arrays(pieces, length)
  }

  /** Sets the key and the nonce for the next message. */
  #advance(): void {
    const indexUnderKey = this.#messageCount % this.#messagesPerKey
    this.#messageCount++

    // The very first message also derives a new key, so Noise's own key is never used with AES.
    if (indexUnderKey === 0) {
      const nextKey = createHmac('sha256', this.#key).update(offer).digest()
      this.#key = createSecretKey(nextKey)
    }
    this.#nonce.writeUInt32BE(indexUnderKey, 8)
  }
}

export function piecesOf(bytes: Bytes): Uint8Array[] {
  return bytes instanceof Uint8Array ? [bytes] : [...bytes]
}
