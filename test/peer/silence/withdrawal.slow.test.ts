// Whatever ends an access takes effect on its own machine, and names the members that have not confirmed it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listOperations } from '../../../src/api/operation.ts'
import { operations } from '../../../src/api/operations.ts'
import { keyPrefix } from '../../../src/peer/access-keys/record.ts'
import { simulatedCluster } from './cluster.ts'

const idOf = ({ sim }) => sim.peer
const accepts = (machines, { peer }, key) => machines.call(peer.keys.bySecret(key.secret)).then(Boolean, () => false)

/** A key that every member has used, and so has in its cache. */
async function usedKey(machines) {
  const key = await machines.call(machines[0].peer.keys.create('leaked'))
  await machines.run(1_000)
  for (const machine of machines) assert.ok(await accepts(machines, machine, key))

  const ownsKey = ({ online }) => online.components.records.isOwner(keyPrefix + key.id)
  return { key, owners: machines.filter(ownsKey), others: machines.filter((machine) => !ownsKey(machine)) }
}

test('a key that every member has confirmed as removed works nowhere', async () => {
  using machines = await simulatedCluster(6)
  const { key, others } = await usedKey(machines)

  assert.deepEqual((await machines.call(others[0].peer.keys.remove('leaked'))).unconfirmed, [])
  for (const machine of machines) assert.equal(await accepts(machines, machine, key), false)
})

test('a removal that no owner has heard of holds where it was confirmed, also after a restart', async () => {
  using machines = await simulatedCluster(6)
  const { key, owners, others } = await usedKey(machines)
  const { cluster } = machines

  // The owners list the key, and then stop answering.
  const { records } = others[0].online.components
  const withdraw = records.withdraw.bind(records)
  records.withdraw = (...args) => {
    for (const { sim } of owners) cluster.sleep(sim)
    return withdraw(...args)
  }
  const { unconfirmed } = await machines.call(others[0].peer.keys.remove('leaked'))
  assert.deepEqual(unconfirmed.toSorted(), owners.map(idOf).toSorted())

  cluster.crash(others[0].sim, { power: true })
  cluster.crash(others[1].sim, { power: true })
  await machines.call(cluster.start(others[1].sim))
  cluster.healAll()
  for (const machine of others.slice(1)) assert.equal(await accepts(machines, machine, key), false)

  // The other members deliver it, although the machine that removed the key is gone.
  await machines.run(60_000)
  for (const machine of owners) assert.equal(await accepts(machines, machine, key), false)
})

test('a frozen member is named, and does not keep the key alive elsewhere while it is waited for', async () => {
  using machines = await simulatedCluster(6)
  const { key, owners, others } = await usedKey(machines)
  machines.cluster.sleep(owners[0].sim)

  const removing = others[0].peer.keys.remove('leaked')
  await machines.run(1_500)
  for (const machine of others) assert.equal(await accepts(machines, machine, key), false)
  assert.deepEqual((await machines.call(removing)).unconfirmed, [idOf(owners[0])])

  await machines.thaw()
  assert.equal(await accepts(machines, owners[0], key), false)
})

test('a key that works on one machine needs no confirmation by the others', async () => {
  using machines = await simulatedCluster(4)
  await machines.call(machines[0].peer.keys.create('root', { admin: true }))
  machines.freeze(3)

  assert.deepEqual((await machines.call(machines[0].peer.keys.remove('root'))).unconfirmed, [])
})

/** By operation: sets up what is needed, and returns the call. Machine 1 is the one that loses something. */
const withdrawals = {
  'keys.remove': async ({ peer }) => {
    await peer.keys.create('app')
    return () => peer.keys.remove('app')
  },
  'folders.revoke': async ({ peer }, other) => {
    await grant(peer, other)
    return () => peer.folders.revoke('diary', idOf(other))
  },
  'folders.grant': async ({ peer }, other) => {
    await grant(peer, other)
    return () => peer.folders.grant('diary', idOf(other), { readOnly: true })
  },
  forget: async ({ peer }, other, { cluster }) => {
    cluster.crash(other.sim, { power: true })
    return () => peer.forget(idOf(other))
  },
}

async function grant(peer, other) {
  await peer.folders.create('diary', { private: true })
  await peer.folders.grant('diary', idOf(other))
}

for (const [name, prepare] of Object.entries(withdrawals))
  for (const isOneFrozen of [false, true])
    test(`${name} names ${isOneFrozen ? 'a frozen member' : 'nobody if all answer'}`, async () => {
      using machines = await simulatedCluster(5)
      const withdraw = await machines.call(prepare(machines[0], machines[1], machines))
      await machines.run(30_000)
      if (isOneFrozen) machines.freeze(4)

      const { unconfirmed } = await machines.call(withdraw())
      assert.deepEqual(unconfirmed, isOneFrozen ? [idOf(machines[4])] : [])
    })

test('every operation that ends an access on other members declares `unconfirmed`', () => {
  const endsAccess = /revoke|stop serving|exclude|forget|role|leave|rotate/i
  // A link is served by one machine alone.
  const isLocal = (name) => name === 'links.remove'

  const candidates = [...listOperations(operations)]
    .map(({ name, operation }) => ({ name: name.join('.'), operation }))
    .filter(({ name, operation }) => endsAccess.test(`${name} ${operation.summary}`) && !isLocal(name))
  assert.ok(candidates.length >= 8)
  for (const { name, operation } of candidates) assert.match(JSON.stringify(operation.result), /"unconfirmed":/, name)
})
