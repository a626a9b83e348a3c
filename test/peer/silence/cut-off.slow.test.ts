// What a member can still do, and what it must not do, while it cannot reach the owners of some records.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contentOf, simulatedCluster, textOf } from './cluster.ts'

const dayMs = 86_400_000
const unavailable = { code: 'QUORUM_UNAVAILABLE', retryable: true }

async function setNames({ peer }) {
  for (let at = 0; at < 24; at++) await peer.names.set(`n/${at}`, 'value', { w: 'all' })
}

test('a listing gives what it has and then fails, unless a part is asked for', async () => {
  using machines = await simulatedCluster(4)
  const { peer } = machines[0]
  const list = (items, each) => machines.call(Array.fromAsync(items, each))
  await machines.call(setNames(machines[1]))

  machines.freeze(1, 2)
  assert.equal((await list(peer.names.list())).length, 24)
  assert.equal((await machines.call(peer.names.get('absent'))).value, null)

  machines.freeze(3)
  const given = []
  await assert.rejects(
    list(peer.names.list(), (one) => given.push(one)),
    unavailable,
  )
  assert.ok(given.length > 0 && given.length < 24, `${given.length} names`)
  for (const options of [{ partial: true }, { r: 'one' }])
    assert.deepEqual(await list(peer.names.list('', options)), given)

  for (const listing of [peer.pinList, peer.folders.list, peer.keys.list, peer.overview.activity]) {
    await assert.rejects(list(listing()), /may be incomplete/)
    await list(listing({ partial: true }))
  }
})

for (const [who, size, settings] of [
  ['one of three', 3, undefined],
  ['the only one of five that is always on', 5, (at) => ({ presence: at === 0 ? 'always' : 'sometimes' })],
])
  test(`a member that owns every record answers alone: ${who}`, async () => {
    using machines = await simulatedCluster(size, settings)
    const { names } = machines[0].peer
    await machines.call(setNames(machines[1]))

    machines.freeze(...machines.keys().drop(1))

    assert.equal((await machines.call(Array.fromAsync(names.list()))).length, 24)
    assert.equal((await machines.call(names.get('absent'))).value, null)
  })

test('a read waits for slow owners before it gives up', async () => {
  using machines = await simulatedCluster(5)
  const { names } = machines[0].peer
  await machines.call(setNames(machines[1]))

  machines.freeze(1, 2, 3, 4)
  const reads = Promise.all(Array.from({ length: 25 }, async (_, at) => (await names.get(`n/${at}`)).value))
  await machines.run(2_500)
  machines.cluster.healAll()

  assert.deepEqual(await machines.call(reads), [...Array(24).fill('value'), null])
})

test('content whose only holder is silent is unavailable, and unknown content is not found', async () => {
  using machines = await simulatedCluster(5)
  const { call } = machines
  const { peer } = machines[0]
  const { cid } = await call(peer.add(contentOf('text'), { copies: 1, wait: 1 }))
  const unknown = await call(peer.add(contentOf('other'), { onlyHash: true }))
  const { holders } = await call(peer.status(cid))
  const holder = machines.findIndex(({ sim }) => sim.peer === holders[0])
  const reader = machines[holder === 1 ? 2 : 1].peer

  machines.freeze(...new Set([0, holder]))

  await assert.rejects(call(textOf(reader.cat(cid))), { code: 'PINS_UNREACHED' })
  await assert.rejects(call(textOf(reader.cat(unknown.cid))), { code: 'NO_PROVIDERS' })
})

test('the keys of a private folder that was never created do not count as a folder', async () => {
  using machines = await simulatedCluster(2)
  const [{ peer, online }, other] = machines
  await machines.call(peer.folders.create('diary', { private: true }))
  await machines.call(online.components.keys.create('interrupted'))
  await machines.run(15_000)

  assert.equal((await machines.call(Array.fromAsync(other.peer.folders.hidden()))).length, 1)
})

test('a member that is cut off adds, names, shares and reads its own content', async () => {
  using machines = await simulatedCluster(8)
  const { call } = machines
  const { peer, disk } = machines[0]
  machines.freeze(...machines.keys().drop(1))
  await machines.run(60_000)

  for (let at = 0; at < 8; at++) {
    const { cid } = await call(peer.add(contentOf(`text ${at}`), { label: `label${at}` }))
    await call(peer.names.set(`name/${at}`, cid))
    for (const ref of [cid, `name/${at}`, `label${at}`]) assert.equal(await call(textOf(peer.cat(ref))), `text ${at}`)
  }

  disk.write('a', 'shared', {})
  await call(peer.folders.share('/files'))
  assert.equal(await call(textOf(peer.cat('files/a'))), 'shared')

  await call(peer.folders.create('diary', { private: true }))
  await call(peer.folders.put('diary', 'day/one', contentOf('secret')))
  assert.equal(await call(textOf(peer.cat('diary/day/one'))), 'secret')
  assert.equal((await call(Array.fromAsync(peer.folders.status()))).length, 2)
})

test('a pin or folder is not removed on the word of a part of the records', async () => {
  using machines = await simulatedCluster(5)
  const { call } = machines
  const { peer } = machines[0]
  const { cid } = await call(peer.add(contentOf('text')))
  await call(peer.folders.create('docs'))

  machines.freeze(1, 2, 3)
  await assert.rejects(call(peer.pinRemove(cid)), unavailable)
  await assert.rejects(call(peer.folders.remove('docs', { yes: true })), unavailable)

  await machines.thaw()
  await call(peer.pinRemove(cid))
  await call(peer.folders.remove('docs', { yes: true }))
})

test('versions do not expire while a longer retention period may be out of reach', async () => {
  using machines = await simulatedCluster(4)
  const { call, cluster } = machines
  const { folders } = machines[0].peer
  await call(folders.create('docs', { keepMs: dayMs }))
  for (const text of ['old', 'new']) await call(folders.put('docs', 'a', contentOf(text)))
  await machines.run(30_000)
  const versionsAfterDays = async () => {
    for (let day = 0; day < 5; day++) {
      cluster.skip(dayMs)
      await machines.run(40_000)
    }
    return (await call(Array.fromAsync(folders.versions('docs', 'a')))).length
  }

  cluster.partition([machines[0].sim])
  assert.equal(await versionsAfterDays(), 2)

  await machines.thaw()
  assert.equal(await versionsAfterDays(), 1)
})
