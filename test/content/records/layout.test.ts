// Layouts: the order of ballots and lineages, the sizes of quorums, and when voters can be changed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  canMove,
  canReach,
  compareBallots,
  copiesOf,
  deciders,
  highest,
  isVoter,
  layout,
  movesOf,
  newLineage,
  stampOf,
  strictPolicyOf,
  toleranceOf,
  withPolicy,
} from '../../../src/content/records/strict/layout.ts'

const votersOf = (names, changes = {}) =>
  [...names].map((peer) => ({ peer, zone: '', capacity: 100, id: 'first', copies: 3, ...changes }))
const only = (names) => (voter) => names.includes(voter.peer)

test('ballots are ordered by layout, then by round, then by proposal', () => {
  const ascending = [
    [1, 9, 'z'],
    [2, 1, 'z'],
    [2, 2, 'a'],
    [2, 2, 'b'],
  ]
  for (const [i, a] of ascending.entries())
    for (const [j, b] of ascending.entries()) assert.equal(Math.sign(compareBallots(a, b)), Math.sign(i - j))

  assert.equal(highest([[ascending[0], 'old'], null, [ascending[3], 'new']])[1], 'new')
})

test('a recovered lineage outranks its ancestor, and otherwise the earlier one wins', () => {
  const first = newLineage(undefined, 1_000, 'a')
  const second = newLineage({ lineage: first }, 2_000, 'a')

  assert.ok(first > newLineage(undefined, 1_001, 'z'))
  assert.ok(second > first)
  assert.ok(newLineage({ lineage: second }, 3_000, 'a') > second)
})

test('layouts are ordered by lineage, then by number', () => {
  const stamp = (lineage, number) => stampOf({ lineage, number })

  assert.ok(stampOf(undefined) < stamp('a', 0))
  assert.ok(stamp('a', 35) < stamp('a', 36))
  assert.ok(stamp('a', 36) < stamp('b', 1))
})

test('a lineage has the same form in every release, also under a clock before 1970', () => {
  assert.equal(newLineage(undefined, -5, 'x'), '000zzzzzzzzzx')
})

test('a list of voters is refused unless it is sorted, has no duplicates, and stores something', () => {
  const peers = ['A', 'B'].map((letter) => `12D3KooW${letter.repeat(44)}`)
  const read = (voters) => {
    const packed = layout.pack({ lineage: 'l', number: 1, voters, previous: null, older: [], policies: [] })
    return layout.read(packed, (what) => new Error(what))
  }

  assert.equal(read(votersOf(peers)).voters.length, 2)
  for (const bad of [votersOf(peers.toReversed()), votersOf([peers[0], peers[0]]), votersOf(peers, { capacity: 0 })])
    assert.throws(() => read(bad), /a bad list of voters/)
})

test('members without space neither raise the number of copies nor choose the next layout', () => {
  const voters = [...votersOf('a', { copies: 2 }), ...votersOf('bc'), ...votersOf('d', { capacity: 0, copies: 5 })]

  assert.equal(copiesOf(voters), 3)
  assert.deepEqual(deciders(voters), { owners: [...'abc'], need: 2 })
})

test('a minority of the voters may be absent, and half of the previous ones', () => {
  assert.deepEqual(toleranceOf({ voters: votersOf('abc'), previous: votersOf('ab') }), [
    { voters: [...'abc'], absentMax: 1 },
    { voters: [...'ab'], absentMax: 1 },
  ])
})

test('a member whose store was wiped is another voter, and its registers must move', () => {
  const before = votersOf('ab')
  const wiped = [...votersOf('a'), ...votersOf('b', { id: 'second' })]

  assert.ok(isVoter(before, 'b', 'first'))
  assert.ok(!isVoter(wiped, 'b', 'first'))
  assert.ok(!isVoter(null, 'b', 'first'))
  assert.equal(movesOf(before, before).length, 0)
  assert.notEqual(movesOf(before, wiped).length, 0)
})

test('every distinct change of owners is a move', () => {
  const movesBetween = (before, after) =>
    movesOf(before, after).map(({ from, to }) => `${from.join('')} to ${to.join('')}`)

  assert.deepEqual(movesBetween(votersOf('a'), votersOf('ab')).sort(), ['a to ab', 'a to ba'])
  assert.deepEqual(movesBetween(votersOf('ab'), votersOf('a')).sort(), ['ab to a', 'ba to a'])
})

test('voters change only with half of the old owners and a majority of the new ones, for every key', () => {
  assert.ok(canMove(votersOf('ab'), votersOf('acd'), only('ac')))
  assert.ok(!canMove(votersOf('ab'), votersOf('acd'), only('cd')))
  assert.ok(!canMove(votersOf('abc'), votersOf('a'), only('a')))
  assert.ok(!canMove(votersOf('a'), votersOf('abc'), only('a')))
  assert.ok(!canMove(votersOf('abc'), votersOf('abcde'), only('abc')), 'some keys would have only one of three owners')
  assert.ok(!canMove(votersOf('abc'), votersOf('abc'), only('a')), 'nobody could choose the next layout')
})

test('a target is reachable only with a majority of the present voters, and after the running transition', () => {
  const settled = { voters: votersOf('ab'), previous: null }

  assert.ok(canReach(settled, votersOf('a'), only('ab')))
  assert.ok(!canReach(settled, votersOf('a'), only('a')))
  assert.ok(canReach({ ...settled, previous: votersOf('ax') }, votersOf('a'), only('ab')))
  assert.ok(!canReach({ ...settled, previous: votersOf('xy') }, votersOf('a'), only('ab')))
})

test('the longest prefix decides whether a key is strict, and an exception can be made inside a strict prefix', () => {
  const strict = { prefix: 'a/', isStrict: true, since: 2 }
  const change = (policies, prefix, isStrict) => withPolicy({ policies, number: 7 }, prefix, isStrict)

  assert.deepEqual(change([strict], 'a', true), [{ prefix: 'a', isStrict: true, since: 8 }, strict])
  assert.deepEqual(change([strict], 'a/', true), [strict])
  assert.deepEqual(change([strict], 'a/', false), [])

  const excepted = change([strict], 'a/b/', false)
  assert.equal(strictPolicyOf(excepted, 'a/b/key'), undefined)
  assert.equal(strictPolicyOf(excepted, 'a/key'), strict)
})
