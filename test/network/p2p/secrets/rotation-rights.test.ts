// Who may create, receive and adopt a rotation of the cluster secret, and when another one is needed.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { equalRights } from '../../../../src/core/rights.ts'
import { formFor, leftUndone, needsReplacing, refusalOf } from '../../../../src/network/p2p/secrets/rotation-rights.ts'

const rolesWith = (changes = {}) => ({
  hasRoles: true,
  roleOf: (peer) => ({ anna: 'admin', mia: 'member', store: 'storage', ...changes })[peer],
})
const rotationWith = (changes = {}) => ({
  by: 'anna',
  generation: 5,
  members: ['anna', 'mia'],
  excluded: [],
  roles: { storage: ['store', 'gone'], ticketsSince: 0 },
  ...changes,
})

test('without roles, only the members that a rotation lists get the secret', () => {
  const rotation = rotationWith({ roles: undefined })

  assert.equal(formFor(equalRights, rotation, 'mia'), 'secret')
  assert.equal(formFor(equalRights, rotation, 'new'), undefined)
})

test('with roles, a member gets the secret, also one admitted since, and a storage machine only the network key', () => {
  const roles = rolesWith({ new: 'member' })
  const forms = ['mia', 'new', 'store', 'stranger'].map((peer) => formFor(roles, rotationWith(), peer))
  assert.deepEqual(forms, ['secret', 'secret', 'storage', undefined])
})

test('a machine gets nothing if it is excluded, or the rotation has no form for its role', () => {
  assert.equal(formFor(rolesWith(), rotationWith({ excluded: ['mia'] }), 'mia'), undefined)
  assert.equal(formFor(rolesWith(), rotationWith({ roles: undefined }), 'store'), undefined)
  assert.equal(formFor(rolesWith({ store: 'member' }), rotationWith(), 'store'), undefined)
})

test("a peer adopts only an admin's rotation, in the form for its own role", () => {
  assert.equal(refusalOf(rolesWith(), rotationWith(), 'mia'), undefined)
  assert.match(refusalOf(rolesWith(), rotationWith({ by: 'mia' }), 'anna'), /is not an admin/)
  assert.match(refusalOf(rolesWith(), rotationWith(), 'store'), /not meant for this peer/)
})

test('the secret is replaced if it predates roles, or a machine has changed between member and storage', () => {
  assert.equal(needsReplacing(equalRights, undefined, true), false)
  assert.equal(needsReplacing(rolesWith(), rotationWith(), true), false)

  assert.equal(needsReplacing(rolesWith(), undefined, false), true)
  assert.equal(needsReplacing(rolesWith({ mia: 'storage' }), rotationWith(), false), true)
  assert.equal(needsReplacing(rolesWith({ store: 'member' }), rotationWith(), false), true)
})

test('the secret of a demoted admin is replaced only while some machine may lack it', () => {
  assert.equal(needsReplacing(rolesWith({ anna: 'member' }), rotationWith(), true), true)
  assert.equal(needsReplacing(rolesWith({ anna: 'member' }), rotationWith(), false), false)
})

test('the exclusions and the invalidation of role invites of a rotation that lost a race are repeated', () => {
  const excluding = rotationWith({ excluded: ['mia', 'store', 'unknown'] })
  const invalidating = rotationWith({ roles: { storage: [], ticketsSince: 5 } })

  assert.deepEqual(leftUndone(excluding, rotationWith()), { exclude: ['mia', 'store'], keepsRoleInvites: true })
  assert.deepEqual(leftUndone(invalidating, rotationWith()), { exclude: [], keepsRoleInvites: false })
  assert.equal(leftUndone(excluding, rotationWith({ generation: 6 })), undefined)
  assert.equal(leftUndone(rotationWith(), rotationWith()), undefined)
})
