// The subset of protobuf that external formats need: varints and length-delimited fields. The writers return lists of
// chunks, and the reader accepts untrusted input. The reader skips fixed-width fields, and leaves it to callers to
// ignore unknown field numbers.
import { BaseError } from './errors.ts'
import { readVarint, varintBytes } from './frames.ts'

/** The lowest three bits of a field's tag. The other bits are the field's number. */
const wireTypes = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const

export interface Field {
  number: number
  /** The value of a varint field if it is below 2^53, otherwise 0. */
  value: number
  /** The content of a length-delimited field, or the encoding of a varint for callers that need all 64 bits. */
  bytes: Uint8Array
}

export function varintField(number: number, value: number): Uint8Array[] {
  return [varintBytes(number * 8 + wireTypes.varint), varintBytes(value)]
}

export function bytesField(number: number, ...pieces: Uint8Array[]): Uint8Array[] {
  const length = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
  return [varintBytes(number * 8 + wireTypes.bytes), varintBytes(length), ...pieces]
}

/** The fields of a message, in order. Their `bytes` share memory with `message`. Throws PROTOBUF_INVALID. */
export function* fields(message: Uint8Array): Generator<Field> {
  const cursor = new MessageCursor(message)

  while (cursor.position < message.byteLength) {
    const tag = cursor.takeVarint()
    const number = Math.floor(tag / 8)
    if (number === 0) throw invalidError()

    switch (tag % 8) {
      case wireTypes.varint: {
        const from = cursor.position
        const value = cursor.takeVarint()
        yield { number, value, bytes: message.subarray(from, cursor.position) }
        break
      }
      case wireTypes.bytes: {
        const length = cursor.takeVarint()
        yield { number, value: 0, bytes: cursor.take(length) }
        break
      }
      case wireTypes.fixed64:
        cursor.take(8)
        break
      case wireTypes.fixed32:
        cursor.take(4)
        break
      default:
        throw invalidError()
    }
  }
}

/** The bytes of the first field with this number. Throws PROTOBUF_INVALID. */
export function firstField(message: Uint8Array, number: number): Uint8Array | undefined {
  for (const field of fields(message)) if (field.number === number) return field.bytes
  return undefined
}

/** Reads a message from its start to its end. */
class MessageCursor {
  position = 0
  readonly #message: Uint8Array

  constructor(message: Uint8Array) {
    this.#message = message
  }

  takeVarint(): number {
    const { value, next } = wireVarint(this.#message, this.position)
    this.position = next
    return value
  }

  take(length: number): Uint8Array {
    const start = this.position
    if (start + length > this.#message.byteLength) throw invalidError()

    this.position += length
    return this.#message.subarray(start, this.position)
  }
}

// Reads a varint. Values from 2^53 on and negative values do not fit a safe integer, and are returned as 0.
function wireVarint(message: Uint8Array, at: number): { value: number; next: number } {
  try {
    return readVarint(message, at)
  } catch {
    // Such a varint has 8 to 10 bytes, of which only the last is below 0x80.
    for (let index = 7; index < 10; index++) {
      const isLast = (message[at + index] ?? 0x80) < 0x80
      if (isLast) return { value: 0, next: at + index + 1 }
    }
    throw invalidError()
  }
}

function invalidError(): BaseError {
  return new BaseError('PROTOBUF_INVALID', 'the message is not valid protobuf')
}
