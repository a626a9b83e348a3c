// When silent members can hide a record, compared with trying every place where a write can be.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { messageFor } from '../../../src/api/reword.ts'
import { silentLog } from '../../../src/base/log.ts'
import { mayHide } from '../../../src/content/records/may-hide.ts'
import { SilenceJudge } from '../../../src/content/records/silence.ts'

const members = [...'abcdefg']
const subsetsOf = ([first, ...rest]) => (first ? subsetsOf(rest).flatMap((set) => [set, [first, ...set]]) : [[]])
const plain = { copies: 3, asleep: new Set(), empty: new Set(), mayLackCopy: false }

test('a read is inconclusive exactly if a write with all its copies, most of them on owners, can be hidden', async () => {
  const property = fc.property(fc.constantFrom(1, 3, 5), fc.subarray(members), (copies, silent) => {
    const owners = members.slice(0, copies)
    const isWrite = (holders) =>
      holders.length === copies && holders.filter((one) => owners.includes(one)).length > copies / 2

    assert.equal(mayHide(owners, { ...plain, copies, silent: new Set(silent) }), subsetsOf(silent).some(isWrite))
  })
  await fc.assert(property, { numRuns: 500 })
})

test('an owner that has lost its disk does not speak for two silent ones', () => {
  const wiped = { ...plain, empty: new Set('a'), mayLackCopy: true }

  assert.equal(mayHide([...'abc'], { ...wiped, silent: new Set('bc') }), true)
  assert.equal(mayHide([...'abc'], { ...wiped, silent: new Set('b') }), false)
})

test('sleepers hide nothing from an owner that is always on', () => {
  const silent = new Set('bcde')

  assert.equal(mayHide([...'abc'], { ...plain, silent, asleep: silent }), false)
  assert.equal(mayHide([...'abc'], { ...plain, silent: new Set('abc'), asleep: new Set('bc') }), true)
})

test('the error of an inconclusive read names a call to a program', () => {
  const labels = { list: (peers) => peers.join() }
  const judge = new SilenceJudge({ formation: {}, coverage: { hasAll: false }, labels, log: silentLog })

  const error = judge.doubt({ silent: ['b'], established: [] }, { unknown: 'the name may exist' })
  assert.match(messageFor('library', error), /b did not answer; .* run 'peer\.forget\(MACHINE\)'/)
})
