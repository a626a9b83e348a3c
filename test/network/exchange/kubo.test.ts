// Fetching in virtual time from a program that speaks Bitswap as Kubo does.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ByteReader } from '../../../src/base/frames.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { PeerBudget } from '../../../src/core/peer-budget.ts'
import { times } from '../../../src/core/times.ts'
import { bitswapProtocol, readMessage } from '../../../src/network/exchange/bitswap-message.ts'
import { BitswapPeer, BitswapSupplier } from '../../../src/network/exchange/bitswap-peer.ts'
import { newMemoryBudgets } from '../../../src/network/exchange/memory-budgets.ts'
import { dagOf, leafOf, nodeOf } from './dags.ts'
import { KuboTwin } from './kubo.ts'
import { assertHas, fetchAll, World } from './world.ts'

test('a folder with an empty file is fetched from Kubo, which sends no empty block', async () => {
  await using world = new World()
  const leaves = [leafOf(1_000), Block.of(codecs.raw, new Uint8Array(0)), leafOf(1_000)]
  const root = nodeOf(leaves.map(({ cid }) => cid))
  const dag = { root: root.cid, blocks: [...leaves, root], leaves, bytes: 0 }
  await KuboTwin.join(world, 'kubo', dag.blocks)
  const fetcher = await world.peer('fetcher')
  const report = await fetchAll(world, fetcher, dag)
  assert.equal(report.blocks, 3)
  await assertHas(fetcher, dag)
  assert.ok(world.clock.monotonicMs() < times.stallMs)
})

test('a want is canceled after DONT_HAVE, so that the block is not sent needlessly later', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 50 })
  const [late, ...others] = dag.blocks
  const kubo = await KuboTwin.join(world, 'kubo', others)
  await world.provider('slow', dag.blocks, { delayMs: 2_000 })
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  await world.clock.settle()
  assert.equal(kubo.wanted.size, 0)
  const { blocksSent } = kubo
  await kubo.add(late!)
  assert.equal(kubo.blocksSent, blocksSent)
})

test('a want that is canceled and repeated at once does not reach Kubo as canceled', async () => {
  await using world = new World()
  const { cid } = leafOf(1_000)
  const said: boolean[] = []
  const kubo = world.network.join('kubo')
  await kubo.handle(bitswapProtocol, { streamsMax: 9 }, async (channel) => {
    const reader = new ByteReader((options) => channel.read(options))
    for (let frame = await reader.frame(10_000); frame; frame = await reader.frame(10_000))
      for (const one of readMessage(frame)) if ('want' in one) said.push(!one.want.cancel)
  })
  const { store, network } = await world.peer('peer')
  const unmet = new PeerBudget({ most: 9, each: 9 })
  const peer = new BitswapPeer(
    {
      network,
      store,
      clock: world.clock,
      held: newMemoryBudgets(),
      unmet,
      upload: { bytesPerSecond: Number.POSITIVE_INFINITY },
      onSent: () => {},
    },
    kubo.self,
  )
  const ask = () => {
    const supplier = new BitswapSupplier(peer, { onAnswer: () => {}, onGone: () => {} })
    supplier.ask([cid])
    return supplier
  }
  ask().close()
  ask()
  await world.clock.settle()
  assert.deepEqual(said, [true, true])
})
