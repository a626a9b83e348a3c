// Multipart uploads whose requests reach different members, as behind a load balancer.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { s3Limits } from '../../../src/interfaces/s3/limits.ts'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { bytesOf, eventually, MiB } from '../../twins/cluster.ts'
import { Client, completion, servedCluster } from './harness.ts'

const machines = await servedCluster([{}, {}, {}])
after(() => machines[Symbol.asyncDispose]())
const [first, second, host] = machines
await first.client.send('PUT', '/main')

async function begin(path, client = host.client) {
  const [id] = (await client.send('POST', `${path}?uploads=`)).all('UploadId')
  return { id, target: `${path}?uploadId=${id}`, part: (number) => `${path}?partNumber=${number}&uploadId=${id}` }
}

test('any member takes, copies, lists and completes the parts of an upload', async () => {
  const large = bytesOf(5 * MiB + 1, 1)
  await first.client.send('PUT', '/main/source', 'copied')
  const { target, part } = await begin('/main/joined')

  await first.client.send('PUT', part(1), large)
  await second.client.send('PUT', part(2), '', { 'x-amz-copy-source': '/main/source' })
  const etags = (await first.client.send('GET', target)).all('ETag')
  assert.equal(await second.client.outcome('POST', target, completion(etags), { 'if-match': '*' }), '404 NoSuchKey')

  for (const { client } of machines) assert.equal(await client.outcome('POST', target, completion(etags)), '200')
  const { body } = await second.client.send('GET', '/main/joined')
  assert.ok(body.equals(Buffer.concat([large, Buffer.from('copied')])))
})

test('any member lists and aborts the uploads of all', async () => {
  await first.client.send('PUT', '/listed')
  const uploads = await Promise.all(machines.map(({ client }) => begin('/listed/key', client)))
  const listedBy = async ({ client }) => (await client.send('GET', '/listed?uploads=')).all('UploadId')
  for (const machine of machines) assert.deepEqual(await listedBy(machine), uploads.map(({ id }) => id).sort())

  for (const { target } of uploads) assert.equal(await second.client.outcome('DELETE', target), '204')
  assert.deepEqual(await listedBy(first), [])
  assert.equal(await first.client.outcome('PUT', uploads[2].part(1), 'late'), '404 NoSuchUpload')
  assert.equal(await first.client.outcome('GET', '/listed/key?uploadId=unknown'), '404 NoSuchUpload')
})

test('a relayed part is checked like any other', async () => {
  const { target, part } = await begin('/main/checked')
  const key = await first.peer.keys.create('appending', { appendOnly: true })
  const appending = new Client({ ...first.client.endpoint, ...key })
  const wrongDigest = { 'content-md5': Buffer.alloc(16).toString('base64') }

  assert.equal(await appending.outcome('PUT', part(1), 'part'), '403 AccessDenied')
  assert.equal(await first.client.outcome('PUT', part(1), 'part', wrongDigest), '400 BadDigest')
  assert.deepEqual((await second.client.send('GET', target)).all('ETag'), [])
})

test("a private folder's part is not relayed to a member that may not read it", async (t) => {
  await first.peer.folders.create('diary', { private: true })
  const key = await first.peer.keys.create('diary', { folders: ['diary', 'main'] })
  const client = new Client({ ...first.client.endpoint, ...key })
  await client.send('PUT', '/diary/secret', 'secret')
  const { id, part } = await begin('/main/other')
  const connect = t.mock.method(first.peer.served.uploadHosts, 'connect')

  assert.equal(await client.outcome('PUT', `/diary/other?partNumber=1&uploadId=${id}`, 'secret'), '404 NoSuchUpload')
  assert.equal(await client.outcome('PUT', part(1), '', { 'x-amz-copy-source': '/diary/secret' }), '403 AccessDenied')
  assert.equal(connect.mock.callCount(), 0)
})

test('a host that takes a request and stays silent gives 503', async (t) => {
  const { part } = await begin('/main/frozen')
  const timeouts = new Set()
  const timer = (delayMs, fire) => {
    if (delayMs !== s3Limits.relay.silenceMs) return systemClock.timer(delayMs, fire)
    timeouts.add(fire)
    return () => timeouts.delete(fire)
  }
  await using server = await openS3(first.peer, { address: '127.0.0.1:0', clock: { ...systemClock, timer } })
  const client = new Client({ ...first.client.endpoint, address: server.address })

  const ignore = async (channel) => {
    await channel.read()
    for (const fire of timeouts) fire()
  }
  t.mock.property(host.peer.served.uploadHosts, 'servers', new Set([ignore]))
  assert.equal(await client.outcome('PUT', part(1), 'part'), '503 ServiceUnavailable')
})

test('requests get 503 while the host restarts, and the upload then goes on', async () => {
  await first.client.send('PUT', '/unaffected')
  const { target, part } = await begin('/main/restarted')
  const { etag } = (await first.client.send('PUT', part(1), 'part')).headers
  const requests = [
    ['PUT', part(2), 'more'],
    ['GET', target],
    ['POST', target, completion([etag])],
    ['DELETE', target],
  ]
  const expectUnavailable = async (request) =>
    assert.equal(await second.client.outcome(...request), '503 ServiceUnavailable')

  await host.stop()
  await Promise.all([...requests, ['GET', '/main?uploads=']].map(expectUnavailable))
  assert.equal(await second.client.outcome('GET', '/unaffected?uploads='), '200')

  await host.start()
  await Promise.all(requests.map(expectUnavailable))

  await host.serve()
  await eventually('the upload is completed', async () => (await second.client.outcome(...requests[2])) === '200')
  assert.equal(`${(await first.client.send('GET', '/main/restarted')).body}`, 'part')
})
