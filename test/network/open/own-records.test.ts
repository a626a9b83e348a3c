// A peer in the open network has labels, names and access keys, for itself alone.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { Home } from '../../../src/peer/home/home.ts'
import { openPeer } from '../../../src/peer/operations/open.ts'
import { addText, homesFor, open } from './homes.ts'

const labelsOf = async (peer) => (await Array.fromAsync(peer.pinList(), ({ label }) => label)).sort()

test('labels last, are REFs, and end with their pins', async (t) => {
  const { start } = await homesFor(t)
  let peer = await start('a', open)
  const cid = await addText(peer, 'sunset', { label: 'holiday photos' })
  const other = await addText(peer, 'rent', { label: 'draft' })
  await addText(peer, 'rent', { label: 'invoices' })
  await addText(peer, 'rent')
  await peer.close()

  peer = await start('a', open)
  assert.deepEqual(await labelsOf(peer), ['holiday photos', 'invoices'])
  assert.equal(await text(peer.cat('holiday photos')), 'sunset')
  assert.equal((await peer.status('invoices')).cid, other)
  await assert.rejects(peer.stat('draft'), { code: 'REF_NOT_FOUND' })

  await addText(peer, 'another sunset', { label: 'holiday photos' })
  await assert.rejects(peer.stat('holiday photos'), { code: 'REQUEST_INVALID', message: /matches 2 pins/ })

  await peer.pinRemove(cid)
  assert.equal(await text(peer.cat('holiday photos')), 'another sunset')
  await addText(peer, 'sunset')
  assert.equal((await peer.status(cid)).label, undefined)
  assert.equal((await peer.status()).records, 0, 'local pins get no records')
})

test('both versions of a CID share a label, which stays while one of them is pinned', async (t) => {
  const peer = await (await homesFor(t)).start('a', open)
  const first = await addText(peer, 'old', { label: 'old', profile: 'unixfs-v0-2015' })
  const second = `${CID.parse(first).toV1()}`
  await peer.pinAdd(second)

  await peer.pinRemove(first)
  assert.equal((await peer.status(second)).label, 'old')
})

test('labels and names follow a home directory into a private network, and back', async (t) => {
  const { start } = await homesFor(t)
  let peer = await start('a', open)
  const cid = await addText(peer, 'first', { label: 'first' })
  const { version } = await peer.names.set('site', cid, { ifVersion: 'none' })
  await peer.close()

  peer = await start('a', { network: 'private' })
  await peer.wait()
  assert.equal((await peer.status(cid)).label, 'first')
  assert.notEqual((await peer.status(cid)).size, null, 'the cluster has the pin')
  const second = await addText(peer, 'second', { label: 'second' })
  await peer.names.set('site', second, { ifVersion: version })
  await peer.close()

  peer = await start('a', { ...open, yes: true })
  assert.deepEqual(await labelsOf(peer), ['first', 'second'])
  assert.equal(await text(peer.cat('second')), 'second')
  assert.equal(await text(peer.cat('site')), 'second')
})

test('a home directory cannot become open while it has a pin in groups', async (t) => {
  const { start } = await homesFor(t)
  const peer = await start('a')
  const files = Array.from({ length: 20_000 }, (_, at) => ({ path: `${at}`, content: `file ${at}` }))
  const { cid } = await peer.addAll(files, { wait: 1 })
  assert.ok((await peer.status(cid)).groups > 0)
  await peer.close()

  await assert.rejects(start('a', open), { code: 'CONFIG_INVALID', message: /large pins/ })
})

test('a home directory cannot become open while its trash has a pin', async (t) => {
  const { start } = await homesFor(t)
  let peer = await start('a')
  await addText(peer, 'kept', { label: 'kept' })
  const removed = await addText(peer, 'regretted', { label: 'regretted' })
  await peer.pinRemove(removed)
  await peer.close()

  await assert.rejects(start('a', open), { code: 'CONFIG_INVALID', message: /trash.*pinRemove.*now: true/ })

  peer = await start('a')
  await peer.pinRemove(removed, { now: true })
  await peer.gc()
  await peer.close()

  peer = await start('a', { ...open, yes: true })
  assert.deepEqual(await labelsOf(peer), ['kept'])
})

test('a label that is given without a running peer reaches the cluster', async (t) => {
  const { start, path } = await homesFor(t)
  await using offline = await openPeer({ home: new Home(path('a')), online: false, doing: 'add' })
  await writeFile(path('early'), 'early')
  const { cid } = await offline.add(path('early'))
  await offline[Symbol.asyncDispose]()

  const peer = await start('a')
  await peer.wait()
  assert.notEqual((await peer.status(cid)).size, null, 'the cluster has the pin')
  assert.equal(await text(peer.cat('early')), 'early')
})

test('names can be compared and set, watched and listed, also with a hub to reach', async (t) => {
  const { start } = await homesFor(t)
  const hub = await start('hub', open)
  const settings = { ...open, bootstrap: hub.identity().addresses }
  let peer = await start('a', settings)
  const cid = await addText(peer, 'welcome')

  const changes = peer.names.watch('site', { initial: true })[Symbol.asyncIterator]()
  const written = await peer.names.set('site', cid, { ifVersion: 'none', w: 'all' })
  assert.match(written.note, /known only on this machine/)
  assert.equal((await changes.next()).value.value, cid)
  await changes.return()
  await assert.rejects(peer.names.set('site', 'other', { ifVersion: 'none' }), { code: 'VERSION_MISMATCH' })
  await peer.close()

  peer = await start('a', settings)
  assert.deepEqual(await Array.fromAsync(peer.names.list(), ({ name }) => name), ['site'])
  assert.equal(await text(peer.cat('site')), 'welcome')
  await assert.rejects(peer.pinRemove(cid), { code: 'STILL_NAMED' })
  assert.deepEqual(await Array.fromAsync(hub.names.list()), [])

  const { cid: next, note } = await peer.add(Buffer.from('next'), { replaces: cid })
  assert.match(note, /the name 'site' points to it/)
  await peer.pinRemove(next)
  assert.match((await peer.names.set('site', next)).note, /not the root of a pin/)
  const failed = (await Array.fromAsync(peer.doctor())).filter(({ check, ok }) => check === 'names' && !ok)
  assert.equal(failed.length, 1)
})

test('an access key works after a restart, until it is removed', async (t) => {
  const { start, path } = await homesFor(t)
  const settings = { ...open, api: '127.0.0.1:0' }
  let peer = await start('a', settings)
  const { secret } = await peer.keys.create('app')
  await peer.close()

  peer = await start('a', settings)
  const askId = async () => {
    const { address } = JSON.parse(await readFile(join(path('a'), 'api.json'), 'utf8'))
    const headers = { authorization: `Bearer ${secret}` }
    return (await fetch(`${address}/api/v0/id`, { method: 'POST', headers })).status
  }
  assert.equal(await askId(), 200)

  assert.deepEqual((await peer.keys.remove('app')).unconfirmed, [])
  assert.equal(await askId(), 401)
})

test('what needs a cluster stays refused', async (t) => {
  const peer = await (await homesFor(t)).start('a', open)
  const cid = await addText(peer, 'one copy')

  for (const call of [
    () => addText(peer, 'two', { copies: 2 }),
    () => addText(peer, 'elsewhere', { offload: true }),
    () => peer.keys.create('tv', { folders: ['films'] }),
    () => Array.fromAsync(peer.folders.list()),
    () => Array.fromAsync(peer.members()),
    () => peer.publish(cid),
    () => peer.leave(),
  ])
    await assert.rejects(call(), { code: 'NO_MEMBER' }, `${call}`)
  await assert.rejects(peer.invite(), { code: 'CONFIG_INVALID' })

  const { members, voting } = await peer.status()
  assert.deepEqual([members, voting], [0, undefined])
})
