// Whether a role invite can be redeemed, and which role the machine gets.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideRedemption } from '../../../../src/peer/node/access/role-invite-rules.ts'

/** What the machine `mia`, which has this standing, gets for a role invite. */
function redeem(changes, standing?, { former = undefined } = {}) {
  const roleInvite = {
    role: 'member',
    namesRole: true,
    generation: 3,
    isAssigned: false,
    knownBy: [],
    ledgerSize: 6,
    ...changes,
  }
  const forgottenAt = (peer) => (peer === 'lost' || (peer === 'mia' && standing === 'forgotten') ? 5 : undefined)
  return decideRedemption(roleInvite, { peer: 'mia', standing, former }, { nowMs: 100, ticketsSince: 3, forgottenAt })
}

test('a role invite ends at its expiry time, with a rotation that invalidates it, and when another machine has used it', () => {
  assert.deepEqual(redeem({ expiresMs: 101 }), { role: 'member' })
  assert.deepEqual(redeem({ expiresMs: 100 }), { refusal: 'expired' })
  assert.deepEqual(redeem({ generation: 2 }), { refusal: 'rotated' })
  assert.deepEqual(redeem({ usedBy: 'max' }), { refusal: 'used' })
})

test('a machine that has left can return, but a forgotten one cannot', () => {
  assert.deepEqual(redeem({ namesRole: false }, 'left'), { role: 'member' })
  assert.deepEqual(redeem({}, 'forgotten'), { refusal: 'forgotten' })
})

test('a forgotten machine cannot return with an earlier invite, under either identity', () => {
  assert.deepEqual(redeem({ ledgerSize: 5 }, 'forgotten'), { refusal: 'too early' })
  assert.deepEqual(redeem({ ledgerSize: 5 }, undefined, { former: 'lost' }), { refusal: 'too early' })
  assert.deepEqual(redeem({ ledgerSize: undefined }, undefined, { former: 'lost' }), { refusal: 'too early' })
  assert.deepEqual(redeem({ ledgerSize: 6 }, undefined, { former: 'lost' }), { role: 'member' })
})

test('an invite that a forgotten machine has used ends for everybody, unless it is a lasting one', () => {
  assert.deepEqual(redeem({ knownBy: ['max', 'lost'], expiresMs: 101 }), { refusal: 'known' })
  assert.deepEqual(redeem({ knownBy: ['max', 'lost'] }), { role: 'member' })
  assert.deepEqual(redeem({ knownBy: ['max'], expiresMs: 101 }), { role: 'member' })
})

test('a storage machine cannot redeem a role invite for private folders', () => {
  assert.deepEqual(redeem({ folders: ['diary'] }, 'storage'), { refusal: 'storage' })
  assert.deepEqual(redeem({ folders: ['diary'] }, 'member'), { role: 'member' })
})

test('a role invite never lowers a role, and raises one only if the admin chose its role', () => {
  assert.deepEqual(redeem({ role: 'storage' }, 'admin'), { role: 'admin' })
  assert.deepEqual(redeem({ role: 'member' }, 'storage'), { role: 'member' })
  assert.deepEqual(redeem({ role: 'admin', namesRole: false }, 'storage'), { role: 'storage' })
})

test('an old role invite for the default role promotes nobody', () => {
  assert.deepEqual(redeem({ role: 'admin', namesRole: undefined }, 'storage'), { role: 'storage' })
  assert.deepEqual(redeem({ role: 'member', namesRole: undefined }, 'storage'), { role: 'member' })
})

test('a retry completes an interrupted redemption, but restores no role that was changed since', () => {
  const completed = { usedBy: 'mia', isAssigned: true }

  assert.deepEqual(redeem({ usedBy: 'mia' }), { role: 'member' })
  assert.deepEqual(redeem(completed, 'storage'), { role: 'storage' })
  assert.deepEqual(redeem(completed, 'left'), { refusal: 'used' })
  assert.deepEqual(redeem(completed, 'forgotten'), { refusal: 'used' })
})
