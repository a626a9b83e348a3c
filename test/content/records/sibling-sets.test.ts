// Sibling sets and the rules of the record store, case by case. version.test.ts checks them against an oracle.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { recordLimits } from '../../../src/content/records/limits.ts'
import { realRules } from '../../../src/content/records/rules.ts'
import {
  compareDots,
  emptySet,
  includes,
  issue,
  knows,
  matches,
  merge,
  shownOrder,
  versionOf,
  weightOf,
} from '../../../src/content/records/version.ts'

/** The set after a write that replaces what the set `seen` shows. `dot` is a store's letter and a count. */
function written(set, id, dot, { seen = emptySet, ...fields } = {}) {
  const write = { id, value: 'value', atMs: 0, bytes: new Uint8Array(10), context: versionOf(seen), ...fields }
  return issue(set, write, { store: dot[0], count: Number(dot.slice(1)) })
}

const idsOf = (set) => versionOf(set).writes
const first = written(emptySet, 'first', 'a1')
const second = written(first, 'second', 'a2', { seen: first })
const concurrent = written(emptySet, 'concurrent', 'b1')
const retried = written(emptySet, 'first', 'b1')

test('a merge keeps concurrent writes, and drops replaced ones', () => {
  assert.deepEqual(idsOf(merge(first, concurrent)), ['concurrent', 'first'])
  assert.deepEqual(idsOf(merge(merge(first, concurrent), second)), ['concurrent', 'second'])
  assert.deepEqual(merge(concurrent, first), merge(first, concurrent))
  assert.equal(merge(first, emptySet), first)
})

test('a write under two dots is one sibling, which is replaced by a write that has seen either dot', () => {
  const both = merge(retried, first)
  const byDotAlone = { context: { seen: first.seen, writes: [] } }

  assert.deepEqual(
    both.siblings.map(({ dots }) => dots.map(({ store }) => store)),
    [['a', 'b']],
  )
  assert.deepEqual(merge(both, first), both)
  assert.deepEqual(idsOf(written(both, 'next', 'c1', byDotAlone)), ['next'])
  assert.deepEqual(idsOf(written(retried, 'next', 'c1', { seen: first })), ['next'])
})

test('compare-and-set needs exactly the current writes, and the empty version matches only a key without a value', () => {
  const removed = written(first, 'removal', 'a2', { seen: first, value: undefined })
  const conflict = merge(first, concurrent)

  assert.ok(matches(first, versionOf(first)))
  assert.ok(!matches(concurrent, versionOf(conflict)))
  assert.ok(!matches(conflict, versionOf(merge(second, concurrent))))
  assert.ok(matches(removed, versionOf(emptySet)))
  assert.ok(!matches(merge(removed, concurrent), versionOf(emptySet)))
})

test('a set includes another only if it has seen all of its dots and replacements', () => {
  assert.ok(includes(first, first))
  assert.ok(includes(second, first))
  assert.ok(!includes(first, second))
  assert.ok(!includes(first, merge(first, concurrent)))
  assert.ok(!includes({ ...first, seen: second.seen }, second), 'it still shows the replaced write')
})

test('a set remembers the writes that were replaced last', () => {
  const { pastIdsMax } = recordLimits
  let set = emptySet
  for (let count = 1; count <= pastIdsMax + 2; count++) set = written(set, `write ${count}`, `a${count}`, { seen: set })

  assert.deepEqual(
    [1, 2, pastIdsMax + 2].map((count) => knows(set, `write ${count}`)),
    [false, true, true],
  )
})

test('values are shown before tombstones, then the latest first, then by ID', () => {
  const writes = { a: { atMs: 2 }, b: { atMs: 1 }, c: { atMs: 1 }, d: { atMs: 9, value: undefined } }
  const set = Object.entries(writes).reduce((set, [id, fields]) => written(set, id, `${id}1`, fields), emptySet)
  assert.deepEqual(
    shownOrder(set).map(({ write }) => write.id),
    ['a', 'c', 'b', 'd'],
  )
})

test('dots are ordered by store, then by count', () => {
  assert.ok(compareDots({ store: 'a', count: 2 }, { store: 'b', count: 1 }) < 0)
  assert.ok(compareDots({ store: 'a', count: 1 }, { store: 'a', count: 2 }) < 0)
})

test('the weight of a set grows with its writes', () => {
  assert.equal(weightOf(first) - weightOf(emptySet), 20)
})

test('a strict operation needs a majority of the voters', () => {
  assert.deepEqual([1, 2, 3, 4, 5].map(realRules.votesNeeded), [1, 2, 2, 3, 3])
})

test('a store counts on after a hand-off, under a new ID', () => {
  assert.deepEqual(realRules.nextDot({ store: 'a', generation: 0, lastCount: 4 }), { store: 'a', count: 5 })
  assert.deepEqual(realRules.nextDot({ store: 'a', generation: 2, lastCount: 4 }), { store: 'a~2', count: 5 })
})

test('during a hand-off, a call needs a quorum in each distinct set of owners', () => {
  const groups = realRules.groups([...'ab'], [[...'ac'], [...'ba'], [...'abc']])
  assert.deepEqual(groups, [[...'ab'], [...'ac'], [...'abc']])
})
