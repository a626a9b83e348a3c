// The bytes of protobuf fields are hashed and signed, so they must be the same in every release.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesField, fields, varintField } from '../../src/base/protobuf.ts'

const hexOf = (pieces: Uint8Array[]): string => Buffer.concat(pieces).toString('hex')
const read = (hex: string) =>
  Array.from(fields(Buffer.from(hex, 'hex')), ({ number, value, bytes }) => [number, value, hexOf([bytes])])

test('fields are written in their shortest form, and read back', () => {
  for (const [value, hex] of [
    [0, '00'],
    [300, 'ac02'],
    [2 ** 31, '8080808008'],
    [2 ** 32 + 1, '8180808010'],
    [Number.MAX_SAFE_INTEGER, 'ffffffffffffff0f'],
  ] as const) {
    assert.equal(hexOf(varintField(16, value)), `8001${hex}`)
    assert.deepEqual(read(`8001${hex}`), [[16, value, hex]])
  }

  assert.equal(hexOf(bytesField(2, Uint8Array.of(1), Uint8Array.of(2, 3))), '1203010203')
})

test('fixed-width fields are skipped, and a number that is not safe reads as 0', () => {
  assert.deepEqual(read('0d010203040901020304050607081201aa'), [[2, 0, 'aa']])
  for (const hex of ['8080808080808010', 'ffffffffffffffffff01']) assert.deepEqual(read(`08${hex}`), [[1, 0, hex]])
})

test('malformed messages are refused', () => {
  const cutOff = ['08', '0880', '08808080', '0880808080', '088080808080', '0a02aa', '0d0102']
  const lengthAbove32Bits = '0a8180808010aa'
  for (const hex of [...cutOff, lengthAbove32Bits, '0001', '0b0c', `08${'80'.repeat(10)}01`])
    assert.throws(() => read(hex), { code: 'PROTOBUF_INVALID' }, hex)
})
