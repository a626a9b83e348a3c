// The wire format of calls: a frame is a varint length, a varint ID, a kind byte and an opaque payload. Incoming frames
// may be split at any byte. Outgoing frames are batched, since each write costs a system call and a small frame almost
// nothing.
import { BaseError, CodedError, sentenceOf } from '../../base/errors.ts'
import { readVarint, varintBytes } from '../../base/frames.ts'
import { CoreError } from '../block.ts'
import { limits } from '../limits.ts'
import type { Channel } from '../ports.ts'

export const frameKinds = { request: 0, answer: 1, refusal: 2 } as const

export type FrameKind = (typeof frameKinds)[keyof typeof frameKinds]

export interface CallFrame {
  id: number
  kind: FrameKind
  payload: Uint8Array
}

/** The largest header after the length prefix: an ID of up to 2^53 and the kind byte. */
const headBytesMax = 9
/** The size of the length prefix of the largest allowed frame. */
const lengthBytesMax = 4

/** Throws FRAME_TOO_LARGE for a request or answer that the other side would not take. */
export function checkPayload(payload: Uint8Array, what: 'request' | 'answer'): void {
  if (payload.byteLength > limits.callBytesMax)
    throw new BaseError(
      'FRAME_TOO_LARGE',
      `a ${what} of ${payload.byteLength} bytes is over the limit of ${limits.callBytesMax}; ask for less at a time`,
    )
}

/** Extracts frames from the chunks of a stream, wherever the chunk boundaries fall. */
export class FrameCutter {
  #chunks: Uint8Array[] = []
  #bufferedBytes = 0
  /** Bytes that must be buffered before parsing can continue. */
  #neededBytes = 1
  /** Where the next frame begins in the buffered bytes. */
  #offset = 0

  push(pieces: Uint8Array[]): void {
    for (const piece of pieces) {
      this.#chunks.push(piece)
      this.#bufferedBytes += piece.byteLength
    }
  }

  /** The next frame, or undefined until more bytes arrive. Throws STREAM_BROKEN for an invalid frame. */
  next(): CallFrame | undefined {
    if (this.#bufferedBytes - this.#offset < this.#neededBytes) return undefined

    const bytes = this.#joinChunks()
    const lengthPrefix = bytes.subarray(this.#offset, this.#offset + lengthBytesMax)
    if (isPartialLength(lengthPrefix)) return this.#waitFor(lengthPrefix.byteLength + 1)

    const { value: length, next: start } = this.#lengthAt(bytes)
    const end = start + length
    if (end > bytes.byteLength) return this.#waitFor(end - this.#offset)

    const frame = frameOf(bytes.subarray(start, end))
    this.#offset = end
    this.#neededBytes = 1

    // An idle stream must not keep its last chunk in memory.
    if (end === this.#bufferedBytes) this.#drop()
    return frame
  }

  #drop(): void {
    this.#chunks = []
    this.#bufferedBytes = 0
    this.#offset = 0
  }

  // Pieces are joined once per frame that spans them, not once per piece.
  #joinChunks(): Uint8Array {
    if (this.#chunks.length === 1) return this.#chunks[0]!

    const joined = Buffer.concat(this.#chunks).subarray(this.#offset)
    this.#chunks = [joined]
    this.#bufferedBytes = joined.byteLength
    this.#offset = 0
    return joined
  }

  /** Drops the bytes that have been parsed, and sets how many are needed for the next attempt. */
  #waitFor(neededBytes: number): undefined {
    this.#neededBytes = neededBytes
    const rest = this.#joinChunks().subarray(this.#offset)
    this.#chunks = rest.byteLength > 0 ? [rest] : []
    this.#bufferedBytes = rest.byteLength
    this.#offset = 0
  }

  #lengthAt(bytes: Uint8Array): { value: number; next: number } {
    const length = read(bytes, this.#offset)
    // A frame has at least an ID and a kind.
    if (length.value < 2 || length.value > limits.callBytesMax + headBytesMax)
      throw garbled(`a message of ${length.value} bytes`)
    return length
  }
}

/** True if these bytes begin a length prefix, and more may follow. A varint ends at its first byte below 0x80. */
function isPartialLength(bytes: Uint8Array): boolean {
  return bytes.byteLength < lengthBytesMax && bytes.every((byte) => byte >= 0x80)
}

function frameOf(bytes: Uint8Array): CallFrame {
  const { value: id, next } = read(bytes, 0)
  const kind = bytes[next]
  if (kind !== frameKinds.request && kind !== frameKinds.answer && kind !== frameKinds.refusal)
    throw garbled('a message of an unknown kind')

  const payload = bytes.subarray(next + 1)
  if (payload.byteLength > limits.callBytesMax) throw garbled(`a message of ${payload.byteLength} bytes`)

  // Copy a small payload, since a view would keep its whole chunk in memory.
  return { id, kind, payload: payload.byteLength < limits.callCopiedBytesMax ? new Uint8Array(payload) : payload }
}

function read(bytes: Uint8Array, at: number): { value: number; next: number } {
  try {
    return readVarint(bytes, at)
  } catch (error) {
    throw garbled(sentenceOf(error))
  }
}

/** Encodes a refusal: a digit for whether it is retryable, the error code, a line break and the message. */
export function refusalBytes(error: unknown): Uint8Array {
  const isCoded = error instanceof CodedError
  const code = isCoded ? error.code : 'INTERNAL'
  const sentence = isCoded ? error.message : 'something unexpected went wrong at the other peer; its log says more'
  const retryable = isCoded && error.retryable ? '1' : '0'
  const text = `${retryable}${code}\n${sentence}`

  return new TextEncoder().encode(text.slice(0, limits.refusalCharactersMax))
}

/** Decodes a refusal into CALL_REFUSED. Its `cause` has the code of the remote handler's error. */
export function refusalOf(payload: Uint8Array): CoreError {
  const text = new TextDecoder().decode(payload).slice(0, limits.refusalCharactersMax)
  const lineEnd = text.indexOf('\n')
  const sentence = lineEnd === -1 ? 'the other peer refused and did not say why' : text.slice(lineEnd + 1)
  const code = lineEnd === -1 ? '' : text.slice(1, lineEnd)
  const cause = Object.assign(new Error(sentence), { code })

  return new CoreError('CALL_REFUSED', sentence, { retryable: text.startsWith('1'), cause })
}

/** The error for a protocol violation by the other peer. */
export function garbled(what: string): CoreError {
  return new CoreError('STREAM_BROKEN', `the other peer sent ${what}`, { retryable: true })
}

/**
 * Writes frames to a channel in batches. Payloads must not change before they are written. `room` is called after each
 * write. `broken` is called once if a write fails, and nothing is written after that.
 */
export class FrameWriter {
  readonly #channel: Channel
  readonly #room: () => void
  readonly #broken: (reason: unknown) => void
  #frames: CallFrame[] = []
  #waitingBytes = 0
  #writing = false
  #stopped = false

  constructor(channel: Channel, events: { room: () => void; broken: (reason: unknown) => void }) {
    this.#channel = channel
    this.#room = events.room
    this.#broken = events.broken
  }

  /** Bytes that the channel has not taken yet. */
  get waitingBytes(): number {
    return this.#waitingBytes
  }

  get idle(): boolean {
    return !this.#writing
  }

  put(frame: CallFrame): void {
    if (this.#stopped) return

    this.#frames.push(frame)
    this.#waitingBytes += frame.payload.byteLength
    if (!this.#writing) void this.#writeAll()
  }

  async #writeAll(): Promise<void> {
    this.#writing = true
    try {
      while (this.#frames.length > 0) {
        await this.#gather()
        const { frames, sizeBytes } = this.#take()
        await this.#channel.write(encodeFrames(frames, sizeBytes))
        this.#waitingBytes -= sizeBytes
        this.#room()
      }
    } catch (error) {
      this.#stopped = true
      this.#frames = []
      this.#waitingBytes = 0
      this.#broken(error)
    } finally {
      this.#writing = false
    }
  }

  // Yields to the microtask queue until no more frames are added, so that the requests triggered by one packet of
  // answers are sent in one packet. A timer would add a millisecond, which is longer than a round trip.
  async #gather(): Promise<void> {
    let turnsWithoutFrame = 0
    for (let turn = 0; turn < gatherTurnsMax && turnsWithoutFrame < quietTurns; turn++) {
      const before = this.#frames.length
      await undefined
      if (this.#frames.length === before) turnsWithoutFrame++
      else turnsWithoutFrame = 0
    }
  }

  /** Removes the frames for one write: at least one, and more until `limits.callBatchBytes` is reached. */
  #take(): { frames: CallFrame[]; sizeBytes: number } {
    let sizeBytes = 0
    let count = 0
    while (count < this.#frames.length && (count === 0 || sizeBytes < limits.callBatchBytes)) {
      sizeBytes += this.#frames[count]!.payload.byteLength
      count++
    }

    if (count < this.#frames.length) return { frames: this.#frames.splice(0, count), sizeBytes }

    const frames = this.#frames
    this.#frames = []
    return { frames, sizeBytes }
  }
}

/**
 * A batch is written after this many microtask turns without a new frame. That is enough for the promise chain that
 * produces the next frame, if there is one, to finish.
 */
const quietTurns = 8
const gatherTurnsMax = 64

/** Copies a small batch into one buffer. The payloads of a large batch are not copied. */
export function encodeFrames(frames: CallFrame[], payloadBytes: number): Uint8Array[] {
  if (payloadBytes > limits.callBatchBytes) return frames.flatMap((frame) => [headOf(frame), frame.payload])

  const target = Buffer.allocUnsafe(payloadBytes + frames.length * (lengthBytesMax + headBytesMax))
  let at = 0
  for (const { id, kind, payload } of frames) {
    at = putVarint(target, at, frameLength(id, payload))
    at = putVarint(target, at, id)
    target[at++] = kind
    target.set(payload, at)
    at += payload.byteLength
  }

  return [target.subarray(0, at)]
}

function headOf({ id, kind, payload }: CallFrame): Uint8Array {
  return Buffer.concat([varintBytes(frameLength(id, payload)), varintBytes(id), Uint8Array.of(kind)])
}

/** The bytes that follow a frame's length prefix: the ID, one byte for the kind, and the payload. */
function frameLength(id: number, payload: Uint8Array): number {
  return varintLength(id) + 1 + payload.byteLength
}

/** Like `varintBytes`, but allocates nothing. Returns the offset after the varint. */
function putVarint(target: Uint8Array, start: number, value: number): number {
  let at = start
  let rest = value
  while (rest >= 0x80) {
    target[at] = (rest % 128) | 0x80
    rest = Math.floor(rest / 128)
    at++
  }

  target[at] = rest
  return at + 1
}

function varintLength(value: number): number {
  let length = 1
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 128)) length++
  return length
}
