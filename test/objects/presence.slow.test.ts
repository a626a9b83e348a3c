// Buckets on real peers while machines sleep or are lost: what the one that stays on does alone, and reads without a majority.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Staging } from '../../src/folders/commits/staging.ts'
import { HeadPublisher } from '../../src/folders/head-publisher.ts'
import { Grouping } from '../../src/pins/groups/grouping.ts'
import { Client, completion, servedCluster } from '../s3/harness.ts'
import { bytesOf, eventually, MiB, memberAt, settle } from '../twins/cluster.ts'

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

test('a laptop takes over what it had staged, and goes on after a commit that only the NAS had', async (t) => {
  await using cluster = await servedCluster([{ name: 'nas' }, sometimes('laptop')])
  const [nas, laptop] = cluster
  for (const target of ['/bucket', '/partial']) await writes(nas, 'PUT', target)
  await writes(nas, 'PUT', '/partial/key', 'kept')
  await settle(cluster)
  t.mock.method(Grouping.prototype, 'step', async () => ({ next: 'later', delayMs: 100 }))
  t.mock.method(HeadPublisher.prototype, 'step', async () => ({ next: 'later', delayMs: 100 }))
  await writes(nas, 'PUT', '/bucket/key', 'staged')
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
