// Concurrent operations on one member and on several: an acknowledged result holds, whatever the other operation does.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sleep } from '../../../src/base/clock.ts'
import { Block, codecs } from '../../../src/core/block.ts'
import { World } from './world.ts'

const hourMs = 3_600_000

test('content that is pinned again during an unpin or a release stays', async () => {
  await using world = new World()
  await world.join('A', { capacity: 0 })
  for (const name of ['B', 'C']) await world.join(name)
  const { store, pins } = world.peer('A')
  const dag = world.dag()
  const isHere = () => store.pins.get(dag.root) !== undefined
  await world.pin('A', dag, { copies: 2 })
  await world.run(pins.wait(dag.root, 2))

  world.records.writesSlowly = () => sleep(world.clock, 5_000, undefined)
  const unpinning = pins.unpin(dag.root)
  await world.rest(1_000)
  world.records.writesSlowly = undefined
  await world.pin('A', dag, { copies: 1 })
  assert.equal(await world.run(unpinning), true)
  await world.rest(hourMs)
  assert.ok(isHere())
  assert.equal((await world.status(dag))?.held, 1)

  world.records.slowly = () => sleep(world.clock, 5_000, undefined)
  const lettingGo = pins.releaseOwnCopy(dag.root)
  await world.rest(1_000)
  world.records.slowly = undefined
  await world.pin('A', dag, { copies: 2 })
  assert.equal(await world.run(lettingGo), false)
  assert.ok(isHere())
  await world.rest(hourMs)
  assert.ok(isHere())
  assert.equal(await world.run(pins.releaseOwnCopy(dag.root)), true)
  assert.ok(!isHere())
})

test('content that is pinned while this peer leaves is handed over, however small it is', async () => {
  await using world = new World()
  await world.join('A', { capacity: 0 })
  for (const name of ['B', 'C']) await world.join(name)
  const { pins } = world.peer('A')
  world.set('A', { state: 'leaving' })
  await world.rest(1_000)
  assert.ok(pins.drained())
  // Nobody can take it yet.
  for (const name of ['B', 'C']) world.away(name, 'alive')
  const empty = Block.of(codecs.raw, new Uint8Array(0))
  await world.pin('A', { root: empty.cid, blocks: [empty], leaves: [empty], bytes: 0 }, { copies: 2 })
  assert.ok(!pins.drained())
  await world.rest(10_000)
  assert.ok(!pins.drained())
  for (const name of ['B', 'C']) world.back(name)
  await world.rest(5 * 60_000)
  assert.ok(pins.drained())
})

test('the records of many pins that are released at once are read concurrently', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  const pins = Array.from({ length: 12 }, () => world.dag(1))
  for (const dag of pins) await world.pin('A', dag)
  await world.rest()
  world.records.slowly = () => sleep(world.clock, 5_000, undefined)
  await world.run(Promise.all(pins.map(({ root }) => world.peer('B').pins.unpin(root))))
  await world.rest(20_000)
  for (const name of ['A', 'B', 'C']) assert.deepEqual([...world.peer(name).store.pins.list()], [], name)
})

test('a member that starts with a wrong clock expires no pin before it has read other clocks', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  const pins = []
  for (let index = 0; index < 9; index++) {
    const dag = world.dag()
    await world.pin('A', dag, { copies: (index % 3) + 1, expiresMs: world.clock.nowMs() + 12 * hourMs })
    pins.push(dag)
  }
  await world.rest()
  for (const name of ['A', 'B', 'C']) {
    await world.restart(name, { skewMs: 24 * hourMs })
    await world.rest(2 * hourMs)
    await world.restart(name, { skewMs: 0 })
    await world.rest()
    for (const dag of pins) assert.ok(await world.status(dag), name)
  }
  await world.rest(7 * hourMs)
  for (const dag of pins) assert.equal(await world.status(dag), undefined)
})

test('content that is pinned again while its last local copy is being released stays', async () => {
  await using world = await World.of(['A'])
  const { store, pins } = world.peer('A')
  const dag = world.dag()
  await world.pin('A', dag, { copies: 1 })
  await world.rest()
  const change = store.pins.change.bind(store.pins)
  // As on a disk, where nobody sees a change before it is there for certain.
  store.pins.change = async (given) => {
    if (given.reason.kind === 'ended') await sleep(world.clock, 10)
    await change(given)
  }
  const unpinning = pins.unpin(dag.root)
  await world.rest(5)
  await world.pin('A', dag, { copies: 1 })
  assert.equal(await world.run(unpinning), true)
  await world.rest(hourMs)
  await store.gc()
  assert.deepEqual(await world.holders(dag), ['A'])
  const pinRequests = () => world.records.pins().flatMap(({ pinRequests }) => pinRequests.map(({ id }) => id))
  const before = pinRequests()
  await world.restart('A')
  await world.rest(hourMs)
  assert.deepEqual(pinRequests(), before)
})

test('after a concurrent pin and unpin, the content is either pinned and stored, or neither', async () => {
  await using world = new World()
  await world.join('A', { capacity: 0 })
  const { store, pins } = world.peer('A')
  const dag = world.dag()
  const change = store.pins.change.bind(store.pins)
  const begun = Promise.withResolvers<void>()
  store.pins.change = async (...given) => {
    begun.resolve()
    await sleep(world.clock, 10)
    await change(...given)
  }
  const pinning = world.pin('A', dag, { copies: 1 })
  await begun.promise
  assert.equal(await world.run(pins.unpin(dag.root)), true)
  await pinning
  await world.rest(hourMs)
  await store.gc()
  assert.equal((await world.status(dag)) !== undefined, (await world.holders(dag)).length > 0)
})

test('a replica needs a proof if the own copy goes while its record is being read', async () => {
  await using world = await World.of(['a', 'b', 'c'])
  const [dag, { pins, store }] = [world.dag(), world.peer('a')]
  await world.pin('a', dag, { copies: 3 })
  await world.rest()
  const reasons: string[] = []
  store.pins.guard((_name, _root, { kind }) => void reasons.push(kind))
  let reads = 0
  // The first read is that of the new request.
  world.records.slowly = async () => void (++reads === 2 && (await pins.releaseOwnCopy(dag.root)))
  await world.pin('a', dag, { copies: 2, offload: true })
  await world.rest(180_000)
  assert.deepEqual(reasons, ['proven'])
})
