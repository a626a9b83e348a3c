// IPNS keys on real peers: who has them, and what the open network learns.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { systemRandom } from '../../../../src/base/random.ts'
import { generateIpnsKey } from '../../../../src/core/ipns-key.ts'
import { parseIpnsName } from '../../../../src/core/ipns-name.ts'
import { refusal } from '../../../folders/private/readers.ts'
import { serve } from '../../../interfaces/kubo/client.ts'
import { startKubo, withoutKubo } from '../../../network/open/kubo.ts'
import { Cluster, clusterOf, eventually, settle } from '../../../twins/cluster.ts'
import { serving } from '../publishing/stranger.ts'

const open = { network: 'open', bootstrap: [] }
const add = async ({ peer }, text, options) => (await peer.add(Buffer.from(text), options)).cid
const keysAt = ({ peer }) => Array.fromAsync(peer.ipns.list())
const exported = async ({ peer }, name) => Buffer.concat(await Array.fromAsync(peer.ipns.export(name)))
const servingTo = (address) => ({ ...serving, 'public.bootstrap': [address] })
const keyRiskAt = async ({ peer }) => (await peer.overview.risk()).findings.filter(({ kind }) => kind === 'ipnsKeys')

async function published(machine, text) {
  return (await machine.peer.publish(await add(machine, text))).cid
}

function valueAt({ peer }, name) {
  return peer.names.resolve(name).then(
    ({ value }) => value,
    (error) => assert.equal(error.code, 'IPNS_NOT_FOUND'),
  )
}

const resolves = (machine, name, cid) =>
  eventually('the name resolves', async () => (await valueAt(machine, name)) === `/ipfs/${cid}`)

test('an imported value waits for its pin, and a repeated import rolls nothing back', async () => {
  await using machines = new Cluster()
  const reader = await machines.start('reader', open)
  const owner = await machines.start('owner', { ...open, bootstrap: reader.peer.identity().addresses })
  const { bytes } = await generateIpnsKey({ type: 'rsa', bits: 2048 }, systemRandom)
  const old = await add(owner, 'old', { pin: false })
  const last = { sequence: 2 ** 40, value: `/ipfs/${old}` }

  const { name, note } = await owner.peer.ipns.import('www', bytes, last)
  assert.match(note, /not pinned/)
  assert.equal(await valueAt(owner, name), undefined)

  await owner.peer.pinAdd(old)
  await resolves(reader, name, old)

  const current = await add(owner, 'new')
  assert.equal((await owner.peer.names.publish(current, { key: 'www' })).sequence, 2 ** 40 + 1)
  await resolves(reader, name, current)

  await owner.stop()
  await owner.start()
  const expected = { key: 'www', name, value: `/ipfs/${current}`, sequence: 2 ** 40 + 1, copies: 1 }
  assert.deepEqual(await owner.peer.ipns.import('www', bytes, last), expected)
  assert.deepEqual(await exported(owner, 'www'), Buffer.from(bytes))

  // Another holder of the key finds the sequence number in the DHT.
  await reader.peer.ipns.import('moved', bytes)
  assert.equal((await reader.peer.names.publish(old, { key: 'moved' })).sequence, 2 ** 40 + 2)
})

test('bad input and a join lose no key', async () => {
  await using machines = new Cluster()
  const anna = await machines.start('anna')
  const ben = await machines.start('ben')
  const { ipns } = anna.peer
  await ipns.create('www')
  const before = await keysAt(anna)
  const { bytes: other } = await generateIpnsKey({ type: 'ed25519' }, systemRandom)

  await assert.rejects(ipns.create('www'), refusal('KEY_EXISTS'))
  await assert.rejects(ipns.import('www', other), refusal('KEY_EXISTS'))
  await assert.rejects(ipns.import('twin', await exported(anna, 'www')), refusal('KEY_EXISTS', /as 'www'/))
  await assert.rejects(ipns.import('big', Buffer.alloc(100_000)), refusal('IPNS_INVALID'))
  await assert.rejects(ipns.import('x', other, { value: 'text' }), refusal('REQUEST_INVALID'))
  await assert.rejects(ipns.remove('x'), refusal('KEY_UNKNOWN'))
  for (const name of ['self', '', 'a\nb']) await assert.rejects(ipns.create(name), refusal('REQUEST_INVALID'))

  const { line } = await ben.peer.invite()
  await assert.rejects(anna.peer.join(line), refusal('REQUEST_INVALID', /ipns\.export/))
  assert.deepEqual(await keysAt(anna), before)

  await ipns.remove('www')
  await anna.peer.join(line)
})

test('only admins have a key, a later one too, and its name stays public without its maker', async () => {
  await using outside = new Cluster()
  const stranger = await outside.start('stranger', open)
  await using cluster = await clusterOf([{}])
  const [maker] = cluster
  const heir = await cluster.invite(maker, 'heir', { role: 'member' })
  for (const name of ['m1', 'm2']) await cluster.invite(maker, name, { role: 'member' })
  const edge = await cluster.invite(maker, 'edge', { role: 'member' }, { capacity: 0 })
  await settle(cluster)

  const { name } = await maker.peer.ipns.create('www')
  const first = await published(maker, 'first')
  await maker.peer.names.publish(first, { key: 'www' })
  await maker.peer.names.publish(first)
  await assert.rejects(maker.peer.unpublish(first), refusal('STILL_NAMED', /'www'/))
  assert.partialDeepStrictEqual(await keyRiskAt(maker), [{ severity: 'loss', items: ['www'] }])

  const secret = await exported(maker, 'www')
  const { records } = edge.peer.rpc.deps.needOnline().components
  const record = Buffer.from((await records.get(`release/ipns/${parseIpnsName(name)}`)).winner.value)
  assert.deepEqual(
    [secret.subarray(4, 36), heir.id, maker.id].map((part) => record.includes(part)),
    [false, false, true],
  )
  await assert.rejects(exported(heir, 'www'), refusal('ROLE_REFUSED'))
  await assert.rejects(heir.peer.names.publish(first, { key: 'www' }), refusal('ROLE_REFUSED'))

  await maker.peer.role(heir.id, 'admin')
  assert.equal((await keysAt(maker))[0].copies, 2)
  assert.deepEqual(await keyRiskAt(maker), [])
  await maker.stop()

  await edge.stop()
  Object.assign(edge.settings, servingTo(stranger.peer.identity().addresses[0]))
  await edge.start()
  await resolves(stranger, name, first)
  assert.equal(await valueAt(stranger, maker.id), undefined)

  const watch = edge.peer.ipns.watch(name)[Symbol.asyncIterator]()
  assert.equal((await watch.next()).value.value, `/ipfs/${first}`)
  const second = await published(heir, 'second')
  await heir.peer.names.publish(second, { key: 'www' })
  await resolves(stranger, name, second)
  assert.equal((await watch.next()).value.value, `/ipfs/${second}`)
  await watch.return()

  assert.deepEqual(await exported(heir, 'www'), secret)
  await heir.peer.unpublish(first)
})

test("Kubo's names move into a cluster, wait for their content, and move back", { skip: withoutKubo }, async () => {
  await using kubo = await startKubo()
  await using cluster = await clusterOf([{}, servingTo(kubo.address)])
  const [anna] = cluster
  const atKubo = (name) => kubo.run('name', 'resolve', '--nocache', name)

  for (const type of ['ed25519', 'rsa']) {
    const path = anna.at(`${type}.key`)
    const name = await kubo.run('key', 'gen', '--type', type, type)
    await kubo.run('name', 'publish', '--allow-offline', '--key', type, await kubo.add('old'))
    await kubo.run('key', 'export', '--output', path, type)
    await kubo.run('key', 'rm', type)

    const cid = await add(anna, `new ${type}`)
    const imported = await anna.peer.ipns.import(type, readFileSync(path), { value: `/ipfs/${cid}` })
    assert.equal(imported.name, `/ipns/${name}`)
    assert.match(imported.note, /is not published/)

    await anna.peer.publish(cid)
    await eventually('Kubo has the new value', async () => (await atKubo(name)) === `/ipfs/${cid}`)
    assert.equal(await kubo.run('cat', `/ipfs/${cid}`), `new ${type}`)
    assert.equal(await kubo.run('key', 'import', type, anna.write('back.key', await exported(anna, type))), name)
  }
})

test('a key names a published part of a folder by its own CID', async () => {
  await using cluster = await clusterOf([{}])
  const [{ peer }] = cluster
  await peer.ipns.create('www')
  await peer.folders.create('club')
  for (const path of ['site/index.html', 'minutes.txt']) await peer.folders.put('club', path, path)
  const { cid } = await peer.publish('club/site')

  assert.equal((await peer.names.publish('club/site', { key: 'www' })).value, `/ipfs/${cid}`)
  assert.equal((await peer.names.publish(`${cid}/index.html`, { key: 'www' })).value, `/ipfs/${cid}/index.html`)
  await assert.rejects(peer.names.publish('club', { key: 'www' }), refusal('REQUEST_INVALID', /published content/))
})

test("the RPC manages keys with Kubo's answers", async () => {
  await using cluster = await clusterOf([{}])
  await using api = await serve(cluster[0])
  const one = async (...call) => (await api.rpc(...call))[0]
  const namesAt = async (client) => (await client.rpc('key/list'))[0].Keys.map(({ Name }) => Name)

  const a = await one('key/gen?arg=a')
  assert.match((await one('key/gen?arg=b&type=rsa&size=-1&ipns-base=b58mh')).Id, /^Qm/)
  await assert.rejects(one('key/gen?arg=a'), /key with name 'a' already exists/)
  await assert.rejects(one('key/rename?arg=a&arg=b'), /refusing to overwrite/)
  assert.deepEqual(await one('key/rename?arg=a&arg=b&force=true'), { Was: 'a', Now: 'b', Id: a.Id, Overwrite: true })
  assert.deepEqual(await namesAt(api), ['self', 'b'])

  const cid = await published(cluster[0], 'site')
  assert.deepEqual(await one(`name/publish?arg=${cid}&key=${a.Id}`), { Name: a.Id, Value: `/ipfs/${cid}` })
  await assert.rejects(one(`name/publish?arg=${cid}&key=a`), /no key by the given name was found/)

  const ordinary = await api.withKey('ordinary')
  assert.deepEqual(await namesAt(ordinary), ['self'])
  for (const call of [`name/publish?arg=${cid}&key=b`, 'key/gen?arg=c', 'key/rm?arg=b', 'key/rename?arg=b&arg=c'])
    await assert.rejects(ordinary.rpc(call), /API token/)

  const secret = await exported(cluster[0], 'b')
  assert.deepEqual(await one('key/rm?arg=b'), { Keys: [{ Name: 'b', Id: a.Id }] })
  assert.deepEqual(await one('key/import?arg=a', [['', secret]]), a)
})
