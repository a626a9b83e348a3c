// Tries every call with which a deploy key can pin, against content that it has uploaded, content that is public, and
// content of the cluster that must stay in.
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { encode as encodeCbor } from '@ipld/dag-cbor'
import { encode as encodeJson } from '@ipld/dag-json'
import { CID } from 'multiformats/cid'
import { carOf } from '../../../../src/content/files/read/car.ts'
import { Block, codecs } from '../../../../src/core/block.ts'
import { remoteRoutes } from '../../../../src/interfaces/http/remote/allowlist.ts'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { idOf, keyPrefix, storedKeys } from '../../../../src/peer/access-keys/record.ts'
import { writeKey } from '../../../../src/peer/access-keys/stored-keys.ts'
import { remotePeer } from '../../../../src/peer/http-client/remote-peer.ts'
import { clientOf, serve } from '../../../interfaces/kubo/client.ts'
import { chunks, invited, temporary } from '../../../interfaces/library/peers.ts'
import { eventually } from '../../../twins/cluster.ts'

const listeners = { 'api.remote': '127.0.0.1:0', copies: 1 }
const gateway = { 'public.gateway': '127.0.0.1:0' }
const emptyDirectory = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'

// The keys are made on `maker`, and used at `admin`, which serves nothing and joins after the first key was made.
const maker = await temporary({ ...listeners, ...gateway })
const site = await maker.ipns.create('www')
await maker.ipns.create('other')
const key = await maker.keys.create('deploy', { api: true, publish: true, ipns: 'www' })
const admin = await invited(maker, {}, listeners)
const member = await invited(maker, { role: 'member' }, { ...listeners, ...gateway })
after(() => Promise.all([maker, admin, member].map((peer) => peer.close())))

async function jobAt(peer, { secret }) {
  const address = (await peer.status()).remoteApi
  return { ...clientOf(address, secret), api: remotePeer({ address, token: secret }) }
}
const job = await jobAt(admin, key)
const otherJob = await jobAt(admin, await maker.keys.create('other', { api: true, publish: true }))

let count = 0
const newText = () => `text ${count++}`
const rawOf = (text) => Block.of(codecs.raw, Buffer.from(text))
const nodeOf = (to) => {
  const value = { number: count++, to: CID.parse(`${to}`) }
  return Object.assign(Block.of(codecs.dagCbor, encodeCbor(value)), { json: encodeJson(value) })
}
const carWith = (root, blocks = [root]) => buffer(carOf([root.cid], blocks))
const added = async () => (await maker.add(Buffer.from(newText()))).cid
const published = async () => (await maker.publish(await added())).cid
const denied = { status: 403 }
const notPublished = /is pinned, but not published/

const isPublished = (cid) =>
  partsOf(admin).local.rpc.deps.publishing.isPublished(CID.parse(`${cid}`), AbortSignal.timeout(60_000))
const { gateways } = await maker.publish(await added())
const statusesOf = (path) =>
  Promise.all(gateways.map(async (url) => (await fetch(`${url}${path}`, { method: 'HEAD' })).status))
const isServed = async (cid) => (await statusesOf(`/ipfs/${cid}?format=raw`)).includes(200)

const putUnpinned = (node, client = job) => client.rpc('block/put?cid-codec=dag-cbor', [['node', node.bytes]])

async function request(cid, replacedId = '', origins = undefined) {
  const { requestid } = await job.pins('POST', replacedId && `/${replacedId}`, { cid: `${cid}`, origins })
  const read = () => job.pins('GET', `/${requestid}`)
  await eventually('the request has ended', async () => ['pinned', 'failed'].includes((await read()).status))

  return await read()
}

/** Each pins a node that it uploads, or another root that links to `to`, and returns that root. */
const ways = {
  'dag/put': (node) => job.rpc('dag/put?pin=true', [['node', node.json]]),
  'block/put': (node) => job.rpc('block/put?cid-codec=dag-cbor&pin=true', [['node', node.bytes]]),
  async 'dag/import'(node) {
    const [{ Root }] = await job.rpc('dag/import', [['car', await carWith(node)]])
    if (Root.PinErrorMsg) throw new Error(Root.PinErrorMsg)
  },
  'block/put, then pin/add': (node) => putUnpinned(node).then(() => job.rpc(`pin/add?arg=${node.cid}`)),
  async 'block/put at another admin, then pin/add'(node) {
    await putUnpinned(node, await jobAt(maker, key))
    await job.rpc(`pin/add?arg=${node.cid}`)
  },
  async "a node's bytes published as a file, then pin/add"(node) {
    await job.add(node.bytes, 'cid-version=1')
    await job.rpc(`pin/add?arg=${node.cid}`)
  },
  async 'dag/import without a pin, then pin/update'(node) {
    await job.rpc('dag/import?pin-roots=false', [['car', await carWith(node)]])
    await job.rpc(`pin/update?arg=${await job.add(newText())}&arg=${node.cid}`)
  },
  async 'the Pinning Service API'(node) {
    await putUnpinned(node)
    const { status, info } = await request(node.cid)
    if (status === 'failed') throw new Error(info.status_details)
  },
  'v1/dag/put': (node) => job.api.dag.put(chunks(node.json)),
  'v1/dag/put with a name': (node) => job.api.dag.put(chunks(node.json), { name: `name-${count++}` }),
  'v1/dag/put-all': async (node) => ({ root: (await job.api.dag.putAll(chunks(node.json))).cid }),
  'v1/import': async (node) => job.api.importCar(chunks(await carWith(node))),
  async 'v1/pin/add'(node) {
    await job.api.dag.put(chunks(node.json), { pin: false })
    await job.api.pinAdd(`${node.cid}`)
  },
  'v1/name/set': (node) =>
    putUnpinned(node).then(() => job.api.names.set(`name-${count++}`, `${node.cid}`, { pin: true })),
  async 'v1/pin/restore'(node) {
    await putUnpinned(node)
    await admin.pinAdd(`${node.cid}`)
    await admin.pinRemove(`${node.cid}`)
    await job.api.pinRestore(`${node.cid}`)
  },
  async 'v1/dir/edit'(_node, to) {
    const { cid: empty } = await job.api
      .importCar(chunks(await carWith(Block.of(codecs.dagPb, Buffer.of(10, 2, 8, 1), 0))))
      .then(([root]) => root)
    assert.equal(empty, emptyDirectory)

    const changes = [
      { link: 'linked', target: `${to}` },
      { put: 'deep/own', content: newText() },
    ]
    return { root: (await job.api.dir.edit(empty, changes)).cid }
  },
}

async function uploadedBy(client) {
  const text = newText()
  return (await client.api.add(chunks(Buffer.from(text)), { pin: false })).cid
}

async function partOfPublication() {
  const { cid: part } = await maker.add(Buffer.from(newText()))
  await maker.publish((await maker.dag.put({ part: CID.parse(part) })).cid)
  return part
}

const targets = [
  { what: "the key's own upload", make: () => uploadedBy(job), passes: true },
  { what: 'a publication', make: published, passes: true },
  { what: 'a part of a publication', make: partOfPublication, passes: true },
  { what: 'a pin of the cluster', make: added, passes: false },
  { what: "another key's upload", make: () => uploadedBy(otherJob), passes: false },
  { what: 'an ended publication', make: async () => (await maker.unpublish(await published())).cid, passes: false },
]

for (const [name, way] of Object.entries(ways))
  test(`${name} publishes what links only to uploaded or public content, and refuses the rest`, async () => {
    for (const { what, make, passes } of targets) {
      const to = await make()
      const node = nodeOf(to)

      if (passes) {
        const { root = node.cid } = (await way(node, to)) ?? {}
        assert.ok(await isPublished(root), what)
        await eventually(`${what} is served`, () => isServed(to))
      } else {
        await assert.rejects(way(node, to), notPublished, what)
        assert.deepEqual([await isPublished(node.cid), await isServed(to)], [false, false], what)
      }
    }
  })

test('every remote route that can pin is tried', () => {
  const tried = [...Object.keys(ways), 'v1/add', 'v1/dir/put'].map((name) => /^v1\/(\S+)/.exec(name)?.[1])
  const pinNothing = ['pin/set', 'pin/rm', 'name/rm', 'name/publish']

  for (const { operation } of remoteRoutes)
    assert.ok(operation.allows === 'read' || [...tried, ...pinNothing].includes(operation.path), operation.path)
})

test('what the key adds is published, unless it is only hashed or left unpinned', async () => {
  assert.ok(await isPublished(await job.add(newText())))
  assert.ok(await isPublished((await job.api.add(chunks(Buffer.from(newText())))).cid))
  assert.ok(await isPublished((await job.api.dir.put(emptyDirectory, chunks(Buffer.from(newText())), 'file')).cid))
  assert.equal(await isPublished(await job.add(newText(), 'pin=false')), false)

  const expiring = job.api.add(chunks(Buffer.from(newText())), { expiresMs: Date.now() + 3_600_000 })
  await assert.rejects(expiring, /cannot expire/)
})

test("neither a pin nor an edit of the cluster's directory publishes any of it, even names", async () => {
  const text = newText()
  const { cid: directory } = await admin.dir.edit(emptyDirectory, [{ put: 'secret name', content: text }])
  await job.add(text, 'cid-version=0&pin=false')

  await assert.rejects(job.rpc(`pin/add?arg=${directory}`), notPublished)
  const edit = await job.api.dir.edit(directory, [{ put: 'own', content: newText() }]).catch((error) => error)
  assert.match(edit.message, notPublished)
  await assert.rejects(job.rpc(`pin/add?arg=${edit.message.split(' ')[0]}`), notPublished)
})

test('a write to the file tree publishes nothing, and makes only the uploaded bytes publishable', async () => {
  const cidAt = async (path) => (await job.rpc(`files/stat?arg=${path}`))[0].Hash
  await job.rpc('files/write?arg=/own&create=true', [['file', newText()]])
  await job.rpc(`files/cp?arg=/ipfs/${await added()}&arg=/copied`)
  await job.rpc('files/write?arg=/copied&offset=1', [['file', 'x']])

  assert.equal(await isPublished(await cidAt('/own')), false)
  await job.rpc(`pin/add?arg=${await cidAt('/own')}`)
  for (const path of ['/', '/copied']) await assert.rejects(job.rpc(`pin/add?arg=${await cidAt(path)}`), notPublished)
})

test('the key unpublishes only what it alone has published', async () => {
  const removals = [(cid) => job.rpc(`pin/rm?arg=${cid}`), (cid) => job.api.pinRemove(cid, { force: true })]

  for (const remove of removals) {
    const [own, shared, taken, earlier] = [newText(), newText(), newText(), newText()]
    await maker.publish((await maker.add(Buffer.from(earlier))).cid)
    for (const text of [own, shared, taken, earlier]) await job.add(text, 'cid-version=1')
    await otherJob.add(shared, 'cid-version=1')
    await admin.publish(`${rawOf(taken).cid}`)

    for (const cid of [await published(), ...[shared, taken, earlier].map((text) => `${rawOf(text).cid}`)]) {
      await assert.rejects(remove(cid), /stays pinned and public/)
      assert.ok(await isPublished(cid))
    }

    await remove(`${rawOf(own).cid}`)
    await otherJob.rpc(`pin/rm?arg=${rawOf(shared).cid}`)
    assert.deepEqual([await isServed(rawOf(own).cid), await isServed(rawOf(shared).cid)], [false, false])
  }
})

test('a replacement ends the old publication only when the new content is public, and no name needs it', async () => {
  const old = await job.add(newText())
  const foreign = await added()
  await assert.rejects(job.rpc(`pin/update?arg=${old}&arg=${foreign}`), notPublished)
  await assert.rejects(job.api.pinAdd(foreign, { replaces: old }), notPublished)
  await job.rpc(`pin/update?arg=${old}&arg=${CID.parse(old).toV1()}`)
  assert.ok(await isPublished(old))

  const named = await job.add(newText())
  const next = await job.add(newText(), 'pin=false')
  await job.rpc(`name/publish?arg=${named}&key=www`)
  await job.rpc(`pin/update?arg=${named}&arg=${next}`)
  await assert.rejects(job.api.pinRemove(named, { force: true }), { code: 'STILL_NAMED' })
  assert.ok(await isPublished(named))

  await job.rpc(`name/publish?arg=${next}&key=www`)
  await eventually('the old version is unpublished', async () => !(await isPublished(named)))
  assert.ok(await isPublished(old))

  await job.api.add(chunks(Buffer.from(newText())), { replaces: old })
  await eventually('the replaced pin is unpublished', async () => !(await isPublished(old)))
})

test('a pin request takes only its own publication with it, and none if its replacement fails', async () => {
  const isReleased = async () =>
    (await Array.fromAsync(partsOf(admin).local.rpc.deps.store.table('pin-requests').range({}))).every(
      ([, row]) => JSON.parse(Buffer.from(row).toString()).stage !== 'removed',
    )
  const [removed, replaced, successor, stranded] = await Promise.all([1, 2, 3, 4].map(() => uploadedBy(job)))
  const alsoAdded = await job.add(newText())

  for (const cid of [removed, alsoAdded]) await job.pins('DELETE', `/${(await request(cid)).requestid}`)
  await request(successor, (await request(replaced)).requestid)
  await request(await added(), (await request(stranded)).requestid)
  await eventually('the requests are released', isReleased)

  const states = await Promise.all([removed, replaced, alsoAdded, successor, stranded].map(isPublished))
  assert.deepEqual(states, [false, false, true, true, true])
  await assert.rejects(admin.status(removed), { code: 'NOT_PINNED' })
})

test("what a request's origins send counts as uploaded", async () => {
  await using origin = await temporary({ network: 'open' })
  await admin.config('pins.origins', true)
  const text = Buffer.from(newText())
  const { cid } = await origin.add(text)
  await admin.add(text, { wait: 1 })

  assert.equal((await request(cid, '', origin.identity().addresses)).status, 'pinned')
  assert.ok(await isPublished(cid))
})

test('the key moves its one name, at any listener, and visitors never see an error', async () => {
  assert.equal(key.ipns, site.name)
  await using server = await serve({ peer: partsOf(admin).local })
  const local = clientOf(server.address, key.secret)
  const moves = [
    (cid) => job.rpc(`name/publish?arg=${cid}&key=www`),
    (cid) => local.rpc(`name/publish?arg=${cid}&key=${site.name.slice('/ipns/'.length)}`),
    (cid) => job.api.names.publish(cid, { key: 'www' }),
  ]

  let previous: string | undefined
  for (const move of [...moves, ...moves]) {
    const cid = await job.add(newText())
    await move(cid)
    assert.deepEqual(await statusesOf(`/ipfs/${cid}`), [200, 200])

    if (previous) await job.rpc(`pin/rm?arg=${previous}`)
    if (previous) assert.deepEqual(await statusesOf(site.name), [200, 200])
    previous = cid
  }

  for (const client of [job, local]) {
    for (const call of [
      'key/gen?arg=new',
      'key/rm?arg=www',
      `name/publish?arg=${previous}`,
      `name/publish?arg=${previous}&key=other`,
    ])
      await assert.rejects(client.rpc(call), denied, call)
    assert.deepEqual(
      (await client.rpc('key/list'))[0].Keys.map(({ Name }) => Name),
      ['www'],
    )
  }
  await assert.rejects(job.rpc(`name/publish?arg=${await added()}&key=www`), /only at published content/)
  await assert.rejects(otherJob.rpc(`name/publish?arg=${previous}&key=www`), /may move no IPNS name/)

  const plain = await jobAt(admin, await maker.keys.create('plain', { api: true }))
  await assert.rejects(plain.api.names.publish(previous, { key: 'www' }), { code: 'ACCESS_DENIED' })
  await assert.rejects(maker.keys.create('wrong', { ipns: 'www' }), { code: 'REQUEST_INVALID' })
  await assert.rejects(maker.keys.create('wrong', { publish: true, ipns: 'none' }), { code: 'KEY_UNKNOWN' })
})

test('the key works on no member, and no member can make one', async () => {
  await assert.rejects((await jobAt(member, key)).rpc('id'), { status: 401 })
  await assert.rejects((await jobAt(admin, { secret: `${key.secret}x` })).rpc('id'), { status: 401 })

  const { records } = partsOf(member).local.rpc.deps.needOnline().components
  const { siblings } = await records.get(keyPrefix + key.id)
  const stored = storedKeys.decode(siblings[0].value)
  assert.equal(Buffer.from(siblings[0].value).includes(key.secret), false)
  // This is what makes 0.7.0 refuse the key.
  assert.equal(stored.isPublishing, true)

  const digest = rawOf('forged').cid.multihash.digest
  await records.put(keyPrefix + idOf('forged'), storedKeys.encode({ ...stored, name: 'forged', deploy: { digest } }), {
    w: 'all',
  })
  await assert.rejects(admin.keys.keep('forged'), /not made by an admin/)
  await assert.rejects((await jobAt(admin, { secret: 'forged' })).rpc('id'), { status: 401 })
})

test('a publishing key of 0.7.0 keeps its rights to publish, and gains none', async () => {
  const { needOnline, clock, random } = partsOf(maker).local.rpc.deps
  const deps = { needRecords: () => needOnline().components, clock, random }
  const terms = { name: 'old', isReadOnly: false, isApi: true, isPublishing: true }
  const old = await writeKey(deps, terms, AbortSignal.timeout(60_000))
  await using server = await serve({ peer: partsOf(maker).local })
  const local = clientOf(server.address, old.secret)

  const cid = await local.add(newText())
  await local.rpc(`name/publish?arg=${cid}&key=other`)
  const block = rawOf(newText())
  await local.rpc('dag/import', [['car', await carWith(block)]])
  assert.equal(await isPublished(block.cid), false)

  const ofAdmin = await published()
  await assert.rejects(local.rpc(`pin/update?arg=${ofAdmin}&arg=${block.cid}`), /stays published/)
  await local.rpc(`pin/rm?arg=${ofAdmin}`)
  assert.equal(await isPublished(ofAdmin), false)

  await assert.rejects((await jobAt(maker, old)).rpc(`name/publish?arg=${cid}&key=other`), denied)
  await assert.rejects((await jobAt(admin, old)).rpc('id'), { status: 401 })
})

test('on an open peer the key moves its name, and removes only its own pins', async () => {
  await using peer = await temporary({ network: 'open', 'api.remote': '127.0.0.1:0' })
  await peer.ipns.create('www')
  const client = await jobAt(peer, await peer.keys.create('deploy', { api: true, publish: true, ipns: 'www' }))

  const { cid: others } = await peer.add(Buffer.from('of the owner'))
  await client.add('of the owner', 'cid-version=1')
  await assert.rejects(client.rpc(`pin/rm?arg=${others}`), denied)

  await client.rpc(`name/publish?arg=${await client.add('site')}&key=www`)
  await client.add('again')
  await client.rpc(`pin/rm?arg=${await client.add('again')}`)
})

test('without a serving member, a part of a publication still counts as public', async () => {
  await using peer = await temporary(listeners)
  const client = await jobAt(peer, await peer.keys.create('deploy', { api: true, publish: true }))
  const { cid: part } = await peer.add(Buffer.from('a part'))

  await assert.rejects(client.rpc(`pin/add?arg=${part}`), notPublished)
  await peer.publish((await peer.dag.put({ part: CID.parse(part) })).cid)
  await client.rpc(`pin/add?arg=${part}`)
})

test('the key outlives its maker only if an admin keeps it', async () => {
  const leaver = await invited(maker, {}, listeners)
  const handed = await leaver.keys.create('handed', { api: true, publish: true })
  await leaver.leave({ keepKeys: true })
  await leaver.close()
  assert.ok(await isPublished(await (await jobAt(admin, handed)).add(newText())))

  await using demoted = await invited(maker, {}, listeners)
  const client = await jobAt(maker, await demoted.keys.create('ended', { api: true, publish: true }))
  await client.rpc('id')
  await maker.role(demoted.identity().peerId, 'member')
  await assert.rejects(client.rpc('id'), { status: 401 })
  await maker.keys.keep('ended')
  await client.rpc('id')
})
