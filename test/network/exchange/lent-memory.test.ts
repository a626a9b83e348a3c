// Blocks are received into reused buffers. Whether a block is refused, already stored, truncated or read concurrently,
// its bytes never end up in another block, and all buffers are returned when the fetch ends.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { sleep } from '../../../src/base/clock.ts'
import { lentInMemoryMax } from '../../../src/content/store/memory-disk.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { Loans } from '../../../src/network/exchange/loans.ts'
import { keptBytes } from '../../twins/kept-bytes.ts'
import { dagOf } from './dags.ts'
import { assertHas, fetchAll, World, type WorldPeer } from './world.ts'

const MiB = 1024 * 1024

const scene = fc.record({
  leaves: fc.integer({ min: 1, max: 40 }),
  leafBytes: fc.constantFrom(33_000, 100_000, 400_000),
  lies: fc.boolean(),
  diskMs: fc.constantFrom(1, 20, 200),
  present: fc.nat(10),
  read: fc.nat(10),
  uses: fc.nat(10),
  cutMs: fc.nat(500),
})

test('reused buffers never mix the bytes of different blocks', async () => {
  await fc.assert(fc.property(scene, play), { numRuns: 60 })
})

async function play({ leaves, leafBytes, lies, diskMs, present, read, uses, cutMs }: Scene): Promise<void> {
  await using world = new World()
  const dag = dagOf({ leaves, leafBytes })
  await world.provider('near', dag.blocks, { delayMs: 5, bytesPerSecond: 20 * MiB, lies })
  await world.provider('far', dag.blocks, { delayMs: 50, bytesPerSecond: 20 * MiB })
  const fetcher = await world.peer('fetcher', { diskMs, blocks: [] })
  await world.clock.until(put(fetcher, dag.leaves.slice(0, present)))
  using lease = fetcher.store.lease('cut off')
  const session = fetcher.exchange.session(dag.root, lease)
  const kept = dag.leaves.slice(-read - 1).map(({ cid }) => session.get(cid).catch(() => undefined))
  // Who uses a block has its bytes to the end of that, and not for longer.
  const used = dag.leaves.slice(0, uses).map(({ cid, bytes }) =>
    session.use(cid, async (block) => {
      await sleep(world.clock, diskMs * 2)
      assert.ok(Buffer.from(block.bytes).equals(bytes), 'what is used is whole')
    }),
  )
  const outcomes = Promise.allSettled(used)
  const cut = session.fetchDag(dag.root).catch(() => {})
  await world.clock.until(sleep(world.clock, cutMs))
  await world.clock.until(session[Symbol.asyncDispose]())
  await world.clock.until(cut)
  for (const outcome of await world.clock.until(outcomes))
    if (outcome.status === 'rejected') assert.notEqual(outcome.reason.code, 'ERR_ASSERTION')
  // Work that had begun goes on.
  await world.clock.until(sleep(world.clock, diskMs * 4))
  await fetchAll(world, fetcher, dag)
  await assertHas(fetcher, dag)
  for (const [at, block] of (await Promise.all(kept)).entries())
    if (block) assert.ok(Buffer.from(block.bytes).equals(dag.leaves.slice(-read - 1)[at]!.bytes), 'what was read stays')
  const writer = fetcher.store.writer(lease)
  const lent = Array.from({ length: lentInMemoryMax }, () => writer.lend!(100_000))
  assert.ok(lent.every(Boolean), 'all memory is back')
}

test('rereading stored blocks returns their buffers', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 5, leafBytes: 100 })
  const { store, exchange } = await world.peer('holder', { blocks: dag.blocks })
  const get = store.get.bind(store)
  let [read, held] = [0, 0]
  store.get = async (cid, options) => {
    const block = await get(cid, options)
    if (!options?.isPassing || cid.code !== codecs.raw) return block
    read++
    held++
    return Block.known(cid, block.bytes, { bytes: block.bytes, hold: () => void held++, release: () => void held-- })
  }
  using lease = store.lease('test')
  await using session = exchange.session(dag.root, lease)
  await world.clock.until(session.fetchDag(dag.root, { rereads: true }))
  assert.deepEqual({ read, held }, { read: 5, held: 0 })
})

type Scene = typeof scene extends fc.Arbitrary<infer T> ? T : never

async function put({ store }: WorldPeer, blocks: ReturnType<typeof dagOf>['leaves']): Promise<void> {
  using lease = store.lease('test')
  await using writer = store.writer(lease)
  for (const block of blocks) await writer.put(block)
  await writer.flush()
}

// A race with a promise that never settles keeps them on Node.js 24, and not on 26.
test('a session does not retain blocks that it has returned', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 40, leafBytes: MiB, width: 40 })
  await world.provider('near', dag.blocks)
  const fetcher = await world.peer('fetcher')
  const session = fetcher.exchange.session(dag.root, undefined)
  const before = keptBytes()
  for (const { cid } of dag.leaves) await world.clock.until(session.get(cid))
  const kept = keptBytes() - before
  await world.clock.until(session[Symbol.asyncDispose]())
  assert.ok(kept < 10 * MiB, `${kept} bytes are kept`)
})

test('a server returns a buffer once its block is sent or the stream ends, even during the read', async () => {
  await using world = new World()
  const dag = dagOf({ leaves: 3, leafBytes: 100_000 })
  const { store } = await world.provider('near', dag.blocks)
  let lent = 0
  store.lendUnverified = async (cid) => {
    const bytes = await store.unverified(cid)
    lent++
    return { bytes, hold: () => void lent++, release: () => void lent-- }
  }
  const read = (loans: Loans, at: number) => loans.read(dag.leaves[at]!.cid, 100_000)
  await read(new Loans(store, {}), 0)
  assert.equal(lent, 0, 'nothing is lent to a stream that shares its memory with the other end')
  const loans = new Loans(store, { copies: true })
  const first = await read(loans, 0)
  await read(loans, 1)
  loans.sent([first])
  assert.equal(lent, 1)
  const late = read(loans, 2)
  loans[Symbol.dispose]()
  await late
  assert.equal(lent, 0)
})
