// A write replaces what a quorum had acknowledged before it began, also through an owner that has missed that value.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Names } from '../../../src/content/records/names.ts'
import { bytes, Cluster, values } from './cluster.ts'

const members = ['a', 'b', 'c', 'd', 'e', 'f']
const key = 'name/order'

/** No worker repairs anything, and silent members seem alive. The third owner has missed the value `paid`. */
async function withOutdatedOwner() {
  const cluster = await Cluster.of(members, { notices: false, gossip: false })
  for (const name of members) for (const loop of cluster.peer(name).loops) void loop.stop()
  const owners = members.filter((name) => cluster.records(name).isOwner(key))
  const [first, , outdated] = owners

  await cluster.run(cluster.records(first).put(key, bytes('open'), { w: 'all' }))
  cluster.partition([first], [outdated])
  await cluster.run(cluster.records(first).put(key, bytes('paid'), { w: 'quorum' }))
  assert.deepEqual(values(cluster.records(outdated).peek(key)), ['open'])

  const names = (name) => new Names({ records: cluster.records(name) })
  return Object.assign(cluster, { owners, outdated, names, others: members.filter((name) => !owners.includes(name)) })
}

const writes = {
  'a name that is set at quorum': (cluster) => cluster.names(cluster.outdated).set('order', 'new', { w: 'quorum' }),
  'a name that is set on two owners': (cluster) => cluster.names(cluster.outdated).set('order', 'new', { w: 2 }),
  'a name that is removed at quorum': (cluster) => cluster.names(cluster.outdated).remove('order', { w: 'quorum' }),
  'a name that is removed by default': (cluster) => cluster.names(cluster.outdated).remove('order'),
  'another record': (cluster) => cluster.records(cluster.outdated).put(key, bytes('new')),
  'the removal of another record': (cluster) => cluster.records(cluster.outdated).remove(key),
}

for (const [what, write] of Object.entries(writes))
  test(`${what} replaces a value that its own replica has missed`, async () => {
    await using cluster = await withOutdatedOwner()
    const written = await cluster.run(write(cluster))
    assert.equal(written.standIns, undefined)

    cluster.heal()
    const found = await cluster.run(cluster.records(cluster.others[0]).get(key, { r: 'all' }))
    assert.deepEqual(values(found), [what.includes('remov') ? undefined : 'new'])
  })

test('a quorum write waits for a slow owner instead of trusting a stand-in', async () => {
  await using cluster = await withOutdatedOwner()
  cluster.delayMs = (to) => (to === cluster.owners[1] ? 800 : 0)

  const removed = await cluster.run(cluster.names(cluster.outdated).remove('order', { w: 'quorum' }))
  assert.deepEqual([removed.value, removed.conflicts, removed.standIns], [null, [], undefined])
})

test('a default write of a name asks nobody first, and a value that it has missed stays as a conflict', async () => {
  await using cluster = await withOutdatedOwner()
  cluster.calls.length = 0

  const written = await cluster.run(cluster.names(cluster.outdated).set('order', 'new'))
  assert.deepEqual([written.value, written.conflicts], ['new', ['paid']])
  assert.ok(cluster.calls.every(({ type }) => type === 'put'))
})

test('concurrent quorum writes conflict, and both values stay', async () => {
  await using cluster = await withOutdatedOwner()
  cluster.heal()

  const setBy = (name) => cluster.names(name).set('order', name, { w: 'quorum' })
  await cluster.run(Promise.all(cluster.owners.slice(0, 2).map(setBy)))
  const found = await cluster.run(cluster.records(cluster.outdated).get(key, { r: 'all' }))
  assert.deepEqual(values(found), cluster.owners.slice(0, 2))
})

test('a quorum that stand-ins made is reported, and loses nothing', async () => {
  await using cluster = await withOutdatedOwner()
  const names = cluster.names(cluster.outdated)
  cluster.partition(cluster.owners.slice(0, 2), [cluster.outdated, ...cluster.others])

  assert.equal((await cluster.run(names.get('order', { r: 'quorum' }))).standIns, 1)
  const written = await cluster.run(names.set('order', 'new', { w: 'quorum' }))
  assert.deepEqual([written.acks >= 2, written.standIns], [true, 1])

  cluster.heal()
  assert.deepEqual(values(await cluster.run(cluster.records(cluster.outdated).get(key, { r: 'all' }))), ['new', 'paid'])
})

test('stand-ins can make the quorum for a new name', async () => {
  await using cluster = await Cluster.of(members)
  const [owner, ...away] = members.filter((name) => cluster.records(name).isOwner(key))
  for (const name of away) await cluster.crash(name)

  const written = await cluster.run(cluster.records(owner).put(key, bytes('new'), { w: 'quorum' }))
  assert.deepEqual([values(written), written.standIns], [['new'], 1])
})

test('stand-ins are reported if they made only the read before a write', async () => {
  await using cluster = await withOutdatedOwner()
  cluster.heal()
  cluster.losesAnswer = (to, type) => type === 'get' && cluster.owners.includes(to)

  const written = await cluster.run(cluster.records(cluster.outdated).put(key, bytes('new'), { w: 'quorum' }))
  assert.deepEqual([values(written), written.standIns], [['new', 'paid'], 1])
})

test('without a quorum nothing is stored, and a default write still works', async () => {
  await using cluster = await withOutdatedOwner()
  const names = cluster.names(cluster.outdated)
  cluster.partition(
    [cluster.outdated],
    members.filter((name) => name !== cluster.outdated),
  )

  await assert.rejects(cluster.run(names.set('order', 'refused', { w: 'quorum' })), { code: 'QUORUM_UNAVAILABLE' })
  assert.equal(names.peek('order').value, 'open')
  assert.equal((await cluster.run(names.set('order', 'offline'))).value, 'offline')
  assert.equal((await cluster.run(names.remove('order'))).value, null)
})
