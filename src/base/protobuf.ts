// The subset of protobuf that external formats need: varints and length-delimited fields. The writers return lists of
// chunks, and the reader accepts untrusted input. The reader skips fixed-width fields, and leaves it to callers to
// ignore unknown field numbers.
import { type Reader, reader, writer } from 'protons-runtime'
import { BaseError } from './errors.ts'

/** The lowest three bits of a field's tag. The other bits are the field's number. */
const wireTypes = { varint: 0, fixed64: 1, bytes: 2, fixed32: 5 } as const

const safeVarintBytesMax = 8

export interface Field {
  number: number
  /** The value of a varint field if it is below 2^53, otherwise 0. */
  value: number
  /** The content of a length-delimited field, or the encoding of a varint for callers that need all 64 bits. */
  bytes: Uint8Array
}

export function varintField(number: number, value: number): Uint8Array[] {
  return [headOf(number, wireTypes.varint, value)]
}

export function bytesField(number: number, ...pieces: Uint8Array[]): Uint8Array[] {
  const length = pieces.reduce((sum, piece) => sum + piece.byteLength, 0)
  return [headOf(number, wireTypes.bytes, length), ...pieces]
}

function headOf(number: number, wireType: number, valueOrLength: number): Uint8Array {
  return writer()
    .uint32(number * 8 + wireType)
    .uint64Number(valueOrLength)
    .finish()
}

/** The fields of a message, in order. Their `bytes` share memory with `message`. Throws PROTOBUF_INVALID. */
export function* fields(message: Uint8Array): Generator<Field> {
  const input = reader(message)

  while (input.pos < input.len) {
    const field = nextField(input)
    if (field) yield field
  }
}

/** The bytes of the first field with this number. Throws PROTOBUF_INVALID. */
export function firstField(message: Uint8Array, number: number): Uint8Array | undefined {
  for (const field of fields(message)) if (field.number === number) return field.bytes
  return undefined
}

/** Undefined for a fixed-width field. */
function nextField(input: Reader): Field | undefined {
  try {
    const tag = nextVarint(input)
    const number = Math.floor(tag / 8)
    const wireType = tag % 8
    if (number === 0) throw new RangeError('a field has the number 0')

    if (wireType === wireTypes.fixed64 || wireType === wireTypes.fixed32) {
      input.skipType(wireType)
      return undefined
    }
    if (wireType !== wireTypes.varint && wireType !== wireTypes.bytes) throw new RangeError('unknown wire type')

    const varintAt = input.pos
    const value = nextVarint(input)
    if (wireType === wireTypes.varint) return { number, value, bytes: input.buf.subarray(varintAt, input.pos) }

    const contentAt = input.pos
    input.skip(value)
    return { number, value: 0, bytes: input.buf.subarray(contentAt, input.pos) }
  } catch (cause) {
    throw new BaseError('PROTOBUF_INVALID', 'the message is not valid protobuf', { cause })
  }
}

/** Values from 2^53 on and negative values are returned as 0. `uint32` and `bytes` would silently drop high bits. */
function nextVarint(input: Reader): number {
  const start = input.pos
  const value = input.int64Number()

  // The library accepts a varint that is cut off after its third or fourth byte.
  const isComplete = (input.buf[input.pos - 1] ?? 0x80) < 0x80
  if (!isComplete) throw new RangeError('a varint is cut off')

  const isSafe = input.pos - start <= safeVarintBytesMax && Number.isSafeInteger(value)
  return isSafe ? value : 0
}
