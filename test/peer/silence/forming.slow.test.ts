// What members do before they have met their cluster, and what they tell a load balancer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AntiEntropyWorker } from '../../../src/content/records/anti-entropy.ts'
import { contentOf, simulatedCluster, textOf } from './cluster.ts'
import { simulatedServers } from './servers.ts'

const unavailable = { code: 'QUORUM_UNAVAILABLE', retryable: true }
const statesOf = (servers) => servers.map(({ peer }) => peer.ready().reason ?? 'ready').join(' ')

async function assertWaits({ call }, { peer }) {
  const refused = [
    () => peer.names.set('refused', 'value', { w: 'quorum' }),
    () => peer.names.set('refused', 'value', { w: 'all' }),
    () => peer.names.set('refused', 'value', { strict: true }),
    () => peer.names.set('refused', 'value', { ifVersion: 'none' }),
    () => peer.names.get('absent'),
    () => peer.names.get('absent', { strict: true }),
    () => Array.fromAsync(peer.names.list()),
    () => Array.fromAsync(peer.folders.list()),
    () => peer.invite({ role: 'member' }),
    () => peer.rotate(),
  ]
  for (const operation of refused) await assert.rejects(call(operation()), unavailable, `${operation}`)

  await assert.rejects(call(Array.fromAsync(peer.pinList())), /may be incomplete/)
  assert.deepEqual(await call(Array.fromAsync(peer.names.list('', { partial: true }))), [])
  assert.deepEqual(peer.ready(), { ready: false, reason: 'starting' })
}

test('a member that has met nobody claims nothing about its cluster, and works offline', async () => {
  using servers = simulatedServers(2, { expect: 2 })
  const { call } = servers
  await servers.start(servers)
  const [{ peer, disk }, other] = servers
  await assertWaits(servers, servers[0])

  const { cid } = await call(peer.add(contentOf('text'), { label: 'label' }))
  await call(peer.names.set('name', cid))
  disk.write('a', 'text', {})
  await call(peer.folders.share('/files'))
  await call(peer.folders.create('diary', { private: true }))
  await call(peer.folders.put('diary', 'a', contentOf('text')))
  for (const ref of [cid, 'name', 'label', 'files/a', 'diary/a'])
    assert.equal(await call(textOf(peer.cat(ref))), 'text')
  await assert.rejects(call(peer.names.get('name', { r: 'quorum' })), unavailable)
  assert.match(JSON.stringify(await call(peer.status())), /has not reached its cluster/)
  await call(Array.fromAsync(peer.doctor()))
  assert.equal((await call(Array.fromAsync(peer.folders.status()))).length, 2)
  assert.equal((await call(Array.fromAsync(peer.folders.versions('files', 'a')))).length, 1)
  await call(peer.folders.create('mistake'))
  await call(peer.folders.remove('mistake', { yes: true }))

  servers.introduce(servers)
  await servers.run(30_000)
  for (const ref of ['name', 'files/a']) assert.equal(await call(textOf(other.peer.cat(ref))), 'text')
})

for (const split of [0, 2, 3])
  test(`six servers grant a lock once, if ${split} of them start apart from the others`, async () => {
    using servers = simulatedServers(6, { expect: 4, seed: split + 1 })
    const winners = []
    const compete = () =>
      Promise.allSettled(
        servers.map(async ({ peer, sim }) => {
          await peer.names.set('lock', sim.name, { ifVersion: 'none' })
          winners.push(sim.name)
        }),
      )

    await servers.start(servers)
    servers.introduce(servers.slice(0, split))
    servers.introduce(servers.slice(split))
    for (const pauseMs of [100, 200, 5_000]) {
      await servers.run(pauseMs)
      await servers.call(compete())
    }
    if (split > 0) await assertWaits(servers, servers[0])

    servers.introduce(servers)
    await servers.run(15_000)
    await servers.call(compete())

    assert.equal(winners.length, 1)
    for (const { peer, online } of servers) {
      assert.equal((await servers.call(peer.names.get('lock', { strict: true }))).value, winners[0])
      assert.equal(online.components.records.votes.status().voters.length, 6)
      assert.deepEqual(peer.ready(), { ready: true })
    }
  })

test('a cluster that has formed may shrink below the expected size', async () => {
  using servers = simulatedServers(3, { expect: 3 })
  const [first, second, lost] = servers
  await servers.start(servers)
  servers.introduce(servers)
  await servers.run(10_000)

  servers.cluster.crash(lost.sim, { power: false })
  await servers.run(30_000)
  await servers.call(first.peer.forget(lost.sim.peer))
  servers.cluster.crash(first.sim, { power: false })
  await servers.start([first])
  await servers.run(10_000)

  assert.equal(statesOf([first, second]), 'ready ready')
})

test('a zone that is cut off is not ready, also after a restart, and neither is a member that leaves', async () => {
  using servers = simulatedServers(6, { expect: 4 })
  const { cluster } = servers
  await servers.start(servers)
  servers.introduce(servers)
  await servers.run(10_000)

  cluster.partition([servers[0].sim, servers[3].sim])
  await servers.run(60_000)
  assert.equal(statesOf(servers), 'cut-off ready ready cut-off ready ready')

  cluster.crash(servers[0].sim, { power: false })
  await servers.start([servers[0]])
  assert.equal(statesOf([servers[0]]), 'cut-off')

  cluster.healAll()
  await servers.run(60_000)
  await servers.call(servers[5].online.components.members.beginLeave())
  assert.equal(statesOf(servers), 'ready ready ready ready ready leaving')
})

test('a machine that is always on is ready while the others sleep', async () => {
  using machines = await simulatedCluster(3, (at) => ({ presence: at === 0 ? 'always' : 'sometimes' }))

  machines.freeze(1, 2)
  await machines.run(60_000)

  assert.deepEqual(machines[0].peer.ready(), { ready: true })
})

test('a new member of a small cluster relies on its replica only once it has received the records', async (t) => {
  using machines = await simulatedCluster(2)
  const { call, run, cluster } = machines
  await call(machines[0].peer.names.set('name', 'value', { w: 'all' }))
  machines.freeze(1)

  const { mock } = t.mock.method(AntiEntropyWorker.prototype, 'compareWith', () => Promise.reject(new Error('slow')))
  const joiner = await machines.join()
  await run(5_000, () => joiner.online.components.members.members().length === 3)
  machines.freeze(0)
  await assert.rejects(call(joiner.peer.names.get('name')), { code: 'QUORUM_UNAVAILABLE' })

  mock.restore()
  cluster.wake(machines[0].sim)
  await run(120_000)
  machines.freeze(0)
  await call(cluster.stop(joiner.sim))
  await call(cluster.start(joiner.sim))

  const names = await call(Array.fromAsync(joiner.peer.names.list(''), ({ name }) => name))
  assert.deepEqual(names, ['name'])
})

test('a member that was just killed can be forgotten, and a running one cannot', async () => {
  using machines = await simulatedCluster(4)
  const { call, run, cluster, 0: admin, 3: killed } = machines
  await assert.rejects(call(admin.peer.forget(killed.sim.peer)), /is online/)

  // The probe then waits for a silent helper.
  machines.freeze(1)
  cluster.crash(killed.sim, { power: false })
  await run(200)
  assert.equal(admin.online.components.members.member(killed.sim.peer).liveness, 'alive')

  assert.equal((await call(admin.peer.forget(killed.sim.peer))).peerId, killed.sim.peer)
})
