// Multipart uploads on a real peer: their CIDs, restarts, garbage collection, limits and expiry.

import assert from 'node:assert/strict'
import { Readable } from 'node:stream'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { reserves } from '../../../src/core/reserves.ts'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { Uploads, uploadLimits } from '../../../src/peer/buckets/uploads.ts'
import { bytesOf, eventually, MiB } from '../../twins/cluster.ts'
import { Client, completion, servedCluster } from './harness.ts'

const machines = await servedCluster([{}])
after(() => machines[Symbol.asyncDispose]())
const [machine] = machines
await machine.client.send('PUT', '/main')

async function upload(path, parts, client = machine.client) {
  const [id] = (await client.send('POST', `${path}?uploads=`)).all('UploadId')
  const sent = parts.map((part, at) => client.send('PUT', `${path}?partNumber=${at + 1}&uploadId=${id}`, part))
  const etags = (await Promise.all(sent)).map(({ headers }) => headers.etag)
  return { id, target: `${path}?uploadId=${id}`, etags }
}

async function openFolder() {
  const { peer, client } = machine
  return await peer.served.open(await peer.keys.byId(client.endpoint.id), 'main', 'write', new AbortController())
}

/** A collection spares what is newer than any running operation, so this repeats until a new block has been deleted. */
async function collectGarbage() {
  const { cid } = await machine.peer.add(Readable.from([systemRandom.bytes(100)]), { pin: false })
  const { store } = await openFolder()
  await eventually('garbage is collected', () => machine.peer.gc().then(() => !store.has(CID.parse(cid))))
}

test('a completed upload has the CID that add gives its bytes, however they were divided', async () => {
  for (const sizes of [[5 * MiB, MiB + 1], [5 * MiB + 1, 7], [5 * MiB, 0], [9], [0]]) {
    const parts = sizes.map((size, at) => bytesOf(size, at + 1))
    const { target, etags } = await upload('/main/joined', parts)
    const reply = await machine.client.send('POST', target, completion(etags))
    const { body, headers } = await machine.client.send('GET', '/main/joined')
    const { cid } = await machine.peer.add(Readable.from(parts), { onlyHash: true })
    assert.ok(body.equals(Buffer.concat(parts)))
    assert.equal(headers['x-potluck-cid'], `${cid}`)
    assert.deepEqual((await machine.client.send('POST', target, completion(etags))).all('ETag'), reply.all('ETag'))
    const last = await machine.client.send('GET', `/main/joined?partNumber=${parts.length}`)
    assert.ok(last.body.equals(parts.at(-1)))
  }
  assert.deepEqual((await openFolder()).store.pins.names('upload/'), [])
})

test('a part claims its room while it arrives', async (t) => {
  const { pending } = (await openFolder()).store.room
  const claims = t.mock.method(pending, 'add').mock
  const { target } = await upload('/main/claimed', [bytesOf(100, 3)])
  await machine.client.send('DELETE', target)
  assert.deepEqual([claims.calls[0]?.arguments, pending.bytes], [['own', 100], 0])
})

test('parts survive a restart, garbage collection and a refused completion, also in a private folder', async () => {
  machine.write('private/file', 'file')
  await machine.peer.folders.share(machine.at('private'), { name: 'private', private: true })
  const key = await machine.peer.keys.create('both', { folders: ['main', 'private'] })
  const both = () => new Client({ ...machine.client.endpoint, ...key })
  const contents = { '/main/late': bytesOf(MiB + 5, 7), '/private/late': bytesOf(MiB + 5, 8) }
  const begun = []
  for (const [path, part] of Object.entries(contents)) begun.push({ path, ...(await upload(path, [part], both())) })
  await machine.stop()
  await machine.start()
  await machine.serve()
  await collectGarbage()
  assert.equal(await both().outcome('GET', `/main/late?uploadId=${begun[1].id}`), '404 NoSuchUpload')
  for (const { path, target, etags } of begun) {
    assert.equal(await both().outcome('POST', target, completion(['"0"'])), '400 InvalidPart')
    assert.equal(await both().outcome('POST', target, completion(etags), { 'if-match': '*' }), '404 NoSuchKey')
    assert.equal(await both().outcome('POST', target, completion(etags)), '200')
    await collectGarbage()
    assert.ok((await both().send('GET', path)).body.equals(contents[path]))
  }
})

test('uploads are listed in pages, and end when they are aborted', async () => {
  const { client } = machine
  await client.send('PUT', '/listed')
  const begun = []
  for (const key of ['b', 'a/1', 'b', 'a/2', 'c']) begun.push(await upload(`/listed/${key}`, []))
  const seen = []
  for (let [key, id] = ['', '']; key !== undefined && seen.length < 9;) {
    const query = `delimiter=%2F&key-marker=${encodeURIComponent(key)}&max-uploads=1&upload-id-marker=${id}&uploads=`
    const page = await client.send('GET', `/listed?${query}`)
    seen.push(...page.all('Prefix'), ...page.all('UploadId'))
    ;[key, id = ''] = [...page.all('NextKeyMarker'), ...page.all('NextUploadIdMarker')]
  }
  assert.deepEqual(seen, ['a/', ...[begun[0].id, begun[2].id].sort(), begun[4].id])
  assert.equal(await client.outcome('DELETE', begun[0].target), '204')
  assert.equal(await client.outcome('PUT', `/listed/b?partNumber=1&uploadId=${begun[0].id}`, 'x'), '404 NoSuchUpload')
  assert.equal(await client.outcome('DELETE', '/listed'), '204')
})

test('a slow completion keeps the connection alive, and reports its failure in the body', async () => {
  let isFirst = true
  const timer = (_, fire) => {
    if (isFirst) queueMicrotask(fire)
    isFirst = false
    return () => {}
  }
  await using server = await openS3(machine.peer, { address: '127.0.0.1:0', clock: { ...systemClock, timer } })
  const client = new Client({ ...machine.client.endpoint, address: server.address })
  const { target } = await upload('/main/slow', ['part'])
  const reply = await client.send('POST', target, completion(['"0"']))
  assert.equal(reply.outcome, '200')
  assert.match(`${reply.body}`, /^<\?xml [^>]*>\s*<Error><Code>InvalidPart</)
})

test('abandoned uploads expire with their blocks, and their number and space are bounded', async () => {
  const folder = await openFolder()
  let nowMs = systemClock.nowMs()
  const uploads = new Uploads({
    store: folder.store,
    clock: { nowMs: () => nowMs },
    random: systemRandom,
    space: async () => ({ freeBytes: reserves.content.bytesMax + 10, totalBytes: 1e12 }),
    collectSoon() {},
  })
  await uploads.requireRoom(10)
  await assert.rejects(uploads.requireRoom(11), { code: 'UPLOADS_FULL' })
  const { id, target } = await upload('/main/abandoned', [bytesOf(100, 9)])
  const [{ cid }] = uploads.parts({ id })
  await folder.store.pins.keep('upload/left-by-a-crash/1', cid)
  const sweep = async () => {
    await uploads.step(new AbortController().signal)
    await collectGarbage()
    return [await machine.client.outcome('GET', target), folder.store.has(cid)]
  }
  assert.deepEqual(await sweep(), ['200', true])
  nowMs += 2 * uploadLimits.idleMs
  assert.deepEqual(await sweep(), ['404 NoSuchUpload', false])
  const created = Array.from({ length: uploadLimits.uploadsMax + 1 }, () =>
    uploads.create(folder, 'k', new Uint8Array()),
  )
  const refused = (await Promise.allSettled(created)).filter(({ status }) => status === 'rejected')
  assert.equal(refused.length, 1)
  assert.equal(await machine.client.outcome('POST', '/main/more?uploads='), '503 ServiceUnavailable')
})
