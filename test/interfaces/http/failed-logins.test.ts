// Behind a balancer all clients have one address. The failed logins of one never lock out another.
import assert from 'node:assert/strict'
import type { IncomingMessage } from 'node:http'
import { after, test } from 'node:test'
import { silentLog } from '../../../src/base/log.ts'
import { FailedLogins } from '../../../src/interfaces/http/failed-logins.ts'
import { openRemoteApi } from '../../../src/interfaces/http/remote/server.ts'
import { openApiServer } from '../../../src/interfaces/http/server.ts'
import { partsOf } from '../../../src/interfaces/library/open.ts'
import { openS3 } from '../../../src/interfaces/s3/server.ts'
import { openWebdav } from '../../../src/interfaces/webdav/server.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { temporary } from '../library/peers.ts'
import { Client } from '../s3/harness.ts'

type Key = { id: string; secret: string }

const closing = new AsyncDisposableStack()
after(() => closing.disposeAsync())

const peer = closing.use(await temporary())
const { local } = partsOf(peer)
const listening = { address: '127.0.0.1:0', log: silentLog }
const apiOptions = { host: '127.0.0.1', port: 0, token: 'token', version: '0', rpc: local.rpc }
const api = closing.use(await openApiServer(local, apiOptions))
const remote = closing.use(await openRemoteApi(local, listening))
const s3 = closing.use(await openS3(local, listening))
const webdav = closing.use(await openWebdav(local, listening))

async function statusOf(method: string, url: string, { id, secret }: Key): Promise<number> {
  const response = await fetch(url, { method, headers: { authorization: `Basic ${btoa(`${id}:${secret}`)}` } })
  await response.arrayBuffer()
  return response.status
}

const logins: Record<string, (key: Key) => Promise<number>> = {
  remote: (key) => statusOf('POST', `${remote.address}/api/v1/name/ls`, key),
  kubo: (key) => statusOf('POST', `${api.address}/api/v0/version`, key),
  pinning: (key) => statusOf('GET', `${api.address}/pins`, key),
  webdav: (key) => statusOf('OPTIONS', webdav.address, key),
  s3: async (key) => Number.parseInt(await new Client({ ...key, address: s3.address }).outcome('GET', '/'), 10),
}

for (const [name, login] of Object.entries(logins)) {
  test(`${name}: a valid key works while a removed key and a wrong secret are being limited`, async () => {
    const removed = await peer.keys.create(`old-${name}`, { api: true })
    const valid = await peer.keys.create(`new-${name}`, { api: true })
    await peer.keys.remove(removed.id)

    for (const wrong of [removed, { id: valid.id, secret: 'wrong' }]) {
      const statuses = await Promise.all(Array.from({ length: 40 }, () => login(wrong)))
      assert.ok(statuses.includes(name === 's3' ? 503 : 429), `${statuses}`)
      assert.ok(!statuses.includes(200))

      assert.equal(await login(valid), 200)
    }
  })
}

const requestFrom = (remoteAddress: string) => ({ socket: { remoteAddress } }) as IncomingMessage

test('failures are limited by address, and forgiven in time', async () => {
  const clock = new VirtualClock()
  const failed = new FailedLogins(clock)
  const proxy = requestFrom('192.0.2.1')

  for (let count = 0; count < 20; count++) assert.equal(failed.fail(proxy), 0)
  assert.deepEqual([failed.fail(proxy), failed.fail(requestFrom('192.0.2.2'))], [3, 0])

  await clock.advance(3_001)
  assert.equal(failed.fail(proxy), 0)
})

test('an address over its limit looks up few unknown keys at a time, and a known key does not wait', async () => {
  const clock = new VirtualClock()
  const failed = new FailedLogins(clock)
  const proxy = requestFrom('192.0.2.1')
  await failed.lookUp(proxy, 'known', async () => 'grant')
  for (let count = 0; count < 20; count++) failed.fail(proxy)

  const answered = Promise.withResolvers<undefined>()
  let lookupCount = 0
  const slowMiss = (): Promise<undefined> => {
    lookupCount++
    return answered.promise
  }
  for (let count = 0; count < 50; count++) void failed.lookUp(proxy, `guess ${count}`, slowMiss)
  const fresh = failed.lookUp(proxy, 'fresh', async () => 'new grant')
  await clock.settle()

  assert.equal(lookupCount, 4)
  assert.equal(await failed.lookUp(proxy, 'known', async () => 'grant'), 'grant')

  answered.resolve(undefined)
  assert.equal(await fresh, 'new grant')
})
