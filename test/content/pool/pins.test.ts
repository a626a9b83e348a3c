// Grouped and damaged pins over days and months of virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Groups } from '../../../src/content/pins/groups/group-access.ts'
import { pinKey } from '../../../src/content/pins/pin.ts'
import { contentOf, dayMs, hourMs, worldOf } from './world.ts'

const large = contentOf(130_000, 200_000)
const small = contentOf(10_000, 30_000)
const pinRequest = (copies, elsewhere = false) => ({ copies, elsewhere, endsAfterMs: undefined })
const stored = (world, { blocks }) => blocks.filter(({ cid }) => world.holders(cid) > 0).length

test('a large pin that was added twice frees its space when it is removed', async () => {
  using world = await worldOf([{}, {}, {}])
  const [anna] = world
  await world.call(anna.program.pin(large, pinRequest(2)))
  await world.pass()
  await world.call(anna.program.pin(large, pinRequest(3)))
  await world.pass()
  assert.equal(world.holders(large.root), 3)
  await world.call(anna.program.pins.unpin(large.root))
  await world.pass(hourMs, 3)
  assert.equal(stored(world, large), 0)
})

test('the groups of a large pin follow a change of its copies', async () => {
  using world = await worldOf([{}, {}, {}, {}])
  const [anna, ben] = world
  await world.call(anna.program.stream(large, 2))
  await world.pass()

  for (const copies of [3, 1]) {
    await world.call(ben.program.pins.setCopies(large.root, { copies, mayLower: true }))
    await world.pass(hourMs, 3)
    assert.deepEqual(new Set(large.blocks.map(({ cid }) => world.holders(cid))), new Set([copies]))
  }
})

test('the record of a removed pin stays until an absent member is back', async () => {
  using world = await worldOf([{}, {}, {}, {}, {}])
  const [anna, ...others] = world
  const records = ({ program }) => program.recordVersions.join()
  await world.call(anna.program.pin(small, pinRequest(1)))
  await world.pass()
  await world.call(anna.program.pins.unpin(small.root))
  await world.pass(hourMs, 2)
  const owner = others.find(records)
  const ended = records(owner)
  others.find((other) => !records(other)).cutOff()
  await world.pass()
  await world.pass(27 * dayMs, 2)
  assert.equal(records(owner), ended)
  world.reconnect()
  await world.pass()
  await world.pass(2 * hourMs, 2)
  assert.notEqual(records(owner), ended)
})

test('groups that outlive the deleted record of their pin are released', async () => {
  using world = await worldOf([{}, {}, {}])
  const [{ program }] = world
  await world.call(program.stream(large, 2))
  await world.pass(0, 2)
  assert.equal(stored(world, large), large.blocks.length)
  using set = program.pins.pool.open('unused')
  await world.call(set.deps.records.remove(pinKey(large.root)))
  await world.pass(hourMs, 4)
  assert.equal(stored(world, large), 0)
})

test('an offloading add that stood still for days fails, and pins nothing', async () => {
  using world = await worldOf([{}, {}, {}])
  const [anna, ben] = world
  const streaming = anna.program.stream(large, 1)
  streaming.catch(() => {})
  assert.ok(await world.cluster.time.run(60_000, () => ben.program.recordVersions.length >= 2))
  world.cluster.skip(3 * dayMs)
  await assert.rejects(world.call(streaming), { code: 'NOT_KEPT', message: /add it again/ })
  assert.equal(await world.call(ben.program.pins.status(large.root)), undefined)
})

test('the parts of an add that finished while its machine was cut off wait for its return', async () => {
  using world = await worldOf([{ capacity: 0 }, {}, {}])
  const [laptop] = world
  const { pins } = laptop.program
  const pin = pins.pin
  pins.pin = async (...given) => {
    await new Promise((resolve) => world.cluster.time.schedule(20_000, resolve))
    laptop.cutOff()
    return await pin.apply(pins, given)
  }
  await world.call(laptop.program.stream(large, 2))
  await world.pass()
  assert.ok(!laptop.holds(large.blocks[0].cid))
  await world.pass(5 * dayMs, 3)
  world.reconnect()
  await world.pass(0, 2)
  await world.pass(hourMs, 2)
  assert.equal(stored(world, large), large.blocks.length)
  assert.equal((await world.call(pins.status(large.root))).held, 2)
})

test('what survives of a damaged pin is kept by its new holders', async () => {
  using world = await worldOf([{}, {}, {}])
  const [anna] = world
  const [lost, ...surviving] = small.blocks.map(({ cid }) => cid)
  const pinning = anna.program.pin(small, pinRequest(3))
  await world.cluster.time.run(1_000, () => anna.holds(lost))
  anna.rot([lost])
  await world.call(pinning)
  await world.pass(0, 2)
  await world.call(world.cluster.stop(anna.peer))
  await world.pass(hourMs, 2)
  assert.deepEqual(
    surviving.map((cid) => world.holders(cid)),
    surviving.map(() => 3),
  )
})

test('a lost block does not make the machine that added a pin divide it again and again', async () => {
  using world = await worldOf([{ capacity: 0 }, {}])
  const [anna, ben] = world
  await world.call(anna.program.pin(large, pinRequest(1)))
  await world.pass()
  const records = ben.program.recordVersions.length
  for (const machine of world) machine.rot([large.blocks[0].cid])
  await world.call(ben.program.scrub())
  await world.pass(0, 2)
  await world.pass(hourMs, 3)
  assert.equal(ben.program.recordVersions.length, records)
})

test("'wait' outlasts groups whose coordinators were silent for a moment", async (t) => {
  using world = await worldOf([{}, {}, {}])
  const { cluster, call } = world
  const { program } = world[0]
  await call(program.pin(large, pinRequest(2)))
  await world.pass()
  const silence = t.mock.method(Groups.prototype, 'states', async (known) =>
    Array.from(known, ([key, pin]) => ({ key, pin })),
  )
  cluster.skip(hourMs)
  await cluster.time.run(40_000)
  const asked = silence.mock.callCount()
  assert.ok(await cluster.time.run(40_000, () => silence.mock.callCount() > asked))
  silence.mock.restore()
  assert.match(
    (await call(program.pins.shortage({}))).reasons[0].why,
    /no online machine reports where that data is stored/,
  )
  await call(program.peer.wait())
})
