// `provide` and `announced` on real peers: an open peer, and a cluster that publishes, each with one DHT server.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { partsOf } from '../../../../src/interfaces/library/open.ts'
import { writeTree } from '../../../compat/peers.ts'
import { addText, homesFor, open } from '../../../network/open/homes.ts'
import { eventually } from '../../../twins/cluster.ts'
import { serving } from './stranger.ts'

const onlineOf = (peer) => partsOf(peer).local.rpc.deps.needOnline()
const isAnnounced = async (peer, ref) => (await peer.status(ref)).announced
const cidAt = async (peer, ref) => (await peer.stat(ref)).cid

/** Asks only the DHT, since a connected peer would be found without any record. */
async function isInDht(server, cid) {
  return (await Array.fromAsync(onlineOf(server).host.dht.findProviders(CID.parse(`${cid}`)))).length > 0
}

async function addSite(peer, path) {
  await writeTree(path, { 'docs/page': 'a page', large: 'x'.repeat(1_500_000) })
  return (await peer.add(path)).cid
}

test('an open peer announces directories and files, but no chunks, and says so', async (t) => {
  const { start, path } = await homesFor(t)
  const server = await start('server', open)
  const settings = { ...open, bootstrap: server.identity().addresses }
  const anna = await start('anna', settings)

  const site = await addSite(anna, path('site'))
  const node = await anna.dag.put({ file: CID.parse(await addText(anna, 'below a node', { pin: false })) })
  assert.deepEqual(await anna.provide(site), { cid: site, announced: true })
  assert.ok(await isInDht(server, site))

  for (const ref of [`${site}/docs`, `${site}/docs/page`, `${site}/large`, `${node.cid}/file`]) {
    await eventually(`${ref} is announced`, () => isAnnounced(anna, ref))
    assert.ok(await isInDht(server, (await anna.status(ref)).cid))
  }
  assert.equal((await anna.status(`${site}/docs`)).within, site)
  const page = await cidAt(anna, `${site}/docs/page`)
  await assert.rejects(anna.status(page), { code: 'NOT_PINNED', message: /is announced/ })

  const chunk = await addText(anna, 'x'.repeat(1 << 20), { onlyHash: true })
  assert.equal(await isInDht(server, chunk), false)
  assert.match((await anna.provide(chunk)).note, /expires/)
  assert.ok(await isInDht(server, chunk))
  await assert.rejects(anna.provide(await addText(anna, 'absent', { onlyHash: true })), { code: 'NOT_PROVIDED' })

  await anna.config('provide', 'roots')
  assert.match((await anna.provide(page)).note, /expires/)

  await Promise.all([anna.close(), server.close()])
  const again = await start('anna', open)
  assert.equal(await isAnnounced(again, `${site}/docs/page`), true)
  assert.equal(await isAnnounced(again, await addText(again, 'nobody hears of this')), false)
})

test('a cluster announces only what is published, through any member, and remembers that', async (t) => {
  const { start, path } = await homesFor(t)
  const server = await start('server', open)
  const settings = { ...serving, 'public.bootstrap': server.identity().addresses }
  const anna = await start('anna')
  const edge = await start('edge', settings)
  await edge.join((await anna.invite()).line)

  const site = await addSite(anna, path('site'))
  const secret = await addText(anna, 'secret', { wait: 2 })
  await anna.publish(site)
  await anna.provide(site)
  assert.equal(await isAnnounced(anna, site), true)
  await eventually('the page is announced', () => isAnnounced(anna, `${site}/docs/page`))
  const page = await cidAt(anna, `${site}/docs/page`)
  assert.deepEqual(await anna.provide(page), { cid: page, announced: true })
  assert.ok(await isInDht(server, page))

  for (const member of [anna, edge]) {
    await assert.rejects(member.provide(secret), { code: 'NOT_PROVIDED', message: /publish/ })
    assert.equal(await isAnnounced(member, secret), false)
  }
  assert.equal(await isInDht(server, secret), false)

  // The server is gone, so only stored evidence can say that the site is announced.
  await anna.publish(secret)
  await anna.provide(secret)
  await Promise.all([edge.close(), server.close()])
  await anna.unpublish(secret)
  const again = await start('edge', settings)
  await again.connect(anna.identity().addresses[0])
  await eventually('the site is served again', () => isAnnounced(again, `${site}/docs/page`))

  const table = partsOf(again).local.rpc.deps.store.table('public-announcements')
  const countUnder = (prefix) => [...table.range({ from: `${prefix}/`, to: `${prefix}0` })].length
  await eventually('what was unpublished meanwhile is withdrawn', () => countUnder('root') === 1)

  await anna.unpublish(site)
  assert.equal(await isAnnounced(anna, site), false)
  await eventually('the inner nodes are withdrawn', () => countUnder('inner/root') === 0)
})
