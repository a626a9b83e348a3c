// The Pinning Service API on real peers: states, independence from other pins, restarts, and fetching from origins.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { requestLimits } from '../../../src/peer/kubo/limits.ts'
import { bytesOf, clusterOf, eventually, Machine } from '../../twins/cluster.ts'
import { serve } from './client.ts'

const cluster = await clusterOf([{ copies: 2 }, { copies: 2 }])
const [a, b] = cluster
const outsider = new Machine(a.at('outsider'), { network: 'open' })
await outsider.start()
let api = await serve(a)
const [other, outside] = [await serve(b), await serve(outsider)]
after(async () => {
  for (const server of [api, other, outside]) await server[Symbol.asyncDispose]()
  await outsider.stop()
  await cluster[Symbol.asyncDispose]()
})

const ask = async (pin, client = api) => (await client.pins('POST', '', pin)).requestid
const isPinned = ({ peer }, cid) => peer.status(cid).then(Boolean, () => false)
const isStored = ({ peer }, id) => peer.rpc.deps.store.table('pin-requests').get(id) !== undefined
async function remove(id, client = api, machine = a) {
  assert.equal((await client.pins('DELETE', `/${id}`)).http, 202)
  assert.equal((await client.pins('GET', `/${id}`)).http, 404)
  await eventually('its pin request has ended', () => !isStored(machine, id))
}

test("removing a request ends neither another request nor the user's pin", async () => {
  const cid = await other.add('wanted by three', 'pin=false')
  const pinned = async () => {
    const id = await ask({ cid })
    await api.reaches(id, 'pinned')
    return id
  }
  const [one, two] = [await pinned(), await pinned()]
  assert.equal((await a.peer.status(cid)).held, 2)
  await remove(two)
  assert.ok(await isPinned(a, cid))
  await a.peer.pinAdd(cid)
  await remove(one)
  assert.ok(await isPinned(a, cid))
  await remove(await pinned())
  assert.ok(await isPinned(a, cid))
  const three = await pinned()
  await a.peer.pinRemove(cid)
  await api.reaches(three, 'failed')
  await remove(three)
})

test('a replaced request hands over, and its content goes to the trash', async () => {
  const [old, cid] = [await api.add('old', 'pin=false'), await api.add('new', 'pin=false')]
  const id = await ask({ cid: old })
  await api.reaches(id, 'pinned')
  const { requestid } = await api.pins('POST', `/${id}`, { cid })
  assert.equal((await api.pins('GET', `/${id}`)).http, 404)
  await api.reaches(requestid, 'pinned')
  await eventually('the old one is unpinned', async () => !(await isPinned(a, old)))
  assert.ok((await Array.fromAsync(a.peer.pinList({ removed: true }))).some(({ cid }) => cid === old))
})

test('a replaced request keeps its content while a name points into it', async () => {
  const [page, old] = (await api.rpc('add?pin=false', [['site/page', 'named']])).map(({ Hash }) => Hash)
  const id = await ask({ cid: old })
  await api.reaches(id, 'pinned')
  await a.peer.names.set('page', page)

  await api.pins('POST', `/${id}`, { cid: await api.add('without it', 'pin=false') })
  const row = () => Buffer.from(a.peer.rpc.deps.store.table('pin-requests').get(id))
  await eventually('its release has been refused', () => row().includes("'page' points to a part"))
  assert.ok(await isPinned(a, old))
})

test('a key lists and changes only its own requests, within the limits', async () => {
  const [key, stranger] = [await api.withKey('key'), await api.withKey('stranger')]
  const cid = await api.add('nobody has this', 'only-hash=true')
  const ids = []
  for (let at = 0; at < requestLimits.perCidMax; at++)
    ids.push(await ask({ cid, name: `Name ${at}`, meta: { odd: `${at % 2}` } }, key))
  assert.equal((await key.pins('POST', '', { cid })).error.reason, 'REQUESTS_FULL')
  const list = (query, client = key) => client.pins('GET', `?status=queued,pinning&${query}`)
  const { count, results } = await list('')
  assert.deepEqual([count, results.length, results[0].requestid], [32, 10, ids.at(-1)])
  assert.equal((await list(`before=${results.at(-1).created}`)).count, 22)
  assert.equal((await list('name=name 1&match=ipartial&meta={"odd":"1"}')).count, 6)
  assert.equal((await list(`cid=${CID.parse(cid).toV1()}`, api)).count, 32)
  assert.equal((await key.pins('GET')).count, 0)
  assert.equal((await list('', stranger)).count, 0)
  assert.equal((await stranger.pins('DELETE', `/${ids[0]}`)).http, 404)
  for (const pin of [{}, { cid: 'x' }, { cid, name: 5 }, { cid, meta: { a: 'x'.repeat(20_000) } }])
    assert.equal((await key.pins('POST', '', pin)).error.reason, 'BAD_REQUEST')
  await Promise.all(ids.map((id) => remove(id, key)))
})

test('origins are dialed only with the setting', async (t) => {
  const listen = async () => {
    const server = createServer((socket) => void socket.destroy()).listen(0, '127.0.0.1')
    t.after(() => server.close())
    await once(server, 'listening')
    const counted = { dials: 0, origins: [`/ip4/127.0.0.1/tcp/${server.address().port}/p2p/${outsider.id}`] }
    server.on('connection', () => counted.dials++)
    return counted
  }
  const [without, withIt, cid] = [await listen(), await listen(), await api.add('elsewhere', 'only-hash=true')]
  const first = await ask({ cid, origins: without.origins })
  await api.reaches(first, 'pinning')
  await a.peer.config('pins.origins', 'true')
  const second = await ask({ cid, origins: withIt.origins })
  await eventually('the origin is dialed', () => withIt.dials > 0)
  assert.equal(without.dials, 0)
  for (const id of [first, second]) await remove(id)
})

test('origins are fetched from by another identity, which has no address and serves nothing', async () => {
  await a.peer.config('pins.origins', 'true')
  const origins = outsider.peer.identity().addresses
  const { host, components } = outsider.peer.rpc.deps.needOnline()
  const secret = await api.add('only for the cluster')
  const waiting = await ask({ cid: await api.add('not even there', 'only-hash=true'), origins })
  await eventually('the fetcher is identified', () => host.network.connected()[0]?.protocols.length > 0)
  const [{ peer, addresses, protocols }] = host.network.connected()
  assert.notEqual(peer, a.id)
  assert.deepEqual(
    [addresses, protocols.toSorted()],
    [[], ['/ipfs/bitswap/1.2.0', '/ipfs/id/1.0.0', '/potluck/blocks/1.0.0', '/potluck/crowd/1.0.0']],
  )
  assert.deepEqual(await Array.fromAsync(components.exchange.askConnected(CID.parse(secret))), [])
  await remove(waiting)
  const content = bytesOf(700_000, 2)
  const cid = await outside.add(content)
  await api.reaches(await ask({ cid, origins }), 'pinned')
  assert.deepEqual(await b.cat(cid), content)
  await eventually('the fetcher has gone', () => host.network.connected().length === 0)
})

test("in the open network a request keeps the content apart from the user's pin", async () => {
  const cid = await outside.add('open')
  const id = await ask({ cid }, outside)
  await outside.reaches(id, 'pinned')
  await outside.rpc(`pin/rm?arg=${cid}`)
  await outside.rpc('repo/gc')
  assert.ok(outsider.peer.reading.isHere(CID.parse(cid)))
  await remove(id, outside, outsider)
  await outside.rpc('repo/gc')
  assert.ok(!outsider.peer.reading.isHere(CID.parse(cid)))
})

test('a request resumes after a restart, and is not pinned while a copy is missing', async () => {
  const cid = await api.add('comes later', 'only-hash=true')
  const id = await ask({ cid })
  await api[Symbol.asyncDispose]()
  await a.stop()
  await other.add('comes later', 'pin=false')
  await a.start()
  await eventually('it is pinned without another request', () => isPinned(b, cid))
  api = await serve(a)
  await api.reaches(id, 'pinned')
  await b.stop()
  const lonely = await ask({ cid: await api.add('one copy', 'pin=false') })
  const look = () => api.pins('GET', `/${lonely}`)
  await eventually('its pin request is written', async () => /of 2 copies/.test((await look()).info.status_details))
  assert.equal((await look()).status, 'pinning')
})
