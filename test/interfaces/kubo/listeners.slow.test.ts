// Kubo's RPC at `api.remote` and `api.kubo`, and keys that publish: who gets in, and what stays out of their reach.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { request } from 'node:http'
import { createServer } from 'node:net'
import { test } from 'node:test'
import { homesFor, open } from '../../network/open/homes.ts'
import { listAt, servedBy, serving, strangerAt } from '../../peer/public/publishing/stranger.ts'
import { eventually } from '../../twins/cluster.ts'
import { clientOf } from './client.ts'

const free = '127.0.0.1:0'
const listeners = { 'api.remote': free, 'api.kubo': free }
const denied = { status: 403 }
const someId = '12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA'

async function remoteClient(peer, options, name = 'app') {
  const { secret } = await peer.keys.create(name, options)
  return clientOf((await peer.status()).remoteApi, secret)
}

/** An address that counts who connects to it. */
async function watchedAddress(t) {
  const watched = { connections: 0 }
  const server = createServer((socket) => {
    watched.connections++
    socket.destroy()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close())
  await once(server, 'listening')

  return Object.assign(watched, { address: `/ip4/127.0.0.1/tcp/${server.address().port}/p2p/${someId}` })
}

/** Unlike `fetch`, this sends any Host header. */
async function statusOf(url, headers) {
  const [response] = await once(request(url, { method: 'POST', headers }).end(), 'response')
  return response.resume().statusCode
}

for (const network of ['private', 'open'])
  test(`${network}: api.remote serves the RPC and pin requests to --api keys alone, and dials nothing for them`, async (t) => {
    const peer = await (await homesFor(t)).start('a', { network, ...listeners })
    const app = await remoteClient(peer, { api: true })
    const watched = await watchedAddress(t)

    const cid = await app.add('from another machine')
    assert.equal(await (await app.post(`cat?arg=${cid}`)).text(), 'from another machine')
    assert.equal((await app.rpc(`pin/ls?${`arg=${cid}&`.repeat(400)}`)).length, 1)
    await app.reaches((await app.pins('POST', '', { cid })).requestid, 'pinned')

    await assert.rejects((await remoteClient(peer, {}, 'ordinary')).rpc('id'), denied)
    await assert.rejects(clientOf((await peer.status()).remoteApi, 'wrong').rpc('id'), { status: 401 })
    await assert.rejects((await remoteClient(peer, { api: true, readOnly: true }, 'reader')).add('text'), denied)

    const publisher = await remoteClient(peer, { api: true, publish: true }, 'publisher')
    for (const client of [app, publisher]) {
      for (const call of [`swarm/connect?arg=${watched.address}`, `name/publish?arg=${cid}`, 'key/gen?arg=a'])
        await assert.rejects(client.rpc(call), denied, call)
    }
    await assert.rejects(app.rpc('key/list'), denied)
    assert.deepEqual(await publisher.rpc('key/list'), [{ Keys: [] }])

    const absent = await app.add('nobody has this', 'only-hash=true')
    const { requestid } = await app.pins('POST', '', { cid: absent, origins: [watched.address] })
    await app.reaches(requestid, 'pinning')
    await app.rpc('id')
    await app.pins('DELETE', `/${requestid}`)
    assert.equal(watched.connections, 0)

    await peer.config('pins.origins', true)
    await app.pins('POST', '', { cid: absent, origins: [watched.address] })
    await eventually('the origin is dialed', () => watched.connections > 0)
  })

test("a remote collection keeps an application's blocks, and writes that await their pin", async (t) => {
  const peer = await (await homesFor(t)).start('a', { ...open, ...listeners })
  const app = await remoteClient(peer, { api: true })
  const { cid } = await peer.dag.put({ kept: true }, { pin: false })
  await app.add('awaits its pin', 'pin=false')
  await peer.pinRemove((await peer.add(Buffer.from('garbage'))).cid)

  await app.rpc('repo/gc')
  assert.equal((await peer.status()).store.blocks, 2)
  assert.deepEqual(await peer.dag.get(cid), { kept: true })
})

test("api.kubo lets programs in with an ordinary key's rights, and no web page", async (t) => {
  const { start, path } = await homesFor(t)
  await assert.rejects(start('exposed', { 'api.kubo': '0.0.0.0:0' }), { code: 'CONFIG_INVALID', message: /loopback/ })
  assert.equal((await (await start('default')).status()).kuboApi, undefined)

  const peer = await start('a', listeners)
  const { kuboApi } = await peer.status()
  const url = `${kuboApi}/api/v0/id`
  assert.equal(await statusOf(url, {}), 200)
  for (const headers of [
    { origin: 'http://page.example' },
    { origin: kuboApi },
    { origin: 'null' },
    { host: 'page.example' },
    { referer: 'http://page.example/' },
    { 'sec-fetch-site': 'cross-site' },
    { 'x-forwarded-for': '203.0.113.9' },
  ])
    assert.equal(await statusOf(url, headers), 403, JSON.stringify(headers))
  for (const other of ['/api/v1/status', '/pins', '/']) assert.equal(await statusOf(kuboApi + other, {}), 404)

  await mkdir(path('diary'))
  await writeFile(`${path('diary')}/monday`, 'a private entry')
  await peer.folders.share(path('diary'), { private: true })
  const { cid: privateCid } = await peer.stat('diary/monday')

  const program = clientOf(kuboApi)
  await assert.rejects(program.rpc(`block/stat?arg=${privateCid}&timeout=1s`), { status: 500 })
  await assert.rejects(program.rpc('key/gen?arg=site'), denied)
  await program.add('replicated, and not public')
  assert.deepEqual(await listAt({ peer }), [])
})

test('what a deploy key adds reaches strangers until it removes that, and only an admin has such a key', async (t) => {
  const { start } = await homesFor(t)
  const admin = await start('admin', { ...listeners, ...serving })
  const member = await start('member', listeners)
  await member.join((await admin.invite({ role: 'member' })).line)
  const publisher = await remoteClient(admin, { api: true, publish: true })

  const cid = await publisher.add('for everybody', 'pin-name=site')
  assert.equal((await admin.status(cid)).label, 'site')
  await eventually('it is replicated', async () => (await admin.status(cid)).held === 2)
  await using stranger = await strangerAt(await servedBy({ peer: admin, id: admin.identity().peerId }))
  assert.equal(await stranger.ask(cid), 4)

  await publisher.rpc(`pin/rm?arg=${cid}`)
  assert.deepEqual(await listAt({ peer: admin }), [])
  assert.equal(await stranger.ask(cid), 0)

  await assert.rejects(member.keys.create('own', { publish: true }), { code: 'ROLE_REFUSED' })
  await assert.rejects(admin.keys.create('reader', { publish: true, readOnly: true }), { code: 'REQUEST_INVALID' })
  const [listed] = await Array.fromAsync(member.keys.list())
  assert.match(listed.problem, /only on admins/)
  assert.equal(listed.countsAsAdmin, undefined)
})
