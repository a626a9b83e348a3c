// The listener of `public.gateway` serves published content to everybody, and reveals nothing else.
import assert from 'node:assert/strict'
import { request } from 'node:http'
import { test } from 'node:test'
import { encode } from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'
import { codecs } from '../../../../src/core/block.ts'
import { rawBlock } from '../../../interfaces/library/peers.ts'
import { clusterOf, eventually } from '../../../twins/cluster.ts'
import { serving } from './stranger.ts'

const gateway = { 'public.gateway': '127.0.0.1:0' }
const unknown = `${rawBlock('never added').cid}`
const site = {
  'index.html': '<p>welcome',
  'deep/page.txt': 'a page',
  'link/to.txt': 'no shared link',
  _redirects: '/old /deep/page.txt 200\n',
}

/** Returns a function that makes one request. `fetch` cannot set the Host header. */
async function visitorOf({ peer }) {
  const { publicGateway } = await peer.status()

  return (path, headers = {}, method = 'GET') =>
    new Promise((resolve, reject) => {
      const onResponse = async (response) => {
        const { date: _, ...rest } = response.headers
        const text = `${Buffer.concat(await Array.fromAsync(response))}`
        resolve({ status: response.statusCode, headers: rest, text })
      }
      request(publicGateway + path, { method, headers }, onResponse)
        .on('error', reject)
        .end()
    })
}

async function addDirectory(machine, name, files) {
  machine.writeAll(name, files)
  return (await machine.peer.add(machine.at(name))).cid
}

/** The ways to ask for a CID, as the arguments of a visitor. */
const requestsFor = (cid) => [
  [`/ipfs/${cid}`],
  [`/ipfs/${cid}`, {}, 'HEAD'],
  [`/ipfs/${cid}/`, { accept: 'text/html' }],
  [`/ipfs/${cid}/deep/page.txt`],
  [`/ipfs/${cid}`, { 'cache-control': 'only-if-cached' }],
  [`/ipfs/${cid}`, { 'if-none-match': `"${cid}"` }],
  ...['raw', 'car', 'tar', 'zip', 'dag-json'].map((format) => [`/ipfs/${cid}?format=${format}`]),
  ['/', { host: `${cid}.ipfs.localhost` }],
  ['/old', { host: `${cid}.ipfs.localhost` }],
]

async function assertLikeUnknown(visit, cid) {
  const expected = await Promise.all(requestsFor(unknown).map((each) => visit(...each)))
  assert.deepEqual(new Set(expected.map(({ status }) => status)), new Set([404]))
  assert.deepEqual(await Promise.all(requestsFor(cid).map((each) => visit(...each))), expected, cid)
}

test('what is not published is answered exactly like what does not exist', async () => {
  await using cluster = await clusterOf([gateway])
  const [anna] = cluster
  const visit = await visitorOf(anna)
  const hidden = await addDirectory(anna, 'hidden', { ...site, secret: 'for members' })
  const { cid, gateways, note } = await anna.peer.publish(await addDirectory(anna, 'site', site))
  assert.deepEqual([gateways, note], [[(await anna.peer.status()).publicGateway], undefined])

  const inline = CID.createV1(codecs.dagCbor, identity.digest(encode({ deep: CID.parse(hidden) })))
  for (const other of [hidden, `${rawBlock('for members').cid}`]) await assertLikeUnknown(visit, other)
  for (const path of ['?format=car', '/deep/secret']) assert.equal((await visit(`/ipfs/${inline}${path}`)).status, 404)
  assert.equal((await visit('/ipfs/bafkqaaa?format=raw')).status, 200)

  await anna.peer.names.set('news', cid)
  for (const path of ['/name/news/', '/name/site/', '/link/any', '/api/v1/status'])
    assert.equal((await visit(path)).status, 404, path)
  for (const path of ['/ipfs/news/', '/ipfs/site/']) assert.equal((await visit(path)).status, 400, path)

  // The page stays public as a publication of its own, but its cached path below the site must not.
  assert.equal((await visit(`/ipfs/${cid}/deep/page.txt`)).text, 'a page')
  const page = await anna.peer.publish(`${cid}/deep/page.txt`)
  await anna.peer.unpublish(cid)
  await assertLikeUnknown(visit, cid)
  assert.equal((await visit(`/ipfs/${page.cid}`)).text, 'a page')
})

for (const settings of [gateway, { ...gateway, ...serving }])
  test(`sites are served by their DNS names and IPNS keys, with ${Object.keys(settings)}`, async () => {
    await using cluster = await clusterOf([{}, { ...settings, capacity: 0 }])
    const [anna, edge] = cluster
    const hidden = await addDirectory(anna, 'hidden', { 'index.html': 'for members' })
    const { cid } = await anna.peer.publish(await addDirectory(anna, 'site', site))
    const name = (await anna.peer.ipns.create('site')).name.replace('/ipns/', '')
    await anna.peer.names.publish(cid, { key: 'site' })
    await anna.peer.names.publish(cid)

    await edge.stop()
    edge.settings.dnslinks = [`a.example=/ipfs/${cid}`, `b.example=/ipns/${name}`, `c.example=/ipfs/${hidden}`]
    await edge.start()
    const visit = await visitorOf(edge)

    assert.equal((await visit('/', { host: 'a.example' })).text, '<p>welcome')
    assert.equal((await visit('/old', { 'x-forwarded-host': 'a.example' })).text, 'a page')
    assert.equal((await visit('/link/to.txt', { host: 'a.example:443' })).text, 'no shared link')
    assert.equal((await visit('/', { host: 'c.example' })).status, 404)

    await eventually('the key is known', async () => (await visit(`/ipns/${name}/`)).text === '<p>welcome')
    assert.equal((await visit('/deep/page.txt', { host: 'b.example' })).text, 'a page')
    assert.equal((await visit(`/ipns/${name}?format=ipns-record`)).status, 200)

    // A machine's own name is known only inside the cluster.
    const { headers } = await visit(`/ipns/${anna.id}`)
    for (const query of ['/', '?format=ipns-record']) assert.equal((await visit(headers.location + query)).status, 404)
  })

test('a member serves again after a restart, except what was unpublished meanwhile', async () => {
  await using cluster = await clusterOf([{}, { ...gateway, capacity: 0 }])
  const [anna, edge] = cluster
  const ended = await anna.peer.publish((await anna.peer.add(Buffer.from('ended'))).cid)
  const kept = await anna.peer.publish((await anna.peer.add(Buffer.from('kept'))).cid)

  await edge.stop()
  await anna.peer.unpublish(ended.cid)
  await edge.start()

  const visit = await visitorOf(edge)
  assert.equal((await visit(`/ipfs/${kept.cid}`)).text, 'kept')
  await eventually('it has learned of it', async () => (await visit(`/ipfs/${ended.cid}`)).status === 404)
})

test('the routing API has the published names, and only the public host as a provider', async () => {
  await using cluster = await clusterOf([{ ...gateway, ...serving }])
  const [anna] = cluster
  const visit = await visitorOf(anna)
  const hidden = await addDirectory(anna, 'hidden', { 'index.html': 'for members' })
  const { cid } = await anna.peer.publish(await addDirectory(anna, 'site', site))
  const name = (await anna.peer.ipns.create('site')).name.replace('/ipns/', '')
  await anna.peer.names.publish(cid, { key: 'site', ttlMs: 5_000 })
  await anna.peer.names.publish(cid)

  const providersOf = async (cid) => JSON.parse((await visit(`/routing/v1/providers/${cid}`)).text).Providers
  const [provider, ...others] = await providersOf(cid)
  assert.deepEqual([others, provider.Protocols, provider.Addrs.length], [[], ['transport-bitswap'], 1])
  assert.notEqual(provider.ID, anna.id)
  assert.deepEqual(await providersOf(hidden), [])

  const peersOf = async (id) => JSON.parse((await visit(`/routing/v1/peers/${id}`)).text).Peers
  assert.deepEqual([await peersOf(provider.ID), await peersOf(anna.id)], [[provider], []])

  const accept = 'application/vnd.ipfs.ipns-record'
  await eventually('the key is known', async () => (await visit(`/ipns/${name}/`)).status === 200)
  const { headers, text } = await visit(`/routing/v1/ipns/${name}`, { accept })
  assert.equal(text, (await visit(`/ipns/${name}`, { accept })).text)
  assert.match(headers['cache-control'], /^public, max-age=5,/)
  assert.equal(headers['access-control-allow-origin'], '*')
  assert.equal((await visit(`/ipns/${name}/`)).headers['cache-control'], 'public, max-age=5')

  assert.match((await visit(`/routing/v1/ipns/${anna.id}`, { accept })).text, /^no record/)
  assert.equal((await visit(`/routing/v1/ipns/${name}`, { 'content-type': accept }, 'PUT')).status, 405)

  await anna.peer.config('public.domain', 'Files.Example')
  assert.equal((await visit('/old', { host: `${name}.ipns.files.example` })).text, 'a page')
  assert.equal((await visit('/routing/v1/peers/x', { host: `${cid}.ipfs.files.example` })).status, 404)

  const [{ kind, responses }] = (await anna.peer.status()).gateways.slice(-1)
  assert.deepEqual([kind, responses.find(({ status }) => status === 405)], ['public', { status: 405, count: 1 }])
})
