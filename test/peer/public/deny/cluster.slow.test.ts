// Takedowns in a cluster with more members than copies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clusterOf, eventually, settle } from '../../../twins/cluster.ts'
import { servedBy, serving, strangerAt } from '../publishing/stranger.ts'
import { cidAt, legacyHashOf, listOf, newSite, statusAt, statusesFor } from './site.ts'

const edgeSettings = { ...serving, 'public.gateway': '127.0.0.1:0' }
const gatewayOf = async ({ peer }) => (await peer.status()).publicGateway

async function answersFor(machine, ...cids) {
  await using stranger = await strangerAt(await servedBy(machine))
  return await Array.fromAsync(cids, (cid) => stranger.ask(cid))
}

async function publishSite({ peer }) {
  const site = newSite()
  const { cid: root } = await peer.publish((await peer.addAll(site.entries)).cid)
  return { ...site, root, bad: await cidAt(peer, `${root}/films/bad.bin`) }
}

test('a takedown is in force on every member when it returns, and members still read the file', async () => {
  await using cluster = await clusterOf([{}, {}, {}, edgeSettings, {}])
  const [anna, ben, , edge, reader] = cluster
  await anna.peer.role(edge.id, 'member')
  const site = await publishSite(anna)
  const { root, bad, ownChunk, sharedChunk } = site
  assert.deepEqual(await answersFor(edge, bad, ownChunk), [4, 4])

  for (const change of [
    (deny) => deny.add(bad),
    (deny) => deny.remove(bad),
    (deny) => deny.import(listOf(`/ipfs/${bad}`)),
  ])
    await assert.rejects(change(edge.peer.deny), { code: 'ROLE_REFUSED' })

  assert.deepEqual((await anna.peer.deny.add(`${root}/films/bad.bin`)).unconfirmed, [])
  assert.deepEqual(await statusesFor(await gatewayOf(edge), site), [410])
  assert.deepEqual(await answersFor(edge, bad, ownChunk, sharedChunk, root), [0, 0, 4, 4])
  assert.deepEqual(Buffer.concat(await Array.fromAsync(reader.peer.cat(bad))), site.files['films/bad.bin'])
  assert.deepEqual(await Array.fromAsync(edge.peer.deny.list(), ({ cid }) => cid), [bad])

  assert.deepEqual((await ben.peer.deny.remove(bad)).unconfirmed, [])
  assert.deepEqual(await answersFor(edge, bad, ownChunk), [4, 4])
})

test('a member that was off is named, and applies a list before it serves, and later alone', async () => {
  await using cluster = await clusterOf([{}, {}, edgeSettings])
  const [anna, ben, edge] = cluster
  const site = await publishSite(anna)
  await servedBy(edge)

  await edge.stop()
  const later = newSite()
  const { cid: laterRoot } = await anna.peer.addAll(later.entries, { wait: 2 })
  const laterBad = await cidAt(anna.peer, `${laterRoot}/films/bad.bin`)
  const list = listOf(legacyHashOf(`${site.bad}/`), `/ipfs/${laterRoot}/films/bad*`)
  assert.deepEqual((await anna.peer.deny.import(list, { name: 'list' })).unconfirmed, [edge.id])
  await anna.peer.publish(laterRoot)
  await anna.stop()

  await edge.start()
  await eventually('the later site is served', async () => {
    const gateway = await gatewayOf(edge)
    assert.notEqual(await statusAt(`${gateway}/ipfs/${later.ownChunk}`), 200)
    return (await statusAt(`${gateway}/ipfs/${laterRoot}/`)) === 200
  })
  assert.deepEqual(await statusesFor(await gatewayOf(edge), site), [410])

  for (const machine of [edge, ben]) await machine.stop()
  await edge.start()
  const gateway = await gatewayOf(edge)
  assert.deepEqual(await statusesFor(gateway, { ...later, root: laterRoot, bad: laterBad }), [410])
  assert.equal(await statusAt(`${gateway}/ipfs/${site.root}/films/good.bin`), 200)
})

test("a changed directory stays denied in another member's link", async () => {
  await using cluster = await clusterOf([{}, { gateway: '127.0.0.1:0' }])
  const [anna, ben] = cluster
  anna.writeAll('docs', { 'album/photo.txt': 'photo', 'readme.txt': 'stays' })
  await anna.peer.folders.share(anna.at('docs'), { yes: true })
  await settle(cluster)

  assert.deepEqual((await anna.peer.deny.add('docs/album')).unconfirmed, [])
  anna.write('docs/album/notice.txt', 'notice')
  await settle(cluster)

  const { url } = await ben.peer.links.create('docs')
  assert.deepEqual([await statusAt(`${url}/album/photo.txt`), await statusAt(`${url}/readme.txt`)], [410, 200])
})
