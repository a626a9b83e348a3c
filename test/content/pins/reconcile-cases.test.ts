// The decision about a machine's copies of one pin or group, case by case. reconcile.test.ts checks its invariants.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodePin, pinKey } from '../../../src/content/pins/pin.ts'
import {
  decide,
  decideWithoutRecord,
  isAccountedFor,
  isConclusive,
} from '../../../src/content/pins/reconcile/decide.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const { cid } = Block.of(codecs.raw, Buffer.from('content'))
const self = 'A'

const request = (id, by) => ({ id, by, copies: 2, expiresMs: undefined, offload: false })
const ours = request('a', self)
const theirs = request('b', 'B')
const trashed = request('b.1', 'B')

const pinWith = (changes = {}) => ({
  cid: cid.toString(),
  sizeBytes: 7,
  pinRequests: [theirs],
  ended: [],
  holders: ['B', 'C'],
  ...changes,
})
const placement = { stamp: 0, series: '', setBytes: 0, first: [], crowded: [], preferred: [], excluded: [], copies: 2 }
const groupAt = (revision, changes = {}) =>
  pinWith({ group: { kind: 'data', revision, rewrites: 0, blocks: 1, missing: 0, retired: 0, placement }, ...changes })

/** Without a pin, the record is a tombstone. */
const recordOf = (pin?) => ({
  key: pin?.group ? 'group/set/0' : pinKey(cid),
  siblings: [{ value: pin && encodePin(pin) }],
  acks: 2,
  wanted: 2,
})

const own = pinWith({ pinRequests: [ours] })
const replica = { pin: pinWith(), wasHeld: true, verified: 'root' }
const holding = { holders: [self, 'B'] }
const ownEnded = { ended: [{ id: 'a', by: self, atMs: 1 }] }

function decisionFor(copies, pin, facts = {}) {
  return decide({ self, ...copies }, recordOf(pin), { isReplicated: true, isRequestedAgain: false, ...facts })
}

/** Which copies are released, and whether the holders must prove theirs first. */
function releaseOf(...args) {
  const { own, replica, provenFor } = decisionFor(...args)
  return [own && 'own', replica && 'replica', provenFor && 'after proof'].filter(Boolean).join(' ')
}

test('all copies are released when the pin has ended', () => {
  assert.equal(releaseOf({ own, replica }, undefined), 'own replica')
  assert.equal(releaseOf({ replica }, pinWith({ pinRequests: [], ...holding })), 'replica after proof')
})

test('an own copy stays as long as its request, also in the trash', () => {
  assert.equal(releaseOf({ own }, pinWith({ pinRequests: [ours, theirs] })), '')
  assert.equal(releaseOf({ own }, pinWith({ pinRequests: [request('a.1', self)] })), '')
  assert.equal(releaseOf({ own }, pinWith(ownEnded)), 'own after proof')
})

test('one of two copies is released without proof, since the other keeps the blocks', () => {
  assert.equal(releaseOf({ own, replica }, pinWith({ ...ownEnded, ...holding })), 'own')
  assert.equal(releaseOf({ own, replica }, own), 'replica')
  assert.equal(releaseOf({ own, replica }, pinWith(ownEnded)), 'own replica after proof')
})

test('a replica in the trash is released only if it was never complete', () => {
  const trash = pinWith({ pinRequests: [trashed], ...holding })

  assert.equal(releaseOf({ replica }, trash), '')
  assert.equal(releaseOf({ replica: { ...replica, wasHeld: false } }, trash), 'replica')
})

test('a full machine keeps the revision that it has verified while the group lacks holders', () => {
  const short = pinWith({ holders: ['B'] })

  assert.equal(releaseOf({ replica, isFull: true }, short), '')
  assert.equal(releaseOf({ replica, isFull: true }, pinWith()), 'replica after proof')
  assert.equal(releaseOf({ replica, isFull: false }, short), 'replica after proof')
  assert.equal(releaseOf({ replica: { ...replica, verified: undefined }, isFull: true }, short), 'replica after proof')
})

test('only a surplus replica that cannot be released yet is checked again', () => {
  assert.deepEqual(decisionFor({ replica }, pinWith(), { isReplicated: false }), { action: 'keep', retries: true })
  assert.deepEqual(decisionFor({ replica }, pinWith(holding)), { action: 'keep', retries: false })
  assert.deepEqual(decisionFor({ own }, own), { action: 'keep', retries: false })
  assert.equal(decisionFor({ replica }, pinWith()).retries, false)
})

test('a request or revision that the record has lost is published again, and not released', () => {
  const lostRequest = decisionFor({ own }, pinWith())
  assert.partialDeepStrictEqual(lostRequest, { action: 'publish', pin: { pinRequests: [ours, theirs] } })

  const second = { replica: { ...replica, pin: groupAt(2) } }
  assert.partialDeepStrictEqual(decisionFor(second, groupAt(1)), { action: 'publish', pin: { group: { revision: 2 } } })
  assert.equal(decisionFor(second, groupAt(2, holding)).action, 'keep')
  assert.equal(decisionFor(second, groupAt(3, holding)).action, 'keep')
})

test('without a record, a copy without requests is released if it is only an own copy, or a replica after an absence', () => {
  const ended = pinWith({ pinRequests: [] })
  const endedReplica = { ...replica, pin: ended }
  const decisionOf = (copies, wasAway) => decideWithoutRecord(copies, { acks: 2, wanted: 2 }, { wasAway })
  const release = { action: 'release', provenFor: undefined, retries: false }

  assert.deepEqual(decisionOf({ own: ended }, false), { ...release, own: true, replica: false })
  assert.deepEqual(decisionOf({ replica: endedReplica }, true), { ...release, own: false, replica: true })
  assert.equal(decisionOf({ replica: endedReplica }, false).action, 'publish')
  assert.equal(decisionOf({ replica: endedReplica, own }, true).action, 'orphan')
  assert.deepEqual(decisionOf({}, false), { action: 'keep', retries: false })
})

test("the coordinator's report saves a read only if it accounts for every copy here", () => {
  const accounts = (copies, reported) => isAccountedFor({ self, ...copies }, reported)

  assert.ok(accounts({ own }, own))
  assert.ok(accounts({ replica }, pinWith(holding)))

  assert.ok(!accounts({ own }, pinWith()))
  assert.ok(!accounts({ replica }, pinWith()))
  assert.ok(!accounts({ replica }, pinWith({ ...holding, pinRequests: [] })))
  assert.ok(!accounts({ replica: { ...replica, wasHeld: false } }, pinWith({ ...holding, pinRequests: [trashed] })))
  assert.ok(!accounts({ replica: { ...replica, pin: groupAt(2) } }, groupAt(1, holding)))
})

test('a read that reached too few owners counts only if it shows that all requests have ended', () => {
  assert.ok(isConclusive(recordOf(pinWith())))
  assert.ok(isConclusive({ ...recordOf(pinWith({ pinRequests: [] })), stale: true }))
  assert.ok(!isConclusive({ ...recordOf(pinWith()), stale: true }))
  assert.ok(!isConclusive({ ...recordOf(), stale: true }))
})
