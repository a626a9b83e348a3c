// Presigned URLs obey takedowns, and requests that a key signs do not.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { test } from 'node:test'
import { listOf, statusAt } from '../../peer/public/deny/site.ts'
import { servedCluster } from './harness.ts'

function presigned({ address, id, secret }, path, method = 'GET', headers = {}) {
  const expires = '99999999999'
  const signedHeaders = Object.entries(headers).map(([name, value]) => `${name}:${value}`)
  const signature = createHmac('sha1', secret).update([method, '', '', expires, ...signedHeaders, path].join('\n'))
  const query = new URLSearchParams({ AWSAccessKeyId: id, Expires: expires, Signature: signature.digest('base64') })
  return statusAt(`${address}${path}?${query}`, { method, headers })
}

test('a presigned URL gives no denied file, and none of a denied directory', async () => {
  await using machines = await servedCluster([{}])
  const [{ peer, client }] = machines
  const paths = ['bad', 'album/photo', 'listed/photo', 'good'].map((key) => `/main/${key}`)
  await client.send('PUT', '/main')
  for (const path of paths) await client.send('PUT', path, path)
  const statuses = (method) => Promise.all(paths.map((path) => presigned(client.endpoint, path, method)))
  assert.deepEqual(await statuses(), [200, 200, 200, 200])

  await peer.deny.add(['main/bad', 'main/album'])
  await peer.deny.import(listOf(`/ipfs/${(await peer.stat('main/listed')).cid}`))
  await client.send('PUT', '/main/album/notice', 'notice')

  for (const method of ['GET', 'HEAD']) assert.deepEqual(await statuses(method), [410, 410, 410, 200])
  assert.equal(await presigned(client.endpoint, '/main/copy', 'PUT', { 'x-amz-copy-source': '/main/bad' }), 410)
  assert.equal(await client.outcome('GET', '/main/bad'), '200')

  await peer.folders.move('main', 'album', 'moved')
  await client.send('PUT', '/main/moved/later', 'later')
  assert.equal(await presigned(client.endpoint, '/main/moved/photo'), 410)
})
