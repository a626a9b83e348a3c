// The index of pins against a feed that can lose changes, and the pages that a cluster makes of it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate as turn } from 'node:timers/promises'
import { PinIndex } from '../../../src/peer/operations/overview/pin-index.ts'
import { contentOf, simulatedCluster } from '../silence/cluster.ts'

const { signal } = new AbortController()

function fed(count) {
  const pins = new Map(
    Array.from({ length: count }, (_, at) => [`k${at}`, { cid: `c${at}`, label: `pin ${at}`, atMs: at }]),
  )
  const feed = {
    listings: 0,
    isComplete: true,
    during() {},
    async list(onPin) {
      feed.listings++
      const snapshot = [...pins]
      await turn()
      feed.during()
      for (const [key, pin] of snapshot) onPin(key, pin)
      return feed.isComplete
    },
    watch(onPin, onGap) {
      Object.assign(feed, { onPin, onGap })
      return () => {}
    },
  }
  const index = new PinIndex(feed, { monotonicMs: () => 0 })
  const search = (words = '') => index.search({ words, removed: false }, signal)
  const newest = async () => (await search()).found[0].cid
  return { pins, feed, search, newest }
}

test('a large index is listed once, and then follows the changes', async () => {
  const { feed, search, newest } = fed(1_000)
  assert.equal(await newest(), 'c999')

  feed.onPin('new', { cid: 'new', label: 'Café', atMs: 2_000 })
  assert.deepEqual([await newest(), (await search('cafe')).found.length], ['new', 1])
  feed.onPin('new', undefined)
  assert.deepEqual([await newest(), (await search('cafe')).found.length, feed.listings], ['c999', 0, 1])
})

test('after a gap it finds a missed removal, but not from an incomplete listing', async () => {
  const { pins, feed, search, newest } = fed(1_000)
  await search()
  pins.delete('k999')

  feed.isComplete = false
  feed.onGap('possible')
  await search()
  await turn()
  feed.isComplete = true
  assert.deepEqual([(await search()).isPartial, await newest()], [true, 'c999'])

  await turn()
  assert.deepEqual([(await search()).isPartial, await newest()], [false, 'c998'])
})

test('a listing does not undo a change that arrived while it ran', async () => {
  const { feed, search } = fed(1_000)
  feed.during = () => {
    feed.onPin('k999', undefined)
    feed.onPin('new', { cid: 'new', label: undefined, atMs: 2_000 })
  }
  assert.deepEqual(
    (await search()).found.slice(0, 2).map(({ cid }) => cid),
    ['new', 'c998'],
  )
})

test('with more members than copies, each lists the newest first, also after a new label and a removal', async () => {
  using machines = await simulatedCluster(5)
  const cids = []
  for (const [at, { peer }] of machines.entries()) {
    cids.unshift((await machines.call(peer.add(contentOf(`pin ${at}`), { label: `pin ${at}` }))).cid)
    await machines.run(1_000)
  }
  await machines.call(machines[1].peer.pinSet(cids[4], { label: 'oldest' }))
  await machines.call(machines[2].peer.pinRemove(cids[1]))
  await machines.run(30_000)

  for (const { peer } of machines) {
    const content = (options) => machines.call(peer.overview.content(options))
    const first = await content({ most: 3 })
    const second = await content({ most: 3, after: first.next })
    assert.deepEqual(
      [...first.pins, ...second.pins].map(({ label }) => label),
      ['pin 4', 'pin 2', 'pin 1', 'oldest'],
    )
    assert.deepEqual([first.total, second.next, first.pins[0].held], [4, undefined, 3])

    assert.deepEqual(
      (await content({ removed: true })).pins.map(({ cid }) => cid),
      [cids[1]],
    )
    assert.equal((await content({ words: `ipfs://${cids[0]}/a` })).total, 1)
    assert.deepEqual([(await content({ cid: cids[0] })).total, (await content({ cid: cids[1] })).total], [1, 0])
  }
})
