// A yamux frame decoder that emits data frames in parts as their bytes arrive. The library's decoder buffers a whole
// frame and trusts its declared length, so any peer could make it buffer 4 GiB. This one buffers only a header, and
// each part counts against its stream's window immediately.
// Format: https://github.com/libp2p/specs/blob/master/yamux/README.md
import { Uint8ArrayList } from 'uint8arraylist'
import { NetError } from '../errors.ts'
import type { Frame, FrameHeader } from './internals.ts'

const headerBytes = 12
const dataFrame = 0
/** SYN and ACK belong to the first part of a frame; FIN and RST to the last. */
const openingFlags = 0b11

export class FrameParts {
  readonly #unread = new Uint8ArrayList()
  /** The header for the remainder of a partly received data frame. */
  #rest: FrameHeader | undefined;

  /** Throws STREAM_BROKEN if a header has an unknown yamux version. */
  *emitFrames(bytes: Uint8Array | Uint8ArrayList): Generator<Frame> {
    this.#unread.append(bytes)

    while (this.#canEmit()) {
      const header = this.#rest ?? this.#takeHeader()
      if (header.type === dataFrame) yield this.#takePart(header)
      else yield { header }
    }
  }

  #canEmit(): boolean {
    const neededBytes = this.#rest ? 1 : headerBytes
    return this.#unread.byteLength >= neededBytes
  }

  #takeHeader(): FrameHeader {
    const version = this.#numberAt(0, 1)
    if (version !== 0) throw new NetError('STREAM_BROKEN', 'the peer speaks an unknown version of yamux')

    const header = {
      type: this.#numberAt(1, 2),
      flag: this.#numberAt(2, 4),
      streamID: this.#numberAt(4, 8),
      length: this.#numberAt(8, headerBytes),
    }
    this.#unread.consume(headerBytes)
    return header
  }

  /** Reads a big-endian number from the unread bytes, up to but not including `to`. */
  #numberAt(from: number, to: number): number {
    let value = 0
    for (let at = from; at < to; at++) value = value * 256 + this.#unread.get(at)
    return value
  }

  /** Takes as much of a data frame as has arrived. */
  #takePart(header: FrameHeader): Frame {
    const length = Math.min(header.length, this.#unread.byteLength)
    const data = this.#unread.sublist(0, length)
    this.#unread.consume(length)

    if (length === header.length) {
      this.#rest = undefined
      return { header, data }
    }

    this.#rest = { ...header, flag: header.flag & ~openingFlags, length: header.length - length }
    return { header: { ...header, flag: header.flag & openingFlags, length }, data }
  }
}
