// The public gateway of an open peer serves what its pins contain, and nothing else that its store has.

import assert from 'node:assert/strict'
import { mkdir, writeFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { superseded } from '../../../../src/core/roots.ts'
import { rowsBelow } from '../../../../src/core/rows.ts'
import { rawBlock, storeOf } from '../../../interfaces/library/peers.ts'
import { addText, homesFor, open } from '../../../network/open/homes.ts'
import { until } from '../../../twins/until.ts'
import { isStored, withAuthor } from '../follow/author.ts'

const serves = { ...open, 'public.gateway': '127.0.0.1:0' }
const cidOf = (text) => `${rawBlock(text).cid}`
const addFiles = async (peer, files, options) =>
  (
    await peer.addAll(
      Object.entries(files).map(([path, content]) => ({ path, content })),
      options,
    )
  ).cid

async function visit(peer, path, headers = {}) {
  const response = await fetch((await peer.status()).publicGateway + path, { headers })
  return { status: response.status, text: await response.text() }
}

const statusesOf = (peer, paths) => Promise.all(paths.map(async (path) => (await visit(peer, `/ipfs/${path}`)).status))
const rowCount = (peer) => [...storeOf(peer).table('served').range(rowsBelow('parents/'))].length

test('a pin is served as soon as it is made, and no longer once it is removed', async (t) => {
  const peer = await (await homesFor(t)).start('a', serves)
  const first = await addFiles(peer, { 'deep/own': 'own', shared: 'shared' })
  const second = await addFiles(peer, { shared: 'shared' })
  const single = await addText(peer, 'single')
  const paths = [`${first}/deep/own`, cidOf('own'), cidOf('shared'), single]
  assert.deepEqual(await statusesOf(peer, paths), [200, 200, 200, 200])

  const { Providers } = JSON.parse((await visit(peer, `/routing/v1/providers/${cidOf('own')}`)).text)
  assert.deepEqual(
    Providers.map(({ ID }) => ID),
    [peer.identity().peerId],
  )

  await peer.pinRemove(first)
  await peer.pinRemove(single)
  assert.ok(isStored(peer, first))
  assert.deepEqual(await statusesOf(peer, paths), [404, 404, 200, 404])

  await until('the index is saved', () => rowCount(peer) > 0)
  await peer.pinRemove(second)
  await until('the index is empty', () => rowCount(peer) === 0)
})

test('cached, unpinned and linked content is not served, and nothing is fetched', async (t) => {
  const { author, openPeer, path, sent } = await withAuthor(t)
  const peer = await openPeer({ ...serves, gateway: '127.0.0.1:0' })
  const [cached, foreign] = [await addText(author, 'cached'), await addText(author, 'foreign')]
  await buffer(peer.cat(cached))
  const unpinned = await addText(peer, 'unpinned', { pin: false })

  await mkdir(path('sent'))
  await writeFile(path('sent/secret'), 'linked')
  await peer.links.create(path('sent'))

  const sentBefore = await sent()
  assert.deepEqual(await statusesOf(peer, [cached, unpinned, cidOf('linked'), foreign]), [404, 404, 404, 404])
  assert.equal(await sent(), sentBefore)

  const part = await addFiles(author, { wanted: 'wanted', other: 'cached' })
  await peer.pinAdd(`${part}/wanted`)
  assert.deepEqual(await statusesOf(peer, [`${part}/wanted`, `${part}/other`]), [200, 404])
  await peer.pinRemove(cidOf('wanted'))
  assert.deepEqual(await statusesOf(peer, [`${part}/wanted`, `${part}?format=raw`]), [404, 404])
})

test('a start with the setting shows the pins that were made without it', async (t) => {
  const { start } = await homesFor(t)
  let peer = await start('a', open)
  const early = await addFiles(peer, { a: 'early' })
  await peer.close()

  peer = await start('a', serves)
  assert.deepEqual(await statusesOf(peer, [cidOf('early')]), [200])
  await peer.close()

  peer = await start('a', open)
  await peer.pinRemove(early)
  await peer.close()

  peer = await start('a', serves)
  assert.deepEqual(await statusesOf(peer, [cidOf('early')]), [404])
  await until('the index is empty', () => rowCount(peer) === 0)
})

test('its own names are served, and a followed one stays at the pinned version', async (t) => {
  const { name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer(serves)
  const textAt = async (path) => (await visit(peer, path)).text

  const own = await addText(peer, 'own')
  const key = await peer.ipns.create('www')
  await peer.names.publish(own, { key: 'www' })
  const machine = await peer.names.publish(own)
  assert.deepEqual([await textAt(key.name), await textAt(machine.name)], ['own', 'own'])

  await publish({ news: 'one' })
  await peer.names.resolve(name)
  assert.equal((await visit(peer, `${name}?format=ipns-record`)).status, 404)

  await peer.pinAdd(name, { follow: true })
  assert.equal(await textAt(`${name}/news`), 'one')

  await publish({ news: 'two' })
  await peer.names.resolve(name)
  assert.equal(await textAt(`${name}/news`), 'one')
  await peer.pinAdd(name, { follow: true })
  assert.equal(await textAt(`${name}/news`), 'two')
})

test('a pin that lacks a block holds up no other, and is indexed again after its repair', async (t) => {
  const { start } = await homesFor(t)
  let peer = await start('a', serves)
  const { cid: absent } = await peer.addAll([{ path: 'below', content: 'below' }], { onlyHash: true })
  const { cid: damaged } = await peer.dag.put({ to: CID.parse(absent) }, { pin: false })
  const root = CID.parse(damaged)
  await storeOf(peer).pins.change({ edits: [{ name: root, root }], reason: superseded })

  const sound = await addFiles(peer, { a: 'sound' })
  assert.deepEqual(await statusesOf(peer, [sound, damaged, cidOf('below')]), [200, 200, 404])

  await addFiles(peer, { below: 'below' }, { pin: false })
  await peer.close()
  peer = await start('a', serves)
  assert.deepEqual(await statusesOf(peer, [`${damaged}/to/below`]), [200])
})
