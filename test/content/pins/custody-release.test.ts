// What a holder remembers of a pin's record, and exactly when a release or a move ends its custody.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { custodyLimits, custodyTimes } from '../../../src/content/pins/custody/limits.ts'
import {
  folderPeriodMs,
  isSafeMove,
  observe,
  releaseCovers,
  spansBoundary,
  valuesOf,
} from '../../../src/content/pins/custody/rules.ts'
import { pinKey } from '../../../src/content/pins/pin.ts'
import { Block, codecs } from '../../../src/core/block.ts'

const { skewMs, folderMs } = custodyTimes
const rights = { roleOf: (peer) => (peer.startsWith('admin') ? 'admin' : 'member') }
const pinWith = (ids, copies = 1) => ({ pinRequests: ids.map((id) => ({ id, copies })) })

const atMs = 10 * skewMs
const release = { atMs, notBeforeMs: atMs + 5, pin: 'pin/a', rank: { revision: 5, rewrites: 5 }, root: 'current' }

test('a holder remembers when it first saw each request, and the most copies that were ever wanted', () => {
  const first = observe(undefined, 'pin/a', pinWith(['a', 'b'], 3), 1)
  const second = observe(first, 'pin/a', pinWith(['a', 'c', 'removed.1', 'staged']), 2)

  assert.equal(second.copies, 3)
  assert.deepEqual(second.pinRequests, [
    { id: 'a', seenMs: 1 },
    { id: 'b', seenMs: 1 },
    { id: 'c', seenMs: 2 },
  ])
})

test('requests beyond the limit share one entry with the latest time', () => {
  const ids = Array.from({ length: custodyLimits.requestsMax + 1 }, (_, at) => `request ${at}`)
  const full = observe(undefined, 'pin/a', pinWith(ids), 1)
  const { pinRequests } = observe(full, 'pin/a', pinWith(['late']), 2)

  assert.deepEqual(pinRequests.slice(custodyLimits.requestsMax), [{ id: '', seenMs: 2 }])
})

test('a group belongs to a pin only if it is in the finished set of that pin', () => {
  const { cid } = Block.of(codecs.raw, Buffer.from('content'))
  const pinOfGroup = (key, set) =>
    observe(undefined, key, { ...pinWith([]), group: { set, subject: cid.toString(), placement: {} } }, 0).pin

  assert.equal(pinOfGroup('group/pin.a/0', {}), pinKey(cid))
  assert.equal(pinOfGroup('group/pin.a/0', undefined), undefined)
  assert.equal(pinOfGroup('group/folder/0', {}), undefined)
  assert.equal(observe(undefined, 'pin/a', pinWith([]), 0).pin, 'pin/a')
})

test("a move is safe with a proof for each copy, and one machine's proof suffices only from an admin", () => {
  assert.ok(isSafeMove(rights, 1, ['admin']))
  assert.ok(isSafeMove(rights, 1, ['mia', 'max']))
  assert.ok(!isSafeMove(rights, 1, ['mia', 'mia']))
  assert.ok(!isSafeMove(rights, 1, []))
  assert.ok(!isSafeMove(rights, 3, ['admin', 'admin 2']))
})

test('a release applies from its start time, and only to its own pin', () => {
  const applies = (pin, nowMs) => releaseCovers({ ...release, pinRequests: [] }, {}, { pin, pinRequests: [] }, nowMs)

  assert.ok(applies('pin/a', release.notBeforeMs))
  assert.ok(!applies('pin/a', release.notBeforeMs - 1))
  assert.ok(!applies('pin/b', release.notBeforeMs))
})

test('a release covers no request that may have been made after it', () => {
  const covers = (id, seenMs) => {
    const observed = {
      pin: 'pin/a',
      pinRequests: [
        { id: 'old', seenMs: 0 },
        { id, seenMs },
      ],
    }
    return releaseCovers({ ...release, pinRequests: ['listed'] }, {}, observed, release.notBeforeMs)
  }

  assert.ok(covers('listed', atMs + skewMs - 1))
  assert.ok(!covers('listed', atMs + skewMs))
  assert.ok(covers('unlisted', atMs - skewMs - 1))
  assert.ok(!covers('unlisted', atMs - skewMs))
})

test('a release by rank covers only earlier revisions with another root, of a record that was known in time', () => {
  const covers = ({ revision = 4, rewrites = 9, root = 'old', sinceMs = atMs + skewMs - 1 }) =>
    releaseCovers(release, { rank: { revision, rewrites }, root }, { pin: 'pin/a', sinceMs }, release.notBeforeMs)

  assert.ok(covers({}))
  assert.ok(covers({ revision: 5, rewrites: 4 }))
  assert.ok(!covers({ revision: 5, rewrites: 5 }))
  assert.ok(!covers({ root: 'current' }))
  assert.ok(!covers({ sinceMs: atMs + skewMs }))
})

test('unless an admin has stated the period of a folder, it is never shorter than the default', () => {
  assert.equal(folderPeriodMs({ statedMs: 5, longestMs: 9 }), 5)
  assert.equal(folderPeriodMs({ longestMs: 9 }), folderMs)
  assert.equal(folderPeriodMs({ longestMs: 2 * folderMs }), 2 * folderMs)
})

test('the journal keeps a state that was current at a boundary, and the boundaries thin out with age', () => {
  const [{ ageMs }] = custodyTimes.resolutions

  assert.ok(spansBoundary(1_000, 1_001, 1_001))
  assert.ok(!spansBoundary(1_001, 2_000, 2_000))
  assert.ok(spansBoundary(1_000, 1_001, 1_000 + ageMs))
  assert.ok(!spansBoundary(1_000, 1_001, 1_001 + ageMs))
})

test("where rights are checked, only an admin's values count", () => {
  const format = { decode: (value) => value ?? 'tombstone' }
  const siblings = [
    { value: 'by admin', author: 'admin' },
    { value: 'by member', author: 'mia' },
    { value: 'unsigned' },
    { value: undefined, author: 'admin' },
  ]

  assert.deepEqual(valuesOf({ siblings }, format, rights), ['by admin'])
  assert.deepEqual(valuesOf({ siblings }, format), ['by admin', 'by member', 'unsigned'])
})
