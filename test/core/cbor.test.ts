// The fast DAG-CBOR codec must agree with the library on valid and invalid input, since equal content must have equal
// hashes in every release.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { CID } from 'multiformats/cid'
import { Block, codecs } from '../../src/core/block.ts'
import { decodeCbor, encodeCbor } from '../../src/core/cbor.ts'

const edges = [24, 2 ** 8, 2 ** 16, 2 ** 32, 2 ** 53].flatMap((edge) => [edge - 1, edge])
const leaf = fc.oneof(
  fc.constantFrom<unknown>(null, true, false, 0, -1, 0.5, '\ufeffa', '\ud800', CID.parse('bafkqaaa'), ...edges),
  fc.maxSafeNat(),
  fc.string({ maxLength: 300, size: 'max' }),
  fc.string({ unit: 'binary' }),
  fc.uint8Array({ maxLength: 700, size: 'max' }),
  fc.tuple(fc.uint8Array(), fc.constantFrom(0, 1)).map(([bytes, form]) => Block.of(codecs.dagPb, bytes, form).cid),
)
const key = fc.oneof(fc.stringMatching(/^\w{1,3}$/), fc.constantFrom('type', 'rows', 'a', 'b', 'é', '__proto__'))
const { value } = fc.letrec((again) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    leaf,
    fc.array(again('value'), { maxLength: 5 }),
    fc.dictionary(key, again('value'), { maxKeys: 4, noNullPrototype: true }),
  ),
}))

function outcome(work: () => unknown): unknown {
  try {
    return { value: work() }
  } catch {
    return 'refused'
  }
}

function assertSame(given: unknown): void {
  const bytes = new Uint8Array(encode(given))
  assert.deepEqual(new Uint8Array(encodeCbor(given)), bytes)
  const expected = decode(bytes.slice())
  const read = decodeCbor(bytes)
  bytes.fill(0)
  assert.deepEqual(read, expected)
}

test('values are encoded as by the library, and decoded without sharing memory', async () => {
  await fc.assert(fc.property(value, assertSame), { numRuns: 2_000 })
})

test('values near the size of the draft buffer are encoded as by the library', () => {
  for (let length = 128 * 1024 - 60; length < 128 * 1024 + 5; length++)
    for (const last of [2 ** 40, 'some text', 'é'.repeat(9), Block.of(codecs.raw, Uint8Array.of(1)).cid])
      assertSame([new Uint8Array(length).fill(7), last])
})

test('bytes that were changed or cut are read, or refused, as by the library', async () => {
  const agree = (bytes: Uint8Array) =>
    assert.deepEqual(
      outcome(() => decodeCbor(bytes)),
      outcome(() => decode(bytes)),
    )
  // A number that is longer than need be, a key twice, a list that claims to be huge, one without a length, something after the end.
  for (const hex of ['1801', 'a2616101616102', '9affffffff', '9fff', '0000', 'd82a40', ''])
    agree(new Uint8Array(Buffer.from(hex, 'hex')))
  await fc.assert(
    fc.property(value, fc.nat(), fc.nat(255), (given, at, byte) => {
      const bytes = new Uint8Array(encode(given))
      agree(bytes.with(at % bytes.length, byte))
      agree(bytes.slice(0, at % bytes.length))
    }),
    { numRuns: 3_000 },
  )
})

test('values that DAG-CBOR cannot represent are refused', () => {
  for (const given of [undefined, [Number.NaN], { a: undefined }, () => {}]) assert.throws(() => encodeCbor(given))
})
