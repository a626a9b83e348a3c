// A denied IPNS name on a peer that follows it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../network/open/homes.ts'
import { depsOf, followsOf, isStored, withAuthor } from '../follow/author.ts'
import { cidAt, listOf, statusAt } from './site.ts'

const follow = { follow: true }

test('a denied name is not followed further, and its record is not given out', async (t) => {
  const { author, name, publish, openPeer, start } = await withAuthor(t)
  const first = await publish({ page: 'one' })
  const follower = await openPeer({ gateway: '127.0.0.1:0' })
  await follower.pinAdd(name, follow)
  const { url } = await follower.links.create(name)

  const { stopped } = await follower.deny.add(name)
  assert.deepEqual(stopped.map(({ kind }) => kind).sort(), ['follow', 'link', 'name'])
  const second = await publish({ page: 'two' })
  await assert.rejects(follower.pinAdd(name, follow), { code: 'CONTENT_DENIED' })
  assert.partialDeepStrictEqual(await followsOf(follower), [{ cid: first, state: 'refused' }])
  assert.deepEqual([isStored(follower, second), await statusAt(url)], [false, 410])

  await author.close()
  const stranger = await start('stranger', { ...open, bootstrap: follower.identity().addresses })
  await stranger.connect(follower.identity().addresses[0])
  await assert.rejects(stranger.names.resolve(name), { code: 'IPNS_NOT_FOUND' })
})

test('a denied directory of a followed name is not served by the CID of a later version', async (t) => {
  const { name, publish, openPeer } = await withAuthor(t)
  await publish({ 'album/photo': 'photo', page: 'page' })
  const follower = await openPeer({ gateway: '127.0.0.1:0' })
  await follower.pinAdd(name, follow)
  await follower.deny.add(`${name}/album`)

  const second = await publish({ 'album/photo': 'photo', 'album/notice': 'notice', page: 'page' })
  await follower.pinAdd(name, follow)
  const { gateway } = await follower.status()
  const statuses = ['album/photo', 'page'].map((path) => statusAt(`${gateway}/ipfs/${second}/${path}`))
  assert.deepEqual(await Promise.all(statuses), [410, 200])

  // A list's lines do the same, with their exceptions, and only for as long as the list has them.
  await follower.deny.remove(`${name}/album`)
  await follower.deny.import(listOf(`${name}/films`, `!${name}/films/trailer`), { name: 'list' })
  const third = await publish({ 'films/film': 'film', 'films/trailer': 'trailer', page: 'page' })
  await follower.pinAdd(name, follow)

  const film = await cidAt(follower, `${third}/films/film`)
  const refs = [`${third}/films/film`, film, `${third}?format=tar`, `${third}/films/trailer`, `${third}/page`]
  const listedStatuses = () => Promise.all(refs.map((ref) => statusAt(`${gateway}/ipfs/${ref}`)))
  assert.deepEqual(await listedStatuses(), [410, 410, 410, 200, 200])
  assert.deepEqual(await Array.fromAsync(follower.deny.list(), ({ ref }) => ref), ['list'])

  await follower.deny.import(listOf(`${name}/pa*`), { name: 'list' })
  assert.deepEqual(await listedStatuses(), [200, 200, 410, 200, 410])
  await follower.deny.remove('list')
  assert.ok(depsOf(follower).needOnline().components.takedowns.rules.isEmpty)
})
