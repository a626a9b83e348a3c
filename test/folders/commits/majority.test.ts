// How many machines must have the blocks of a commit before it is acknowledged.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { majorityFor } from '../../../src/folders/commits/majority.ts'

const machines = (names, changes = {}) => [...names].map((peer) => ({ peer, capacity: 1, ...changes }))

function majorityOf({ members, storage = [], voters = undefined, copies = 9 }) {
  return majorityFor({ members: { members }, holders: { members: [...members, ...storage] }, voters, copies })
}

test('a commit needs a majority of its copies, or of the members with space if those are fewer', () => {
  const five = machines('abcde')
  const twoWithSpace = [...machines('ab'), ...machines('cde', { capacity: 0 })]

  assert.deepEqual(majorityOf({ members: five }), { wanted: 3, staging: 3, voters: undefined })
  assert.equal(majorityOf({ members: five, copies: 3 }).wanted, 2)
  assert.equal(majorityOf({ members: twoWithSpace }).wanted, 2)
})

test('if only some members vote, only those count', () => {
  const majority = majorityOf({ members: machines('abc'), voters: ['a'] })
  assert.deepEqual(majority, { wanted: 1, staging: 1, voters: new Set('a') })
})

test('a storage machine counts if it stays on and has space, but is not staged to', () => {
  const withStorage = (storage) => majorityOf({ members: machines('a'), storage })

  assert.partialDeepStrictEqual(withStorage(machines('s')), { wanted: 2, staging: 1 })
  assert.equal(withStorage(machines('s', { sleeps: true })).wanted, 1)
  assert.equal(withStorage(machines('s', { capacity: 0 })).wanted, 1)
})

test('a commit needs one staged copy even if no machine offers space', () => {
  assert.partialDeepStrictEqual(majorityOf({ members: machines('a', { capacity: 0 }) }), { wanted: 1, staging: 1 })
})
