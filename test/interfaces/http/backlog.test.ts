// Excess requests are refused before they begin, with a status that clients retry.
import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { systemClock } from '../../../src/base/clock.ts'
import { Backlog } from '../../../src/interfaces/http/backlog.ts'
import { httpLimits, httpTimes } from '../../../src/interfaces/http/limits.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { simulatedCluster } from '../../peer/silence/cluster.ts'
import { protocolsOf } from '../../peer/silence/protocols.ts'
import { VirtualClock } from '../../twins/clock.ts'

const responseOf = (fields) => Object.assign(new EventEmitter(), { req: { complete: true }, setHeader() {} }, fields)

test('a burst, long downloads and slow uploads cause no refusal', async () => {
  const clock = new VirtualClock()
  const backlog = new Backlog(clock)

  for (const fields of [{ headersSent: true }, { req: { complete: false } }, {}]) {
    for (let count = 0; count < 4 * httpLimits.overdueMax; count++) backlog.admit(responseOf(fields))
    await clock.advance(httpTimes.overdueMs)
  }

  assert.throws(() => backlog.admit(responseOf()), { code: 'CALLS_FULL' })
})

test('the API refuses only the operation that is overdue, and only while it is', async (t) => {
  const allBegun = Promise.withResolvers()
  const released = Promise.withResolvers()
  let begun = 0
  const gc = () => {
    if (++begun === httpLimits.overdueMax) allBegun.resolve()
    return released.promise
  }
  const peer = { gc, config: async () => ({}) }
  await using api = await openApiServer(peer, { host: '127.0.0.1', port: 0, token: 'token', version: '0' })
  const post = (path) =>
    fetch(`${api.address}/api/v1/${path}`, { method: 'POST', headers: { authorization: 'Bearer token' } })

  const waiting = Array.from({ length: httpLimits.overdueMax }, () => post('gc'))
  await allBegun.promise
  t.mock.method(systemClock, 'monotonicMs', () => performance.now() + httpTimes.overdueMs)

  const refused = await post('gc')
  assert.deepEqual([refused.status, refused.headers.get('retry-after')], [503, '2'])
  assert.equal(begun, httpLimits.overdueMax)
  assert.equal((await post('config')).status, 200)

  released.resolve({})
  await Promise.all(waiting)
  assert.equal((await post('gc')).status, 200)
})

test('S3, WebDAV and the RPC refuse in their own forms', async (t) => {
  using machines = await simulatedCluster(1)
  const key = await machines.call(machines[0].peer.keys.create('app'))
  await using protocols = await protocolsOf(machines[0], key)
  t.mock.property(httpLimits, 'overdueMax', 0)

  await assert.rejects(protocols.s3('GET', '/'), { status: 503, message: /SlowDown/ })
  await assert.rejects(protocols.webdav('PROPFIND', '/'), { status: 503, message: /overloaded/ })
  await assert.rejects(protocols.kubo('version'), { status: 503, message: /overloaded/ })
})
