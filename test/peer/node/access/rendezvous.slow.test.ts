// Joining without an open port, on loopback: through a member that forwards a role invite, and through a DHT that the
// test starts.
// Machines that listen nowhere stand for those behind NAT; test/network/p2p/lab has real NATs.
import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import test from 'node:test'
import { systemClock } from '../../../../src/base/clock.ts'
import { silentLog } from '../../../../src/base/log.ts'
import { isRendezvous } from '../../../../src/core/rendezvous.ts'
import { forwardService } from '../../../../src/network/p2p/door/forward.ts'
import { knock, knockThrough } from '../../../../src/network/p2p/door/knock.ts'
import { newIdentity } from '../../../../src/network/p2p/identity.ts'
import { decodeInvite, encodeRoleInvite } from '../../../../src/network/p2p/secrets/invite.ts'
import { redeemProtocol } from '../../../../src/peer/node/access/role-invite-messages.ts'
import { bytesOf, Cluster, digest, eventually, MiB, meet, memberAt, offline } from '../../../twins/cluster.ts'

const deps = { clock: systemClock, log: silentLog }
const checkOf = async ({ peer }) => (await Array.fromAsync(peer.doctor())).find(({ check }) => check === 'rendezvous')

test('a role invite is redeemed through a storage machine, whose door is open only while the issuer is connected', async () => {
  await using machines = new Cluster()
  const laptop = await machines.start('laptop')
  assert.match((await laptop.peer.invite()).disclosure, /IP address/)
  const nas = await machines.invite(laptop, 'nas', { role: 'storage' })
  const [address] = nas.peer.identity().addresses
  await nas.peer.config('announce', address.replace('/ip4/127.0.0.1', '/dns4/localhost').split('/p2p/')[0])
  await eventually('the laptop has heard', async () => /dns4/.test((await memberAt(laptop, nas.id)).addresses.join()))
  const { line, note, disclosure } = await laptop.peer.invite({ role: 'member', once: true })
  assert.deepEqual([note, disclosure], [undefined, undefined])
  // The issuer's own address leads to another machine, as a private address does in another home.
  const friend = await machines.start('friend')
  const elsewhere = address.replace(nas.id, laptop.id)
  await friend.peer.join(encodeRoleInvite({ ...decodeInvite(line), addresses: [elsewhere] }))
  await meet(nas, friend)
  assert.equal((await memberAt(laptop, friend.id)).role, 'member')

  const visit = { identity: newIdentity(), address, service: redeemProtocol }
  await assert.rejects(
    knockThrough(deps, { ...visit, peer: friend.id }),
    /cannot forward/,
    'it has issued no role invite',
  )
  await laptop.stop()
  const isClosed = () =>
    knock(deps, { ...visit, service: forwardService }).then(
      (open) => open.abort(new Error('end')),
      ({ code }) => code === 'PROTOCOL_UNSUPPORTED',
    )
  await eventually('the door is closed', isClosed)
  const loaded = Object.keys(createRequire(import.meta.url).cache)
  assert.deepEqual(
    loaded.filter((path) => /hyperdht/.test(path)),
    [],
    'nobody has turned the rendezvous on',
  )
})

test('machines that listen nowhere join through the rendezvous, and only with the secret and consent', async () => {
  await using dht = await (await import('../../../twins/rendezvous-nodes.ts')).startNodes()
  await using machines = new Cluster()
  const ann = await machines.start('ann', { listen: [] })
  assert.equal(await checkOf(ann), undefined)
  await ann.peer.config('rendezvous', dht.setting)
  const [address] = ann.peer.identity().addresses
  const { line, note } = await ann.peer.invite({ role: 'member' })
  assert.deepEqual([isRendezvous(address), note], [true, undefined])

  const wary = await machines.start('wary', { rendezvous: 'off' })
  await assert.rejects(wary.peer.join(line), /rendezvous, which is off here/)
  await assert.rejects(wary.peer.connect(address), { code: 'DIAL_FAILED' })
  const stranger = await machines.start('stranger', { rendezvous: dht.setting })
  await eventually('the stranger is refused', () =>
    stranger.peer.connect(address).then(
      () => assert.fail('connected'),
      ({ code }) => code === 'OTHER_NETWORK',
    ),
  )

  const ben = machines.create('ben', { listen: [] })
  await offline(ben).then(async (home) => {
    await using _ = home
    assert.match((await home.joinPreview({ line })).disclosure, /IP address/)
    assert.equal((await home.join(line)).rendezvous, dht.setting)
  })
  await ben.start()
  await meet(ann, ben)
  const content = bytesOf(8 * MiB, 1)
  const { cid } = await ann.peer.add(ann.write('film', content), { pin: false })
  assert.equal(digest(await ben.cat(cid)), digest(content))
  assert.equal((await checkOf(ben)).ok, true)

  await ann.peer.rotate()
  await ann.stop()
  await ann.start()
  assert.deepEqual(ann.peer.identity().addresses, [address], 'a printed address stays valid')
  await ann.peer.config('rendezvous', 'off')
  assert.deepEqual(ann.peer.identity().addresses, [])
  for (const { peer } of [ann, ben])
    await eventually('they are apart', async () => (await peer.status()).connections === 0)
})
