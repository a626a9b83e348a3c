// A deploy key in a cluster with an admin of release 0.7.0. Both releases run in this process, as libraries.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { clientOf } from '../interfaces/kubo/client.ts'
import { homesFor } from '../network/open/homes.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'

const commit = 'ef3b1aac'
const free = '127.0.0.1:0'

test('an admin of 0.7.0 refuses a deploy key, and serves what it publishes', {
  skip: await lacksRelease(commit),
}, async (t) => {
  await using release = await openRelease(commit)
  const { createPeer } = await import(pathToFileURL(join(release.source, 'src/index.ts')).href)
  const { start } = await homesFor(t)
  await using present = await start('present', { 'api.remote': free })
  await using old = await start('old', { 'api.remote': free, 'public.gateway': free }, createPeer)
  await old.join((await present.invite()).line)

  await present.ipns.create('www')
  const { secret } = await present.keys.create('deploy', { api: true, publish: true, ipns: 'www' })
  await assert.rejects(clientOf((await old.status()).remoteApi, secret).rpc('id'), { status: 401 })

  const job = clientOf((await present.status()).remoteApi, secret)
  const cid = await job.add('a site')
  await job.rpc(`name/publish?arg=${cid}&key=www`)
  const [{ gateways }] = await Array.fromAsync(old.publishList())
  assert.equal(await (await fetch(`${gateways[0]}/ipfs/${cid}`)).text(), 'a site')

  // That release writes the record without its publishers, which makes the publication an admin's.
  await old.publish(cid)
  await job.rpc(`name/publish?arg=${await job.add('the next version')}&key=www`)
  await assert.rejects(job.rpc(`pin/rm?arg=${cid}`), /stays pinned and public/)
})
