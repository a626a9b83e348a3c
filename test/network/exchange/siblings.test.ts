// Fetches that run on one machine at the same time share their blocks, and do not depend on each other.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { sleep } from '../../../src/base/clock.ts'
import { codecs } from '../../../src/core/block.ts'
import { dagOf } from './dags.ts'
import { assertHas, World } from './world.ts'

const MiB = 1024 * 1024
const dag = dagOf({ leaves: 100, leafBytes: MiB / 4 })
const line = { bytesPerSecond: 2 * MiB }

async function fetchAfter(world, peer, delayMs, { isKept = true, ...options } = {}) {
  await sleep(world.clock, delayMs)
  using lease = peer.store.lease('fetch')
  await using session = peer.exchange.session(dag.root, lease, options)
  await session.fetchDag(dag.root, { isKept, signal: options.signal })
}

for (const delayMs of [0, 30, 3_000])
  test(`a fetch that begins ${delayMs} ms after another of the same content makes no block travel twice`, async () => {
    await using world = new World()
    const provider = await world.provider('provider', dag.blocks, line)
    const peer = await world.peer('fetcher')
    const both = [fetchAfter(world, peer, 0, { background: true }), fetchAfter(world, peer, delayMs)]
    await world.clock.until(Promise.all(both))
    assert.equal(provider.exchange.status().bytesSent, dag.bytes)
    await assertHas(peer, dag)
  })

test('a fetch stores a shared block even if the fetch that requested it does not', async () => {
  await using world = new World()
  const provider = await world.provider('provider', dag.blocks, line)
  const peer = await world.peer('fetcher')
  await world.clock.until(Promise.all([fetchAfter(world, peer, 0, { isKept: false }), fetchAfter(world, peer, 0)]))
  assert.equal(provider.exchange.status().bytesSent, dag.bytes)
  await assertHas(peer, dag)
})

test('a fetch continues when the fetch that it waited for is stopped', async () => {
  await using world = new World()
  await world.provider('provider', dag.blocks, line)
  const peer = await world.peer('fetcher')
  const stop = new AbortController()
  world.clock.timer(2_500, () => stop.abort(new Error('stopped')))
  const first = assert.rejects(fetchAfter(world, peer, 0, { signal: stop.signal }), /stopped/)
  await world.clock.until(Promise.all([first, fetchAfter(world, peer, 1_000)]))
  await assertHas(peer, dag)
})

test('a fetch with a supplier that has stalled does not hold up one with a better supplier', async () => {
  await using world = new World()
  const crawling = await world.peer('crawling', { blocks: dag.blocks, bytesPerSecond: 100 })
  const good = await world.peer('good', { blocks: dag.blocks })
  const peer = await world.peer('fetcher')
  const first = fetchAfter(world, peer, 0, { hints: [crawling.network.info] })
  const second = fetchAfter(world, peer, 500, { hints: [good.network.info] }).then(() => world.clock.monotonicMs())
  const startMs = world.clock.monotonicMs()
  const [, endMs] = await world.clock.until(Promise.all([first, second]))
  assert.ok(endMs - startMs < 20_000, `${endMs - startMs} ms`)
  await assertHas(peer, dag)
})

// A group's manifest lists every block as raw.
test('a fetch gets a block with the codec that it asked for, whichever another one asked for', async () => {
  await using world = new World()
  const small = dagOf({ leaves: 4 })
  await world.provider('provider', small.blocks, line)
  const peer = await world.peer('fetcher')
  const raw = CID.createV1(codecs.raw, small.root.multihash)
  using lease = peer.store.lease('fetch')
  await using group = peer.exchange.session(raw, lease, {})
  await using reader = peer.exchange.session(small.root, lease, {})
  await using pin = peer.exchange.session(small.root, lease, {})
  const all = [group.get(raw), reader.get(small.root), reader.get(raw), pin.fetchDag(small.root)]
  const blocks = await world.clock.until(Promise.all(all))
  assert.deepEqual(
    blocks.slice(0, 3).map(({ cid }) => cid.code),
    [codecs.raw, codecs.dagPb, codecs.raw],
  )
  await assertHas(peer, small)
})
