// Fetching content that is spread over many peers in groups of consecutive blocks, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { Block } from '../../../src/core/block.ts'
import { limits } from '../../../src/core/limits.ts'
import type { FindProviders } from '../../../src/core/ports.ts'
import { times } from '../../../src/core/times.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { type Dag, dagOf, leafOf } from './dags.ts'
import { assertHas, bytesFrom, failureOf, fetchAll, World, type WorldPeer } from './world.ts'

const KiB = 1024
const roundTripMs = 40
const nobody: FindProviders = async function* () {}

interface Spread {
  holders: number
  groupBlocks: number
  copies?: number
  bytesPerSecond?: number
}

/** Peers that hold the groups in turn. None of them is a provider of the root. */
async function spread(world: World, blocks: Block[], options: Spread): Promise<WorldPeer[]> {
  const { holders, groupBlocks, copies = 1, bytesPerSecond = 1024 * KiB } = options
  const peers: WorldPeer[] = []
  for (let holder = 0; holder < holders; holder++) {
    const held = blocks.filter((_, at) => (Math.floor(at / groupBlocks) + holder) % holders < copies)
    peers.push(await world.peer(`holder ${holder}`, { blocks: held, delayMs: roundTripMs, bytesPerSecond }))
  }
  return peers
}

const sentBytes = (peers: WorldPeer[]) => peers.reduce((sum, { exchange }) => sum + exchange.status().bytesSent, 0)

for (const known of ['members', 'providers', 'found by block'] as const)
  test(`40 holders of one slice each are read at once when they are ${known}`, async () => {
    await using world = new World()
    const dag = dagOf({ leaves: 40 * 16, leafBytes: 64 * KiB, width: 1_024 })
    const holders = await spread(world, dag.blocks, { holders: 40, groupBlocks: 16, bytesPerSecond: 256 * KiB })
    if (known === 'providers') world.providers.push(...holders)
    const byBlock: FindProviders = async function* (cid) {
      for (const { store, network } of holders) if (store.has(cid)) yield { ...network.info, via: 'peers' }
    }
    const finding = { members: { members: holders }, providers: {}, 'found by block': { findProviders: byBlock } }
    const fetcher = await world.peer('fetcher', finding[known])
    const report = await fetchAll(world, fetcher, dag)
    const tookMs = world.clock.monotonicMs()
    await assertHas(fetcher, dag)
    for (const holder of holders) assert.ok(bytesFrom(report, holder) > 0)
    assert.ok(tookMs < 11_000, `${tookMs} ms; one slice takes 4,000 and all in turn 160,000`)
    assert.equal(sentBytes(holders), dag.bytes)
  })

test('locating small blocks in large groups costs a fraction of querying everybody about each', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 8_000, leafBytes: 500, width: 1_024 })
  const members = await spread(world, dag.blocks, { holders: 40, groupBlocks: 1_000, copies: 3 })
  const fetcher = await world.peer('fetcher', { members })
  await fetchAll(world, fetcher, dag)
  const perBlock = fetcher.network.machine.sentBytes / dag.blocks.length
  assert.ok(perBlock < 250, `${perBlock} bytes sent per block; querying everybody takes 1,440`)
  assert.ok(world.clock.monotonicMs() < 3_000, `${world.clock.monotonicMs()} ms`)
})

test('a reader that waits for each block needs about one round trip per block', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 1_000 })
  const members = await spread(world, dag.leaves, { holders: 40, groupBlocks: 250 })
  const fetcher = await world.peer('fetcher', { members })
  const session = fetcher.exchange.session(dag.root, undefined)
  for (const { cid } of dag.leaves) await world.clock.until(session.get(cid))
  const roundTrips = world.clock.monotonicMs() / roundTripMs
  assert.ok(roundTrips < 1_200, `${roundTrips} round trips`)
  await world.clock.until(session[Symbol.asyncDispose]())
})

test('with more holders than a fetch has suppliers, idle suppliers are replaced', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 300, width: 16 })
  const members = await spread(world, dag.blocks, { holders: 150, groupBlocks: 2 })
  const fetcher = await world.peer('fetcher', { members })
  let streams = 0
  const onProgress = () => {
    streams = Math.max(streams, fetcher.network.channels.size)
  }
  await fetchAll(world, fetcher, dag, { onProgress })
  await assertHas(fetcher, dag)
  // The streams of replaced suppliers take a moment to close.
  assert.ok(streams <= exchangeLimits.suppliersMax + limits.fetchPeersMax, `${streams} streams`)
})

test('a fetch does not give up before every member has been asked', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3 })
  const members = await spread(world, [], { holders: 200, groupBlocks: 1 })
  for (const { network } of members) network.machine.isOn = false
  members.push(await world.peer('last', { blocks: dag.blocks }))
  const fetcher = await world.peer('fetcher', { members })
  await fetchAll(world, fetcher, dag, { patienceMs: 10_000 })
  await assertHas(fetcher, dag)
})

test('other members are not asked while the providers have everything', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 200, leafBytes: 10 * KiB })
  await world.provider('lacking', [])
  await world.provider('complete', dag.blocks, { delayMs: roundTripMs, bytesPerSecond: 512 * KiB })
  const members = await spread(world, [], { holders: 5, groupBlocks: 1 })
  await fetchAll(world, await world.peer('fetcher', { members }), dag)
  for (const { network } of members) assert.equal(network.machine.sentBytes, 0)
})

test('a small fetch from a hint makes no search, and a hint that lacks the content does not delay one', async () => {
  await using world = new World()
  const [first, second] = [dagOf({ leaves: 3 }), dagOf({ leaves: 3 })]
  const hint = await world.peer('hint', { blocks: first.blocks, delayMs: 10 })
  const provider = await world.peer('provider', { blocks: second.blocks, delayMs: 10 })
  let searches = 0
  const findProviders: FindProviders = async function* () {
    searches++
    yield { ...provider.network.info, via: 'dht' }
  }
  const fetcher = await world.peer('fetcher', { findProviders })
  await fetchAll(world, fetcher, first, { hints: [hint.network.info] })
  assert.equal(searches, 0)
  await fetchAll(world, fetcher, second, { hints: [hint.network.info] })
  assert.ok(world.clock.monotonicMs() < exchangeLimits.hintHeadStartMs)
})

test('unavailable content fails with the usual timeout and message, after few lookups', async () => {
  await using world = new World()
  const cids = Array.from({ length: 500 }, () => leafOf(10).cid)
  const members = await spread(world, [], { holders: 10, groupBlocks: 1 })
  let lookups = 0
  const findProviders: FindProviders = (cid) => {
    lookups++
    return nobody(cid)
  }
  const fetcher = await world.peer('fetcher', { members, findProviders })
  const session = fetcher.exchange.session(cids[0]!, undefined)
  const failure = await failureOf(world.clock.until(session.fetchAll(cids)))
  assert.match(failure.message, /no provider was found/)
  assert.ok(world.clock.monotonicMs() < times.lookUpMs + 3_000)
  assert.ok(lookups < 60, `${lookups} lookups`)
  await world.clock.until(session[Symbol.asyncDispose]())
  assert.equal(world.clock.pendingTimers, 0)
})

test('more unavailable blocks than the frontier holds do not stall the remaining blocks', async () => {
  await using world = new World()
  const lost = Array.from({ length: limits.fetchFrontierMax + 10 }, () => leafOf(8).cid)
  const { leaves } = dagOf({ leaves: 50 })
  await world.provider('provider', leaves)
  const fetcher = await world.peer('fetcher')
  using lease = fetcher.store.lease('fetch')
  const session = fetcher.exchange.session(lost[0]!, lease, { patienceMs: 3_000 })
  const failure = await failureOf(world.clock.until(session.fetchAll([...lost, ...leaves.map(({ cid }) => cid)])))
  await world.clock.until(session[Symbol.asyncDispose]())
  assert.equal(failure.code, 'NO_PROVIDERS')
  assert.equal(fetcher.store.stats().blocks, leaves.length)
})

const holder = fc.record({
  role: fc.constantFrom('member', 'member', 'provider', 'Bitswap provider'),
  fault: fc.constantFrom('none', 'none', 'none', 'stalls', 'vanishes', 'lies'),
  atMs: fc.nat(500),
  delayMs: fc.nat(100),
  groups: fc.uniqueArray(fc.nat(11), { maxLength: 6 }),
})

async function place(world: World, dag: Dag, groupBlocks: number, plans: Plan[]) {
  const members: WorldPeer[] = []
  const available = new Set<Block>()
  for (const [index, { role, fault, atMs, delayMs, groups }] of plans.entries()) {
    const blocks = dag.leaves.filter((_, at) => groups.includes(Math.floor(at / groupBlocks) % 12))
    const options = { blocks, delayMs, lies: fault === 'lies', onlyBitswap: role === 'Bitswap provider' }
    const peer = await world.peer(`peer ${index}`, options)
    ;(role === 'member' ? members : world.providers).push(peer)
    if (fault === 'none') for (const block of blocks) available.add(block)
    world.clock.timer(atMs, () => {
      if (fault === 'stalls') peer.network.uplink.isStalled = true
      if (fault === 'vanishes') peer.network.vanish()
    })
  }
  return { members, available }
}

type Plan = typeof holder extends fc.Arbitrary<infer Value> ? Value : never

test('in any placement, every block that a healthy peer has is fetched', async () => {
  const plans = fc.array(holder, { minLength: 1, maxLength: 14, size: 'max' })
  await fc.assert(
    fc.property(plans, fc.constantFrom(1, 5, 40), async (plans, groupBlocks) => {
      await using world = new World()
      const dag = dagOf({ leaves: 150, leafBytes: 100 })
      const { members, available } = await place(world, dag, groupBlocks, plans)
      const fetcher = await world.peer('fetcher', { members })
      using lease = fetcher.store.lease('fetch')
      const session = fetcher.exchange.session(dag.root, lease)
      const fetching = world.clock.until(session.fetchAll(dag.leaves.map(({ cid }) => cid)))
      await (available.size === dag.leaves.length ? fetching : fetching.catch(() => {}))
      await world.clock.until(session[Symbol.asyncDispose]())
      assert.ok(world.clock.monotonicMs() < 3 * times.lookUpMs, `${world.clock.monotonicMs()} ms`)
      for (const { cid } of available) assert.ok(fetcher.store.has(cid))
    }),
    { numRuns: 15, seed: 1 },
  )
})
