// Fetching in virtual time over Bitswap, and from one good provider among any mix of faulty ones.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { PeerId } from '../../../src/core/peer.ts'
import { times } from '../../../src/core/times.ts'
import { bitswapProtocol, blockPart, messageOf } from '../../../src/network/exchange/bitswap-message.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { type Dag, dagOf, largeDag, leafOf } from './dags.ts'
import { assertHas, bytesFrom, failureOf, fetchAll, World, type WorldPeer } from './world.ts'

const MiB = 1024 * 1024

test('a DAG is fetched over Bitswap, with or without a block protocol supplier', async () => {
  for (const others of [0, 1]) {
    await using world = new World()
    const dag = largeDag()
    const line = { delayMs: 20, bytesPerSecond: 10 * MiB }
    const bitswap = await world.provider('bitswap', dag.blocks, { ...line, onlyBitswap: true })
    for (let other = 0; other < others; other++) await world.provider(`other ${other}`, dag.blocks, line)
    const fetcher = await world.peer('fetcher')
    const report = await fetchAll(world, fetcher, dag)
    await assertHas(fetcher, dag)
    assert.ok(bytesFrom(report, bitswap) > 0)
  }
})

test('a DAG is fetched over Bitswap on a slow link', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3, leafBytes: MiB })
  await world.provider('modem', dag.blocks, { onlyBitswap: true, bytesPerSecond: 60_000 })
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
})

test('a fetch gives up on a supplier that keeps sending unrequested blocks', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  const chatterer = await world.provider('chatterer', [], { onlyBitswap: true, bytesPerSecond: 100_000 })
  await chatterer.network.handle(bitswapProtocol, { streamsMax: 9 }, async () => {
    const channel = await chatterer.network.open('fetcher' as PeerId, [bitswapProtocol])
    const { cid, bytes } = leafOf(100_000)
    for (;;) await channel.write(messageOf([blockPart(cid, bytes)]))
  })
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  const noiseMs = (exchangeLimits.fetchBytesMax / 100_000) * 1_000
  assert.ok(world.clock.monotonicMs() < noiseMs + 2 * (times.stallMs + times.lookUpMs))
})

test('a corrupt block at a Bitswap-only provider fails without delaying the other blocks', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 20, leafBytes: 50_000 })
  await world.provider('rotten', dag.blocks, { onlyBitswap: true, lies: [dag.leaves[3]!] })
  const fetcher = await world.peer('fetcher')
  const failure = await failureOf(fetchAll(world, fetcher, dag))
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.equal(fetcher.store.stats().blocks, dag.blocks.length - 1)
  assert.ok(world.clock.monotonicMs() < 2 * (times.stallMs + times.lookUpMs), `${world.clock.monotonicMs()} ms`)
})

test('many useless providers found before a good one add little delay', async () => {
  const useless: [string, (peer: WorldPeer) => void][] = [
    ['says nothing', ({ network }) => (network.uplink.isStalled = true)],
    ['is never reached', ({ network }) => (network.machine.isOn = false)],
    ['refuses', ({ network }) => (network.machine.refuses = true)],
    [
      'lies',
      ({ network }) => (network.uplink.garble = (bytes) => bytes.map((byte, at) => (at === 100 ? ~byte : byte))),
    ],
    ['lacks it', () => {}],
  ]
  const dag = dagOf({ leaves: 64, leafBytes: MiB / 4, width: 64 })
  const line = { delayMs: 20, bytesPerSecond: 10 * MiB }
  const took = async (count: number, what: string, spoil: (peer: WorldPeer) => void) => {
    await using world = new World()
    for (let index = 0; index < count; index++)
      spoil(await world.provider(`bad ${index}`, what === 'lacks it' ? [] : dag.blocks, line))
    await world.provider('good', dag.blocks, line)
    const fetcher = await world.peer('fetcher')
    await fetchAll(world, fetcher, dag)
    await assertHas(fetcher, dag)
    return world.clock.monotonicMs()
  }
  const aloneMs = await took(0, '', () => {})
  for (const [what, spoil] of useless) {
    const tookMs = await took(12, what, spoil)
    assert.ok(tookMs < aloneMs + 3_000, `${tookMs} ms beside twelve of which each ${what}, ${aloneMs} ms alone`)
  }
})

const faults = [
  'none',
  'slow',
  'stalls',
  'vanishes',
  'comes back',
  'lies',
  'garbles',
  'refuses',
  'hangs',
  'has half',
] as const

const fault = fc.record({
  fault: fc.constantFrom(...faults),
  atMs: fc.nat(3_000),
  delayMs: fc.nat(300),
  bytesPerSecond: fc.constantFrom(MiB, 10 * MiB),
})

type FaultPlan = typeof fault extends fc.Arbitrary<infer Plan> ? Plan : never

async function addFaulty(world: World, name: string, dag: Dag, plan: FaultPlan): Promise<void> {
  const { fault: what, atMs, delayMs, bytesPerSecond } = plan
  const blocks = what === 'has half' ? dag.blocks.filter((_, at) => at % 2 === 0) : dag.blocks
  const line = { delayMs, bytesPerSecond: what === 'slow' ? 5_000 : bytesPerSecond }
  const { network } = await world.provider(name, blocks, { ...line, lies: what === 'lies' })
  if (what === 'refuses') network.machine.refuses = true
  if (what === 'hangs') network.machine.isOn = false
  if (what === 'garbles')
    network.uplink.garble = (bytes) => bytes.map((byte, at) => (at % 7_777 === 0 ? byte ^ 64 : byte))
  world.clock.timer(atMs, () => {
    if (what === 'stalls') network.uplink.isStalled = true
    if (what === 'vanishes' || what === 'comes back') network.vanish()
  })
  world.clock.timer(atMs + 5_000, () => {
    if (what === 'comes back') network.machine.refuses = false
  })
}

test('one good provider is enough, however the others fail', async () => {
  const shape = fc.record({ leaves: fc.integer({ min: 1, max: 60 }), leafBytes: fc.constantFrom(100, 40_000, 300_000) })
  await fc.assert(
    fc.property(
      shape,
      fc.array(fault, { maxLength: 6 }),
      fc.nat(6),
      fc.nat(4_000),
      async (size, plans, place, comesMs) => {
        await using world = new World()
        const dag = dagOf(size)
        const good = () => world.provider('good', dag.blocks, { delayMs: 30, bytesPerSecond: 2 * MiB })
        for (const [index, plan] of plans.entries()) {
          if (index === place) await good()
          await addFaulty(world, `peer ${index}`, dag, plan)
        }
        if (place >= plans.length) world.clock.timer(comesMs, () => void good())
        const fetcher = await world.peer('fetcher')
        const report = await fetchAll(world, fetcher, dag)
        await assertHas(fetcher, dag)
        assert.deepEqual((await fetcher.store.verify()).problems, [])
        assert.equal(report.blocks, dag.blocks.length)
        const tookMs = world.clock.monotonicMs()
        const mostMs = comesMs + (dag.bytes / MiB) * 1_000 + times.dialMs + 2 * times.stallMs
        assert.ok(tookMs < mostMs, `it took ${tookMs} of at most ${mostMs} ms`)
      },
    ),
    { numRuns: 60 },
  )
})
