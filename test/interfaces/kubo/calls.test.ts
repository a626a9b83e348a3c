// The stateless calls of Kubo's RPC and their options. The expected answers are those of Kubo 0.40.1.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { Block, codecs, sealedCode } from '../../../src/core/block.ts'
import { clusterOf, eventually } from '../../twins/cluster.ts'
import { multipart, multipartType, serve } from './client.ts'

const cluster = await clusterOf([{}])
const [{ peer }] = cluster
const api = await serve(cluster[0])
after(async () => {
  await api[Symbol.asyncDispose]()
  await cluster[Symbol.asyncDispose]()
})

const one = async (call: string, content?: string) => (await api.rpc(call, content && [['', content]]))[0]
const put = async (node: string, query = '') => (await one(`dag/put?${query}`, node)).Cid['/']
const textAt = async (call: string) => await (await api.post(call)).text()
const linkTo = (cid: unknown) => `{"to":{"/":"${cid}"}}`

const page = 'QmZULkCELmmk5XNfCgTnCyFgAVxBRBXyDHGGMVoLFLiXEN'
const pageV1 = 'bafybeiffndsajwhk3lwjewwdxqntmjm4b5wxaaanokonsggenkbw6slwk4'
const site = (await api.rpc('add', [['site/index.html', 'hello\n']])).at(-1).Hash

test("dag/put gives Kubo's CIDs, also for whole numbers that are written as floats", async () => {
  const floats = '{"b":1e3,"a":1.0}'
  const cid = await put(floats)
  assert.equal(cid, 'bafyreiagb2y46menm2ruqcp43pmgu752klgqhhtjlsodutqddwovwdtxcm')
  assert.equal(
    await put(floats, 'store-codec=dag-json'),
    'baguqeerabu3fo24e5tdfo7uosh5hgl4zttznzfhj23f7jezn4xu7ez45m5ua',
  )

  const cbor = await (await api.post(`dag/get?arg=${cid}&output-codec=dag-cbor`)).bytes()
  assert.deepEqual(await api.rpc('dag/put?input-codec=dag-cbor', [['', cbor]]), [{ Cid: { '/': cid } }])

  for (const bad of ['{"a":', '{"a":1,"a":2}', '{"/":"nothing"}']) await assert.rejects(put(bad), /not DAG-JSON/, bad)
  await assert.rejects(put(linkTo(page), 'store-codec=cbor'), /it has a link/)
  await assert.rejects(put(`"${'x'.repeat(3_000_000)}"`), /at most/)
})

test('a path leads through nodes and directories, and may end inside a node', async () => {
  const node = await put(`{"list":[1,"two"],"site":{"/":"${site}"}}`, 'pin=true')
  assert.equal((await peer.status(node)).cid, node)

  assert.equal(await textAt(`dag/get?arg=/ipld/${node}/list`), '[1,"two"]')
  assert.equal(JSON.parse(await textAt(`dag/get?arg=${node}/site`)).Links[0].Name, 'index.html')
  assert.deepEqual(await one(`dag/resolve?arg=${node}/list/1`), { Cid: { '/': node }, RemPath: '/list/1' })
  assert.deepEqual(await one(`resolve?arg=/ipfs/${site}/index.html`), { Path: `/ipfs/${page}` })
  assert.deepEqual(await one(`resolve?arg=${node}/site/index.html`), { Path: `/ipfs/${pageV1}` })
  await assert.rejects(one(`resolve?arg=${node}/nothing`), /no 'nothing'/)

  const { Name } = await one(`name/publish?arg=${site}`)
  assert.deepEqual(await one(`resolve?arg=/ipns/${Name}/index.html&dht-timeout=30.0s`), { Path: `/ipfs/${page}` })
})

test('files/stat describes a file, and tells how much of a directory is here', async () => {
  const expected = { Hash: page, Size: 6, CumulativeSize: 14, Blocks: 0, Type: 'file' }
  assert.deepEqual(await one(`files/stat?arg=/ipfs/${site}/index.html`), expected)

  const whole = await one(`files/stat?arg=/ipfs/${site}&with-local=true`)
  assert.deepEqual([whole.Type, whole.Local, whole.SizeLocal], ['directory', true, whole.CumulativeSize])

  const absent = Block.of(codecs.raw, Buffer.from('absent')).cid
  const directory = `{"Data":{"/":{"bytes":"CAE"}},"Links":[{"Name":"a","Tsize":6,"Hash":{"/":"${absent}"}}]}`
  const part = await one(`files/stat?arg=/ipfs/${await put(directory, 'store-codec=dag-pb')}&with-local=true`)
  assert.deepEqual([part.Local, part.SizeLocal], [false, part.CumulativeSize - 6])
})

test('CIDs are written and read in the base that the caller chooses', async () => {
  assert.equal(await api.add('hello\n', 'cid-base=base32'), pageV1)
  assert.equal(await api.add('hello\n', 'cid-base=base32&upgrade-cidv0-in-output=false'), page)
  const { Ref } = await one(`refs?arg=${site}&cid-base=base16`)
  assert.match(Ref, /^f0170/)
  assert.equal(await textAt(`cat?arg=${Ref}`), 'hello\n')
  await assert.rejects(api.add('hello\n', 'cid-base=base7'), { status: 400 })

  assert.equal((await one('block/put?mhlen=32&format=raw&version=0', 'hi\n')).Size, 3)
  await assert.rejects(one('block/put?mhlen=20', 'hi\n'), { status: 400 })
})

test('offline fetches nothing that another member has', async () => {
  await using pair = await clusterOf([{}, {}])
  await using source = await serve(pair[0])
  await using reader = await serve(pair[1])
  const cid = await source.add('only on one member', 'pin=false')

  for (const call of ['block/stat', 'cat', 'ls', 'dag/get', 'dag/export', 'files/stat', 'pin/add'])
    await assert.rejects(reader.rpc(`${call}?arg=/ipfs/${cid}&offline=true`), /not in this store/, call)
  await assert.rejects(reader.rpc('dag/put?pin=true&offline=true', [['', linkTo(cid)]]), /not in this store/)
  await assert.rejects(reader.rpc(`routing/findpeer?arg=${pair[0].id}&offline=true`), { status: 400 })

  assert.equal((await reader.rpc(`routing/findpeer?arg=${pair[0].id}`))[0].Responses[0].ID, pair[0].id)
  assert.equal((await reader.rpc(`block/stat?arg=${cid}`))[0].Key, cid)
})

test('a block is returned even if it cannot be decoded, but is then not pinned', async () => {
  const { Key } = await one('block/put?format=v0', 'not protobuf')
  assert.equal(await textAt(`block/get?arg=${Key}`), 'not protobuf')

  const jose = 'dag/put?input-codec=dag-jose&store-codec=dag-jose'
  const envelope = [['', Buffer.from('a1677061796c6f616440', 'hex')]]
  const [{ Cid }] = await api.rpc(jose, envelope)
  assert.equal((await one(`block/stat?arg=${Cid['/']}`)).Size, 10)
  await assert.rejects(api.rpc(`${jose}&pin=true`, envelope), /cannot follow/)
})

test('errors have the words by which programs tell them apart', async () => {
  await assert.rejects(one(`cat?arg=${site}`), /this dag node is a directory/)
  await assert.rejects(one(`cat?arg=${site}/nothing`), /no link named/)
})

test('arguments can be the lines of the body', async () => {
  const body = multipart([['stdin', `${page}\r\n${page}\n`]])
  const response = await api.send('POST', '/api/v0/cat', body, { 'content-type': multipartType })
  assert.equal(await response.text(), 'hello\nhello\n')
})

test("the options that Kubo's Go client always sends are accepted", async () => {
  assert.equal((await one(`ls?arg=${site}&resolve-size=true&stream=true`)).Objects[0].Links[0].Size, 6)
  assert.equal(await textAt(`cat?arg=${page}&resolve-size=true&stream=true`), 'hello\n')
  assert.deepEqual(await one('swarm/peers?streams=true&latency=true'), { Peers: [] })
})

test('what is left out is answered with what to use instead', async () => {
  await assert.rejects(one('config/show'), { status: 404, message: /potluck config/ })
  await assert.rejects(one(`pin/add?arg=${site}&recursive=false`), /pin recursively/)
  assert.equal((await api.send('POST', '/api/v0/pubsub/ls', undefined, { 'user-agent': 'kubo/0.40.1/' })).status, 400)
})

test("a caller's node cannot lead into a private folder", async () => {
  cluster[0].write('diary/page', 'a private page')
  await peer.folders.share(cluster[0].at('diary'), { private: true })
  const listed = () => Array.fromAsync(peer.ls('diary')).catch(() => [])
  await eventually('the folder is read', async () => (await listed()).length > 0)
  const [{ cid }] = await listed()
  await assert.rejects(put(linkTo(cid)), /is in a private folder/)
  await assert.rejects(one('block/put?cid-codec=dag-json&pin=true', linkTo(cid)), /is in a private folder/)

  const key = await api.withKey('curious')
  const sealed = linkTo(CID.createV1(codecs.raw, createDigest(sealedCode, new Uint8Array(32))))
  await assert.rejects(key.rpc('dag/put', [['', sealed]]), { status: 403 })
  const [{ Key }] = await key.rpc('block/put?cid-codec=dag-json', [['', sealed]])
  for (const call of [
    `block/get?arg=${Key}/to`,
    `dag/get?arg=${Key}/to`,
    `dag/export?arg=${Key}`,
    `pin/add?arg=${Key}`,
  ])
    await assert.rejects(key.rpc(`${call}&timeout=5s`), { status: 403 }, call)
})
