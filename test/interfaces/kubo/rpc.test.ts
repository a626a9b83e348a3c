// Kubo's RPC on a real peer, with plain requests: CIDs, reads, pins, bad input, and who may do what.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { request } from 'node:http'
import { connect } from 'node:net'
import { finished } from 'node:stream/promises'
import { after, test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { unpackTar } from 'modern-tar'
import { CID } from 'multiformats/cid'
import { bytesOf, clusterOf, eventually } from '../../twins/cluster.ts'
import { clientOf, multipart, multipartType, serve, token } from './client.ts'
import { tree, treeCids, wide, wideCids } from './vectors.ts'

const cluster = await clusterOf([{}])
const [{ peer }] = cluster
const api = await serve(cluster[0])
after(async () => {
  await api[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const root = treeCids['']
const pinned = async () => Object.keys((await api.rpc('pin/ls'))[0].Keys)
const bytesAt = async (call) => Buffer.from(await (await api.post(call)).arrayBuffer())

test("add gives Kubo's CIDs, and only-hash stores nothing", async () => {
  for (const [parts, cids] of [
    [tree, treeCids],
    [wide, wideCids],
  ])
    for (const [query, cid] of Object.entries(cids))
      assert.equal((await api.rpc(`add?only-hash=true&${query}`, parts)).at(-1).Hash, cid, query)
  assert.equal((await api.rpc('repo/stat'))[0].NumObjects, 0)
  assert.deepEqual(await pinned(), [])
})

test('what was added is a pin of the cluster, and can be read in every form', async () => {
  await api.rpc('add', tree)
  assert.equal((await peer.status(root)).copies, 3)
  const file = `${root}/${encodeURIComponent('a b+ü.txt')}`
  assert.equal(`${await bytesAt(`cat?arg=/ipfs/${file}&arg=${file}&offset=3&length=5`)}`, 'lo\nhe')
  const [{ Objects }] = await api.rpc(`ls?arg=${root}`)
  const listed = Objects[0].Links.map(({ Name, Type, Size }) => `${Name} ${Type} ${Size}`)
  assert.deepEqual(listed, ['a b+ü.txt 2 6', 'empty 1 0', 'implied 1 0', 'link 4 10', 'zero 2 0'])
  const archive = await unpackTar(gunzipSync(await bytesAt(`get?arg=${root}/implied&archive=true&compress=true`)))
  assert.deepEqual(
    archive.map(({ header }) => `${header.name} ${header.size}`),
    ['implied 0', 'implied/large 300000'],
  )
  assert.equal((await api.rpc(`refs?arg=${root}&recursive=true`)).length, 8)
  assert.equal((await api.rpc(`dag/stat?arg=${root}`))[0].UniqueBlocks, 9)
  const [{ Key }] = await api.rpc('block/put?format=v0', [['', await bytesAt(`block/get?arg=${root}`)]])
  assert.equal(Key, root)
})

test('a removed pin goes to the trash, and a CAR brings it back', async () => {
  const cid = await api.add('for the trash', 'pin-name=rubbish')
  assert.deepEqual(await api.rpc('pin/ls?name=rubb&stream=true'), [{ Cid: cid, Type: 'recursive', Name: 'rubbish' }])
  const car = await bytesAt(`dag/export?arg=${cid}`)
  assert.deepEqual(await api.rpc(`pin/rm?arg=${cid}`), [{ Pins: [cid] }])
  await assert.rejects(api.rpc(`pin/rm?arg=${cid}`), { status: 500, message: 'not pinned or pinned indirectly' })
  assert.equal((await Array.fromAsync(peer.pinList({ removed: true })))[0].cid, cid)
  assert.deepEqual(await api.rpc('dag/import', [['', car]]), [{ Root: { Cid: { '/': cid }, PinErrorMsg: '' } }])
  assert.ok((await pinned()).includes(cid))
})

test('unsupported options and bad input are refused, and pin nothing', async () => {
  const before = await pinned()
  const refused =
    'chunker=rabin chunker=size-0 hash=md5 hash=sha2-512&cid-version=0 cid-version=2 nocopy=true to-files=a'
  for (const query of [...refused.split(' '), 'max-directory-links=2', 'raw-leaves=true&mode=1', 'pin=maybe'])
    await assert.rejects(api.add('refused', query), { status: 400, type: 'error' }, query)
  const twice = ['d/a', 'x']
  await assert.rejects(api.rpc('add', [['first', 'whole'], twice, twice]), /two entries/)
  await assert.rejects(api.rpc('add', []), /expected a file/)
  await assert.rejects(api.rpc('dag/import', [['', 'no CAR']]), /not a CAR/)
  await assert.rejects(api.rpc('block/put', [['', Buffer.alloc(3_000_000)]]), /at most/)
  await assert.rejects(api.rpc('cat'), { status: 400 })
  await assert.rejects(api.rpc('files/chroot'), { status: 404 })
  await assert.rejects(api.rpc(`pin/add?arg=${root}&recursive=false`), { status: 400 })
  await assert.rejects(api.rpc(`block/stat?arg=${treeCids['w=true']}&timeout=1ms`), /context deadline exceeded/)
  assert.equal((await api.send('GET', '/api/v0/id')).status, 405)
  assert.deepEqual(await pinned(), before)
})

test('a cut-off body pins nothing, not even its complete files', async () => {
  const before = await pinned()
  const body = multipart([
    ['one', 'complete'],
    ['two', bytesOf(600_000, 1)],
  ]).subarray(0, -100)
  const headers = { 'content-type': multipartType, authorization: `Bearer ${token}` }
  const upload = request(`${api.address}/api/v0/add?progress=true`, { method: 'POST', headers })
  upload.on('error', () => {}).write(body)
  await once(upload, 'response')
  upload.destroy()
  await api.rpc('repo/gc')
  assert.deepEqual(await pinned(), before)
})

test('a failure after the first line is a trailer, or breaks the connection', async () => {
  const call = `refs?arg=${root}&arg=${root}/missing`
  await assert.rejects(api.rpc(call), TypeError)
  const headers = { authorization: `Bearer ${token}`, te: 'trailers' }
  const [response] = await once(request(`${api.address}/api/v0/${call}`, { method: 'POST', headers }).end(), 'response')
  await once(response.resume(), 'end')
  assert.match(response.trailers['x-stream-error'], /no 'missing'/)
})

test('a key has only its own rights', async () => {
  await peer.folders.create('photos')
  const [full, reader] = [await api.withKey('full'), await api.withKey('reader', { readOnly: true })]
  const limited = await api.withKey('limited', { folders: ['photos'] })
  const cid = await full.add('from a key')
  assert.equal(await (await reader.post(`cat?arg=${cid}`)).text(), 'from a key')
  const writes =
    'add block/put block/rm dag/put dag/import pin/add pin/rm pin/update name/publish repo/gc swarm/connect routing/provide'
  for (const call of writes.split(' ')) await assert.rejects(reader.rpc(call), { status: 403 }, call)
  assert.equal((await reader.pins('POST', '', { cid })).http, 403)
  await assert.rejects(limited.rpc('version'), { status: 403 })
  assert.equal((await limited.pins('GET')).http, 403)
  for (const path of ['/api/v1/status', '/api/v0x', '/routing/v1/peers/x'])
    assert.equal((await full.send('POST', path)).status, 401, path)
  await assert.rejects(full.rpc('ls?arg=photos'), /not a CID/)
  assert.equal((await full.send('POST', '/api/v0/id', undefined, { origin: 'http://localhost:1' })).status, 403)
  await peer.keys.remove('full')
  await assert.rejects(full.rpc('version'), { status: 401 })
})

test('removing a key breaks off its upload', async () => {
  const { secret } = await peer.keys.create('brief')
  const headers = { 'content-type': multipartType, authorization: `Bearer ${secret}` }
  const upload = request(`${api.address}/api/v0/add?progress=true`, { method: 'POST', headers })
  upload.on('error', () => {}).write(multipart([['late', bytesOf(600_000, 2)]]).subarray(0, -100))
  const [response] = await once(upload, 'response')
  await Promise.all([assert.rejects(response.toArray(), { code: 'ECONNRESET' }), peer.keys.remove('brief')])
})

test('a refused client that asked to close the connection can finish sending', async () => {
  const socket = connect({ host: '127.0.0.1', port: Number(new URL(api.address).port), allowHalfOpen: true })
  const body = Buffer.alloc(16_000_000)
  const head = `POST /api/v0/add HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\nContent-Length: ${body.length}`
  socket.write(`${head}\r\n\r\n`)
  assert.match(String(await once(socket, 'data')), /^HTTP\/1.1 401.*access key/s)
  await finished(socket.end(body))
})

test('a private folder is out of reach, by name and by CID', async () => {
  cluster[0].write('diary/page', 'a private page')
  await peer.folders.share(cluster[0].at('diary'), { private: true })
  const listed = () => Array.fromAsync(peer.ls('diary')).catch(() => [])
  await eventually('the folder is read', async () => (await listed()).length > 0)
  const [{ cid }] = await listed()
  const key = await api.withKey('curious')
  await assert.rejects(key.rpc('cat?arg=diary/page'), /not a CID/)
  await assert.rejects(key.rpc(`cat?arg=${cid}&timeout=200ms`), /deadline|no reachable peer|provid/)
  await assert.rejects(api.rpc(`cat?arg=${cid}`), /private folders/)
  assert.equal((await api.pins('POST', '', { cid })).http, 400)
})

test('a storage machine refuses content operations', async () => {
  await using others = await clusterOf([{}])
  await others[0].peer.join((await peer.invite({ role: 'storage' })).line)
  await using storage = await serve(others[0])
  for (const call of ['add', 'block/put', 'dag/import', `cat?arg=${root}`, `pin/add?arg=${root}`, 'pin/ls'])
    await assert.rejects(storage.rpc(call, [['file', 'content']]), { status: 403, message: /storage machine/ }, call)
  assert.equal((await storage.pins('POST', '', { cid: root })).http, 403)
})

test('no error repeats a secret, and failed logins never lock out the token', async () => {
  const basic = { authorization: `Basic ${btoa(`anybody:${token}`)}` }
  for (const path of ['id', 'nothing', '%zz', 'cat']) {
    const response = await api.send('POST', `/api/v0/${path}?api-auth=${token}`, undefined, basic)
    assert.equal(response.ok, path === 'id')
    assert.ok(!(await response.text()).includes(token))
  }
  const guess = (at) => clientOf(api.address, `guess-${at}`).post('id')
  const answers = []
  for (let at = 0; at < 100 && answers.at(-1) !== 429; at++) answers.push((await guess(at)).status)
  assert.deepEqual([...new Set(answers)], [401, 429])
  assert.equal((await api.rpc('id'))[0].ID, cluster[0].id)
})

test('the two versions of a CID are listed, removed and updated separately', async () => {
  const v0 = await api.add('pinned twice')
  const v1 = CID.parse(v0).toV1().toString()
  const versions = async () => (await pinned()).filter((cid) => cid === v0 || cid === v1)
  await api.rpc(`pin/add?arg=${v1}`)
  assert.deepEqual(await versions(), [v0, v1])

  await api.rpc(`pin/rm?arg=${v1}&arg=${v1}`)
  assert.deepEqual(await versions(), [v0])

  for (const _round of [1, 2]) {
    await api.rpc(`pin/update?arg=${v0}&arg=${v1}`)
    assert.deepEqual(await versions(), [v1])
  }
})
