// The table of rights: who may do each action, how a refusal is worded, and which records receivers accept.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import type { PeerId } from '../../../src/core/peer.ts'
import { actions, equalRights, may, permissions, type Role, requireRight, roles } from '../../../src/core/rights.ts'
import { permitsReadable, permitsSealed } from '../../../src/network/rights/permits.ts'

const self = 'self' as PeerId
const as = (role: Role | undefined) => ({ roleOf: () => role })

test('admins may do everything, members only write records, and others nothing', () => {
  const allowed = (role: Role | undefined) => actions.filter((action) => may(as(role), self, action))
  assert.deepEqual([...roles, undefined].map(allowed), [actions, ['writeRecords'], [], []])
})

test('a refusal says who may do it, and what this machine is', () => {
  for (const action of actions) requireRight(as('admin'), self, action)
  for (const [role, action, start] of [
    ['member', 'purgeVersions', 'only an admin can purge versions, and this machine has the role member'],
    [undefined, 'invite', 'only an admin can invite, and this machine is not admitted to the cluster'],
    [
      'storage',
      'writeRecords',
      'only an admin or a member can write names, pins and folders, and this machine has the role storage',
    ],
  ] as const) {
    const message = `${start}; 'potluck members' shows the admins`
    assert.throws(() => requireRight(as(role), self, action), { code: 'ROLE_REFUSED', message })
  }
})

test('the operations in the table exist', () => {
  const known = new Set(Array.from(listOperations(operations), ({ name }) => name.join('.')))
  const listed = new Set(actions.flatMap((action) => permissions[action].operation ?? []))
  assert.deepEqual([...listed.difference(known)], [])
})

test('receivers accept a record only from the roles that may write it', () => {
  const value = new Uint8Array(1)
  for (const [key, written, readable, sealed] of [
    ['name/a', value, 'admin member', ''],
    ['pin/a', undefined, 'admin member', ''],
    ['group/a/0', value, 'admin member', 'admin member storage'],
    ['folder/a', value, 'admin member', 'admin member'],
    ['folder/a', undefined, 'admin', 'admin'],
    ['folder-retention/a', undefined, 'admin member', 'admin member'],
    ['folder-ended/a', value, 'admin', 'admin'],
    ['folder-ended/a', undefined, 'admin', 'admin'],
    ['folder-snapshots/a', value, 'admin', 'admin'],
    ['folder-snapshots/a', undefined, 'admin', 'admin'],
    ['release/a', value, 'admin', 'admin'],
    ['folder-head/a/self', value, 'admin member', 'admin member'],
    ['folder-head/a/other', value, '', ''],
    ['machine/self', value, 'admin member', 'admin member storage'],
  ] as const) {
    const accepted = [permitsReadable, permitsSealed].map((permits) =>
      roles
        .filter((role) => {
          const past = { hasRoles: true, wasAdmin: () => role === 'admin', wasStorage: () => role === 'storage' }
          return permits(past, { key, value: written, author: self, atMs: 0 })
        })
        .join(' '),
    )
    assert.deepEqual(accepted, [readable, sealed], key)
  }
})

test('a cluster without roles restricts nobody, and accepts folder records from everybody', () => {
  assert.deepEqual([equalRights.hasRoles, equalRights.isRestricted], [false, false])
  assert.ok(equalRights.wasAdmin(self, 0))

  const write = { key: 'folder-ended/diary', value: undefined, author: self, atMs: 0 }
  assert.ok(permitsReadable(equalRights, write))
  assert.ok(permitsSealed(equalRights, write))
})
