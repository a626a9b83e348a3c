// Role invites from end to end: which machines are admitted, with which key, and every way in which a role invite stops
// working.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import test from 'node:test'
import * as fc from 'fast-check'
import { systemClock } from '../../../../src/base/clock.ts'
import { roles } from '../../../../src/core/rights.ts'
import { decodeInvite, encodeRoleInvite } from '../../../../src/network/p2p/secrets/invite.ts'
import { keysOf } from '../../../../src/network/p2p/secrets/secrets.ts'
import { decideRedemption } from '../../../../src/peer/node/access/role-invite-rules.ts'
import { Cluster, eventually, meet, memberAt, offline, secretsAt } from '../../../twins/cluster.ts'

const refusal = (message: RegExp) => ({ code: 'INVITE_REFUSED', message })

test('a role invite admits only while it is open, never lowers a role, and raises one only to a role that the admin named', async () => {
  const roleInvites = fc.record({
    role: fc.constantFrom(...roles),
    expiresMs: fc.constantFrom(undefined, 9, 10, 11),
    generation: fc.constantFrom(1, 2),
    usedBy: fc.constantFrom(undefined, 'me', 'other'),
    isAssigned: fc.boolean(),
    namesRole: fc.constantFrom(true, false, undefined),
  })
  const standings = fc.constantFrom(undefined, ...roles, 'left', 'forgotten')
  const rank = (role) => ['storage', 'member', 'admin'].indexOf(role)
  const property = fc.property(roleInvites, standings, (roleInvite, standing) => {
    const { role } = decideRedemption(
      roleInvite,
      { peer: 'me', standing },
      { nowMs: 10, ticketsSince: 2, forgottenAt: () => undefined },
    )
    const isOpen = (roleInvite.expiresMs ?? 11) > 10 && roleInvite.generation === 2 && roleInvite.usedBy !== 'other'
    const isNamed = roleInvite.namesRole ?? roleInvite.role !== 'admin'
    const offered =
      (roleInvite.usedBy && roleInvite.isAssigned) || (rank(standing) >= 0 && !isNamed) ? -1 : rank(roleInvite.role)
    assert.equal(rank(role), isOpen && standing !== 'forgotten' ? Math.max(offered, rank(standing)) : -1)
  })
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
})

test('a role invite line survives pasting, and has the network key only for a relay', () => {
  const roleInvite = { token: new Uint8Array(16).fill(1), role: 'member', networkKey: new Uint8Array(32).fill(2) }
  const direct = { ...roleInvite, addresses: ['/ip4/192.0.2.1/tcp/4101/p2p/A'] }
  const line = encodeRoleInvite(direct)
  assert.match(line, /^potluck2-[\w-]+$/)
  const mail = `Hello,\n> ${line.match(/.{1,30}/g)!.join('\n> ')}\nBye`
  const absent = { zone: undefined, further: undefined, cluster: undefined, grants: undefined }
  assert.deepEqual(decodeInvite(mail), { ...direct, ...absent, networkKey: undefined })
  assert.throws(() => decodeInvite(line.slice(0, -2)), /damaged/)
  assert.throws(() => decodeInvite(`${line} ${encodeRoleInvite({ ...direct, role: 'admin' })}`), /several/)
  const relayed = { ...roleInvite, addresses: ['/ip4/192.0.2.1/tcp/4101/p2p/A/p2p-circuit/p2p/B'] }
  assert.deepEqual(decodeInvite(encodeRoleInvite(relayed)), { ...relayed, ...absent })
})

test('the first role invite replaces the secret, and a storage machine never gets one', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann', { 'cluster.expect': 1 })
  const ben = await machines.invite(ann, 'ben')
  const old = await ann.peer.invite()
  assert.match(old.line, /^potluck1-/)
  assert.ok(!('role' in (await memberAt(ann, ben.id))))
  await assert.rejects(ann.peer.invite({ role: 'boss' }), { code: 'REQUEST_INVALID' })
  await assert.rejects(ann.peer.invite({ expiresMs: 1 }), { code: 'REQUEST_INVALID' })
  await assert.rejects(ann.peer.invite({ hub: true, once: true }), { code: 'REQUEST_INVALID' })
  assert.equal((await secretsAt(ann)).generation, 0)

  const { line, rotated } = await ann.peer.invite({ role: 'storage' })
  assert.deepEqual(rotated, { generation: 1, reached: [ben.id], missed: [], changedOver: true })
  const store = machines.create('store')
  await offline(store).then(async (home) => {
    await using _ = home
    assert.equal((await home.join(line)).connected, false)
  })
  const [unseen] = (await Array.fromAsync(ben.peer.members())).filter(({ role }) => role !== 'admin')
  assert.deepEqual([unseen.role, unseen.liveness], ['storage', 'dead'])
  // It is admitted, so a rotation includes it, and it gets that from a machine that did not make it.
  await ann.peer.rotate()
  await store.start()
  await ann.peer.connect(ben.peer.identity().addresses[0])
  await ann.stop()
  await store.peer.connect(ben.peer.identity().addresses[0])
  await meet(ben, store)
  await eventually('it has the new key', async () => (await secretsAt(store)).generation === 2)
  const [full, limited] = [await secretsAt(ben), await secretsAt(store)]
  assert.deepEqual(limited.current, { kind: 'storage', bytes: keysOf(full.current).networkKey })
  const file = Buffer.from(readFileSync(store.at('home/cluster.key'), 'utf8'), 'base64url')
  for (const secret of [full.current.bytes, ...full.previous.map(({ secret }) => secret)])
    assert.ok(!file.includes(secret))

  const late = await machines.start('late')
  await assert.rejects(late.peer.join(old.line), { code: 'JOIN_UNREACHED' })
  await late.peer.join((await ben.peer.invite()).line)
  assert.equal((await memberAt(store, late.id)).role, 'admin')
})

test('expired, reused, ended, unknown and unreachable role invites are refused, and change nothing', async (context) => {
  await using machines = new Cluster()
  const [ann, ben, cleo] = await Promise.all(['ann', 'ben', 'cleo'].map((name) => machines.start(name)))
  const before = await secretsAt(cleo)
  const once = (await ann.peer.invite({ role: 'member', once: true })).line
  const expiring = (await ann.peer.invite({ expiresMs: Date.now() + 60_000 })).line
  await assert.rejects(ann.peer.join(once), /issued the invite/)
  await ben.peer.join(once)
  await ben.peer.join(once)
  await assert.rejects(cleo.peer.join(once), refusal(/has been used/))
  const forged = encodeRoleInvite({ ...decodeInvite(once), token: new Uint8Array(16) })
  await assert.rejects(cleo.peer.join(forged), refusal(/does not recognize the invite/))
  const later = context.mock.method(systemClock, 'nowMs', () => Date.now() + 61_000)
  await assert.rejects(cleo.peer.join(expiring), refusal(/expired/))
  later.mock.restore()
  await ann.peer.rotate()
  await assert.rejects(cleo.peer.join(expiring), refusal(/secret was replaced/))
  const open = (await ann.peer.invite()).line
  await meet(ann, ben)
  await ann.peer.role(ben.id, 'admin')
  await ben.peer.role(ann.id, 'member')
  await assert.rejects(cleo.peer.join(open), refusal(/no longer an admin/))
  await ann.stop()
  await assert.rejects(cleo.peer.join(open), { code: 'JOIN_UNREACHED', message: /^not joined/ })
  assert.deepEqual(await secretsAt(cleo), before)
})

test('a forgotten machine comes back as a new one, and one with content cannot become storage', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben', { role: 'member' })
  await ben.peer.names.set('note', 'mine')
  await ben.stop()
  await eventually('ben is missed', async () => (await memberAt(ann, ben.id)).liveness !== 'alive')
  await ann.peer.forget(ben.id)
  const formerId = ben.id
  const storage = (await ann.peer.invite({ role: 'storage', once: true })).line
  await offline(ben).then(async (home) => {
    await using _ = home
    await assert.rejects(home.join(storage), { code: 'IN_CLUSTER', message: /names/ })
    await home.join((await ann.peer.invite({ role: 'member', once: true })).line)
  })
  await ben.start()
  assert.notEqual(ben.id, formerId)
  await meet(ann, ben)
  const cleo = await machines.start('cleo')
  const { cid } = await cleo.peer.add(cleo.write('photo', 'mine'))
  await assert.rejects(cleo.peer.join(storage), { code: 'IN_CLUSTER', message: /pins/ })
  assert.equal(String(await cleo.cat(cid)), 'mine')
  await (await machines.start('dora')).peer.join(storage)
})

test('a role invite is redeemed through a hub when its issuer cannot be dialed', async () => {
  await using machines = new Cluster()
  const [ann, hub] = [await machines.start('ann'), await machines.start('hub', { hub: true })]
  await hub.peer.join((await ann.peer.invite({ hub: true })).line)
  const bootstrap = hub.peer.identity().addresses
  await ann.stop()
  Object.assign(ann.settings, { listen: [], bootstrap })
  await ann.start()
  await eventually('ann has a relay', () => ann.peer.identity().addresses.length > 0)
  const { line } = await ann.peer.invite({ role: 'storage', once: true })
  await eventually('the hub has the new key', async () => (await secretsAt(hub)).generation === 1)
  const store = await machines.start('store')
  await store.peer.join(line)
  await meet(ann, store)
})
