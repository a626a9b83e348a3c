// What a series of small uploads costs, and that the steps which it skips lose nothing.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { Cluster, settle } from '../../twins/cluster.ts'
import { serve } from './served.ts'

async function loneServer(cluster) {
  const machine = await cluster.start('first')
  await machine.peer.folders.create('f')
  const dav = await serve(machine)
  assert.equal(await dav.status('PUT', '/f/first', {}, 'first'), 201)
  const grant = await machine.peer.keys.bySecret(dav.key.secret)
  return { machine, dav, folder: machine.peer.served.ifOpen(grant, 'f') }
}

async function putMany(dav, count) {
  for (let at = 0; at < count; at++) assert.equal(await dav.status('PUT', `/f/${at}`, {}, `file ${at}`), 201)
}

test('the only member lists no heads for an upload, and spaces out its heads and the work on groups', async (t) => {
  await using cluster = new Cluster()
  const { dav, folder } = await loneServer(cluster)
  await using _dav = dav
  const catchUps = t.mock.method(folder, 'catchUp')
  const leases = t.mock.method(folder.store, 'lease')
  const records = t.mock.method(folder.records, 'put')
  const steps = t.mock.method(folder.replication.set.worker, 'step')

  const beganMs = performance.now()
  await putMany(dav, 60)
  const seconds = 1 + Math.ceil((performance.now() - beganMs) / 1000)

  const callsWith = ({ mock }, prefix) => mock.calls.filter((call) => call.arguments[0].startsWith(prefix)).length
  assert.equal(catchUps.mock.callCount(), 0)
  assert.equal(callsWith(leases, 'put into a folder'), 0, 'the content is committed with the state')
  assert.ok(callsWith(records, 'folder-head/') <= seconds, 'one head a second')
  assert.ok(steps.mock.callCount() <= 12 * seconds, `${steps.mock.callCount()} steps in ${seconds} s`)

  // A listing gets the head that is withheld.
  const { entries } = await folder.records.list(`folder-head/${folder.options.id}/`)
  assert.ok(Buffer.from(entries[0].siblings[0].value).includes(Buffer.from(folder.state.cid.bytes)))
})

test('the uploads of the only member survive a restart and a collection, and a new member reads them', async () => {
  await using cluster = new Cluster()
  const { machine, dav } = await loneServer(cluster)
  await using _dav = dav
  await putMany(dav, 5)
  await machine.stop()
  await machine.start()
  await machine.peer.gc()
  assert.equal(await text(machine.peer.cat('f/4')), 'file 4')

  await using again = await serve(machine, { key: dav.key })
  await again.send('PUT', '/f/last', {}, 'last')
  const second = await cluster.invite(machine, 'second')
  assert.equal(await text(second.peer.cat('f/last')), 'last')

  // From now on, each write sees those that the other member has acknowledged.
  await settle(cluster)
  await second.peer.folders.put('f', 'theirs', new Blob(['theirs']).stream())
  assert.equal(await again.status('PUT', '/f/theirs', { 'if-none-match': '*' }, 'ours'), 412)
})

test('a private folder takes a small file that a plain folder has too', async () => {
  await using cluster = new Cluster()
  const machine = await cluster.start('first')
  await machine.peer.folders.create('plain')
  await machine.peer.folders.create('secret', { private: true })
  const key = await machine.peer.keys.create('dav', { folders: ['plain', 'secret'] })
  await using dav = await serve(machine, { key })

  for (const path of ['/plain/a', '/secret/a']) assert.equal(await dav.status('PUT', path, {}, 'the same'), 201)
  assert.equal((await dav.send('GET', '/secret/a')).text, 'the same')
})
