// The access keys of a member that leaves, on whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { previewText } from '../../../src/cli/pin-text.ts'
import { readersIn } from '../../../src/network/rights/state.ts'
import { Home } from '../../../src/peer/home/home.ts'
import { handOverKey } from '../../../src/peer/node/key-handover.ts'
import { simulatedCluster } from '../silence/cluster.ts'

const namesOf = (keys) => keys.map(({ name }) => name)

async function workingAt({ call }, { peer }) {
  return namesOf((await call(Array.fromAsync(peer.keys.list()))).filter(({ problem }) => !problem))
}

for (const [keepKeys, hasRoles] of [
  [false, true],
  [true, false],
  [true, true],
])
  test(`a leave ends the keys that it names (keepKeys ${keepKeys}, roles ${hasRoles})`, async (t) => {
    using machines = await simulatedCluster(4)
    const { call, run, 0: reader, 1: leaver, 2: other } = machines
    if (hasRoles) await call(reader.peer.role(other.sim.peer, 'member'))
    await call(leaver.peer.folders.create('diary', { private: true }))
    await call(leaver.peer.folders.grant('diary', reader.sim.peer))
    await run(10_000)

    await call(leaver.peer.keys.create('admin', { admin: true }))
    await call(leaver.peer.keys.create('billing'))
    await call((hasRoles ? reader : leaver).peer.keys.create('diary', { folders: ['diary'] }))
    await call(other.peer.keys.create('other'))

    const preview = await call(leaver.peer.status({ preview: 'leave' }))
    assert.match(previewText(preview), /admin \(cannot be kept\), billing, diary; .*--keep-keys/)
    if (hasRoles) {
      await assert.rejects(call(other.peer.leave({ keepKeys: true })), { code: 'ROLE_REFUSED' })
      const { components, keyHandovers } = other.online
      await assert.rejects(call(handOverKey(components, keyHandovers, preview.endingKeys[1], {})), { code: 'NO_HEIR' })
    }

    // A simulated home cannot be reopened as a cluster of its own.
    t.mock.method(Home.prototype, 'writeChange', async () => {})
    const left = await call(leaver.peer.leave({ keepKeys }))
    machines.cluster.crash(leaver.sim, { power: true })
    await run(60_000)

    const kept = keepKeys ? ['billing', 'diary'] : []
    assert.deepEqual([...namesOf(left.endingKeys), ...(left.keptKeys ?? [])], namesOf(preview.endingKeys))
    assert.deepEqual([left.keptKeys ?? [], await workingAt(machines, reader)], [kept, [...kept, 'other']])

    await call(reader.peer.rotate({ exclude: [leaver.sim.peer] }))
    await run(60_000)
    assert.deepEqual(await workingAt(machines, reader), [...kept.slice(0, 1), 'other'])
  })

test('a member stays if no admin can take over a key with the same rights', async () => {
  using machines = await simulatedCluster(3)
  const { call, 0: leaver, 1: reader } = machines
  await call(leaver.peer.folders.create('diary', { private: true }))
  await call(leaver.peer.folders.grant('diary', reader.sim.peer, { readOnly: true }))
  await call(leaver.peer.keys.create('diary', { folders: ['diary'] }))
  await machines.run(10_000)

  await assert.rejects(call(leaver.peer.leave({ keepKeys: true })), { code: 'NO_HEIR', message: /key 'diary'/ })
  assert.equal((await call(leaver.peer.status())).leaving, undefined)
})

for (const asker of ['reader', 'other'])
  test(`forgetting a machine that has left ends its kept keys for private folders (asked by: ${asker})`, async (t) => {
    using machines = await simulatedCluster(4)
    const { call, run, 0: reader, 1: leaver, 2: other } = machines
    await call(leaver.peer.folders.create('diary', { private: true }))
    await call(leaver.peer.folders.grant('diary', reader.sim.peer))
    await run(10_000)
    await call(leaver.peer.keys.create('diary', { folders: ['diary'] }))

    t.mock.method(Home.prototype, 'writeChange', async () => {})
    await call(leaver.peer.leave({ keepKeys: true }))
    machines.cluster.crash(leaver.sim, { power: true })
    await run(60_000)

    const formerReaders = () => readersAt(reader).filter((peer) => peer !== reader.sim.peer)
    await call({ reader, other }[asker].peer.forget(leaver.sim.peer))
    await run(10_000)
    assert.deepEqual(await workingAt(machines, reader), [])
    assert.deepEqual(formerReaders(), [])

    await call(reader.peer.keys.keep('diary'))
    assert.deepEqual([await workingAt(machines, reader), formerReaders()], [['diary'], []])
  })

function readersAt({ online }) {
  const { state } = online.components.ledger
  return [...state.folders.keys()].flatMap((folder) => readersIn(state, folder))
}
