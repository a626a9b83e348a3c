// A series of small fetches from one peer shares a stream.
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { leafOf } from './dags.ts'
import { fetchAll, World } from './world.ts'

const blocks = Array.from({ length: 30 }, (_, at) => leafOf(100 + at))
const [large, last] = [leafOf(1 << 20), leafOf(99)]

async function afterSeries(world) {
  await world.provider('provider', [...blocks, large, last], { bytesPerSecond: 100_000 })
  const peer = await world.peer('fetcher')
  const opened = mock.method(peer.network, 'open').mock
  const fetch = ({ cid }, options) => fetchAll(world, peer, { root: cid }, options)
  for (const block of blocks) await fetch(block)
  return { opened, fetch }
}

test('a series of fetches stops opening streams, and closes the last one after a pause', async () => {
  await using world = new World()
  const { opened } = await afterSeries(world)
  assert.equal(opened.callCount(), exchangeLimits.seriesFetchesMin)
  const aborted = mock.method(await opened.calls.at(-1).result, 'abort').mock
  await world.clock.advance(exchangeLimits.idleStreamMs)
  assert.equal(aborted.callCount(), 1)
})

test('a stream that owes an answer is not used again', async () => {
  await using world = new World()
  const { opened, fetch } = await afterSeries(world)
  const stop = new AbortController()
  world.clock.timer(100, () => stop.abort(new Error('stopped')))
  await assert.rejects(fetch(large, { signal: stop.signal }), /stopped/)
  assert.equal((await fetch(last)).bytes, 99)
  assert.equal(opened.callCount(), exchangeLimits.seriesFetchesMin + 1)
})

test('a stream that breaks while it is idle is replaced', async () => {
  await using world = new World()
  const { opened, fetch } = await afterSeries(world)
  const channel = await opened.calls.at(-1).result
  channel.abort(new Error('cut'))
  await world.clock.advance(1)
  assert.equal((await fetch(last, { patienceMs: 1_000 })).bytes, 99)
})
