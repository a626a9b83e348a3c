// Noise without a copy of every message. libp2p's record layer joins the pieces of each message into a buffer for the
// plaintext, which only one of its two ciphers uses, and that for small messages alone.
//
// It also hands on each message by itself, and finds out that nothing is left by an error. Here all that has come is opened in one go.

import type { ConnectionEncrypter, MessageStream, SecuredConnection } from '@libp2p/interface'
import { type NoiseComponents, noise } from '@libp2p/noise'
import { Uint8ArrayList } from 'uint8arraylist'
import { free } from '../../../base/bytes.ts'
import { noiseWithAes, piecesOf } from './aes-records.ts'
import { type NoiseRecords, recordsOf } from './internals.ts'

const tagBytes = 16
const lengthBytes = 2

/** Who looks at each connection that was secured, and the Noise key of this process. */
export interface Onlooker {
  readonly noiseKey: Uint8Array
  secured(secured: SecuredConnection, stream: MessageStream): Promise<void>
}

export function leanNoise({
  prologueBytes,
  onlooker,
  offersAes = false,
}: {
  offersAes?: boolean
  prologueBytes?: Uint8Array
  onlooker?: Onlooker | undefined
} = {}): (components: NoiseComponents) => ConnectionEncrypter {
  return (components) => {
    const plain = (offersAes ? noiseWithAes : noise)({
      ...(prologueBytes && { prologueBytes }),
      ...(onlooker && { staticNoiseKey: onlooker.noiseKey }),
    })(components)
    const shown = async (stream: MessageStream, securing: Promise<SecuredConnection>) => {
      const secured = await securing
      await onlooker?.secured(secured, stream)
      return lean(secured)
    }
    return {
      protocol: plain.protocol,
      secureInbound: (stream, options) => shown(stream, plain.secureInbound(stream, options)),
      secureOutbound: (stream, options) => shown(stream, plain.secureOutbound(stream, options)),
    }
  }
}

function lean(secured: SecuredConnection): SecuredConnection {
  copyWhatWaits(secured.connection)
  const records = recordsOf(secured)
  if (!records) return secured
  const opener = new Opener(records.handshake)
  records.decoder = { decode: (bytes) => [opener.open(bytes)] }
  records.decrypt = (opened) => opened
  return secured
}

/** What is sent is encrypted at once, unless the socket is behind. With this its memory may be used again in either case. */
function copyWhatWaits(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(connection.writableNeedsDrain ? Buffer.concat(piecesOf(data)) : data)
}

class Opener {
  readonly #cipher: NoiseRecords['handshake']
  /** Of the message that has begun: how many bytes of its length have come, that length, and what is here of it. */
  #headBytes = 0
  #length = 0
  #message = new Uint8ArrayList()
  /** Pieces of which nothing is needed any more once that message is open. */
  #spent: Uint8Array[] = []

  constructor(cipher: NoiseRecords['handshake']) {
    this.#cipher = cipher
  }

  /** Takes over the bytes, and gives the plaintext of all messages that are whole with them. Throws for one that was changed. */
  open(bytes: Uint8Array | Uint8ArrayList): Uint8ArrayList {
    const opened = new Uint8ArrayList()
    for (const piece of piecesOf(bytes)) {
      for (let at = 0; at < piece.byteLength; ) {
        at += this.#take(piece, at)
        if (this.#headBytes === lengthBytes && this.#message.byteLength === this.#length) opened.append(this.#decrypt())
      }
      if (this.#headBytes === 0) free(piece)
      else this.#spent.push(piece)
    }
    return opened
  }

  /** Gives how many bytes it has taken. */
  #take(piece: Uint8Array, at: number): number {
    if (this.#headBytes < lengthBytes) {
      this.#headBytes++
      this.#length = this.#length * 256 + piece[at]!
      return 1
    }
    const part = piece.subarray(at, at + this.#length - this.#message.byteLength)
    this.#message.append(part)
    return part.byteLength
  }

  #decrypt(): Uint8Array | Uint8ArrayList {
    if (this.#length < tagBytes) throw new Error('a message of Noise without its tag')
    const plain = this.#cipher.decrypt(this.#message)
    for (const piece of this.#spent) free(piece)
    this.#spent = []
    this.#message = new Uint8ArrayList()
    this.#headBytes = 0
    this.#length = 0
    return plain
  }
}
