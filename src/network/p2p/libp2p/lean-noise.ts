// Wraps libp2p's Noise encryption so that it does not copy every message. libp2p's record layer joins the pieces of
// each message into a buffer for the plaintext, although only the cipher implementation for small messages uses that
// buffer.
//
// The record layer also emits each message separately, and detects the end of its input by catching an exception. This
// module decrypts all received messages in one pass.

import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { free } from '../../../base/bytes.ts'
import { noiseWithAes, piecesOf } from './aes-records.ts'
import { type NoiseRecords, recordsOf } from './internals.ts'

const tagBytes = 16
const lengthBytes = 2

/** Inspects each connection after its handshake, and supplies this process's static Noise key. */
export interface HandshakeObserver {
  readonly noiseKey: Uint8Array
  secured(secured: SecuredConnection, stream: MessageStream): Promise<void>
}

interface LeanNoiseOptions {
  offersAes?: boolean
  prologueBytes?: Uint8Array
  onlooker?: HandshakeObserver | undefined
}

export function leanNoise(options: LeanNoiseOptions = {}): (components: NoiseComponents) => ConnectionEncrypter {
  const { prologueBytes, onlooker, offersAes = false } = options
  const createNoise = offersAes ? noiseWithAes : noise

  return (components) => {
    const init = { ...(prologueBytes && { prologueBytes }), ...(onlooker && { staticNoiseKey: onlooker.noiseKey }) }
    const plain = createNoise(init)(components)

    const finishSecuring = async (stream: MessageStream, securing: Promise<SecuredConnection>) => {
      const secured = await securing
      await onlooker?.secured(secured, stream)
      return withLeanDecryption(secured)
    }

    return {
      protocol: plain.protocol,
      secureInbound: (stream, options) => finishSecuring(stream, plain.secureInbound(stream, options)),
      secureOutbound: (stream, options) => finishSecuring(stream, plain.secureOutbound(stream, options)),
    }
  }
}

function withLeanDecryption(secured: SecuredConnection): SecuredConnection {
  copyQueuedWrites(secured.connection)

  const records = recordsOf(secured)
  if (!records) return secured

  const decrypter = new MessageDecrypter(records.handshake)
  // Part of a message may have arrived together with the end of the handshake.
  decrypter.open(records.decoder.buffer!.slice())

  // The decoder now returns plaintext, so libp2p's separate decryption step has nothing left to do.
  records.decoder = { decode: (bytes) => [decrypter.open(bytes)] }
  records.decrypt = (opened) => opened
  return secured
}

/**
 * Copies data that has to be queued. Other data is encrypted immediately, so callers can always reuse their buffers.
 */
function copyQueuedWrites(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(connection.writableNeedsDrain ? Buffer.concat(piecesOf(data)) : data)
}

class MessageDecrypter {
  readonly #cipher: NoiseRecords['handshake']
  /** State of the current message: bytes of the length prefix read so far, the length, and the body received so far. */
  #headBytes = 0
  #length = 0
  #message = new Uint8ArrayList()
  /** Buffers to free once the current message is decrypted. */
  #buffersToFree: Uint8Array[] = []

  constructor(cipher: NoiseRecords['handshake']) {
    this.#cipher = cipher
  }

  /** Takes ownership of `bytes`. Returns the plaintext of all messages they complete. Throws if one was altered. */
  open(bytes: Uint8Array | Uint8ArrayList): Uint8ArrayList {
    const opened = new Uint8ArrayList()

    for (const piece of piecesOf(bytes)) {
      let at = 0
      while (at < piece.byteLength) {
        at += this.#consume(piece, at)

        const isComplete = this.#headBytes === lengthBytes && this.#message.byteLength === this.#length
        if (isComplete) opened.append(this.#decrypt())
      }

      // Free a piece at once if it ends with a complete message. Otherwise the unfinished message may still point into
      // it.
      if (this.#headBytes === 0) free(piece)
      else this.#buffersToFree.push(piece)
    }

    return opened
  }

  /** Returns the number of bytes consumed. */
  #consume(piece: Uint8Array, at: number): number {
    if (this.#headBytes < lengthBytes) {
      this.#headBytes++
      this.#length = this.#length * 256 + piece[at]!
      return 1
    }

    const missingBytes = this.#length - this.#message.byteLength
    const part = piece.subarray(at, at + missingBytes)
    this.#message.append(part)
    return part.byteLength
  }

  #decrypt(): Uint8Array | Uint8ArrayList {
    if (this.#length < tagBytes) throw new Error('a Noise message has no authentication tag')

    const plain = this.#cipher.decrypt(this.#message)

    for (const piece of this.#buffersToFree) free(piece)
    this.#buffersToFree = []
    this.#message = new Uint8ArrayList()
    this.#headBytes = 0
    this.#length = 0
    return plain
  }
}
