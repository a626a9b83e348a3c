// A denied IPNS name on a peer that follows it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { open } from '../../../network/open/homes.ts'
import { followsOf, isStored, withAuthor } from '../follow/author.ts'
import { statusAt } from './site.ts'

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
})
