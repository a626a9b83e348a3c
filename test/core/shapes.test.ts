// Shapes round-trip valid values, refuse invalid ones, and stay compatible between releases.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { bytes, count, flag, list, maybe, message, row, rows, sentence, text, word } from '../../src/core/shapes.ts'

const refuse = (what: string) => new Error(`refused: ${what}`)

const place = row('place', {
  name: text('name', 8),
  state: word('state', ['held', 'away']),
  why: maybe(sentence('why', 5)),
})
const request = rows('request', 'kind', {
  ask: { places: list('places', place, 3), again: flag },
  tell: { hash: bytes('hash', 4), at: count('time', 1_000) },
  stop: {},
})
const requests = message(request, { bytesMax: 200, refuse })

test('valid values round-trip', () => {
  const ask = { kind: 'ask', places: [{ name: 'a', state: 'away', why: undefined }], again: true } as const
  assert.deepEqual(requests.decode(requests.encode(ask)), ask)
  const tell = { kind: 'tell', hash: new Uint8Array([1, 2]), at: 7 } as const
  assert.deepEqual(requests.decode(requests.encode(tell)), tell)
  assert.deepEqual(requests.decode(requests.encode({ kind: 'stop' })), { kind: 'stop' })
  assert.deepEqual(requests.encode(tell), encode(['tell', new Uint8Array([1, 2]), 7]))
})

test('a long sentence is truncated, and other invalid fields are refused by name', () => {
  const long = { kind: 'ask', places: [{ name: 'a', state: 'held', why: 'because' }], again: false } as const
  const read = requests.decode(requests.encode(long))
  assert.equal(read.kind === 'ask' && read.places[0]?.why, 'becau')
  const wrong: [unknown, RegExp][] = [
    [['tell', new Uint8Array(5), 1], /a bad hash/],
    [['tell', new Uint8Array(4), 1_001], /a bad time/],
    [['tell', new Uint8Array(4), -1], /a bad time/],
    [['tell', new Uint8Array(4)], /a bad time/],
    [['ask', [['a', 'gone', null]], true], /a bad state/],
    [['ask', 'places', true], /a bad places/],
    [['ask', Array(4).fill(['a', 'held', null]), true], /a bad places/],
    [['constructor'], /an unknown request/],
    [{ kind: 'stop' }, /an unknown request/],
    [null, /an unknown request/],
    [['tell', new Uint8Array(300), 1], /over the size limit/],
  ]
  for (const [value, why] of wrong) assert.throws(() => requests.decode(encode(value)), why)
  assert.throws(() => requests.decode(new Uint8Array([0xff])), /not DAG-CBOR/)
})

test('peers of other releases understand each other', () => {
  // An older one knows nothing of a last field that may be left out, and a newer one says more.
  assert.deepEqual(requests.decode(encode(['ask', [['a', 'held']], true, 'more'])), {
    kind: 'ask',
    places: [{ name: 'a', state: 'held', why: undefined }],
    again: true,
  })
})

test('arbitrary input is either decoded or refused', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 60 }), (noise) => {
      try {
        requests.decode(noise)
      } catch (error) {
        assert.match((error as Error).message, /^refused/)
      }
    }),
  )
})
