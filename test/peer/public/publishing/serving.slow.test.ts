// Which members serve published content, and for how long.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { publicationKey } from '../../../../src/content/pins/pin.ts'
import { publicationOf, publicationValues } from '../../../../src/peer/public/publishing/record.ts'
import { refusal } from '../../../folders/private/readers.ts'
import { bytesOf, clusterOf, eventually, MiB, settle } from '../../../twins/cluster.ts'
import { contentOf, simulatedCluster } from '../../silence/cluster.ts'
import { listAt, servedBy, serving, strangerAt } from './stranger.ts'

const add = async (machine, content, options) => (await machine.peer.add(machine.write('file', content), options)).cid
const componentsOf = (machine) => machine.peer.rpc.deps.needOnline().components
const released = (machine) =>
  eventually(
    'the copies are released',
    () => !machine.peer.rpc.deps.store.pins.names('').some((name) => /publi/.test(name)),
  )

test('a member without replicas or records serves, also alone and after the publisher is forgotten', async () => {
  await using cluster = await clusterOf([{}, {}, {}, { ...serving, capacity: 0 }])
  const [anna, ben, carl, edge] = cluster
  await anna.peer.role(edge.id, 'member')
  const { cid } = await anna.peer.publish(await add(anna, bytesOf(3 * MiB, 1)))
  const identity = (await servedBy(edge)).split('/').at(-1)
  assert.notEqual(identity, edge.id)
  assert.ok(!componentsOf(edge).records.isOwner(publicationKey(CID.parse(cid))))

  await settle(cluster)
  await anna.stop()
  await ben.peer.forget(anna.id)
  await edge.peer.gc()
  await edge.stop()
  await edge.start()
  await settle(cluster)
  const address = await servedBy(edge)
  assert.ok(address.endsWith(identity))

  edge.settings['public.listen'] = [address.replace(/\/p2p.*/, '')]
  for (const machine of [edge, ben, carl]) await machine.stop()
  await edge.start()
  await assert.rejects(listAt(edge), refusal('QUORUM_UNAVAILABLE'))
  await eventually('the host listens', () => fetchable(address, cid))
})

async function fetchable(address, cid) {
  try {
    await using stranger = await strangerAt(address)
    return (await stranger.ask(cid)) === 4
  } catch (error) {
    if (!/DIAL_FAILED|PROTOCOL_UNSUPPORTED/.test(error.code)) throw error
    return false
  }
}

test('a published pin neither expires nor can be removed, and unpublishing keeps it', async () => {
  await using cluster = await clusterOf([{}, { ...serving, capacity: 0 }])
  const [anna, edge] = cluster
  const cid = await add(anna, 'news', { expiresMs: Date.now() + 3_600_000 })

  for (let round = 0; round < 2; round++) {
    await anna.peer.publish(cid)
    await using stranger = await strangerAt(await servedBy(edge))
    assert.equal(await stranger.ask(cid), 4)
    assert.equal((await anna.peer.status(cid)).expires, undefined)
    await assert.rejects(edge.peer.pinRemove(cid, { force: true }), refusal('STILL_NAMED', /unpublish/))

    assert.deepEqual(await anna.peer.unpublish(cid), { cid, unconfirmed: [] })
    assert.equal(await stranger.ask(cid), 0)
  }

  await released(edge)
  await anna.peer.gc()
  assert.equal(`${await anna.cat(cid)}`, 'news')
  await assert.rejects(anna.peer.unpublish(cid), refusal('REF_NOT_FOUND'))
  await anna.peer.pinRemove(cid)
})

test('a pin that is stored in groups is served and protected too', async () => {
  await using cluster = await clusterOf([{ capacity: 200e6 }, { ...serving, capacity: 0 }, { capacity: 200e6 }])
  const [anna, edge] = cluster
  const { cid } = await anna.peer.publish(await add(anna, bytesOf(70 * MiB, 1)))

  await servedBy(edge)
  assert.ok((await anna.peer.status(cid)).groups)
  await assert.rejects(anna.peer.pinRemove(cid), refusal('STILL_NAMED'))
})

test('the notes follow the settings, and a busy port is tried again', async () => {
  await using cluster = await clusterOf([{}, {}])
  const [anna, ben] = cluster
  const { cid, note } = await anna.peer.publish(await add(anna, 'news'))
  assert.match(note, /^no member serves it: run .*public\.listen/)
  await assert.rejects(ben.peer.config('public.listen', 'nonsense'), refusal('ADDRESS_INVALID'))

  const busy = createServer().listen(0, '127.0.0.1').unref()
  await once(busy, 'listening')
  await ben.peer.config('public.listen', `/ip4/127.0.0.1/tcp/${busy.address().port}`)
  await eventually('the failure is reported', async () =>
    /m1 has failed.*public\.listen/.test((await listAt(anna))[0].note),
  )

  busy.close()
  const address = await servedBy(ben)
  assert.match((await listAt(anna))[0].note, /not announced/)

  await ben.peer.config('public.listen', '')
  await released(ben)
  assert.equal(await fetchable(address, cid), false)
})

test('only admins publish, and publications stay with their cluster', async () => {
  await using cluster = await clusterOf([{}])
  const [anna] = cluster
  const ben = await cluster.start('ben', serving)
  const { cid: own } = await ben.peer.publish(await add(ben, 'from before'))
  await ben.peer.join((await anna.peer.invite({ role: 'member' })).line)
  await settle(cluster)
  assert.deepEqual([await listAt(anna), await listAt(ben)], [[], []])

  const { cid } = await anna.peer.publish(await add(anna, 'news'))
  await assert.rejects(ben.peer.publish(own), refusal('ROLE_REFUSED'))
  await assert.rejects(ben.peer.unpublish(cid), refusal('ROLE_REFUSED'))

  const { records, ledger } = componentsOf(ben)
  const key = publicationKey(CID.parse(own))
  const value = publicationValues.encode({ cid: CID.parse(own), ref: '' })
  await assert.rejects(records.put(key, value))
  const by = ({ id }) => publicationOf({ key, siblings: [{ value, author: id, atMs: Date.now() }] }, ledger)
  assert.ok(by(anna) && !by(ben))
  assert.equal(await fetchable(await servedBy(ben), own), false)

  await ben.peer.leave()
  await released(ben)
  assert.deepEqual(await listAt(ben), [])
})

test('a server that becomes a storage machine stops, and releases its copies', async () => {
  await using cluster = await clusterOf([{}, serving])
  const [anna, ben] = cluster
  const { cid } = await anna.peer.publish(await add(anna, 'news'))
  const address = await servedBy(ben)

  await anna.peer.role(ben.id, 'storage')
  await released(ben)
  assert.equal(await fetchable(address, cid), false)
})

test('silent members make no answer claim an absence', async () => {
  using machines = await simulatedCluster(6)
  const { call } = machines
  const { cid } = await call(machines[0].peer.add(contentOf('news')))
  await call(machines[0].peer.publish(cid))

  const isOwner = (at) => componentsOf(machines[at]).records.isOwner(publicationKey(CID.parse(cid)))
  const owners = [...machines.keys()].filter(isOwner)
  const asker = machines.find((_, at) => !isOwner(at))
  machines.freeze(owners[0])
  assert.match((await call(listAt(asker)))[0].note, /^no member is known to serve it: .* does not answer/)

  machines.freeze(...owners.slice(1))
  await assert.rejects(call(listAt(asker)), refusal('QUORUM_UNAVAILABLE'))
  await assert.rejects(call(asker.peer.unpublish(cid)), refusal('QUORUM_UNAVAILABLE'))
})
