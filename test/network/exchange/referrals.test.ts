// To whom a seeder refers, and who stays out of crowds.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { crowdProtocol, encodeQuestion, tagOf } from '../../../src/network/exchange/blocks-protocol.ts'
import { serveBlocks } from '../../../src/network/exchange/blocks-server.ts'
import { crowdLimits, crowdTimes } from '../../../src/network/exchange/crowd/limits.ts'
import { PassingBlocks } from '../../../src/network/exchange/crowd/passing-blocks.ts'
import { Referrals } from '../../../src/network/exchange/crowd/referrals.ts'
import { newMemoryBudgets } from '../../../src/network/exchange/memory-budgets.ts'
import { dagOf } from './dags.ts'
import { assertHas, World } from './world.ts'

const block = { key: 'block', sizeBytes: 1_000 }

test('referrals lead to the seeder in a few steps, and never to a refused peer', async () => {
  const peer = fc.nat(20).map(String)
  const step = fc.record({ asker: peer, refused: fc.option(peer) })

  const holds = (steps) => {
    const referrals = new Referrals()
    const helperOf = new Map()
    for (const { asker, refused } of steps) {
      if (refused) referrals.refuse(asker, { tag: tagOf(refused), forMs: 1_000, isSlow: true }, 0)
      const referral = referrals.refer(asker, block, 0)
      if (refused) assert.notEqual(referral?.tag, tagOf(refused))
      if (referral) assert.ok(helperOf.has(referral.tag))
      helperOf.set(tagOf(asker), referral?.tag)

      let hops = 0
      for (let at = referral?.tag; at !== undefined; at = helperOf.get(at)) assert.ok(++hops <= crowdLimits.depthMax)
    }
  }
  await fc.assert(fc.property(fc.array(step, { maxLength: 80, size: 'max' }), holds))
})

test('a peer that has stopped asking is not named', () => {
  const referrals = new Referrals()
  referrals.refer('a', block, 0)
  assert.equal(referrals.refer('b', block, 1).tag, tagOf('a'))
  assert.equal(referrals.refer('c', block, 1 + crowdTimes.lingerMs), undefined)
})

const emptyStore = { has: () => false }

test('a received block is passed on only for a while', () => {
  let nowMs = 0
  const passing = new PassingBlocks({ monotonicMs: () => nowMs }, emptyStore)
  const [{ cid, bytes }] = dagOf({ leaves: 1 }).leaves
  passing.settle(cid, bytes, 1)
  assert.deepEqual(passing.get(cid), new Uint8Array(bytes))

  nowMs += crowdTimes.lingerMs
  assert.equal(passing.get(cid), undefined)
})

test('a received block is kept only while another fetcher may ask for it', () => {
  const passing = new PassingBlocks({ monotonicMs: () => 0 }, emptyStore)
  const [wanted, unwanted] = dagOf({ leaves: 2, leafBytes: 64 * 1024 }).leaves
  passing.settle(wanted.cid, wanted.bytes, 2)
  passing.settle(unwanted.cid, unwanted.bytes, 0)
  assert.equal(passing.get(unwanted.cid), undefined)

  passing.passedOn(wanted.cid)
  const kept = passing.get(wanted.cid)
  assert.deepEqual(kept, new Uint8Array(wanted.bytes))

  passing.passedOn(wanted.cid)
  assert.equal(passing.get(wanted.cid), undefined)
  assert.equal(kept.byteLength, 0, 'its memory is freed')
})

test('a received block leaves memory once the store has it', () => {
  const stored = new Set()
  const passing = new PassingBlocks({ monotonicMs: () => 0 }, stored)
  const [first, second, third] = dagOf({ leaves: 3, leafBytes: 64 * 1024 }).leaves
  passing.settle(first.cid, first.bytes, 1)
  passing.settle(second.cid, second.bytes, 1)
  const kept = passing.get(first.cid)

  stored.add(first.cid)
  passing.settle(third.cid, third.bytes, 1)

  assert.equal(passing.get(first.cid), undefined)
  assert.equal(kept.byteLength, 0, 'its memory is freed')
  assert.deepEqual(passing.get(second.cid), new Uint8Array(second.bytes))
})

test('a block that is withheld when it arrives is not passed on to a peer that waits for it', async () => {
  const clock = { monotonicMs: () => 0, timer: () => () => {} }
  const [{ cid, bytes }] = dagOf({ leaves: 1, leafBytes: 1024 }).leaves
  const recent = new PassingBlocks(clock, emptyStore)
  recent.expect(cid)

  let hasArrived = false
  const arrival = recent.arrival(cid)
  recent.arrival = () => {
    hasArrived = true
    recent.settle(cid, bytes, 1)
    return arrival
  }

  const questions = [[encodeQuestion('want', [cid])]]
  const written = []
  const channel = {
    peer: 'fetcher',
    gone: new AbortController().signal,
    read: async () => questions.shift(),
    write: async (pieces) => void written.push(Buffer.concat(pieces)),
    close: async () => {},
  }
  const deps = { recent, clock, held: newMemoryBudgets(), upload: { bytesPerSecond: 1e9 }, onSent() {} }
  await serveBlocks(channel, { ...deps, mayGet: () => !hasArrived })

  assert.ok(hasArrived)
  assert.ok(!Buffer.concat(written).includes(Buffer.from(bytes)))
})

test('a block from memory is sent whole and counted, although its copy is freed as soon as it is written', async () => {
  const clock = { monotonicMs: () => 0, timer: () => () => {} }
  const [{ cid, bytes }] = dagOf({ leaves: 1, leafBytes: 512 * 1024 }).leaves
  const recent = new PassingBlocks(clock, emptyStore)
  recent.settle(cid, bytes, 1)

  const questions = [[encodeQuestion('want', [cid])]]
  const written = []
  const channel = {
    peer: 'fetcher',
    copies: true,
    gone: new AbortController().signal,
    read: async () => questions.shift(),
    write: async (pieces) => void written.push(Buffer.concat(pieces)),
    close: async () => {},
  }

  const counted = []
  const onSent = (sizeBytes) => counted.push(sizeBytes)
  await serveBlocks(channel, { recent, clock, held: newMemoryBudgets(), upload: { bytesPerSecond: 1e9 }, onSent })

  assert.deepEqual(counted, [bytes.byteLength])
  assert.deepEqual(Buffer.concat(written).subarray(-bytes.byteLength), Buffer.from(bytes))
})

async function twoFetchers(world, { areConnected = true, options = {} } = {}) {
  const dag = dagOf({ leaves: 16, leafBytes: 64 * 1024 })
  const seeder = await world.provider('seeder', dag.blocks, { bytesPerSecond: 500_000 })
  const other = await world.peer('other')
  const fetchers = [await world.peer('a', options.a), await world.peer('b', options.b)]
  for (const { network } of fetchers) await world.clock.until(network.connect(other.network.info))
  if (areConnected) await world.clock.until(fetchers[0].network.connect(fetchers[1].network.info))

  const fetch = async ({ store, exchange }) => {
    using lease = store.lease('fetch')
    await using session = exchange.session(dag.root, lease)
    await session.fetchDag(dag.root)
    return Object.keys(session.report().sources)
  }
  const sources = await world.clock.until(Promise.all(fetchers.map(fetch)))
  for (const fetcher of fetchers) await assertHas(fetcher, dag)
  return { dag, other, fetchers, sources, copies: Math.round(seeder.exchange.status().bytesSent / dag.bytes) }
}

test('the report names the helper, and nothing keeps running afterwards', async () => {
  await using world = new World()
  const { sources, copies } = await twoFetchers(world)
  assert.equal(copies, 1)
  assert.deepEqual(sources[1].sort(), ['a', 'seeder'])

  await world.clock.advance(2 * crowdTimes.lingerMs)
  assert.equal(world.clock.pendingTimers, 0)
})

test('a referral makes nobody dial a stranger', async () => {
  await using world = new World()
  const { fetchers, copies } = await twoFetchers(world, { areConnected: false })
  assert.equal(copies, 2)
  assert.ok(!fetchers[1].network.connected().some(({ peer }) => peer === 'a'))
})

test('a storage machine is not asked, even if the seeder names it', async () => {
  await using world = new World()
  const { sources } = await twoFetchers(world, { options: { b: { isBlind: (peer) => peer === 'a' } } })
  assert.deepEqual(sources[1], ['seeder'])
})

test('a withheld block is not passed on from memory', async () => {
  await using world = new World()
  const { dag, other, fetchers, sources } = await twoFetchers(world, { options: { a: { mayServe: () => false } } })
  assert.deepEqual(sources[1], ['seeder'])

  const channel = await world.clock.until(other.network.open(fetchers[0].network.info, [crowdProtocol]))
  await channel.write([encodeQuestion('want', [dag.leaves[0].cid])])
  assert.deepEqual(await world.clock.until(channel.read()), [Uint8Array.of(0)])
})
