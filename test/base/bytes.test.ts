// Small arrays share a buffer without overlapping, and a buffer is freed only if no other array uses it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { bytesOfText, copyOf, free, textOf } from '../../src/base/bytes.ts'

test('copies and text conversions preserve the bytes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ minLength: 2, maxLength: 1_500, size: 'max' })), (all) => {
      const copies = all.map((bytes) => [copyOf(bytes.subarray(1), 1), bytesOfText(textOf(bytes.subarray(2)))])
      for (const [at, bytes] of all.entries()) assert.deepEqual(copies[at], [bytes.slice(2), bytes.slice(2)])
    }),
  )
})

test('freeing a view does not free the rest of its buffer', () => {
  const bytes = new Uint8Array(20_000)
  free(bytes.subarray(1))
  assert.equal(bytes.byteLength, 20_000)
  free(bytes)
  assert.equal(bytes.byteLength, 0)
})
