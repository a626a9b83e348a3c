// Every counted copy is audited regularly, whichever members coordinate and hold the pin.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { seededRandom } from '../../../src/base/random.ts'
import { linksOf } from '../../../src/content/files/unixfs/links.ts'
import { randomDescent } from '../../../src/content/pins/sampling.ts'
import { times } from '../../../src/core/times.ts'
import type { Dag } from '../../network/exchange/dags.ts'
import { leafOf, nodeOf } from '../../network/exchange/dags.ts'
import { World } from './world.ts'

const minuteMs = 60_000
const hourMs = 3_600_000

/** Pins that A has given away, and drives all the same. */
async function givenAway(world: World, { count, copies }: { count: number; copies: number }): Promise<Dag[]> {
  const pins: Dag[] = []
  while (pins.length < count) {
    const dag = world.dag(4, 2_000)
    if (world.walk(dag)[0] === 'A') pins.push(dag)
  }
  for (const dag of pins) {
    await world.pin('A', dag, { copies, offload: true })
    await world.run(world.peer('A').pins.wait(dag.root, copies))
    assert.equal(await world.run(world.peer('A').pins.releaseOwnCopy(dag.root)), true)
  }
  await world.run(world.peer('A').store.gc())
  return pins
}

test('a coordinator without the content detects that a holder lost its files, and the holder fetches them again', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'])
  const pins = await givenAway(world, { count: 5, copies: 2 })
  const robbed = world.named(pins[0]!)[0]!
  await world.run(world.empty(robbed))
  await world.rest(10 * minuteMs)
  for (const dag of pins) {
    assert.deepEqual(await world.holders(dag), world.named(dag))
    assert.equal((await world.status(dag))?.held, 2)
  }
  assert.equal(world.peer('A').store.stats().blocks, 0, 'what it asked with was not kept')
})

test('one corrupt block makes a holder check all its replicas', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  const pins = Array.from({ length: 60 }, () => world.dag(2, 100))
  for (const dag of pins) await world.pin('A', dag)
  await world.rest()
  for (const { leaves } of pins) for (const leaf of leaves) world.rot('B', leaf)
  await assert.rejects(world.peer('B').store.get(pins[0]!.leaves[0]!.cid), { code: 'CORRUPT' })
  await world.rest(times.recheckAfterMs + 10_000)
  for (const dag of pins) assert.ok((await world.holders(dag)).includes('B'))
})

test('a coordinator without the content detects and replaces a holder that falsely attests a copy', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'])
  const [dag] = (await givenAway(world, { count: 1, copies: 2 })) as [Dag]
  const liar = world.named(dag)[0]!
  world.peer(liar).lies = 'hashes'
  await world.run(world.empty(liar))
  await world.rest(15 * minuteMs)
  assert.ok(!world.named(dag).includes(liar))
  assert.equal((await world.holders(dag)).filter((name) => name !== liar).length, 2)
})

test('a coordinator audits its own copy too', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  let dag = world.dag()
  while (world.walk(dag)[0] !== 'B') dag = world.dag()
  await world.pin('A', dag, { copies: 1 })
  await world.run(world.peer('A').pins.wait(dag.root, 1))
  assert.deepEqual(world.named(dag), ['B'])
  await world.run(world.empty('B'))
  assert.deepEqual(await world.holders(dag), ['A'])
  await world.rest(5 * minuteMs)
  assert.deepEqual(await world.holders(dag), ['A', 'B'])
})

test('a copy that nobody can check counts for half a day and no longer', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  const [dag] = (await givenAway(world, { count: 1, copies: 1 })) as [Dag]
  const liar = world.named(dag)[0]!
  world.peer(liar).lies = 'hashes'
  await world.run(world.empty(liar))
  await world.rest(13 * hourMs)
  const status = await world.status(dag)
  assert.equal(status?.held, 0)
  assert.match(status?.why ?? '', /has not been proven recently/)
})

test('a coordinator that wakes from a long sleep replaces nobody', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D', 'E'])
  const pins = await givenAway(world, { count: 30, copies: 2 })
  await world.rest(hourMs)
  const before = pins.map((dag) => world.named(dag))
  const { writes } = world.records
  world.wake('A', 60 * hourMs)
  await world.rest(10 * minuteMs)
  assert.deepEqual(
    pins.map((dag) => world.named(dag)),
    before,
  )
  assert.equal(world.records.writes, writes)
})

test('a holder whose fetch never progresses is replaced', async () => {
  await using world = await World.of(['A', 'B', 'C', 'D'])
  let dag = world.dag()
  while (world.walk(dag)[1] !== 'D') dag = world.dag()
  world.peer('D').lies = 'fetching'
  await world.pin('A', dag, { copies: 2 })
  await world.rest(hourMs)
  assert.ok(world.named(dag).includes('D'))
  await world.rest(13 * hourMs)
  assert.ok(!world.named(dag).includes('D'))
  assert.equal((await world.status(dag))?.held, 2)
})

test('every block of a long chain and of a tree can be drawn, at a fraction of the cost of reading all', async () => {
  const blocks = [leafOf(10)]
  for (let at = 0; at < 120; at++) blocks.push(nodeOf([blocks.at(-1).cid]))
  const leaves = [leafOf(10), leafOf(10)]
  blocks.push(...leaves, nodeOf([blocks.at(-1).cid, ...leaves.map(({ cid }) => cid)]))

  const byCid = new Map(blocks.map((block) => [`${block.cid}`, block]))
  const undrawn = new Set(blocks)
  const deps = { linksOf, random: seededRandom(1) }
  let reads = 0
  const read = async (cid) => {
    reads++
    return byCid.get(`${cid}`)
  }

  const draws = 3_000
  for (let draw = 0; draw < draws; draw++)
    for (const block of await randomDescent(deps, blocks.at(-1).cid, read)) undrawn.delete(block)

  assert.equal(undrawn.size, 0)
  assert.ok(reads / draws < 30)
})
