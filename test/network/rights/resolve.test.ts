// The graph of statements: which it accepts, and in which order concurrent ones apply.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Graph } from '../../../src/network/rights/resolve.ts'
import { levelIn, roleIn } from '../../../src/network/rights/state.ts'
import { access, diary, found, role, shared } from './statements.ts'

/** A graph with a chain of `common` statements, from whose end each of the `branches` continues concurrently. */
function graphOf(common, ...branches) {
  const graph = new Graph()
  const addChain = (chain, first) => {
    let parents = first
    for (const statement of chain) {
      assert.equal(graph.add({ ...statement, parents }), undefined)
      parents = [statement.id]
    }
    return parents
  }

  const fork = addChain(common, [])
  for (const branch of branches) addChain(branch, fork)
  return graph
}

const withId = (id, statement) => ({ ...statement, id })

test('a statement waits for all of its parents', () => {
  const graph = graphOf(shared)
  const statement = { ...role('anna', 'new', 'member'), parents: [...graph.heads(), 'missing'] }

  assert.equal(graph.add(statement), 'unknown parent')
  assert.equal(graph.has(statement.id), false)
})

test('a concurrent founding is accepted from a founder, even a demoted one, and from a later admin', () => {
  for (const author of ['ben', 'mia']) {
    const graph = graphOf([...shared, role('anna', 'ben', 'member'), role('anna', 'mia', 'admin')])
    assert.equal(graph.add(found([author])), undefined)
  }
})

test('a founder of any of several foundings can sign another, but a member or a stranger cannot', () => {
  const graph = graphOf([...shared, found(['anna', 'late']), role('anna', 'late', 'member')])

  assert.equal(graph.add(found(['max'])), 'no admin')
  assert.equal(graph.add(found(['stranger'])), 'no admin')
  assert.equal(graph.add(found(['late'])), undefined)
})

test('of two concurrent grants, the deeper one applies last, and at equal depth the one with the higher ID', () => {
  const read = withId('b', access('mia', 'max', 'read'))
  const write = withId('a', access('mia', 'max', 'write'))
  const levelAfter = (...branches) => levelIn(graphOf(shared, ...branches).state, diary, 'max')

  assert.equal(levelAfter([read], [write]), 'read')
  assert.equal(levelAfter([write], [read]), 'read')
  assert.equal(levelAfter([role('anna', 'new', 'member'), write], [read]), 'write')
})

test('a demotion overrules a concurrent revocation by the demoted machine, whatever their IDs', () => {
  const common = [...shared, access('mia', 'max', 'write')]
  for (const id of ['a', 'z']) {
    const demotion = withId('m', role('ben', 'mia', 'storage'))
    const revocation = withId(id, access('mia', 'max', 'none'))
    assert.equal(levelIn(graphOf(common, [demotion], [revocation]).state, diary, 'max'), 'write')
  }
})

test("an admin's revocation overrules a concurrent one by a longer-standing writer", () => {
  const common = [...shared, access('mia', 'ben', 'write'), access('mia', 'max', 'read')]
  const { state } = graphOf(common, [access('mia', 'max', 'none')], [access('ben', 'mia', 'none')])
  assert.deepEqual([levelIn(state, diary, 'mia'), levelIn(state, diary, 'max')], ['none', 'read'])
})

test('of two admins who demote each other, the longer-standing one stays, whatever the IDs', () => {
  const common = [...shared, role('anna', 'late', 'admin')]
  for (const id of ['a', 'z']) {
    const byElder = withId('m', role('ben', 'late', 'member'))
    const byYounger = withId(id, role('late', 'ben', 'member'))
    const { state } = graphOf(common, [byYounger], [byElder])
    assert.deepEqual([roleIn(state, 'ben'), roleIn(state, 'late')], ['admin', 'member'])
  }
})

test('two concurrent demotions by one admin apply in the order of their IDs', () => {
  const first = [withId('a', role('anna', 'ben', 'member'))]
  const second = [withId('b', role('anna', 'ben', 'storage'))]

  assert.equal(roleIn(graphOf(shared, first, second).state, 'ben'), 'storage')
  assert.equal(roleIn(graphOf(shared, second, first).state, 'ben'), 'storage')
})
