// Reads of a folder whose first scan is stuck halfway, on the machine that shared it and on others.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulatedCluster, textOf } from './cluster.ts'
import { protocolsOf } from './protocols.ts'

const files = 1_200
const incomplete = { code: 'FOLDER_INCOMPLETE', retryable: true }

/** The scan stops after its first change of the state, until `resume` is called. */
async function shareHalfway(machines, options) {
  const { peer, disk } = machines[0]
  for (let at = 0; at < files; at++) disk.write(`f${at}`, 'text', {})
  await machines.run(5_000)

  const { promise, resolve } = Promise.withResolvers()
  disk.onEdits = (state) => (state.state.top?.files ? promise : undefined)
  await machines.call(peer.folders.share('/files', options))
  await machines.run(20_000)
  return { resume: resolve }
}

async function assertIncomplete({ call }, { peer }) {
  const part = await call(Array.fromAsync(peer.folders.files('files', '', { partial: true })))
  assert.ok(part.length > 0 && part.length < files, `${part.length} files`)
  assert.equal(await call(textOf(peer.cat(`files/${part[0].name}`))), 'text')
  assert.match((await call(peer.folders.browse('files'))).incomplete, /first scan/)

  const { folders } = peer
  const reads = [
    peer.ls('files'),
    peer.exportCar('files'),
    peer.cat('files/other'),
    folders.files('files'),
    folders.zip('files'),
    folders.versions('files'),
    folders.diff('files', 1),
  ]
  await call(Promise.all(reads.map((read) => assert.rejects(Array.fromAsync(read), incomplete))))
}

for (const isPrivate of [false, true])
  test(`no member takes a part of a ${isPrivate ? 'private' : 'plain'} folder for the whole`, async () => {
    using machines = await simulatedCluster(2)
    const [sharer, other] = machines
    const { resume } = await shareHalfway(machines, { private: isPrivate })
    if (isPrivate) await machines.call(sharer.peer.folders.grant('files', other.sim.peer))

    for (const machine of machines) await assertIncomplete(machines, machine)

    resume()
    const listings = await machines.call(Promise.all(machines.map(({ peer }) => Array.fromAsync(peer.ls('files')))))
    for (const listing of listings) assert.equal(listing.filter(({ name }) => name.startsWith('f')).length, files)
  })

test('the first scan outlasts a crash, and protocols answer with 503 meanwhile', async () => {
  using machines = await simulatedCluster(1)
  const [machine] = machines
  await shareHalfway(machines)
  machines.cluster.crash(machine.sim, { power: false })
  await machines.cluster.startAll([machine.sim])

  await assertIncomplete(machines, machine)

  await using clients = await protocolsOf(machine, await machines.call(machine.peer.keys.create('key')))
  const requests = [
    clients.s3('GET', '/files?list-type=2'),
    clients.s3('HEAD', '/files/other'),
    clients.webdav('PROPFIND', '/files/'),
    clients.webdav('DELETE', '/files/other'),
    clients.gateway('/name/files/'),
  ]
  await machines.call(Promise.all(requests.map((request) => assert.rejects(request, { status: 503 }))))
})

test('a part of a folder is not copied, deleted, moved or kept as a snapshot', async () => {
  using machines = await simulatedCluster(2)
  const { folders } = machines[1].peer
  await shareHalfway(machines)

  const calls = [
    folders.restore('files', machines.cluster.time.nowMs, { output: '/dev/null/copy' }),
    folders.snapshot('files', 'part'),
    folders.delete('files', 'other'),
    folders.deleteMany('files', ['other']),
    folders.move('files', 'other', 'moved'),
    folders.moveMany('files', ['other'], 'moved'),
  ]
  await machines.call(Promise.all(calls.map((call) => assert.rejects(call, incomplete))))
})

test('a snapshot that waits for the scan says that a pause has ended it', async () => {
  using machines = await simulatedCluster(1)
  const { folders } = machines[0].peer
  const { resume } = await shareHalfway(machines)
  const refused = assert.rejects(folders.snapshot('files', 'part'), { code: 'FOLDER_PAUSED', message: /no snapshot/ })
  await machines.run(1_000)

  const paused = folders.pause('files')
  await machines.run(1_000)
  resume()

  await machines.call(Promise.all([refused, paused]))
})
