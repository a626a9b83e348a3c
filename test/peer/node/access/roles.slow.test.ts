// Changing roles and leaving, on real peers: which key a machine has afterwards, and what is refused.
import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { mkdirSync, rmdirSync } from 'node:fs'
import { dirname } from 'node:path'
import test from 'node:test'
import { Cluster, eventually, meet, memberAt, proven, secretsAt } from '../../../twins/cluster.ts'

const refusal = (message: RegExp) => ({ code: 'ROLE_REFUSED', message })

test('a change to or from storage replaces the key, and leaves role invites open', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben', { role: 'member' })
  const { line } = await ann.peer.invite({ role: 'storage' })
  assert.equal((await ann.peer.role(ben.id, 'storage')).rotated.generation, 2)
  assert.equal((await secretsAt(ben)).current.kind, 'storage')
  await assert.rejects(ben.peer.names.set('a', 'b'), { code: 'ROLE_REFUSED' })
  await ben.stop()
  await ben.start()
  await meet(ann, ben)
  await ann.peer.role(ben.id, 'admin')
  assert.deepEqual((await secretsAt(ben)).current, (await secretsAt(ann)).current)
  await ben.peer.names.set('a', 'b', { w: 'all' })
  await ben.peer.folders.create('photos')
  await eventually('ben serves the DHT again', async () => (await ann.peer.status()).dhtServers === 1)
  // The role invite does not lower a role, and still admits others.
  await ben.peer.join(line)
  assert.equal((await memberAt(ann, ben.id)).role, 'admin')
  await (await machines.start('cleo')).peer.join(line)
})

test('a rotation that could not be stored is made at the next start', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben', { role: 'member' })
  const blocker = ann.at('home/cluster.key.new')
  mkdirSync(blocker)
  await assert.rejects(ann.peer.role(ben.id, 'storage'), { code: 'HOME_INVALID' })
  await ann.stop()
  rmdirSync(blocker)
  await ann.start()
  await eventually('ann has a new secret', async () => (await secretsAt(ann)).generation === 2)
  await ben.peer.connect(ann.peer.identity().addresses[0])
  await eventually('ben has lost the secret', async () => (await secretsAt(ben)).current.kind === 'storage')
})

test('nobody is restricted, and no role invite is issued, while the first rotation fails', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann', { 'cluster.expect': 1 })
  const ben = await machines.invite(ann, 'ben')
  mkdirSync(ann.at('home/cluster.key.new'))
  await assert.rejects(ann.peer.role(ben.id, 'member'), { code: 'HOME_INVALID' })
  await assert.rejects(ann.peer.invite(), { code: 'HOME_INVALID' })
  assert.equal((await memberAt(ben, ben.id)).role, 'admin')
  assert.equal((await ben.peer.invite()).rotated.generation, 1)
})

test('the last admin stays, and so does the only holder of a pin', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  await assert.rejects(ann.peer.role('ann', 'member'), refusal(/last admin/))
  assert.equal((await secretsAt(ann)).generation, 0)
  const ben = await machines.invite(ann, 'ben', { role: 'member' }, { capacity: 0 })
  await assert.rejects(ann.peer.leave(), refusal(/last admin/))
  await ann.peer.role(ben.id, 'admin')
  await assert.rejects(ann.peer.role('ann', 'storage'), refusal(/itself/))
  await assert.rejects(ben.peer.role(ann.id, 'storage'), refusal(/only machine that stores/))
  await ann.peer.config('capacity', '2MB')
  const { cid } = await ben.peer.add(
    ben.write(
      'film',
      Buffer.alloc(3_000_000).map((_, at) => at % 251),
    ),
  )
  await assert.rejects(ann.peer.role(ben.id, 'storage'), refusal(/only holder of/))
  await ann.peer.config('capacity', '1GB')
  await ann.peer.pinAdd(cid, { wait: 1 })
  await ann.peer.wait()
  await ann.peer.role(ben.id, 'storage')
})

test('the only reader of a private folder cannot leave, join another cluster, become storage or be forgotten', async () => {
  await using machines = new Cluster()
  const [ann, other] = [await machines.start('ann'), await machines.start('other')]
  await other.peer.folders.share(dirname(other.write('diary/a', 'a')), { private: true })
  await assert.rejects(other.peer.join((await ann.peer.invite()).line), { code: 'IN_CLUSTER' })
  const ben = await machines.invite(ann, 'ben', { role: 'member' })
  await ben.peer.folders.share(dirname(ben.write('diary/a', 'a')), { private: true })
  await assert.rejects(ben.peer.leave(), refusal(/only reader/))
  await assert.rejects(ann.peer.role(ben.id, 'storage'), refusal(/only reader/))
  await ben.stop()
  await eventually('ben is away', async () => (await memberAt(ann, ben.id)).liveness === 'dead')
  await assert.rejects(ann.peer.forget(ben.id), refusal(/only reader.*'acceptLoss'/))
  await ann.peer.forget(ben.id, { acceptLoss: true })
  await other.peer.folders.remove('diary', { yes: true })
  await other.peer.join((await ann.peer.invite()).line)
})

test('a machine that has left has no role, and can come back with another', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben', { role: 'storage' })
  await ann.peer.folders.share(dirname(ann.write('diary/a', 'a')), { private: true })
  await proven(ann, 'diary', 2, 1)
  await ben.peer.leave()
  const { state, role } = await memberAt(ann, ben.id)
  assert.deepEqual([state, role], ['left', undefined])
  await ben.peer.join((await ann.peer.invite({ role: 'member' })).line)
  await meet(ann, ben)
  assert.equal((await secretsAt(ben)).current.kind, 'member')
})

test('of two admins who demote each other while apart one stays, and an overruled machine says so', async (t) => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben', { role: 'admin' })
  await ben.stop()
  await ann.peer.role(ben.id, 'member')
  await ann.stop()
  await ben.start()
  await ben.peer.role(ann.id, 'member')
  const cleo = await machines.invite(ben, 'cleo')
  await ann.start()
  await ann.peer.connect(ben.peer.identity().addresses[0])
  await eventually('ben is a member', async () => (await memberAt(ben, ben.id)).role === 'member')
  await eventually('cleo knows', async () => /not admitted/.test((await cleo.peer.status()).safety.message))

  // No member would answer, so its status must not wait for a listing.
  const inStatus = new AsyncLocalStorage()
  const { records } = cleo.peer.rpc.deps.needOnline().components
  const list = records.list.bind(records)
  const listed = []
  t.mock.method(records, 'list', (prefix, options) => {
    if (inStatus.getStore()) listed.push(prefix)
    return list(prefix, options)
  })
  await inStatus.run(true, () => cleo.peer.status())
  assert.deepEqual(listed, [])

  assert.ok((await Array.fromAsync(cleo.peer.doctor())).some(({ ok, message }) => !ok && /not admitted/.test(message)))
  await assert.rejects(cleo.peer.invite(), refusal(/not admitted/))
  await cleo.peer.join((await ann.peer.invite({ role: 'member' })).line)
  await meet(ann, cleo)
})

test('a change of role, a revoked kit, a new secret and a leave name the member that was away', async () => {
  await using machines = new Cluster()
  const ann = await machines.start('ann')
  const ben = await machines.invite(ann, 'ben')
  const cleo = await machines.invite(ann, 'cleo', {}, { capacity: 0 })
  const dan = await machines.invite(ann, 'dan')
  assert.deepEqual((await ann.peer.role(ben.id, 'member')).unconfirmed, [])
  assert.deepEqual((await ann.peer.rotate({ exclude: [dan.id] })).unconfirmed, [])
  const kit = await ann.peer.kits.create()

  await cleo.stop()
  assert.deepEqual((await ann.peer.kits.revoke(kit.id)).unconfirmed, [cleo.id])
  assert.deepEqual((await ann.peer.role(ben.id, 'admin')).unconfirmed, [cleo.id])
  assert.deepEqual((await ann.peer.rotate()).unconfirmed, [cleo.id])
  assert.deepEqual((await ben.peer.leave()).unconfirmed, [cleo.id])
})

for (const expected of [0, 1])
  test(`a leave ${expected ? 'without' : 'with'} roles is confirmed by the members that are online`, async () => {
    await using machines = new Cluster()
    const ann = await machines.start('ann', { 'cluster.expect': expected })
    const ben = await machines.invite(ann, 'ben')
    await machines.invite(ann, 'cleo')

    assert.deepEqual((await ben.peer.leave()).unconfirmed, [])
    for (const machine of [ann, machines[2]]) assert.equal((await memberAt(machine, ben.id)).state, 'left')
  })
