// The client asks for a restart if the running peer is older than this release. The peer here rejects every request;
// upgrade.slow.test.ts uses real releases.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { version } from '../../src/peer/home/version.ts'
import { type RemotePeer, remotePeer } from '../../src/peer/http-client/remote-peer.ts'

async function rejectingPeer(t: TestContext, running: string, code = 'REQUEST_INVALID'): Promise<RemotePeer> {
  const server = createServer(({ method }, response) => {
    const error = { code, message: 'worded for a program', commandMessage: 'rejected', exit: 2 }
    const body = method === 'GET' ? { info: { version: running } } : { error }
    response.writeHead(method === 'GET' ? 200 : 400).end(JSON.stringify(body))
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')

  return remotePeer({ address: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, token: '', pid: 7 })
}

test('a request or setting that an older peer rejects asks for a restart, and other errors stay', async (t) => {
  const outdated = { code: 'PEER_OUTDATED', message: /potluck 0\.8\.0, process 7.*\(rejected\): restart the peer/ }
  for (const code of ['REQUEST_INVALID', 'CONFIG_INVALID'])
    await assert.rejects((await rejectingPeer(t, '0.8.0', code)).gc(), outdated)

  await assert.rejects((await rejectingPeer(t, '0.8.0', 'NOT_FOUND')).gc(), { message: 'rejected' })
  for (const running of [version, '0.100.0'])
    await assert.rejects((await rejectingPeer(t, running)).gc(), { message: 'rejected' })
})

test('a peer before 0.8.0 is not supported', async (t) => {
  const tooOld = await rejectingPeer(t, '0.7.0')
  await assert.rejects(tooOld.requireSupported({}), { code: 'PEER_OUTDATED', message: /0\.7\.0.*restart the peer/ })

  await assert.doesNotReject((await rejectingPeer(t, '0.8.0')).requireSupported({}))
})
