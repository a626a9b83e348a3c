// Buckets on real peers while machines sleep or are lost: what the one that stays on does alone, and reads without a majority.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { CoverWorker } from '../../../src/content/pins/groups/cover-worker.ts'
import { PartitionCoverage } from '../../../src/content/records/coverage.ts'
import { commitTimes } from '../../../src/folders/commits/limits.ts'
import { Staging } from '../../../src/folders/commits/staging.ts'
import { HeadPublisher } from '../../../src/folders/heads/publisher.ts'
import { Client, completion, servedCluster } from '../../interfaces/s3/harness.ts'
import { bytesOf, eventually, MiB, memberAt, settle } from '../../twins/cluster.ts'

const idle = async () => ({ next: 'later', delayMs: 100 })
const sometimes = (name) => ({ name, presence: 'sometimes' })
const read = async ({ client }, target) => {
  const { outcome, headers, body } = await client.send('GET', target)
  return [outcome === '200' ? `${body}` : outcome, headers['x-potluck-consistency']]
}
const writes = async ({ client }, ...request) => {
  const reply = await client.send(...request)
  assert.match(reply.outcome, /^20/, `${reply.body}`)
  return reply
}
const isAway = (machine, other) =>
  eventually('it counts as away', async () => (await memberAt(machine, other.id)).liveness === 'dead')
/** It keeps its address, so that machines which restart in turn find each other. */
const stop = async (machine) => {
  if (machine.peer)
    machine.settings.listen = (await machine.peer.status()).addresses.map((one) => one.replace(/\/p2p\/.*/, ''))
  await machine.stop()
}
const restart = async (machine) => {
  await stop(machine)
  await machine.start()
  await machine.serve()
}
/** A write waits only a second for a sleeper's copy, which a busy machine can miss. */
const waitForSleepers = (t) => t.mock.property(commitTimes, 'secondCopy', { leastMs: 30_000, mostMs: 30_000 })
/** A write does not wait for a sleeper's replica of the register. */
async function hasRegister(sleeper, { peer: { served } }) {
  const { pins } = (await served.run({}, (signal) => served.open({}, 'bucket', 'read', { signal }))).store
  const { bytes } = pins.kept(pins.names('staged/').at(-1))
  const rows = () => sleeper.peer.served.table('records').range({})
  await eventually('its records list the last commit', () => rows().some(([, row]) => Buffer.from(row).includes(bytes)))
}
const staged = (machine, name, folders) =>
  machine.peer.served.run({}, async (signal) => {
    const folder = await machine.peer.served.open({ folders }, name, 'read', { signal })
    return folder.store.pins.names('staged/').filter((root) => root.endsWith(folder.options.id)).length
  })

test('a NAS that joins three laptops serves plain and private buckets alone, and what they wrote', async () => {
  await using cluster = await servedCluster([sometimes('l1'), sometimes('l2'), sometimes('l3'), { name: 'nas' }])
  const [l1, , , nas] = cluster
  await writes(l1, 'PUT', '/bucket')
  await writes(l1, 'PUT', '/bucket/from-laptop', 'evening')
  await Promise.all(cluster.slice(0, 3).map((laptop) => laptop.stop()))
  await restart(nas)
  assert.deepEqual(await read(nas, '/bucket/from-laptop'), ['evening', undefined])
  await writes(nas, 'PUT', '/night')
  const [uploadId] = (await writes(nas, 'POST', '/night/parts?uploads=')).all('UploadId')
  const part = await writes(nas, 'PUT', `/night/parts?partNumber=1&uploadId=${uploadId}`, bytesOf(2 * MiB, 1))
  await writes(nas, 'POST', `/night/parts?uploadId=${uploadId}`, completion([part.headers.etag]))
  await writes(nas, 'PUT', '/night/once', '1', { 'if-none-match': '*' })
  await writes(nas, 'DELETE', '/night/once')
  assert.deepEqual((await nas.client.send('GET', '/night')).all('Key'), ['parts'])
  await eventually('the groups have replaced what was staged', async () => (await staged(nas, 'night')) === 0)
  assert.equal((await nas.folder('night')).replication.copies, 1)

  await nas.peer.folders.create('diary', { private: true })
  const { id, secret } = await nas.peer.keys.create('diary', { folders: ['diary'] })
  const diary = () => ({ client: new Client({ ...nas.client.endpoint, id, secret }) })
  await writes(diary(), 'PUT', '/diary/page', 'dear')
  await restart(nas)
  await writes(diary(), 'PUT', '/diary/next', 'diary')
  assert.deepEqual(await read(diary(), '/diary/page'), ['dear', undefined])
  const { folders } = await nas.peer.keys.byId(id)
  await eventually('the private groups have too', async () => (await staged(nas, 'diary', folders)) === 0)
})

test('wait returns only when a NAS that joins has taken over the records', async (t) => {
  const { markCurrent } = PartitionCoverage.prototype
  t.mock.method(PartitionCoverage.prototype, 'markCurrent', async function () {
    await setTimeout(2_000)
    await markCurrent.call(this)
  })

  await using cluster = await servedCluster([sometimes('l1'), sometimes('l2'), sometimes('l3'), { name: 'nas' }])
  await Promise.all(cluster.slice(0, 3).map((laptop) => laptop.stop()))
  await writes(cluster[3], 'PUT', '/night')
})

test('a laptop takes over what it had staged, and goes on after a commit that only the NAS had', async (t) => {
  waitForSleepers(t)
  await using cluster = await servedCluster([{ name: 'nas' }, sometimes('laptop')])
  const [nas, laptop] = cluster
  for (const target of ['/bucket', '/partial']) await writes(nas, 'PUT', target)
  await writes(nas, 'PUT', '/partial/key', 'kept')
  await settle(cluster)
  for (const worker of [CoverWorker, HeadPublisher]) t.mock.method(worker.prototype, 'step', idle)
  await writes(nas, 'PUT', '/bucket/key', 'staged')
  await hasRegister(laptop, nas)
  t.mock.method(Staging.prototype, 'stage', async () => 'no room').mock.mockImplementationOnce(async () => undefined)
  await writes(nas, 'PUT', '/partial/key', 'only on the NAS')
  await nas.stop()
  t.mock.restoreAll()
  await isAway(laptop, nas)
  await laptop.peer.forget('nas', { acceptLoss: true })
  await laptop.peer.recover({ acceptLoss: true })
  const { id, secret } = await laptop.peer.keys.create('after')
  laptop.client = new Client({ ...laptop.client.endpoint, id, secret })
  assert.deepEqual(await read(laptop, '/bucket/key'), ['staged', undefined])
  assert.deepEqual(await read(laptop, '/partial/key'), ['kept', undefined])
  await writes(laptop, 'PUT', '/partial/key', 'again')
  assert.deepEqual(await read(laptop, '/partial/key'), ['again', undefined])
})

test('commits that only a sleeper had staged come back after a recovery without it', async (t) => {
  waitForSleepers(t)
  await using cluster = await servedCluster([{ name: 'nas' }, sometimes('l1'), sometimes('l2')])
  const [nas, l1, l2] = cluster
  const { id, secret } = await l1.peer.keys.create('own')
  await writes(nas, 'PUT', '/bucket')
  await settle(cluster)
  await stop(l1)
  await isAway(nas, l1)
  for (const worker of [CoverWorker, HeadPublisher]) t.mock.method(worker.prototype, 'step', idle)
  await writes(nas, 'PUT', '/bucket/night', 'staged on l2')
  await hasRegister(l2, nas)
  await Promise.all([stop(nas), stop(l2)])
  t.mock.restoreAll()
  l1.settings.presence = 'always'
  await restart(l1)
  l1.client = new Client({ ...l1.client.endpoint, id, secret })
  await Promise.all([isAway(l1, nas), isAway(l1, l2)])
  await l1.peer.forget('nas', { acceptLoss: true })
  await l1.peer.recover({ acceptLoss: true })
  await writes(l1, 'PUT', '/bucket/morning', 'on l1')
  await restart(l2)
  await settle([l1, l2])
  assert.deepEqual((await l1.client.send('GET', '/bucket')).all('Key'), ['morning', 'night'])
  assert.deepEqual(await read(l1, '/bucket/night'), ['staged on l2', undefined])
})

test('the last of three machines serves a private bucket only on request', async () => {
  await using cluster = await servedCluster([{ name: 'a' }, { name: 'b' }, { name: 'c' }])
  const [a, b, c] = cluster
  await a.peer.folders.create('diary', { private: true })
  const { id, secret } = await a.peer.keys.create('diary', { folders: ['diary'] })
  a.client = new Client({ ...a.client.endpoint, id, secret })
  await writes(a, 'PUT', '/diary/page', 'dear')
  await Promise.all([b.stop(), c.stop()])
  await a.peer.folders.set('diary', { reads: 'available' })
  assert.deepEqual(await read(a, '/diary/page'), ['dear', 'local'])
  await a.peer.folders.set('diary', { reads: 'strict' })
  assert.match(
    (await a.client.send('GET', '/diary')).all('Message')[0],
    /start (b, c|c, b), .*set diary --reads available/,
  )
})

test('either of two voters serves reads alone, and neither writes', async () => {
  await using cluster = await servedCluster([{ name: 'a' }, { name: 'b' }])
  const [a, b] = cluster
  await writes(a, 'PUT', '/bucket')
  await writes(a, 'PUT', '/bucket/key', 'last')
  await stop(a)
  await restart(b)
  assert.deepEqual(await read(b, '/bucket/key'), ['last', 'acknowledged'])
  assert.deepEqual(await read(b, '/bucket/none'), ['404 NoSuchKey', 'acknowledged'])
  assert.deepEqual((await b.client.send('GET', '/bucket')).all('Key'), ['key'])
  await b.peer.folders.set('bucket', { reads: 'available' })
  assert.equal((await b.folder('bucket')).reads, 'available')
  await assert.rejects(b.peer.folders.set('bucket', { reads: 'fast' }), { code: 'REQUEST_INVALID' })
  for (const request of [
    ['PUT', '/bucket/key', 'no', { 'if-none-match': '*' }],
    ['PUT', '/bucket/copy', '', { 'x-amz-copy-source': '/bucket/none' }],
    ['DELETE', '/bucket'],
    ['PUT', '/other'],
  ]) {
    const { outcome, all } = await b.client.send(...request)
    assert.equal(outcome, '503 ServiceUnavailable')
    assert.match(all('Message')[0], /start a, /)
  }
  await restart(a)
  await settle(cluster)
  assert.deepEqual(await read(b, '/bucket/key'), ['last', undefined])
})
