// The subset of protobuf that external formats need: varints and length-delimited fields. The writers return lists of
// chunks, and the reader accepts untrusted input. The reader skips fixed-width fields, and leaves it to callers to
// ignore unknown field numbers.
import { BaseError } from './errors.ts'
import { readVarint, varintBytes } from './frames.ts'

export interface Field {
  number: number
  /** The value of a varint field if it is below 2^53, otherwise 0. */
  value: number
  /** The content of a length-delimited field, or the encoding of a varint for callers that need all 64 bits. */
  bytes: Uint8Array
}

export function varintField(number: number, value: number): Uint8Array[] {
  return [varintBytes(number * 8), varintBytes(value)]
}

export function bytesField(number: number, ...pieces: Uint8Array[]): Uint8Array[] {
  const length = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
  return [varintBytes(number * 8 + 2), varintBytes(length), ...pieces]
}

/** The fields of a message, in order. Their `bytes` share memory with `message`. Throws PROTOBUF_INVALID. */
export function* fields(message: Uint8Array): Generator<Field> {
  let at = 0
  const number = () => {
    const { value, next } = wireVarint(message, at)
    at = next
    return value
  }
  const skip = (length: number) => {
    if (at + length > message.byteLength) throw broken()
    at += length
    return message.subarray(at - length, at)
  }
  while (at < message.byteLength) {
    const tag = number()
    const field = Math.floor(tag / 8)
    if (field === 0) throw broken()
    if (tag % 8 === 0) {
      const from = at
      yield { number: field, value: number(), bytes: message.subarray(from, at) }
    } else if (tag % 8 === 2) yield { number: field, value: 0, bytes: skip(number()) }
    else if (tag % 8 === 1) skip(8)
    else if (tag % 8 === 5) skip(4)
    else throw broken()
  }
}

/** The bytes of the first field with this number. Throws PROTOBUF_INVALID. */
export function firstField(message: Uint8Array, number: number): Uint8Array | undefined {
  for (const field of fields(message)) if (field.number === number) return field.bytes
  return undefined
}

// Reads a varint. Values from 2^53 on and negative values do not fit a safe integer, and are returned as 0.
function wireVarint(message: Uint8Array, at: number): { value: number; next: number } {
  try {
    return readVarint(message, at)
  } catch {
    for (let length = 7; length < 10; length++)
      if ((message[at + length] ?? 0x80) < 0x80) return { value: 0, next: at + length + 1 }
    throw broken()
  }
}

function broken(): BaseError {
  return new BaseError('PROTOBUF_INVALID', 'the message is not valid protobuf')
}
