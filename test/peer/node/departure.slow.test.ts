// What the clients of a cluster get from a member that has left it, and the remote API's rules for TLS.
import assert from 'node:assert/strict'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { getCACertificates, setDefaultCACertificates } from 'node:tls'
import { createPeer } from '../../../src/index.ts'
import { selfSigned } from '../../../src/interfaces/http/devices/self-signed.ts'
import { remotePeer } from '../../../src/peer/http-client/remote-peer.ts'
import { Client } from '../../interfaces/s3/harness.ts'

const directory = await mkdtemp(join(tmpdir(), 'potluck-departure-'))
after(() => rm(directory, { recursive: true, force: true }))

const freePort = '127.0.0.1:0'
const local = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }
const listeners = { s3: freePort, webdav: freePort, 'api.remote': freePort }
const open = (name, settings) => createPeer({ home: join(directory, name), ...local, ...settings })
const clientOf = async (peer, { secret }) => remotePeer({ address: (await peer.status()).remoteApi, token: secret })

async function statusOf(url, options) {
  const response = await fetch(url, options)
  await response.arrayBuffer()
  return response.status
}

const readinessOf = async (peer) => await statusOf(`${(await peer.status()).remoteApi}/ready`)

/** The statuses of S3, WebDAV and the remote API. */
async function answersTo(peer, { id, secret }) {
  const { s3, webdav, remoteApi } = await peer.status()
  const headers = { authorization: `Basic ${btoa(`${id}:${secret}`)}` }
  const { outcome } = await new Client({ address: s3, id, secret }).send('GET', '/')

  return [
    Number.parseInt(outcome, 10),
    await statusOf(webdav, { method: 'OPTIONS', headers }),
    await statusOf(`${remoteApi}/api/v1/name/ls`, { method: 'POST', headers }),
  ]
}

test("a member that has left answers its former cluster's keys with 503 until it joins again", async () => {
  await using staying = await open('staying')
  await using leaving = await open('leaving', listeners)
  await leaving.join((await staying.invite()).line)
  const key = await staying.keys.create('app', { api: true })
  await staying.names.set('lock', 'held', { w: 'all' })
  assert.deepEqual(await answersTo(leaving, key), [200, 200, 200])
  assert.equal(await readinessOf(leaving), 200)

  const changes = (await clientOf(leaving, key)).names.watch('', { initial: true })
  await changes.next()
  await Promise.all([assert.rejects(Array.fromAsync(changes), { code: 'TRUNCATED' }), leaving.leave()])
  assert.deepEqual(await answersTo(leaving, key), [503, 503, 503])
  assert.equal(await readinessOf(leaving), 503)

  await leaving.close()
  await using restarted = await open('leaving', listeners)
  assert.deepEqual(await answersTo(restarted, key), [503, 503, 503])
  assert.equal(await readinessOf(restarted), 503)

  const own = await restarted.keys.create('own', { api: true })
  assert.deepEqual(await answersTo(restarted, own), [200, 200, 200])
  await restarted.keys.remove('own')
  assert.deepEqual(await answersTo(restarted, own), [403, 401, 401])

  await restarted.join((await staying.invite()).line)
  await restarted.wait()
  assert.deepEqual(await answersTo(restarted, key), [200, 200, 200])
  assert.equal(await readinessOf(restarted), 200)
  assert.deepEqual(await answersTo(restarted, { id: 'PK'.padEnd(20, 'A'), secret: 'wrong' }), [403, 401, 401])
})

test('a member that has not met its cluster yet does not call a key wrong', async () => {
  await using peer = await open('waiting', { ...listeners, 'cluster.expect': 3 })

  assert.deepEqual(await answersTo(peer, { id: 'PK'.padEnd(20, 'A'), secret: 'unknown' }), [503, 503, 503])
})

test('the remote API needs TLS beyond loopback, and the client speaks it', async (t) => {
  await assert.rejects(open('secure', { 'api.remote': '0.0.0.0:0' }), /would be unencrypted/)

  const pem = await selfSigned({ hosts: ['127.0.0.1'], serial: new Uint8Array(16).fill(1), nowMs: Date.now() })
  const file = join(directory, 'server.pem')
  await writeFile(file, pem)
  const trusted = getCACertificates()
  t.after(() => setDefaultCACertificates(trusted))
  setDefaultCACertificates([pem])

  await using peer = await open('secure', { 'api.remote': freePort, 'tls.cert': file, 'tls.key': file })
  const client = await clientOf(peer, await peer.keys.create('app', { api: true }))
  assert.match((await peer.status()).remoteApi, /^https:/)
  assert.equal((await client.names.set('a', 'b')).value, 'b')
})
