// Upload and download limits in virtual time. Traffic is measured on the wire, at the sending machines.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { Throttle, ThrottleShare } from '../../../src/network/exchange/throttle.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { type Dag, dagOf, leafOf, nodeOf } from './dags.ts'
import { assertHas, failureOf, fetchAll, World, type WorldPeer } from './world.ts'

const MiB = 1024 * 1024
const link = { delayMs: 30, bytesPerSecond: 100 * MiB }

const wireBytes = (peers: WorldPeer[]) => peers.reduce((sum, { network }) => sum + network.machine.sentBytes, 0)

/** The senders have averaged the rate since the start, and have sent little more than the content. */
function assertRate(world: World, senders: WorldPeer[], rate: number, dags: Dag[]): void {
  const contentBytes = dags.reduce((sum, { bytes }) => sum + bytes, 0)
  const seconds = world.clock.monotonicMs() / 1_000
  const ratios = [wireBytes(senders), contentBytes].map((bytes) => bytes / seconds / rate)
  assert.ok(ratios[0]! < 1.1 && ratios[1]! > 0.9, `on the wire and in content: ${ratios} of the limit`)
}

/** Runs fetches at the same time, with one driver of the clock. Returns when each of them ended. */
async function fetchTogether(world: World, fetches: [WorldPeer, Dag, { background?: boolean }?][]): Promise<number[]> {
  const run = async ([{ store, exchange }, { root }, options]: (typeof fetches)[number]) => {
    using lease = store.lease('fetch')
    await using session = exchange.session(root, lease, options)
    await session.fetchDag(root)
    return world.clock.monotonicMs()
  }
  return await world.clock.until(Promise.all(fetches.map(run)))
}

const shapes = [
  { rate: 20_000, leaves: 2, leafBytes: MiB },
  { rate: 100_000, leaves: 4, leafBytes: MiB },
  { rate: 100_000, leaves: 300, leafBytes: 5_000 },
  { rate: 2_000_000, leaves: 20, leafBytes: MiB },
]

for (const direction of ['uploadRate', 'downloadRate'])
  for (const onlyBitswap of [false, true])
    test(`${direction} holds ${onlyBitswap ? 'over Bitswap' : 'over the block protocol'}, whatever a block takes`, async () => {
      for (const { rate, ...shape } of shapes) {
        await using world = new World()
        const dag = dagOf({ ...shape, width: 1_024 })
        const [sending, receiving] =
          direction === 'uploadRate' ? [{ uploadRate: rate }, {}] : [{}, { downloadRate: rate }]
        const provider = await world.provider('provider', dag.blocks, { ...link, ...sending, onlyBitswap })
        const fetcher = await world.peer('fetcher', receiving)
        await fetchAll(world, fetcher, dag)
        assertRate(world, [provider], rate, [dag])
        await assertHas(fetcher, dag)
      }
    })

test('one download limit covers all sessions, suppliers and protocols, and the wire is never far ahead', async () => {
  await using world = new World()
  const dags = Array.from({ length: 6 }, () => dagOf({ leaves: 3, leafBytes: MiB }))
  const blocks = dags.flatMap((dag) => dag.blocks)
  for (const name of ['one', 'two', 'Bitswap'])
    await world.provider(name, blocks, { ...link, onlyBitswap: name === 'Bitswap' })
  const fetcher = await world.peer('fetcher', { downloadRate: 100_000 })
  let aheadBytes = 0
  for (let second = 1; second < 180; second++)
    world.clock.timer(second * 1_000, () => {
      aheadBytes = Math.max(aheadBytes, wireBytes(world.providers) - second * 100_000)
    })
  await fetchTogether(
    world,
    dags.map((dag, index) => [fetcher, dag, { background: index % 2 === 0 }]),
  )
  assertRate(world, world.providers, 100_000, dags)
  assert.ok(aheadBytes < 1.5 * MiB, `${aheadBytes} bytes ahead`)
})

test('one upload limit covers all peers and sessions, and none of them starves', async () => {
  await using world = new World()
  const dags = Array.from({ length: 8 }, () => dagOf({ leaves: 4, leafBytes: MiB }))
  const blocks = dags.flatMap((dag) => dag.blocks)
  const provider = await world.provider('provider', blocks, { ...link, uploadRate: 100_000 })
  const [busy, other] = [await world.peer('busy'), await world.peer('other')]
  await fetchTogether(
    world,
    dags.map((dag, index) => [index === 0 ? other : busy, dag]),
  )
  assertRate(world, [provider], 100_000, dags)
})

test('when an upload limit is too low for all receivers, some of them still finish', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 1, leafBytes: 200_000 })
  await world.provider('provider', dag.blocks, { ...link, uploadRate: 4_000 })
  const fetchers: WorldPeer[] = []
  for (let index = 0; index < 8; index++) fetchers.push(await world.peer(`fetcher ${index}`))
  const fetch = async ({ exchange }: WorldPeer) => {
    await using session = exchange.session(dag.root, undefined)
    await session.get(dag.leaves[0]!.cid)
  }
  const outcomes = await world.clock.until(Promise.allSettled(fetchers.map(fetch)))
  assert.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 2)
})

test('large blocks after many small ones keep to the download limit', async () => {
  await using world = new World()
  const leaves = [...Array(100).fill(2_000), ...Array(12).fill(MiB)].map(leafOf)
  const blocks = [...leaves, nodeOf(leaves.map(({ cid }) => cid))]
  const dag = { root: blocks.at(-1)!.cid, blocks, leaves, bytes: 200_000 + 12 * MiB }
  const provider = await world.provider('provider', blocks, link)
  await fetchAll(world, await world.peer('fetcher', { downloadRate: 100_000 }), dag)
  assertRate(world, [provider], 100_000, [dag])
})

test('under a download limit the foreground gets most of it', async () => {
  await using world = new World()
  const dags = Array.from({ length: 4 }, () => dagOf({ leaves: 40, leafBytes: 100_000, width: 64 }))
  const blocks = dags.flatMap((dag) => dag.blocks)
  await world.provider('provider', blocks, link)
  const fetcher = await world.peer('fetcher', { downloadRate: 100_000 })
  const [foregroundMs] = await fetchTogether(
    world,
    dags.map((dag, index) => [fetcher, dag, { background: index > 0 }]),
  )
  assert.ok(foregroundMs! < 60_000, `${foregroundMs} ms; alone it takes 40,000`)
})

test('a fetch of content that nobody has gives up although others use all of the download limit', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 20, leafBytes: MiB })
  await world.provider('provider', dag.blocks, link)
  const fetcher = await world.peer('fetcher', { downloadRate: 100_000 })
  const { cid } = leafOf(10)
  const session = fetcher.exchange.session(cid, undefined)
  const failedMs = failureOf(session.get(cid)).then(() => world.clock.monotonicMs())
  await fetchAll(world, fetcher, dag)
  assert.ok((await world.clock.until(failedMs)) < 60_000, `${await failedMs} ms`)
})

for (const direction of ['uploadRate', 'downloadRate'])
  test(`a change of ${direction} applies to a running fetch`, async () => {
    await using world = new World()
    const dag = dagOf({ leaves: 60, leafBytes: MiB, width: 64 })
    const provider = await world.provider('provider', dag.blocks, { delayMs: 10, bytesPerSecond: 10 * MiB })
    const fetcher = await world.peer('fetcher')
    const { exchange } = direction === 'uploadRate' ? provider : fetcher
    const receivedAt = (atMs: number) =>
      new Promise<number>((resolve) => world.clock.timer(atMs, () => resolve(fetcher.exchange.status().bytesReceived)))
    world.clock.timer(1_000, () => exchange.change({ [direction]: 200_000 }))
    const marks = Promise.all([receivedAt(2_000), receivedAt(62_000)])
    world.clock.timer(62_000, () => exchange.change({}))
    await fetchAll(world, fetcher, dag)
    const [before, after] = await marks
    assert.ok(Math.abs((after - before) / 60 / 200_000 - 1) < 0.1, `${after - before} bytes in a minute`)
    assert.ok(world.clock.monotonicMs() < 68_000, `${world.clock.monotonicMs()} ms`)
    await assertHas(fetcher, dag)
    await world.clock.settle()
    assert.equal(world.clock.pendingTimers, 0)
  })

test('a throttle never passes more than its rate and one burst in any interval', async () => {
  const request = fc.record({ atMs: fc.nat(3_000), slices: fc.integer({ min: 1, max: 20 }) })
  await fc.assert(
    fc.property(fc.array(request), fc.integer({ min: 2_000, max: 50_000_000 }), async (requests, rate) => {
      const clock = new VirtualClock()
      const throttle = new Throttle({ clock })
      throttle.limit(rate)
      const passedMs: number[] = []
      const stream = async ({ atMs, slices }: { atMs: number; slices: number }) => {
        await new Promise<void>((resolve) => clock.timer(atMs, resolve))
        for (let slice = 0; slice < slices; slice++) {
          await throttle.take(throttle.sliceBytes, new AbortController().signal)
          passedMs.push(clock.monotonicMs())
        }
      }
      await clock.until(Promise.all(requests.map(stream)))
      for (const [first, fromMs] of passedMs.entries())
        for (let last = first; last < passedMs.length; last++)
          assert.ok((last - first) * throttle.sliceBytes <= (rate * (passedMs[last]! - fromMs + 101)) / 1_000)
    }),
    { numRuns: 30, seed: 1 },
  )
})

test('twenty streams on a share delay another stream as one would', async () => {
  const clock = new VirtualClock()
  const { signal } = new AbortController()
  const whole = new Throttle({ clock })
  whole.limit(1_000)
  const share = new ThrottleShare({ clock }, whole)

  const guests = Array.from({ length: 20 }, () => share.take(1_000, signal))
  await clock.until(guests[0].then(() => whole.take(1_000, signal)))
  assert.ok(clock.monotonicMs() <= 3_000)

  await clock.until(Promise.all(guests))
  assert.ok(clock.monotonicMs() >= 20_000)
})
