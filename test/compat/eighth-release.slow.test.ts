// Homes of release 0.8.0 with what that release added, on an open peer and on a member.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { describe, test } from 'node:test'
import { CID } from 'multiformats/cid'
import { clientOf, treeOf } from '../interfaces/kubo/client.ts'
import { addText, open } from '../network/open/homes.ts'
import { cidAt, legacyHashOf, listOf, statusAt } from '../peer/public/deny/site.ts'
import { strangerAt } from '../peer/public/publishing/stranger.ts'
import { lacksRelease } from '../twins/last-release.ts'
import { besideRelease } from './in-process.ts'
import { eventually } from './old-cluster.ts'
import { readTree, writeTree } from './peers.ts'

const commit = 'c12a28f4'
const free = '127.0.0.1:0'
const listeners = { 'api.remote': free, 'public.gateway': free }
const places = {
  'an open peer': { ...listeners, ...open, bootstrap: [] },
  'a member': { ...listeners, 'public.listen': ['/ip4/127.0.0.1/tcp/0'] },
}

const scenarios = {
  'takedowns and lists stay in force, and can be lifted': takedowns,
  'a deploy key keeps its name and its own content': deployKey,
  'the file tree keeps its files': fileTree,
  'a followed name goes on as a pin and in a directory': followedName,
  'a followed ticket goes on': followedTicket,
  'a background pin finishes': backgroundPin,
  'pin requests keep their content, their state and their owner': keptRequests,
  'a pin request and another pin of its CID do not end each other': sharedRequests,
}

describe(`upgrading homes of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  const homes = besideRelease(commit)

  for (const [place, settings] of Object.entries(places))
    for (const [name, scenario] of Object.entries(scenarios))
      test(`on ${place}, ${name}`, async (t) => await scenario(upgradeOf(await homes(t), settings)))

  test('a deploy key of that release no longer reaches a folder', async (t) => {
    const { path, openEarlier, upgrade } = upgradeOf(await homes(t), places['a member'])
    await writeTree(path('docs'), { letter: 'a letter' })
    const earlier = await openEarlier()
    await earlier.folders.share(path('docs'))
    await earlier.folders.scan('docs')
    const key = await earlier.keys.create('deploy', { api: true, publish: true })
    const statusOfRead = async (peer) => {
      const headers = { 'content-type': 'application/json' }
      return (await (await jobAt(peer, key)).send('POST', '/api/v1/cat', '{"ref":"docs/letter"}', headers)).status
    }

    assert.equal(await statusOfRead(earlier), 200)
    assert.equal(await statusOfRead(await upgrade(earlier)), 403)
  })

  test('that release refuses a home once this one has run in it', async (t) => {
    const { openOld, openPresent } = await homes(t)
    for (const [place, settings] of Object.entries(places)) {
      await (await openOld(place, settings)).close()
      await (await openPresent(place, settings)).close()

      await assert.rejects(openOld(place, settings), { code: 'HOME_TOO_NEW' })
    }
  })
})

/** `upgrade` also restarts and collects garbage, so whatever a migration has not stored is gone by then. */
function upgradeOf({ path, openOld, openPresent }, settings) {
  const isOpen = settings.network === 'open'

  const restart = async (running, more = {}) => {
    await running.close()
    return await openPresent('home', { ...settings, ...more })
  }
  const upgrade = async (earlier, more = {}) => {
    const peer = await restart(await restart(earlier, more), more)
    await peer.gc()
    return peer
  }
  const openEarlier = (more = {}) => openOld('home', { ...settings, ...more })

  return { path, isOpen, openPresent, openEarlier, restart, upgrade }
}

const entriesOf = (files) => Object.entries(files).map(([path, content]) => ({ path, content }))
const pinnedCids = (peer) => Array.fromAsync(peer.pinList(), ({ cid }) => cid)
const isStored = (peer, cid) => peer.blockstore.has(CID.parse(cid))
const jobAt = async (peer, { secret }) => clientOf((await peer.status()).remoteApi, secret)
const publicStatus = async (peer, path) => await statusAt(`${(await peer.status()).publicGateway}${path}`)

function untilPublicStatus(peer, path, status) {
  return eventually(`${path} gives ${status}`, async () => assert.equal(await publicStatus(peer, path), status))
}

async function takedowns({ isOpen, openEarlier, upgrade }) {
  const names = ['free', 'rule', 'listed', 'hashed', 'below/denied', 'below/excepted']
  const earlier = await openEarlier()
  const { cid: root } = await earlier.addAll(entriesOf(Object.fromEntries(names.map((name) => [name, name]))))
  if (!isOpen) await earlier.publish(root)
  const [rule, listed, hashed] = await Array.fromAsync(names.slice(1, 4), (name) => cidAt(earlier, `${root}/${name}`))
  const { name } = await earlier.ipns.create('www')
  await earlier.names.publish(root, { key: 'www' })

  await earlier.deny.add([`${root}/rule`, name])
  const lines = [`/ipfs/${listed}`, legacyHashOf(`${hashed}/`), `/ipfs/${root}/below/*`, `!/ipfs/${root}/${names[5]}`]
  await earlier.deny.import(listOf(...lines), { name: 'list' })
  const rules = await Array.fromAsync(earlier.deny.list())

  const peer = await upgrade(earlier)
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.deny.list()), rules)
  await untilPublicStatus(peer, `/ipfs/${root}/free`, 200)
  const statuses = await Array.fromAsync(names, (path) => publicStatus(peer, `/ipfs/${root}/${path}`))
  assert.deepEqual(statuses, [200, 410, 410, 410, 410, 200])
  assert.equal(await publicStatus(peer, `${name}/free`), 410)

  const [address] = isOpen ? peer.identity().addresses : (await Array.fromAsync(peer.publishList()))[0].addresses
  await using stranger = await strangerAt(address)
  assert.deepEqual(await Array.fromAsync([root, rule, listed, hashed], (cid) => stranger.ask(cid)), [4, 0, 0, 0])
  assert.equal(await text(peer.cat(rule)), 'rule')

  for (const { ref } of rules) await peer.deny.remove(ref)
  for (const path of names) await untilPublicStatus(peer, `/ipfs/${root}/${path}`, 200)
}

async function deployKey({ isOpen, openEarlier, upgrade }) {
  const earlier = await openEarlier()
  const { name } = await earlier.ipns.create('www')
  await earlier.ipns.create('other')
  const key = await earlier.keys.create('deploy', { api: true, publish: true, ipns: 'www' })
  const before = await jobAt(earlier, key)
  const [first, draft] = [await before.add('first'), await before.add('draft')]
  await before.rpc(`name/publish?arg=${first}&key=www`)
  const foreign = await addText(earlier, "the admin's")
  if (!isOpen) await earlier.publish(foreign)

  const peer = await upgrade(earlier)
  const job = await jobAt(peer, key)
  const site = async () => await (await fetch(`${(await peer.status()).publicGateway}${name}`)).text()
  assert.partialDeepStrictEqual(await Array.fromAsync(peer.keys.list()), [{ id: key.id, publish: true, ipns: name }])
  await eventually('the site is served', async () => assert.equal(await site(), 'first'))

  const second = await job.add('second')
  await job.rpc(`name/publish?arg=${second}&key=www`)
  await eventually('the next version is served', async () => assert.equal(await site(), 'second'))
  await assert.rejects(job.rpc(`name/publish?arg=${second}&key=other`), { status: 403 })

  await job.rpc(`pin/rm?arg=${draft}`)
  await untilPublicStatus(peer, `/ipfs/${draft}`, 404)
  await assert.rejects(job.rpc(`pin/rm?arg=${foreign}`))
  assert.equal(await publicStatus(peer, `/ipfs/${foreign}`), 200)
}

async function fileTree({ isOpen, openEarlier, upgrade }) {
  const earlier = await openEarlier()
  const key = await earlier.keys.create('files', { api: true })
  const before = treeOf(await jobAt(earlier, key))
  await before.write('/docs/letter', 'a draft', 'parents=true')
  await before.write('/docs/letter', 'a letter', 'truncate=true')
  const { Hash: root } = await before.stat('/')

  const peer = await upgrade(earlier)
  const tree = treeOf(await jobAt(peer, key))
  assert.equal((await tree.stat('/')).Hash, root)
  assert.equal(await text(peer.cat('/kubo-files/docs/letter')), 'a letter')
  assert.equal(await publicStatus(peer, `/ipfs/${root}/docs/letter`), isOpen ? 200 : 404)

  await tree.write('/docs/reply', 'a reply')
  const { Hash: next } = await tree.stat('/')
  await eventually('only the new tree is pinned', async () => assert.deepEqual(await pinnedCids(peer), [next]))
  await peer.gc()
  assert.deepEqual([await tree.read('/docs/letter'), await tree.read('/docs/reply')], ['a letter', 'a reply'])
}

async function followedName({ path, isOpen, openPresent, openEarlier, restart, upgrade }) {
  const author = await openPresent('author', open)
  const { name } = await author.ipns.create('data')
  const publish = async (files) => {
    const { cid } = await author.addAll(entriesOf(files))
    await author.names.publish(cid, { key: 'data' })
    return cid
  }
  const near = { [isOpen ? 'bootstrap' : 'public.bootstrap']: author.identity().addresses }
  const follow = { follow: true, public: !isOpen }

  const first = await publish({ changed: 'one', withdrawn: 'one' })
  const earlier = await openEarlier(near)
  await earlier.pinAdd(name, follow)
  await earlier.get(name, { ...follow, output: path('copy') })
  await writeTree(path('copy'), { mine: 'mine' })

  const upgraded = await upgrade(earlier, near)
  assert.deepEqual(await Array.fromAsync(upgraded.follows.list(), ({ cid }) => cid), [first, first])
  assert.equal((await upgraded.stat(first, { offline: true })).local, true)
  await upgraded.close()

  // A start checks the name at once.
  const second = await publish({ changed: 'two' })
  const peer = await restart(upgraded, near)
  await eventually('the next version arrives', async () => {
    assert.deepEqual(await readTree(path('copy')), { changed: 'two', mine: 'mine' })
    assert.deepEqual(await pinnedCids(peer), [second])
  })
}

async function followedTicket({ path, openPresent, openEarlier, upgrade }) {
  await writeTree(path('album'), { first: 'first' })
  const owner = await openPresent('owner')
  await owner.folders.share(path('album'))
  await owner.wait()
  const { ticket } = await owner.links.create('album', { ticket: true })

  const earlier = await openEarlier()
  await earlier.get(ticket, { output: path('copy'), follow: true })
  await earlier.close()

  await writeTree(path('album'), { second: 'second' })
  await owner.folders.scan('album')
  await upgrade(earlier)
  await eventually('the change arrives', async () =>
    assert.deepEqual(await readTree(path('copy')), { first: 'first', second: 'second' }),
  )
}

async function backgroundPin({ openEarlier, restart, upgrade }) {
  const earlier = await openEarlier()
  const cid = await addText(earlier, 'late', { onlyHash: true })
  const expiresMs = Date.now() + 86_400_000
  await earlier.pinAdd(cid, { background: true, label: 'awaited', expiresMs })

  const upgraded = await upgrade(earlier)
  const listed = await Array.fromAsync(upgraded.pinList())
  assert.partialDeepStrictEqual(listed, [{ cid, label: 'awaited', state: 'fetching' }])

  // A start tries a background pin at once.
  await addText(upgraded, 'late', { pin: false })
  const peer = await restart(upgraded)
  await eventually('it is an ordinary pin', async () => {
    const [pin, ...others] = await Array.fromAsync(peer.pinList())
    assert.deepEqual([pin.held, pin.label, Date.parse(pin.expires), others], [1, 'awaited', expiresMs, []])
  })
  assert.equal(await text(peer.cat('awaited')), 'late')
}

async function requestPin(job, cid, fields = {}) {
  const { requestid } = await job.pins('POST', '', { cid, ...fields })
  await job.reaches(requestid, 'pinned')
  return requestid
}

async function keptRequests({ isOpen, openEarlier, restart, upgrade }) {
  const earlier = await openEarlier()
  const [key, otherKey] = await Array.fromAsync(['a', 'b'], (name) => earlier.keys.create(name, { api: true }))
  const before = await jobAt(earlier, key)
  const cid = await before.add('requested', 'pin=false')
  const id = await requestPin(before, cid, { name: 'report', meta: { app: 'notes' } })
  const { created, pin } = await before.pins('GET', `/${id}`)
  const awaited = await before.add('awaited', 'only-hash=true')
  const { requestid: waitingId } = await before.pins('POST', '', { cid: awaited })

  const peer = await upgrade(earlier)
  const job = await jobAt(peer, key)
  assert.partialDeepStrictEqual(await job.pins('GET', `/${id}`), { status: 'pinned', created, pin })
  assert.equal((await (await jobAt(peer, otherKey)).pins('GET', `/${id}`)).http, 404)
  assert.equal(await isStored(peer, cid), true)
  assert.equal(await publicStatus(peer, `/ipfs/${cid}`), isOpen ? 200 : 404)

  await job.pins('DELETE', `/${id}`)
  await untilReleased({ peer, isOpen }, cid)

  // A start tries a waiting request at once.
  await job.add('awaited', 'pin=false')
  const restarted = await restart(peer)
  await (await jobAt(restarted, key)).reaches(waitingId, 'pinned')
}

/** A cluster keeps the content in its trash. */
function untilReleased({ peer, isOpen }, cid) {
  return eventually('the content is released', async () => {
    assert.ok(!(await pinnedCids(peer)).includes(cid))
    if (!isOpen) return

    await peer.gc()
    assert.equal(await isStored(peer, cid), false)
  })
}

async function sharedRequests({ isOpen, openEarlier, upgrade }) {
  const earlier = await openEarlier()
  const key = await earlier.keys.create('service', { api: true })
  const before = await jobAt(earlier, key)
  const [pinned, unpinned] = [await addText(earlier, 'pinned', { label: 'mine' }), await addText(earlier, 'unpinned')]
  const twice = await before.add('twice', 'pin=false')
  const last = await before.add('last', 'pin=false')
  const ids = await Array.fromAsync([pinned, twice, last, twice, unpinned], (cid) => requestPin(before, cid))

  const peer = await upgrade(earlier)
  const job = await jobAt(peer, key)
  for (const id of ids.slice(0, 3)) await job.pins('DELETE', `/${id}`)
  // In a cluster, `pin rm` ends the requests too.
  if (isOpen) await peer.pinRemove(unpinned)
  await untilReleased({ peer, isOpen }, last)

  const restarted = await upgrade(peer)
  for (const cid of [pinned, twice, unpinned]) assert.equal(await isStored(restarted, cid), true)
  assert.equal(await text(restarted.cat('mine')), 'pinned')

  const later = await jobAt(restarted, key)
  for (const id of ids.slice(3)) {
    await later.reaches(id, 'pinned')
    await later.pins('DELETE', `/${id}`)
  }
  await untilReleased({ peer: restarted, isOpen }, twice)
  if (isOpen) await untilReleased({ peer: restarted, isOpen }, unpinned)
}
