// Whether entries are read only as their authors signed them: every bit that is changed, every field out of bounds and every
// other way to write the same is refused, and garbage is never more than an error.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decode, encode } from '@ipld/dag-cbor'
import * as fc from 'fast-check'
import { seededRandom } from '../../../src/base/random.ts'
import type { Claim } from '../../../src/core/member.ts'
import { sleepersOf } from '../../../src/core/member.ts'
import { simulatedSigner } from '../../../src/lab/sim/proofs.ts'
import { decodeEntry, isGenuine, isZone, signClaim, signNotice } from '../../../src/network/members/claim.ts'
import { MembersError } from '../../../src/network/members/errors.ts'
import { merge, viewOf } from '../../../src/network/members/merge.ts'
import { answers, type Request, requests, rumours } from '../../../src/network/members/messages.ts'
import { newPeerId } from '../../twins/dht.ts'

const random = seededRandom(2)
const [self, other] = [newPeerId(random), newPeerId(random)]
const signer = simulatedSigner(self)
const claim: Claim = {
  peer: self,
  incarnation: 7,
  state: 'joined',
  zone: 'Küche',
  capacity: 1e12,
  addresses: ['/ip4/192.0.2.1/tcp/4101'],
}

test('a claim and a notice come back as they were signed', () => {
  const signed = signClaim(signer, claim)
  assert.deepEqual(decodeEntry(signed.bytes), signed)
  assert.ok(isGenuine(signer, signed))
  const notice = signNotice(signer, other)
  assert.deepEqual(decodeEntry(notice.bytes), notice)
  assert.ok(isGenuine(simulatedSigner(other), notice))
})

test('an entry with any changed byte is refused', () => {
  const { bytes } = signClaim(signer, claim)
  for (let at = 0; at < bytes.byteLength; at++) {
    const forged = bytes.slice()
    forged[at]! ^= 1
    let genuine = false
    try {
      genuine = isGenuine(signer, decodeEntry(forged))
    } catch (error) {
      assert.ok(error instanceof MembersError, String(error))
    }
    assert.equal(genuine, false, `byte ${at}`)
  }
})

test('a claim signed by another peer is refused', () => {
  const forged = signClaim(signer, { ...claim, peer: other })
  assert.equal(isGenuine(signer, decodeEntry(forged.bytes)), false)
})

test('fields out of bounds are refused even with a valid signature', () => {
  const bad: Partial<Record<keyof Claim, unknown>>[] = [
    { peer: 'x'.repeat(65) },
    { peer: 'not base58!' },
    { incarnation: -1 },
    { incarnation: 1.5 },
    { state: 'dead' },
    { zone: '' },
    { zone: ' home' },
    { zone: 'a\nb' },
    { zone: 'ü'.repeat(33) },
    { capacity: -1 },
    { capacity: 2 ** 60 },
    { addresses: Array.from({ length: 9 }, () => '/ip4/192.0.2.1/tcp/1') },
    { addresses: ['x'.repeat(257)] },
    { addresses: [7] },
    { addresses: '/ip4' },
  ]
  for (const change of bad) {
    const { peer, incarnation, state, zone, capacity, addresses } = { ...claim, ...change }
    const signed = encode([encode(['claim', peer, incarnation, state, zone, capacity, addresses]), new Uint8Array(64)])
    assert.throws(() => decodeEntry(signed), { code: 'CLAIM_INVALID' }, JSON.stringify(change))
  }
  assert.throws(() => decodeEntry(encode([encode(['forgotten', self]), new Uint8Array(64)])), { code: 'CLAIM_INVALID' })
  assert.throws(() => decodeEntry(encode([encode(['other', self, self]), new Uint8Array(64)])), {
    code: 'CLAIM_INVALID',
  })
})

test('an entry has one encoding, and extra bytes anywhere are refused', () => {
  const { bytes } = signClaim(signer, claim)
  assert.throws(() => decodeEntry(Uint8Array.of(...bytes, 0)), { code: 'CLAIM_INVALID' })
  // The same list with its length in a longer form.
  assert.throws(() => decodeEntry(Uint8Array.of(0x98, 2, ...bytes.subarray(1))), { code: 'CLAIM_INVALID' })
  const [body, signature] = decode<[Uint8Array, Uint8Array]>(bytes)
  assert.throws(() => decodeEntry(encode([body, signature, 0])), { code: 'CLAIM_INVALID' })
  // The incarnation as a fraction: 7 written in nine bytes.
  const at = Buffer.from(body).indexOf(Uint8Array.of(7, 0x66))
  const fraction = Buffer.concat([
    body.subarray(0, at),
    Buffer.from('fb401c000000000000', 'hex'),
    body.subarray(at + 1),
  ])
  assert.equal(decode<unknown[]>(fraction)[2], 7)
  assert.throws(() => decodeEntry(encode([fraction, signature])), { code: 'CLAIM_INVALID' })
})

test('a claim may end with fields of a later release, which its signature covers', () => {
  const [body] = decode(signClaim(signer, claim).bytes)
  const sealedWith = (fields, signed = fields) => {
    const signature = signer.sign(Buffer.concat([Buffer.from('potluck member entry 1\n'), encode(signed)]))
    return encode([encode(fields), signature])
  }
  const longer = [...decode(body), 'sometimes', { hours: [8, 18] }]
  const entry = decodeEntry(sealedWith(longer))
  assert.deepEqual(entry.claim, claim)
  assert.deepEqual(entry.bytes, new Uint8Array(sealedWith(longer)))
  assert.ok(isGenuine(signer, entry))
  assert.equal(isGenuine(signer, decodeEntry(sealedWith(longer, decode(body)))), false)
  assert.throws(() => decodeEntry(sealedWith([...decode(body), new Uint8Array(65_536)])), { code: 'CLAIM_INVALID' })
  assert.throws(() => decodeEntry(sealedWith(['forgotten', other, self, 0])), { code: 'CLAIM_INVALID' })
})

test('zones are printable', () => {
  for (const zone of ['home', 'Büro 2', '家', 'rack-1/2']) assert.ok(isZone(zone), zone)
  for (const zone of ['', ' ', 'a ', 'a\u0000', 'a\u2028b', 'a\u202eb', 'x'.repeat(65)]) assert.ok(!isZone(zone), zone)
})

test('messages come back as they were sent', () => {
  const ids = ['00'.repeat(8), '0123456789abcdef']
  const several: Request[] = [
    { kind: 'hello', first: new Uint8Array(64), more: new Uint8Array(32) },
    {
      kind: 'ping',
      rumours: [signClaim(signer, claim).bytes, { peer: self, incarnation: 3, liveness: 'dead', from: other }],
    },
    { kind: 'ask', peer: other, withinMs: 600 },
    { kind: 'compare', digest: new Uint8Array(32) },
    { kind: 'exchange', entries: [signNotice(signer, other).bytes], wanted: ids },
  ]
  for (const request of several) assert.deepEqual(requests.decode(requests.encode(request)), request)
  assert.deepEqual(answers.compare.decode(answers.compare.encode({ ids })), { ids })
})

test('garbage causes an error with a message, never a crash', async () => {
  const messages = [requests, rumours, ...Object.values(answers)]
  const readers = [decodeEntry, ...messages.map(({ decode }) => decode)]
  const values = fc.oneof(
    fc.uint8Array({ maxLength: 60 }),
    fc
      .array(
        fc.oneof(
          fc.constantFrom('hello', 'ping', 'ask', 'compare', 'exchange', 'claim', self),
          fc.integer(),
          fc.uint8Array({ maxLength: 70 }),
          fc.constant(null),
          fc.array(fc.oneof(fc.string(), fc.uint8Array({ maxLength: 9 }), fc.array(fc.integer()))),
        ),
      )
      .map((value) => encode(value)),
  )
  await fc.assert(
    fc.property(values, (bytes) => {
      for (const read of readers) {
        try {
          read(bytes)
        } catch (error) {
          assert.ok(error instanceof MembersError, `${read.name}: ${error}`)
        }
      }
    }),
  )
})

test('presence is encoded as an extra address, and applies once every member supports it', () => {
  const sleeper = signClaim(signer, { ...claim, presence: 'sometimes', knowsPresence: true })
  assert.deepEqual(decodeEntry(sleeper.bytes), sleeper)
  // As an earlier release reads it.
  const fields = decode(decode(sleeper.bytes)[0])
  assert.deepEqual([fields.length, fields[6]], [7, [...claim.addresses, '/unix/potluck-presence-sometimes']])
  const sleepersBeside = (more) => {
    const beside = decodeEntry(signClaim(simulatedSigner(other), { ...claim, peer: other, ...more }).bytes)
    return [...sleepersOf(viewOf(merge(new Map(), [sleeper, beside]).map))]
  }
  assert.deepEqual(sleepersBeside({}), [])
  assert.deepEqual(sleepersBeside({ knowsPresence: true }), [claim.peer])
})
