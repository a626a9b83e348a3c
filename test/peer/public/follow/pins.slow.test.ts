// `pin add --follow` between real peers. Repeating the call checks the name at once, and so does a restart.
import assert from 'node:assert/strict'
import { buffer } from 'node:stream/consumers'
import { test } from 'node:test'
import { dayMs } from '../../../../src/base/quantities.ts'
import { Turns } from '../../../../src/base/turns.ts'
import { link, storeOf } from '../../../interfaces/library/peers.ts'
import { addText, open } from '../../../network/open/homes.ts'
import { bytesOf, MiB } from '../../../twins/cluster.ts'
import { until } from '../../../twins/until.ts'
import { listAt } from '../publishing/stranger.ts'
import { depsOf, followsOf, isStored, pinsOf, untilFollow, withAuthor } from './author.ts'

const follow = { follow: true }

/** Gives the peer a disk with a reserve of 10 MiB, which its store fills from now on. */
function leaveFree(t, peer, freeBytes) {
  const store = storeOf(peer)
  const usedBytes = () => store.usage().bytes
  const endBytes = usedBytes() + freeBytes
  t.mock.method(depsOf(peer).home, 'space', async () => ({ freeBytes: endBytes - usedBytes(), totalBytes: 200 * MiB }))

  // A block counts as used only after its commit.
  const openWriter = store.writer.bind(store)
  t.mock.method(store, 'writer', (lease) => {
    const writer = openWriter(lease)
    const put = writer.put.bind(writer)
    const turns = new Turns()
    writer.put = (block, options) => turns.run(() => put(block, options).then(() => writer.flush()))
    return writer
  })
}

test('a hub goes on following after a restart, fetches only the change, and keeps the old version for a week', async (t) => {
  const { name, publish, openPeer, sent } = await withAuthor(t)
  const large = bytesOf(3 * MiB, 1)
  const first = await publish({ large, notes: 'one' })
  let hub = await openPeer({ hub: true })
  assert.equal((await hub.pinAdd(name, follow)).cid, first)
  await hub.close()

  const second = await publish({ large, notes: 'two' })
  const sentBefore = await sent()
  hub = await openPeer({ hub: true })
  const info = await untilFollow(hub, ({ cid }) => cid === second)
  assert.deepEqual([info.path, info.name, info.previous], [name, name, first])
  assert.ok((await sent()) - sentBefore < MiB / 2)

  await until('the old pin has ended', async () => (await pinsOf(hub)).join() === second)
  await hub.gc()
  assert.equal((await hub.stat(first, { offline: true })).local, true)

  const laterMs = Date.now() + 7 * dayMs + 1_000
  t.mock.method(depsOf(hub).clock, 'nowMs', () => laterMs)
  await hub.gc()
  assert.equal(isStored(hub, first), false)
  assert.equal((await hub.stat(second, { offline: true })).local, true)
})

test('the old version gives way when the disk is full', async (t) => {
  const { name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  const first = await publish({ film: bytesOf(3 * MiB, 1) })
  await peer.pinAdd(name, follow)
  await publish({ notes: 'two' })
  await peer.pinAdd(name, follow)

  storeOf(peer).room.space = async () => ({ freeBytes: 0, totalBytes: 1e9 })
  await peer.add(bytesOf(2 * MiB, 2))
  assert.equal(isStored(peer, first), false)
})

for (const where of ['an open peer', 'a member'])
  test(`on ${where}, a version displaces none of the user's unpinned writes, and leaves room for more`, async (t) => {
    const { name, publish, openPeer, member } = await withAuthor(t)
    const peer = await (where === 'a member' ? member() : openPeer())
    const options = { follow: true, public: where === 'a member' }
    const own = (await peer.add(bytesOf(12 * MiB, 1), { pin: false })).cid
    leaveFree(t, peer, 22 * MiB)

    // The first would fit in the place of the user's write, and the second just above the reserve.
    for (const sizeBytes of [16 * MiB, 10 * MiB]) {
      await publish({ film: bytesOf(sizeBytes, sizeBytes) })
      await assert.rejects(peer.pinAdd(name, options), { code: 'NO_ROOM' })
    }

    await peer.add(bytesOf(6 * MiB, 2))
    assert.equal((await peer.stat(own, { offline: true })).local, true)
  })

test("old versions give way to a new one, and to the user's writes before earlier writes do", async (t) => {
  const { name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  const own = (await peer.add(bytesOf(MiB, 1), { pin: false })).cid
  const adopt = async (film) => {
    await publish({ film })
    return (await peer.pinAdd(name, follow)).cid
  }

  const first = await adopt(bytesOf(6 * MiB, 2))
  await adopt('short')
  leaveFree(t, peer, 20 * MiB)
  const third = await adopt(bytesOf(4 * MiB, 3))
  assert.deepEqual([isStored(peer, first), isStored(peer, own)], [false, true])

  await adopt('short again')
  leaveFree(t, peer, 10 * MiB)
  await peer.add(bytesOf(2 * MiB, 4))
  assert.deepEqual([isStored(peer, third), isStored(peer, own)], [false, true])
})

test("the user's own pins and another follow's version are never released", async (t) => {
  const { author, name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()

  const pinnedBefore = await publish({ notes: 'one' })
  await peer.pinAdd(pinnedBefore)
  await peer.pinAdd(name, follow)
  const pinnedAfter = await publish({ notes: 'two' })
  await peer.pinAdd(name, follow)
  await peer.pinAdd(pinnedAfter)

  const shared = await publish({ notes: 'three' })
  const other = (await author.names.publish(shared)).name
  await peer.pinAdd(name, follow)
  await peer.pinAdd(other, follow)
  const last = await publish({ notes: 'four' })
  await peer.pinAdd(name, follow)
  assert.deepEqual(await pinsOf(peer), [pinnedBefore, pinnedAfter, shared, last].sort())

  await author.names.publish(last)
  await peer.pinAdd(other, follow)
  assert.deepEqual(await pinsOf(peer), [pinnedBefore, pinnedAfter, last].sort())
})

for (const [limit, code] of [
  ['maxSize', 'DAG_TOO_LARGE'],
  ['capacity', 'STORE_FULL'],
  ['the reserve', 'NO_ROOM'],
])
  test(`a version beyond ${limit} is refused and reported, and the next one is taken`, async (t) => {
    const { name, publish, openPeer } = await withAuthor(t)
    const peer = await openPeer(limit === 'capacity' ? { capacity: 4 * MiB } : {})
    const options = limit === 'maxSize' ? { follow: true, maxSize: 4 * MiB } : follow
    const old = bytesOf(3 * MiB, 1)
    const first = await publish({ old })
    await peer.pinAdd(name, options)

    if (limit === 'the reserve') leaveFree(t, peer, 22 * MiB)
    await publish({ old, more: bytesOf(9 * MiB, 2) })
    await assert.rejects(peer.pinAdd(name, options), { code })
    assert.equal((await untilFollow(peer, ({ state }) => state === 'refused')).cid, first)
    assert.deepEqual(await pinsOf(peer), [first])

    const third = await publish({ old, more: 'a little' })
    await peer.pinAdd(name, options)
    assert.deepEqual(await pinsOf(peer), [third])
  })

test('an unavailable version, an older record and an expired one leave the last good version', async (t) => {
  const { author, name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  await publish({ notes: 'one' })
  await peer.pinAdd(name, follow)
  const { ipns } = depsOf(peer).needOnline().components
  const resolve = t.mock.method(ipns, 'resolve')
  const signal = new AbortController().signal
  await peer.pinAdd(name, follow)
  const [namePeer] = resolve.mock.calls[0].arguments
  const oldRecord = await ipns.resolve(namePeer, { signal })

  const second = await publish({ notes: 'two' })
  await peer.pinAdd(name, follow)

  resolve.mock.mockImplementation(async () => oldRecord)
  await assert.rejects(peer.pinAdd(name, follow), { message: /older/ })
  resolve.mock.restore()

  const laterMs = Date.now() + 400 * dayMs
  const clock = t.mock.method(depsOf(peer).clock, 'nowMs', () => laterMs)
  await assert.rejects(peer.pinAdd(name, follow), { code: /IPNS_(EXPIRED|NOT_FOUND)/ })
  assert.equal((await untilFollow(peer, ({ state }) => state === 'waiting')).cid, second)
  clock.mock.restore()

  await publish({ film: bytesOf(20 * MiB, 3) })
  const onProgress = ({ done }) => done > MiB && void author.close()
  await assert.rejects(peer.pinAdd(name, { ...follow, onProgress }), { code: 'NO_PROVIDERS' })
  assert.deepEqual(await pinsOf(peer), [second])
})

test('`follow rm` leaves an ordinary pin, and `pin rm` of the name ends both', async (t) => {
  const { name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  const cid = await publish({ notes: 'one' })

  await peer.pinAdd(name, follow)
  assert.match((await peer.pinRemove(cid)).note, /pinned again/)
  await until('it is pinned again', async () => (await pinsOf(peer)).join() === cid)

  assert.deepEqual(await peer.follows.remove(name), { path: name })
  assert.deepEqual(await followsOf(peer), [])
  assert.deepEqual(await Array.fromAsync(peer.pinList(), (pin) => [pin.cid, pin.forNames]), [[cid, undefined]])

  await peer.pinRemove(name)
  await peer.pinAdd(name, follow)
  await peer.pinRemove(name)
  await peer.gc()
  assert.deepEqual([await followsOf(peer), isStored(peer, cid)], [[], false])
})

test('a name counts as checked only if another peer has answered, or on a hub', async (t) => {
  const { author, name, publish, openPeer, start } = await withAuthor(t)
  const cid = await publish({ notes: 'one' })
  const peer = await openPeer()
  await peer.pinAdd(name, follow)
  await author.close()
  const closed = new Date().toISOString()

  await assert.rejects(peer.pinAdd(name, follow), { code: 'IPNS_NOT_FOUND', message: /no other peer/ })
  const info = await untilFollow(peer, ({ state }) => state !== 'unchecked')
  assert.deepEqual([info.state, info.cid, info.checked <= closed], ['waiting', cid, true])

  await peer.close()
  const hub = await start('follower', { ...open, hub: true, bootstrap: [] })
  await hub.pinAdd(name, follow)
  assert.equal((await followsOf(hub))[0].state, 'current')
})

test('a request that fails follows nothing', async (t) => {
  const { name, publish, openPeer, member } = await withAuthor(t)
  const peer = await openPeer()
  const cid = await publish({ film: bytesOf(MiB, 1) })

  await assert.rejects(peer.pinAdd(cid, follow), { code: 'REQUEST_INVALID', message: /IPNS name/ })
  await assert.rejects(peer.pinAdd(name, { ...follow, expiresMs: Date.now() + dayMs }), { code: 'REQUEST_INVALID' })
  await assert.rejects(peer.pinAdd(name, { ...follow, maxSize: 1_000 }), { code: 'DAG_TOO_LARGE' })
  assert.deepEqual([await followsOf(peer), await pinsOf(peer)], [[], []])

  const inCluster = await member()
  await assert.rejects(inCluster.pinAdd(name, follow), { code: 'REQUEST_INVALID', message: /public/ })
  assert.deepEqual(await followsOf(inCluster), [])
})

test('a followed part stays readable by its path, and the paths of old versions end', async (t) => {
  const { author, name, publish, openPeer } = await withAuthor(t)
  const peer = await openPeer()
  const first = await publish({ 'tables/a': 'one', other: 'one' })
  await peer.pinAdd(`${name}/tables`, follow)
  await publish({ 'tables/a': 'one', other: 'two' })
  await peer.pinAdd(`${name}/tables`, follow)

  await author.close()
  await peer.gc()
  assert.equal(`${await buffer(peer.cat(`${name}/tables/a`))}`, 'one')
  assert.equal(isStored(peer, first), false)
})

test('a cluster replicates each version, publishes none, and reuses only the previous one', async (t) => {
  const { author, name, point, publish, member, start, sent } = await withAuthor(t)
  const peer = await member()
  await (await start('second')).join((await peer.invite()).line)
  const options = { follow: true, public: true, wait: 2 }

  const large = bytesOf(3 * MiB, 1)
  const first = await publish({ large })
  assert.equal((await peer.pinAdd(name, options)).held, 2)

  // The cluster has this file too, which the author must not be able to tell.
  const guessed = bytesOf(MiB / 2, 2)
  const own = (await peer.add(guessed)).cid
  const second = await publish({ large, guessed })
  let sentBefore = await sent()
  await peer.pinAdd(name, options)
  const sentBytes = (await sent()) - sentBefore
  assert.ok(sentBytes > guessed.byteLength && sentBytes < MiB, `${sentBytes}`)

  await peer.pinAdd(name, options)
  assert.deepEqual(await pinsOf(peer), [own, second].sort())
  assert.deepEqual(await Array.fromAsync(peer.pinList({ removed: true }), ({ cid }) => cid), [first])
  assert.deepEqual(await listAt({ peer }), [])

  // A version that is one of the cluster's own pins is fetched too, and leaves that pin when it ends.
  const pinned = bytesOf(MiB / 2, 3)
  const ownToo = (await peer.add(pinned)).cid
  await point((await author.add(pinned)).cid)
  sentBefore = await sent()
  await peer.pinAdd(name, options)
  assert.ok((await sent()) - sentBefore >= pinned.byteLength)

  const last = await point(await addText(author, 'the end'))
  await peer.pinAdd(name, options)
  await peer.follows.remove(name)
  assert.deepEqual(await pinsOf(peer), [own, ownToo, last].sort())
})

test('an open peer takes no block for a version from what it keeps from strangers', async (t) => {
  const { author, name, point, openPeer, sent } = await withAuthor(t)
  const peer = await openPeer()
  const secret = bytesOf(MiB / 2, 1)
  const { cid } = await peer.add(secret, { pin: false })
  await depsOf(peer).needOnline().components.servedContent.withhold(link({ cid }))

  await point((await author.dag.put({ link: link(await author.add(secret)) })).cid)
  await peer.pinAdd(name, follow)
  assert.ok((await sent()) > secret.byteLength)
})
