// A series of small reads from one peer skips the search, and falls back to it at the first failure.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { contentOf } from '../../../src/peer/ground/reading/content.ts'
import { leafOf } from './dags.ts'
import { assertHas, World } from './world.ts'

const leaves = (count, firstBytes) => Array.from({ length: count }, (_, at) => leafOf(firstBytes + at))
const [first, many, odd] = [leaves(exchangeLimits.guessAfterReads, 100), leaves(200, 200), leafOf(60_000)]

async function readerIn(world, options = {}) {
  const counts = { searches: 0 }
  async function* findProviders() {
    counts.searches++
    for (const { network } of world.providers) yield { ...network.info, via: 'dht' }
  }
  const peer = await world.peer('reader', { findProviders, ...options })
  const { store, exchange } = peer
  const readOne = async ({ cid, bytes }) => {
    using lease = store.lease('cat')
    await using content = contentOf(
      { store, online: { components: { exchange } }, isPassing: true },
      { root: cid, lease },
    )
    assert.deepEqual(Buffer.from((await content.get(cid)).bytes), Buffer.from(bytes))
  }
  const read = async (blocks) => {
    const [startMs, before] = [world.clock.monotonicMs(), counts.searches]
    await world.clock.until(Promise.all(blocks.map(readOne)))
    return { ms: world.clock.monotonicMs() - startMs, searches: counts.searches - before }
  }
  const beginSeries = async () => {
    for (const block of first) assert.equal((await read([block])).searches, 1)
    await world.clock.advance(1_000)
  }
  return { peer, read, beginSeries }
}

test('a series needs no search and no further stream, and its blocks are cached', async (t) => {
  await using world = new World()
  await world.provider('usual', [...first, ...many])
  const { peer, read, beginSeries } = await readerIn(world, { diskMs: 20 })
  await beginSeries()
  const opened = t.mock.method(peer.network, 'open').mock
  assert.equal((await read([...many, ...many])).searches, 0)
  assert.equal(opened.callCount(), 0)
  await world.clock.until(peer.exchange[Symbol.asyncDispose]())
  await assertHas(peer, { blocks: many })
})

const obstacles = {
  'lacks the block': [[], {}],
  'sends wrong bytes': [[odd], { lies: [odd] }],
  'is slow': [[odd], { bytesPerSecond: 2_000 }],
}
for (const [name, [blocks, options]] of Object.entries(obstacles))
  test(`if the last supplier ${name}, the read searches and the series ends`, async () => {
    await using world = new World()
    const usual = await world.provider('usual', [...first, ...many, ...blocks], options)
    const { read, beginSeries } = await readerIn(world)
    await beginSeries()
    world.providers.length = 0
    await world.provider('other', [odd])
    const { ms, searches } = await read([odd])
    assert.equal(searches, 1)
    assert.ok(ms < 2 * exchangeLimits.hintHeadStartMs, `${ms} ms`)
    world.providers.push(usual)
    assert.ok((await read([many[0]])).searches > 0)
  })

test('a pause ends the series', async () => {
  await using world = new World()
  await world.provider('usual', [...first, odd])
  const { read, beginSeries } = await readerIn(world)
  await beginSeries()
  await world.clock.advance(exchangeLimits.idleStreamMs)
  assert.equal((await read([odd])).searches, 1)
})

test('more reads than a server has streams for wait their turn', async (t) => {
  await using world = new World()
  await world.provider('usual', many)
  const { peer, read } = await readerIn(world)
  const open = peer.network.open.bind(peer.network)
  const streams = { now: 0, most: 0 }
  t.mock.method(peer.network, 'open', async (...given) => {
    streams.most = Math.max(streams.most, ++streams.now)
    const channel = await open(...given)
    channel.gone.addEventListener('abort', () => streams.now--)
    return channel
  })
  assert.equal((await read(many)).searches, many.length)
  assert.equal(streams.most, exchangeLimits.blocksStreamsMax)
})

test('a peer that may not query connected peers does not use the shortcut', async () => {
  await using world = new World()
  await world.provider('usual', [...first, ...many])
  let isMember = true
  const { read, beginSeries } = await readerIn(world, { asksConnected: () => isMember })
  await beginSeries()
  assert.equal((await read([many[0]])).searches, 0)
  isMember = false
  assert.equal((await read([many[1]])).searches, 1)
})

test('a stream is not kept idle while another waits for its slot', async () => {
  await using world = new World()
  await world.provider('usual', many)
  const { exchange } = (await readerIn(world)).peer
  const begin = async ({ cid }) => {
    const session = exchange.session(cid, undefined)
    await session.get(cid)
    return session
  }
  const { blocksStreamsMax: most } = exchangeLimits
  const running = await world.clock.until(Promise.all(many.slice(0, most).map(begin)))
  const waiting = Promise.all(many.slice(most, 2 * most).map(begin))
  await world.clock.advance(100)
  const startMs = world.clock.monotonicMs()
  const end = (sessions) => world.clock.until(Promise.all(sessions.map((one) => one[Symbol.asyncDispose]())))
  await end(running)
  await end(await world.clock.until(waiting))
  assert.ok(world.clock.monotonicMs() - startMs < 1_000)
})
