// Homes of release 0.6.0 with what that release added. Both releases run in this process, as libraries.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtemp, rename, rm } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { after, before, describe, test } from 'node:test'
import { pathToFileURL } from 'node:url'
import { eachOf } from '../../src/base/parallel.ts'
import { IndexedTable } from '../../src/content/records/indexed-table.ts'
import { limits } from '../../src/core/limits.ts'
import { createPeer } from '../../src/index.ts'
import { Client } from '../interfaces/s3/harness.ts'
import { strangerAt } from '../peer/publishing/stranger.ts'
import { lacksRelease, openRelease } from '../twins/last-release.ts'
import { eventually } from './old-cluster.ts'
import { readTree, writeTree } from './peers.ts'

const commit = '2ed8f065'
const free = '127.0.0.1:0'
const loopback = { listen: ['/ip4/127.0.0.1/tcp/0'], mdns: false, upnp: false }

const closing = new AsyncDisposableStack()
let directory: string
let createOldPeer: typeof createPeer

const at = (name: string): string => join(directory, name)
const openOld = (name: string, settings = {}) => createOldPeer({ home: at(name), ...loopback, ...settings })
const openPresent = (name: string, settings = {}) => createPeer({ home: at(name), ...loopback, ...settings })

describe(`upgrading homes of ${commit}`, { skip: (await lacksRelease(commit)) ?? false }, () => {
  before(async () => {
    const { source } = closing.use(await openRelease(commit))
    createOldPeer = (await import(pathToFileURL(join(source, 'src/index.ts')).href)).createPeer

    directory = await mkdtemp(join(tmpdir(), 'potluck-sixth-'))
    closing.defer(() => rm(directory, { recursive: true, force: true }))
  })
  after(() => closing.disposeAsync())

  test('dormant pins are whole, and their labels and names are found', dormantPins)
  test('labels resolve in a mixed cluster with more members than copies', mixedLabels)
  test('API keys keep their rights, and a publication is served', keysAndPublication)
  test('a ticket opens, and a follow goes on', ticketAndFollow)
  test('a follower works with an owner of that release', () => mixedFollow('old', openOld, openPresent))
  test('an owner works with a follower of that release', () => mixedFollow('new', openPresent, openOld))
  test('an open peer keeps its local pins', openPeer)
})

async function dormantPins(t) {
  await using earlier = await openOld('dormant')
  const contents = new Map<string, string>()
  await eachOf(Array(limits.rowsInMemoryMax + 100).keys(), 64, async (index) => {
    const label = index % 10 === 0 ? `label ${index}` : undefined
    contents.set((await earlier.add(Buffer.from(`pin ${index}`), { label })).cid, `pin ${index}`)
  })
  const [named] = contents.keys()
  await earlier.names.set('site', named)
  await earlier.wait()
  await earlier.close()

  const builds = t.mock.method(IndexedTable.prototype, 'step')
  await using peer = await openPresent('dormant')
  // At first the index is incomplete, and then it is used.
  assert.equal(await text(peer.cat('label 10')), 'pin 10')
  await builds.mock.calls[0].result
  assert.equal(await text(peer.cat('label 1100')), 'pin 1100')
  await assert.rejects(peer.pinRemove(named), { code: 'STILL_NAMED' })

  await peer.gc()
  const pins = await Array.fromAsync(peer.pinList())
  assert.deepEqual(new Set(pins.map(({ cid }) => cid)), new Set(contents.keys()))
  await eachOf(contents, 16, async ([cid, content]) => assert.equal(await text(peer.cat(cid)), content))
  await peer.close()

  await using restarted = await openPresent('dormant')
  assert.equal(await text(restarted.cat('label 20')), 'pin 20')
  assert.equal(builds.mock.callCount(), 1)
  await restarted.close()

  // The earlier release still opens the home, and does not update the index.
  await using downgraded = await openOld('dormant')
  await downgraded.add(Buffer.from('unindexed'), { label: 'added in between' })
  await downgraded.close()

  await using upgraded = await openPresent('dormant')
  await builds.mock.calls[1].result
  assert.equal(await text(upgraded.cat('added in between')), 'unindexed')
}

async function mixedLabels() {
  // With one copy, each record is on only one of the two releases.
  await using older = await openOld('older', { copies: 1 })
  await using newer = await openPresent('newer', { copies: 1 })
  await newer.join((await older.invite()).line)
  await newer.wait()

  const labels = Array.from({ length: 20 }, (_, index) => `report ${index}`)
  for (const [index, label] of labels.entries()) await [older, newer][index % 2].add(Buffer.from(label), { label })
  for (const peer of [older, newer]) await peer.wait()

  for (const peer of [older, newer]) {
    for (const label of labels) assert.equal(await text(peer.cat(label)), label)
    await assert.rejects(peer.stat('no/such'), { code: 'REF_NOT_FOUND' })
  }
}

async function keysAndPublication() {
  const settings = { 'api.remote': free, s3: free, 'public.listen': loopback.listen }
  const publicAddressOf = (peer) =>
    eventually('the content is served', async () => {
      const [{ addresses }] = await Array.fromAsync(peer.publishList())
      assert.ok(addresses[0])
      return addresses[0]
    })

  await using earlier = await openOld('server', settings)
  const writer = await earlier.keys.create('app', { api: true })
  const reader = await earlier.keys.create('metrics', { api: true, readOnly: true })
  const removed = await earlier.keys.create('removed', { api: true })
  await earlier.keys.remove('removed')
  const plain = await earlier.keys.create('s3-only')

  const unpublished = await earlier.add(Buffer.from('for members'))
  const published = await earlier.publish((await earlier.add(Buffer.from('for everybody'))).cid)
  const publicId = (await publicAddressOf(earlier)).split('/').at(-1)
  await earlier.close()

  await using peer = await openPresent('server', settings)
  await peer.gc()
  const { remoteApi, s3 } = await peer.status()
  const statusOf = async ({ secret }, path, body = {}) => {
    const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/json' }
    const response = await fetch(`${remoteApi}/api/v1/${path}`, { method: 'POST', headers, body: JSON.stringify(body) })
    await response.arrayBuffer()
    return response.status
  }

  const keys = [writer, reader, removed, plain]
  const writes = keys.map((key) => statusOf(key, 'name/set', { name: 'order', value: 'paid' }))
  assert.deepEqual(await Promise.all(writes), [200, 403, 401, 403])
  assert.equal(await statusOf(reader, 'name/ls'), 200)
  assert.equal(await new Client({ ...writer, address: s3 }).outcome('GET', '/'), '200')

  const address = await publicAddressOf(peer)
  assert.ok(address.endsWith(publicId))
  await using stranger = await strangerAt(address)
  assert.equal(await stranger.ask(published.cid), 4)
  assert.equal(await stranger.ask(unpublished.cid), 0)
}

async function mixedFollow(name: string, openOwner: typeof openOld, openGuest: typeof openOld) {
  const [album, output] = [at(`${name}-album`), at(`${name}-copy`)]
  await writeTree(album, { 'before/one': '1' })
  await using owner = await openOwner(`${name}-owner`)
  await owner.folders.share(album)
  await owner.wait()
  const { ticket } = await owner.links.create(`${name}-album`, { ticket: true })

  await using guest = await openGuest(`${name}-guest`)
  await guest.get(ticket, { output, follow: true })
  await rename(join(album, 'before'), join(album, 'after'))
  await eventually('the rename arrives', async () => assert.equal((await readTree(output))['after/one'], '1'))
}

async function ticketAndFollow() {
  // A ticket has the owner's address, so that must stay the same.
  const fixed = { listen: [`/ip4/127.0.0.1/tcp/${await freePort()}`] }
  await writeTree(at('album'), { one: '1' })

  await using oldOwner = await openOld('owner', fixed)
  await oldOwner.folders.share(at('album'))
  await oldOwner.wait({ folder: 'album' })
  const { ticket } = await oldOwner.links.create('album', { ticket: true, password: 'family' })

  await using oldGuest = await openOld('guest')
  await oldGuest.get(ticket, { output: at('followed'), follow: true, password: 'family' })
  await Promise.all([oldGuest.close(), oldOwner.close()])

  await writeTree(at('album'), { two: '2' })
  await using owner = await openPresent('owner', fixed)
  await owner.wait({ folder: 'album' })
  await using guest = await openPresent('guest')

  const files = { one: '1', two: '2' }
  await eventually('the change arrives', async () => assert.deepEqual(await readTree(at('followed')), files))

  await assert.rejects(guest.get(ticket, { output: at('refused'), password: 'wrong' }), /password/)
  await guest.get(ticket, { output: at('fetched'), password: 'family' })
  assert.deepEqual(await readTree(at('fetched')), files)
}

async function openPeer() {
  // With a peer to connect to, the earlier release notes that it has yet to meet a cluster.
  await using hub = await openPresent('open-hub', { network: 'open' })
  const settings = { network: 'open', bootstrap: hub.identity().addresses }
  await writeTree(at('site'), { 'index.html': 'welcome', 'large.txt': 'x'.repeat(2_000_000) })

  await using earlier = await openOld('open', settings)
  const site = await earlier.add(at('site'))
  const note = await earlier.add(Buffer.from('kept'))
  await earlier.close()

  await using peer = await openPresent('open', settings)
  await peer.gc()
  const pinnedCids = async () => (await Array.fromAsync(peer.pinList())).map(({ cid }) => cid).sort()
  assert.deepEqual(await pinnedCids(), [site.cid, note.cid].sort())

  await peer.get(site.cid, { output: at('site-again') })
  assert.deepEqual(await readTree(at('site-again')), await readTree(at('site')))
  assert.equal(await text(peer.cat(note.cid)), 'kept')

  await peer.pinRemove(note.cid)
  assert.deepEqual(await pinnedCids(), [site.cid])

  await peer.names.set('home', site.cid, { ifVersion: 'none' })
  const labeled = await peer.add(Buffer.from('labeled'), { label: 'new' })
  await peer.keys.create('app')
  await peer.close()

  // The earlier release still opens it, and a pin that it removes takes its label along.
  await using again = await openOld('open', settings)
  assert.equal((await again.status(site.cid)).state, 'held')
  await again.pinRemove(labeled.cid)
  await again.close()

  await using last = await openPresent('open', settings)
  assert.equal(await text(last.cat('home/index.html')), 'welcome')
  await assert.rejects(last.stat('new'), { code: 'REF_NOT_FOUND' })
}

async function freePort(): Promise<number> {
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  return (server.address() as AddressInfo).port
}
