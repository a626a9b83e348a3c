// The decision about a machine's copies of one pin, for generated records and copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { encodePin, isTrash, pinKey } from '../../../src/content/pins/pin.ts'
import { decide, decideWithoutRecord } from '../../../src/content/pins/reconcile/decide.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const { cid } = Block.of(codecs.raw, Buffer.from('content'))
const self = 'A'
const request = (id, by) => ({ id, by, copies: 2, expiresMs: id.includes('.') ? 1 : undefined, offload: false })
const pinWith = (pinRequests, holders = [], ended = []) => ({
  cid: cid.toString(),
  sizeBytes: 7,
  pinRequests,
  ended,
  holders,
})
const recordOf = (values, acks = 2) => ({
  key: pinKey(cid),
  siblings: values.map((value) => ({ value })),
  context: '',
  acks,
  wanted: 2,
})

const pins = fc
  .record({
    pinRequests: fc.subarray([request('a', 'A'), request('b', 'B'), request('c.1', 'C')]),
    holders: fc.subarray([...'ABC']),
    hasEnded: fc.boolean(),
  })
  .map(({ pinRequests, holders, hasEnded }) =>
    pinWith(pinRequests, holders, hasEnded && pinRequests[0]?.id !== 'a' ? [{ id: 'a', by: self, atMs: 1 }] : []),
  )
const requested = pinWith([request('a', self)])
const copies = fc.record({
  self: fc.constant(self),
  own: fc.constantFrom(undefined, requested),
  isFull: fc.boolean(),
  replica: fc.option(fc.record({ pin: fc.constant(requested), wasHeld: fc.boolean() }), {
    nil: undefined,
  }),
})
const facts = fc.record({ isReplicated: fc.boolean(), isRequestedAgain: fc.boolean() })
const runs = { seed: 1, numRuns: 2_000 }

test('the last copy goes only with an audit, unless it is an unfinished copy of the trash', async () => {
  let released = 0
  const property = fc.property(copies, pins, facts, (local, pin, known) => {
    const decision = decide(local, recordOf([encodePin(pin)]), known)
    if (decision.action !== 'release' || (local.own && !decision.own) || (local.replica && !decision.replica)) return
    released++
    const isExempt = local.replica?.wasHeld === false && isTrash(pin)
    assert.equal(decision.provenFor === undefined, isExempt)
  })
  await fc.assert(property, runs)
  assert.ok(released > 100)
})

test('a replica stays while its machine is a holder, is asked for it again, or the others are too few', async () => {
  const property = fc.property(copies, pins, facts, (local, pin, known) => {
    const isNeeded = pin.pinRequests.length > 0 && !isTrash(pin) && (pin.holders.includes(self) || !known.isReplicated)
    if (isNeeded || known.isRequestedAgain) assert.ok(!decide(local, recordOf([encodePin(pin)]), known).replica)
  })
  await fc.assert(property, runs)
})

test('a request that the record lacks is published without replacing its label', () => {
  const own = { ...requested, label: { name: 'scan.pdf', by: self, atMs: 2 } }
  const labelAfter = (name) => {
    const recorded = { ...pinWith([request('b', 'B')]), label: { name, by: 'B', atMs: 1 } }
    const known = { isReplicated: true, isRequestedAgain: false }
    return decide({ self, own, replica: undefined }, recordOf([encodePin(recorded)]), known).pin.label.name
  }

  assert.equal(labelAfter('contract'), 'contract')
  assert.equal(labelAfter(undefined), 'scan.pdf')
})

test('a record with a value that cannot be read changes nothing', async () => {
  const property = fc.property(copies, fc.array(pins, { maxLength: 1 }), facts, (local, readable, known) => {
    assert.equal(decide(local, recordOf([Uint8Array.of(1), ...readable.map(encodePin)]), known).action, 'keep')
  })
  await fc.assert(property, runs)
})

test('without a record, only an admin releases a copy, and only an admin publishes it after an absence', async () => {
  const rulings = fc.constantFrom(undefined, 'restore', 'release')
  const property = fc.property(copies, fc.nat(2), fc.boolean(), rulings, (local, acks, wasAway, ruling) => {
    const { action } = decideWithoutRecord(local, recordOf([], acks), { wasAway, ruling })
    const expected = { restore: 'publish', release: 'release' }[ruling] ?? (wasAway ? 'orphan' : 'publish')
    assert.equal(action, acks === 2 && (local.own || local.replica) ? expected : 'keep')
  })
  await fc.assert(property, runs)
})
