// With Kubo's default CIDs, file data is in dag-pb blocks. Calls that need only links must not read it.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { Store } from '../../../src/content/store/open.ts'
import { clusterOf } from '../../twins/cluster.ts'
import { serve } from './client.ts'

const chunkBytes = 256 * 1024
const chunkCount = 6

test('only calls that return file data read it, and only once', async (t) => {
  await using cluster = await clusterOf([{}])
  const [{ peer }] = cluster
  await using api = await serve(cluster[0])

  let chunkReads = 0
  const { get } = Store.prototype
  t.mock.method(Store.prototype, 'get', function (cid, options) {
    if (this.sizeOf(cid) >= chunkBytes) chunkReads++
    return get.call(this, cid, options)
  })

  const cid = await api.add(randomBytes(chunkCount * chunkBytes))
  const small = await api.add('small\n')
  assert.equal(chunkReads, 0, 'add')

  const calls = [
    `pin/rm?arg=${small}`,
    'repo/gc',
    `refs?arg=${cid}&recursive=true`,
    `files/stat?arg=/ipfs/${cid}&with-local=true`,
  ]
  for (const call of calls) {
    await api.rpc(call)
    assert.equal(chunkReads, 0, call)
  }
  assert.ok((await peer.stat(cid)).local)
  assert.equal(chunkReads, 0, 'stat')

  const car = await (await api.post(`dag/export?arg=${cid}`)).bytes()
  assert.equal(chunkReads, chunkCount, 'dag/export')

  await using otherCluster = await clusterOf([{}])
  await using otherApi = await serve(otherCluster[0])
  const [{ Root }] = await otherApi.rpc('dag/import', [['car', car]])
  assert.deepEqual([Root.PinErrorMsg, chunkReads], ['', chunkCount], 'dag/import')
})
