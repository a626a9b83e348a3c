// The client asks for a restart exactly when the running peer lacks something that this release has. The peer here rejects
// every request and describes a reduced API; upgrade.slow.test.ts uses real releases.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Readable } from 'node:stream'
import { test } from 'node:test'
import { openApi } from '../../src/interfaces/http/openapi.ts'
import { remotePeer } from '../../src/peer/http-client/remote-peer.ts'

test('unknown routes, fields and values ask for a restart; wrong requests keep their error', async () => {
  const described = JSON.parse(JSON.stringify(openApi('0.1.0')))
  const fieldsOf = (path: string) =>
    described.paths[`/api/v1/${path}`].post.requestBody.content['application/json'].schema.properties
  delete described.paths['/api/v1/gc']
  delete fieldsOf('pin/rm').now
  fieldsOf('folder/settle').keep.enum = ['file']
  described.paths['/api/v1/add'].post.parameters = []
  await using server = createServer(({ method }, response) => {
    const error = { code: 'REQUEST_INVALID', message: 'rejected', exit: 2 }
    response.writeHead(method === 'GET' ? 200 : 400).end(JSON.stringify(method === 'GET' ? described : { error }))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const peer = remotePeer({ address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, token: '', pid: 7 })

  const outdated = { code: 'PEER_OUTDATED', message: /potluck 0\.1\.0, process 7.*restart the peer/ }
  await assert.rejects(peer.gc(), outdated)
  await assert.rejects(peer.pinRemove('ref', { now: true }), outdated)
  await assert.rejects(peer.folders.settle('docs', 'file', 'both'), outdated)
  await assert.rejects(peer.add(Readable.from([]), { label: 'new' }), outdated)

  await assert.rejects(peer.pinRemove('ref', { now: undefined }), { message: 'rejected' })
  await assert.rejects(peer.pinAdd('ref', { copies: 0 }), { message: 'rejected' })
  await assert.rejects(peer.add(Readable.from([])), { message: 'rejected' })
})
