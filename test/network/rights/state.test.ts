// How single statements change the ledger's state: roles, access to private folders, and recovery kits.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  apply,
  emptyState,
  isAuthorIn,
  leftAsAdmin,
  levelIn,
  priorityOf,
  readersIn,
  roleIn,
  wasOnlyStorage,
} from '../../../src/network/rights/state.ts'
import { access, after, diary, found, role, shared, statement } from './statements.ts'

const refusalOf = (state, change) => {
  const result = apply(state, change, 99)
  return typeof result === 'string' ? result : undefined
}

test('without roles everybody is an admin, and no role can be assigned', () => {
  assert.equal(roleIn(emptyState, 'anna'), 'admin')
  assert.equal(refusalOf(emptyState, role('anna', 'ben', 'member')), 'no admin')
})

test('only an admin that names itself first can introduce roles', () => {
  const foundBy = (author, admins) => statement(author, { kind: 'found', admins, former: [] })

  assert.equal(refusalOf(emptyState, foundBy('anna', ['ben', 'anna'])), 'no admin')
  assert.equal(refusalOf(after(shared), foundBy('mia', ['mia'])), 'no admin')
})

test('a further founding adds machines, and changes no role', () => {
  const state = after([...shared, found(['anna', 'mia', 'new'], ['ben', 'old'])])
  const roles = ['mia', 'new', 'ben', 'old'].map((peer) => roleIn(state, peer))
  assert.deepEqual(roles, ['member', 'admin', 'admin', undefined])
})

test('a machine that is no admin can leave, and can change nothing else about roles', () => {
  const state = after(shared)

  assert.equal(refusalOf(state, role('mia', 'mia', 'left')), undefined)
  assert.equal(refusalOf(state, role('mia', 'mia', 'admin')), 'no admin')
  assert.equal(refusalOf(state, role('mia', 'max', 'left')), 'no admin')
  assert.equal(refusalOf(state, role('stranger', 'stranger', 'left')), 'no admin')
})

test('a machine that has left can be admitted again, but a forgotten one cannot', () => {
  const state = after([...shared, role('anna', 'mia', 'left'), role('anna', 'max', 'forgotten')])

  assert.deepEqual([roleIn(state, 'mia'), roleIn(state, 'max')], [undefined, undefined])
  assert.equal(refusalOf(state, role('anna', 'mia', 'member')), undefined)
  assert.equal(refusalOf(state, role('anna', 'max', 'member')), 'forgotten')
})

test('a storage machine that once was a member has seen unencrypted content', () => {
  const state = after([...shared, role('anna', 'max', 'storage')])
  const onlyStorage = ['store', 'max', 'mia', 'stranger'].filter((peer) => wasOnlyStorage(state, peer))
  assert.deepEqual(onlyStorage, ['store'])
})

test('a machine left as an admin only if it was not demoted first', () => {
  const hasLeftAsAdmin = (peer, ...changes) => leftAsAdmin(after([...shared, ...changes]), peer)

  assert.equal(hasLeftAsAdmin('ben', role('ben', 'ben', 'left')), true)
  assert.equal(hasLeftAsAdmin('ben', role('anna', 'ben', 'member'), role('ben', 'ben', 'left')), false)
  assert.equal(hasLeftAsAdmin('ben', role('anna', 'ben', 'storage')), false)
  assert.equal(hasLeftAsAdmin('store', role('store', 'store', 'left')), false)
})

test('only a writer changes who can access a folder, and only members get access', () => {
  const state = after([...shared, access('mia', 'max', 'read')])

  assert.equal(refusalOf(state, access('max', 'ben', 'read')), 'no writer')
  assert.equal(refusalOf(state, access('anna', 'anna', 'read')), 'no writer')
  assert.equal(refusalOf(state, access('store', 'max', 'none')), 'no member')
  assert.equal(refusalOf(state, access('mia', 'store', 'read')), 'no member')
  assert.equal(refusalOf(state, access('mia', 'store', 'none')), undefined)
})

test("only an admin reduces an admin's access", () => {
  const state = after([...shared, ...['anna', 'ben', 'max'].map((peer) => access('mia', peer, 'write'))])

  assert.equal(refusalOf(state, access('mia', 'anna', 'read')), 'outranked')
  assert.equal(refusalOf(state, access('mia', 'anna', 'write')), undefined)
  assert.equal(refusalOf(state, access('mia', 'max', 'read')), undefined)
  assert.equal(refusalOf(state, access('ben', 'anna', 'read')), undefined)
})

test('the changes of a writer stay valid after it is lost or has left, but not after a demotion', () => {
  const maxAfter = (change) => {
    const state = after([...shared, access('mia', 'max', 'write'), change])
    return { level: levelIn(state, diary, 'max'), isAuthor: isAuthorIn(state, diary, 'max') }
  }

  assert.deepEqual(maxAfter(access('mia', 'max', 'lost')), { level: 'none', isAuthor: true })
  assert.deepEqual(maxAfter(role('max', 'max', 'left')), { level: 'none', isAuthor: true })
  assert.deepEqual(maxAfter(role('anna', 'max', 'storage')), { level: 'none', isAuthor: false })
  assert.deepEqual(maxAfter(access('mia', 'max', 'read')), { level: 'read', isAuthor: false })
})

test('a revoked machine is no longer listed as a reader', () => {
  const state = after([...shared, access('mia', 'max', 'read'), access('mia', 'ben', 'none')])
  assert.deepEqual(readersIn(state, diary), ['mia', 'max'])
})

test('any reader adds a recovery key, and nobody takes over the key of another', () => {
  const recovery = (author) => statement(author, { kind: 'recovery', folder: diary, key: 'key' })
  const keys = statement('max', { kind: 'keys', folder: diary, ids: [], envelopes: [] })
  const state = after([...shared, access('mia', 'max', 'read'), keys, recovery('max'), recovery('mia')])

  assert.deepEqual([...state.folders.get(diary).recovery], [['key', 'max']])
  assert.equal(refusalOf(state, recovery('anna')), 'no writer')
})

test('any member confirms a kit, but only its maker or an admin revokes it', () => {
  const change = (author, kind, kit = 'kit') => statement(author, { kind, kit })
  const made = [...shared, statement('mia', { kind: 'kit', key: 'key' }, 'kit'), change('max', 'confirm')]
  const state = after(made)

  assert.partialDeepStrictEqual(state.kits.get('kit'), { sponsors: ['mia', 'max'], isRevoked: false })
  assert.equal(refusalOf(state, change('max', 'revoke')), 'no maker')
  assert.equal(refusalOf(state, change('mia', 'revoke', 'unknown')), 'no kit')
  for (const author of ['mia', 'anna']) assert.ok(after([...made, change(author, 'revoke')]).kits.get('kit').isRevoked)
})

test('only statements that take a right away have a priority', () => {
  const state = after([...shared, access('mia', 'max', 'read')])
  const harmless = [
    role('anna', 'mia', 'admin'),
    role('anna', 'mia', 'member'),
    role('anna', 'new', 'storage'),
    access('mia', 'max', 'write'),
    access('mia', 'max', 'read'),
    statement('mia', { kind: 'kit', key: 'key' }),
  ]
  for (const change of harmless) assert.equal(priorityOf(state, change), undefined)
})

test('restrictions are ordered by their kind, and then by the standing of their author', () => {
  const writers = ['ben', 'max', 'anna', 'ben'].map((peer) => access('mia', peer, 'write'))
  const state = after([...shared, role('anna', 'late', 'admin'), role('anna', 'ben', 'admin'), ...writers])
  const strongestFirst = [
    found(['anna']),
    ...['anna', 'ben', 'late', 'max'].map((author) => role(author, 'max', 'left')),
    ...['ben', 'anna', 'mia', 'max'].map((author) => access(author, 'max', 'none')),
  ]

  const priorities = strongestFirst.map((change) => priorityOf(state, change))
  const sorted = priorities.toReversed().sort((a, b) => a.rank - b.rank || a.seniority - b.seniority)
  assert.deepEqual(sorted, priorities)
  assert.equal(new Set(priorities.map((priority) => JSON.stringify(priority))).size, priorities.length)
})
