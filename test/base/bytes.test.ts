// Small pieces share memory and never each other's bytes; memory is given back only where nothing else lies in it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { bytesOfText, copyOf, free, textOf } from '../../src/base/bytes.ts'

test('copies and texts say what the bytes said', () => {
  fc.assert(
    fc.property(fc.array(fc.uint8Array({ minLength: 2, maxLength: 1_500, size: 'max' })), (all) => {
      const copies = all.map((bytes) => [copyOf(bytes.subarray(1), 1), bytesOfText(textOf(bytes.subarray(2)))])
      for (const [at, bytes] of all.entries()) assert.deepEqual(copies[at], [bytes.slice(2), bytes.slice(2)])
    }),
  )
})

test('a part of some memory does not free the whole', () => {
  const bytes = new Uint8Array(20_000)
  free(bytes.subarray(1))
  assert.equal(bytes.byteLength, 20_000)
  free(bytes)
  assert.equal(bytes.byteLength, 0)
})
