// Peers that try to exhaust a server's memory by not reading answers or not finishing messages. Their memory use is
// bounded, they are eventually dropped, and honest peers, including slow ones, are still served.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { varintBytes } from '../../../src/base/frames.ts'
import { PeerBudget } from '../../../src/core/peer-budget.ts'
import { times } from '../../../src/core/times.ts'
import { bitswapProtocol, messageOf, wantPart } from '../../../src/network/exchange/bitswap-message.ts'
import { blocksProtocol, encodeQuestion } from '../../../src/network/exchange/blocks-protocol.ts'
import { Incoming } from '../../../src/network/exchange/incoming.ts'
import { exchangeLimits } from '../../../src/network/exchange/limits.ts'
import { type Dag, dagOf, largeDag, leafOf } from './dags.ts'
import { assertHas, fetchAll, World, type WorldPeer } from './world.ts'

const MiB = 1024 * 1024

/** Most that the victim had to keep at any time, and how it stands after the hostile ones must have been dropped. */
async function watched(world: World, { exchange }: WorldPeer): Promise<{ most: number; left: number }> {
  let most = 0
  for (let ms = 0; ms < 2.5 * times.stallMs; ms += 500) {
    await world.clock.advance(500)
    most = Math.max(most, exchange.status().heldBytes)
  }
  return { most, left: exchange.status().heldBytes }
}

const wantsOf = ({ leaves }: Dag) =>
  messageOf(leaves.map(({ cid }) => wantPart({ cid, cancel: false, type: 'block', sendDontHave: true })))

test('peers that request on many streams and never read get little memory, and are dropped', async () => {
  await using world = new World()
  const dag = largeDag()
  const victim = await world.provider('victim', dag.blocks)
  const question = encodeQuestion(
    'want',
    dag.leaves.map(({ cid }) => cid),
  )
  for (let peer = 0; peer < 4; peer++) {
    const hostile = world.network.join(`hostile ${peer}`)
    for (let stream = 0; stream < exchangeLimits.blocksStreamsMax / 2; stream++)
      void (await hostile.open(victim.network.info, [blocksProtocol])).write([question]).catch(() => {})
    const message = wantsOf(dag)
    for (let stream = 0; stream < 8; stream++)
      void (await hostile.open(victim.network.info, [bitswapProtocol])).write(message).catch(() => {})
    await hostile.handle(bitswapProtocol, { streamsMax: 9 }, () => new Promise(() => {}))
  }
  const { most, left } = await watched(world, victim)
  assert.ok(most > MiB && most <= 4 * exchangeLimits.heldBytesPerPeer, `${most} bytes were kept`)
  assert.equal(left, 0)
  const served = [...victim.network.channels].filter(({ protocol }) => protocol === blocksProtocol)
  assert.equal(served.length, 0, 'streams are left')
})

test('an honest peer is served however many hostile peers there are', async () => {
  await using world = new World()
  const dag = largeDag()
  const victim = await world.provider('victim', dag.blocks)
  for (let peer = 0; peer < 100; peer++) {
    const hostile = world.network.join(`hostile ${peer}`)
    const channel = await hostile.open(victim.network.info, [blocksProtocol])
    void channel.write([encodeQuestion('want', [...dag.leaves.map(({ cid }) => cid)])]).catch(() => {})
  }
  await world.clock.settle()
  const fetcher = await world.peer('fetcher')
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  assert.ok(victim.exchange.status().heldBytes <= exchangeLimits.heldBytesMax)
})

test('long want-lists are processed gradually, whether or not their blocks are stored', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 2_000, leafBytes: 2_000, width: 1_000 })
  const victim = await world.provider('victim', dag.blocks)
  const here = wantsOf(dag)
  const elsewhere = wantsOf(dagOf({ leaves: 20_000, leafBytes: 10, width: 1_000 }))
  const hostile = world.network.join('hostile')
  await hostile.handle(bitswapProtocol, { streamsMax: 9 }, () => new Promise(() => {}))
  for (let stream = 0; stream < 8; stream++)
    void (await hostile.open(victim.network.info, [bitswapProtocol]))
      .write(stream % 2 ? here : elsewhere)
      .catch(() => {})
  const { most, left } = await watched(world, victim)
  assert.ok(most <= 2 * exchangeLimits.heldBytesPerPeer, `${most} bytes were kept`)
  assert.equal(left, 0)
})

test('wants are accepted only as fast as the peer reads the answers', async () => {
  await using world = new World()
  const victim = await world.provider('victim', [leafOf(10)])
  const hostile = world.network.join('hostile')
  await hostile.handle(bitswapProtocol, { streamsMax: 9 }, () => new Promise(() => {}))
  const message = wantsOf(dagOf({ leaves: 50_000, leafBytes: 10, width: 1_000 }))
  void (await hostile.open(victim.network.info, [bitswapProtocol])).write(message).catch(() => {})
  await world.clock.advance(1_000)
  // Most of it has not been looked at, and so counts as kept.
  const bytes = message.reduce((sum, piece) => sum + piece.byteLength, 0)
  assert.ok(victim.exchange.status().heldBytes > 0.9 * bytes)
})

test('a long want-list is read in batches, and few of its wants are kept', async () => {
  await using world = new World()
  const { store, network } = await world.provider('victim', [leafOf(10)])
  let looked = 0
  const has = store.has.bind(store)
  store.has = (cid) => {
    looked++
    return has(cid)
  }
  const { leaves } = dagOf({ leaves: 20_000, leafBytes: 10, width: 1_000 })
  const wants = leaves.map(({ cid }) => wantPart({ cid, cancel: false, type: 'block', sendDontHave: false }))
  const hostile = world.network.join('hostile')
  await (await hostile.open(network.info, [bitswapProtocol])).write(messageOf(wants))
  await world.clock.settle()
  assert.ok(looked > 0 && looked < 2_000, `${looked} wants at a time`)
  await world.clock.advance(500)
  assert.equal(looked, leaves.length)
  // Those that wait for their blocks are looked at again every second.
  await world.clock.advance(1_000)
  assert.equal(looked - leaves.length, exchangeLimits.bitswapWantsMax)
})

test('unfinished messages do not hold memory for long', async () => {
  await using world = new World()
  const victim = await world.provider('victim', [leafOf(10)])
  const hostile = world.network.join('hostile')
  for (let stream = 0; stream < 100; stream++) {
    const channel = await hostile.open(victim.network.info, [bitswapProtocol])
    await channel.write([varintBytes(exchangeLimits.bitswapMessageBytesMax), new Uint8Array(1_000)])
  }
  const { most, left } = await watched(world, victim)
  assert.ok(most > 0 && most <= exchangeLimits.heldBytesPerPeer, `${most} bytes were kept`)
  assert.equal(left, 0)
  assert.equal(victim.network.channels.size, 0, 'streams are left')
})

test('thousands of empty messages do not block the event loop', async () => {
  await using world = new World()
  const victim = world.network.join('victim')
  let dealt = 0
  await victim.handle(bitswapProtocol, { streamsMax: 1 }, async (channel) => {
    const budget = new PeerBudget({ most: MiB, each: MiB })
    const incoming = new Incoming(channel, { clock: world.clock, budget })
    while (await incoming.next(MiB, async () => {})) dealt++
  })
  const hostile = world.network.join('hostile')
  const channel = await hostile.open(victim.info, [bitswapProtocol])
  await channel.write([new Uint8Array(10_000)])
  await world.clock.settle()
  assert.ok(dealt < 2_000, `${dealt} messages at a time`)
  await world.clock.advance(1_000)
  assert.equal(dealt, 10_000)
})

test('a peer that reads slowly but steadily receives everything', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 2, leafBytes: MiB })
  const victim = await world.provider('victim', dag.blocks)
  const slow = world.network.join('slow')
  const channel = await slow.open(victim.network.info, [blocksProtocol])
  await channel.write([
    encodeQuestion(
      'want',
      dag.blocks.map(({ cid }) => cid),
    ),
  ])
  let bytes = 0
  const read = async () => {
    while (bytes < dag.bytes) {
      await new Promise<void>((resolve) => world.clock.timer(times.stallMs / 2, resolve))
      for (const piece of (await channel.read()) ?? []) bytes += piece.byteLength
    }
  }
  await world.clock.until(read())
  assert.ok(bytes >= dag.bytes)
})
