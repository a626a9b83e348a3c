// Reads and writes length-prefixed frames on a byte stream. A ByteReader pulls chunks from a source and returns exact
// lengths, copying the bytes only once. Varints are unsigned LEB128, as in all multiformats, up to 2^53-1.

import type { Abortable } from './abort.ts'
import { free } from './bytes.ts'
import { BaseError } from './errors.ts'

/** The next pieces of a byte stream; undefined when it has ended. An empty list is allowed. */
export type PullBytes = (options: Abortable) => Promise<Uint8Array[] | undefined>

export class ByteReader {
  readonly #pull: PullBytes
  readonly #freesChunks: boolean
  #chunks: Uint8Array[] = []
  /** The next byte to read is in the chunk with this index, at `#offset`. */
  #chunkIndex = 0
  #offset = 0
  #buffered = 0
  #ended = false

  /** `frees`: no other code uses the chunks, so the reader frees large ones as soon as they have been read. */
  constructor(pull: PullBytes, { frees = false }: { frees?: boolean | undefined } = {}) {
    this.#freesChunks = frees
    this.#pull = pull
  }

  /** Bytes that can be read without waiting. */
  get buffered(): number {
    return this.#buffered
  }

  /** True when the source has ended and all its bytes were read. With an empty buffer, waits for more input first. */
  async atEnd(options: Abortable = {}): Promise<boolean> {
    return !(await this.#fill(1, options))
  }

  /** Exactly `length` bytes, in a buffer of their own or in `into`. Throws TRUNCATED if the source ends before. */
  async exact(
    length: number,
    { into, ...options }: Abortable & { into?: Uint8Array | undefined } = {},
  ): Promise<Uint8Array> {
    // The buffer need not be zeroed, since it is either filled completely or discarded. Node's shared pool is avoided,
    // because a small read would keep 8 KiB of it alive.
    const target = into ?? Buffer.allocUnsafeSlow(length)

    let at = 0
    while (at < length) {
      if (this.#buffered === 0 && !(await this.#fill(1, options))) throw endedEarly(length - at)
      at += this.#take(target, at)
    }

    return target
  }

  /** An unsigned varint. Throws TRUNCATED at the end of the source. */
  async varint(options: Abortable = {}): Promise<number> {
    let value = 0
    for (let index = 0; index < 8; index++) {
      if (this.#buffered === 0 && !(await this.#fill(1, options)))
        throw new BaseError('TRUNCATED', 'the stream ended inside a number', { retryable: true })

      const byte = this.#takeByte()
      value += (byte & 0x7f) * 2 ** (7 * index)
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break
        return value
      }
    }

    throw new BaseError('FRAME_TOO_LARGE', 'the stream has a number that is too large')
  }

  /**
   * Reads a varint length, and returns that many bytes. Returns undefined if the source ends before a frame begins.
   * Throws FRAME_TOO_LARGE if the length exceeds `bytesMax`.
   */
  async frame(bytesMax: number, options: Abortable = {}): Promise<Uint8Array | undefined> {
    if (await this.atEnd(options)) return undefined

    const length = await this.varint(options)
    if (length > bytesMax)
      throw new BaseError('FRAME_TOO_LARGE', `a message of ${length} bytes is over the limit of ${bytesMax}`)

    return await this.exact(length, options)
  }

  /** Pulls chunks until `wanted` bytes are buffered. False if the source ends first. */
  async #fill(wanted: number, options: Abortable): Promise<boolean> {
    while (this.#buffered < wanted && !this.#ended) {
      const chunks = await this.#pull(options)
      if (!chunks) {
        this.#ended = true
        break
      }

      if (this.#chunkIndex > 0) {
        this.#chunks = this.#chunks.slice(this.#chunkIndex)
        this.#chunkIndex = 0
      }
      for (const chunk of chunks) {
        if (chunk.byteLength === 0) continue
        this.#chunks.push(chunk)
        this.#buffered += chunk.byteLength
      }
    }

    return this.#buffered >= wanted
  }

  /** Copies buffered bytes into `target` from `at` on, and returns their number. */
  #take(target: Uint8Array, at: number): number {
    let copied = 0
    while (this.#buffered > 0 && at + copied < target.byteLength) {
      const chunk = this.#chunks[this.#chunkIndex]!
      const piece = chunk.subarray(this.#offset, this.#offset + target.byteLength - at - copied)
      target.set(piece, at + copied)
      copied += piece.byteLength
      this.#advance(piece.byteLength)
    }

    return copied
  }

  #takeByte(): number {
    const byte = this.#chunks[this.#chunkIndex]![this.#offset]!
    this.#advance(1)
    return byte
  }

  #advance(length: number): void {
    this.#offset += length
    this.#buffered -= length
    if (this.#offset < this.#chunks[this.#chunkIndex]!.byteLength) return

    if (this.#freesChunks) free(this.#chunks[this.#chunkIndex]!)
    this.#chunks[this.#chunkIndex] = empty
    this.#chunkIndex++
    this.#offset = 0
  }
}

const empty = new Uint8Array(0)

function endedEarly(missingBytes: number): BaseError {
  const unit = missingBytes === 1 ? 'byte' : 'bytes'
  return new BaseError('TRUNCATED', `the stream ended ${missingBytes} ${unit} early`, { retryable: true })
}

/** An unsigned varint as bytes. */
export function varintBytes(value: number): Uint8Array {
  const bytes: number[] = []
  let rest = value
  while (rest >= 0x80) {
    bytes.push((rest % 128) | 0x80)
    rest = Math.floor(rest / 128)
  }
  bytes.push(rest)
  return new Uint8Array(bytes)
}

/** The pieces as one frame: a varint length and that many bytes. */
export function frameOf(pieces: Uint8Array[]): Uint8Array {
  const length = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
  return Buffer.concat([varintBytes(length), ...pieces])
}

/** Reads a varint at `offset` of a buffer: its value and the offset after it. Throws TRUNCATED or FRAME_TOO_LARGE. */
export function readVarint(bytes: Uint8Array, offset: number): { value: number; next: number } {
  let value = 0
  for (let index = 0; index < 8; index++) {
    const byte = bytes[offset + index]
    if (byte === undefined) throw new BaseError('TRUNCATED', 'the message ended inside a number')
    value += (byte & 0x7f) * 2 ** (7 * index)
    if (byte < 0x80 && value <= Number.MAX_SAFE_INTEGER) return { value, next: offset + index + 1 }
  }

  throw new BaseError('FRAME_TOO_LARGE', 'the message has a number that is too large')
}

/** Splits the bytes into parts of at most `sizeBytes()` bytes. That function is called again for each part. */
export function* inParts(pieces: Uint8Array[], sizeBytes: () => number): Generator<Uint8Array[]> {
  let part: Uint8Array[] = []
  let room = sizeBytes()

  for (const piece of pieces) {
    let at = 0
    while (at < piece.byteLength) {
      const fitsWhole = at === 0 && piece.byteLength <= room
      const slice = fitsWhole ? piece : piece.subarray(at, at + room)
      part.push(slice)
      at += slice.byteLength
      room -= slice.byteLength
      if (room > 0) continue

      yield part
      part = []
      room = sizeBytes()
    }
  }

  if (part.length > 0) yield part
}
