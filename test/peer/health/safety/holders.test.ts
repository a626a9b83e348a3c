// What a holder attests after it has lost a block or run out of disk space. Virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../../src/base/clock.ts'
import { pinTimes } from '../../../../src/content/pins/limits.ts'
import { pinKey } from '../../../../src/content/pins/pin.ts'
import { World } from '../../../content/pins/world.ts'

async function heldTwice() {
  const world = await World.of(['a', 'b'], { copies: 2 })
  const other = world.dag(4)
  let dag = world.dag()
  // The reports of b must cross the network.
  while (world.walk(dag)[0] !== 'a') dag = world.dag()
  for (const one of [dag, other]) {
    await world.pin('a', one)
    await world.run(world.peer('a').pins.wait(one.root, 2))
  }
  // Nobody can repair the copy at b.
  for (const name of ['a', 'b']) world.rot(name, dag.blocks[0])
  return { world, dag, other }
}

test('a copy stops counting as soon as its damage is found, and the others go on counting', async () => {
  const { world, dag, other } = await heldTwice()
  await using _world = world
  const { store, pins } = world.peer('b')
  const startMs = world.clock.monotonicMs()
  await world.run(store.verify())
  await world.run(pins.repair())
  assert.ok(!(await world.status(dag, 'a')).holders.includes('b'))
  assert.equal((await world.status(other, 'a')).held, 2)
  assert.ok(world.clock.monotonicMs() - startMs < pinTimes.holdQueueMs)
})

test('a broken copy stops counting although its disk takes no more writes', async () => {
  const { world, dag } = await heldTwice()
  await using _world = world
  const { store, table } = world.peer('b')
  const stalled = Promise.withResolvers()
  table.write = () => stalled.promise
  await world.run(store.verify())
  await world.rest(100)
  const { holders } = await world.status(dag, 'a')
  stalled.resolve()
  assert.ok(!holders.includes('b'))
})

test('repair waits for a withdrawal that another check has begun', async () => {
  const { world, dag } = await heldTwice()
  await using _world = world
  const { store, pins } = world.peer('b')
  const holder = pins.workers.find(({ name }) => name === 'holding copies')
  world.reportsSlowly = () => sleep(world.clock, 500)
  holder.noteFailedAudit(pinKey(dag.root), 'a')
  await world.run(store.verify())
  await world.run(pins.repair())
  assert.ok(!(await world.status(dag, 'a')).holders.includes('b'))
})

test('damage that was found while no peer ran is not attested after the start', async () => {
  const { world, dag } = await heldTwice()
  await using _world = world
  await world.stop('b')
  await world.run(world.peer('b').store.verify())
  await world.restart('b')
  for (let passedMs = 0; passedMs < 5_000; passedMs += 250) {
    await world.clock.advance(250)
    assert.ok(!(await world.status(dag, 'a')).holders.includes('b'))
  }
})

test('a full disk that is freed takes its copies within seconds', async () => {
  await using world = await World.of(['a', 'b'], { copies: 2 })
  const dag = world.dag()
  world.peer('b').isFull = true
  await world.pin('a', dag)
  await world.clock.advance(60_000)
  assert.equal((await world.status(dag)).cause, 'room')
  world.peer('b').isFull = false
  await world.clock.advance(10_000)
  assert.deepEqual((await world.status(dag)).holders.sort(), ['a', 'b'])
})

test('every member knows when content is being copied anywhere', async () => {
  await using world = await World.of(['a', 'b', 'c'])
  world.peer('c').lies = 'fetching'
  let dag = world.dag()
  for (let leaves = 4; world.walk(dag)[0] === 'c'; leaves++) dag = world.dag(leaves)
  await world.pin('a', dag)
  await world.clock.advance(10_000)
  for (const name of ['a', 'b', 'c']) assert.equal((await world.run(world.peer(name).pins.shortage())).isCopying, true)
  world.peer('c').lies = false
  await world.run(world.peer('a').pins.wait(dag.root, 3))
  assert.deepEqual(await world.run(world.peer('c').pins.shortage()), { pins: 0, reasons: [], unreached: [] })
})

test('a member that does not answer makes the answer doubtful', async () => {
  await using world = await World.of(['a', 'b', 'c'])
  world.away('c', 'suspect')
  assert.equal((await world.run(world.peer('a').pins.shortage())).doubt, 'silence')
})

test('the copies of a failed member are not counted even before their coordinator notices the failure', async () => {
  await using world = await World.of(['a', 'b', 'c'])
  let dag = world.dag()
  for (let leaves = 4; world.walk(dag)[0] !== 'b'; leaves++) dag = world.dag(leaves)
  await world.pin('a', dag)
  await world.run(world.peer('a').pins.wait(dag.root, 3))
  await world.clock.advance(60_000)
  const catchUp = world.lag('b')
  world.away('c')
  assert.equal((await world.run(world.peer('a').pins.shortage())).doubt, 'presence')
  catchUp()
  const { pins, doubt } = await world.peer('b').pins.shortage()
  assert.deepEqual({ pins, doubt }, { pins: 1, doubt: undefined })
})

test('lost content that is added again is copied at once', async () => {
  const { world, dag } = await heldTwice()
  await using _world = world
  for (const name of ['a', 'b']) await world.run(world.peer(name).store.verify())
  await world.clock.advance(15 * 60_000)
  assert.equal((await world.status(dag)).held, 0)
  await world.pin('a', dag)
  await world.clock.advance(5_000)
  assert.equal((await world.status(dag)).held, 2)
})
