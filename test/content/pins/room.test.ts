// A member's capacity: it counts distinct blocks instead of pin sizes, and is never exceeded.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { pinTimes } from '../../../src/content/pins/limits.ts'
import { HolderSpace, verdictOn } from '../../../src/content/pins/room.ts'
import { times } from '../../../src/core/times.ts'
import { pinReasons } from '../../../src/peer/health/wait/decide.ts'
import { type Dag, leafOf, nodeOf } from '../../network/exchange/dags.ts'
import { World } from './world.ts'

const minuteMs = 60_000

/** The same content with one leaf changed, and maybe some more. */
function versionOf({ leaves }: Dag, more = 0): Dag {
  const size = leaves[0]!.bytes.byteLength
  const next = [...leaves.slice(1), leafOf(size), ...Array.from({ length: more }, () => leafOf(size))]
  const root = nodeOf(next.map(({ cid }) => cid))
  const blocks = [...next, root]
  return { root: root.cid, blocks, leaves: next, bytes: blocks.reduce((sum, { bytes }) => sum + bytes.byteLength, 0) }
}

async function heldBy(world: World, dag: Dag): Promise<number> {
  return (await world.status(dag))?.held ?? 0
}

/** A member that adds, and one that gives so much. */
async function pair(capacity: number): Promise<World> {
  const world = new World()
  await world.join('A', { capacity: 0 })
  await world.join('B', { capacity })
  return world
}

/** A content whose pin this member drives. */
function dagOwnedBy(world: World, name: string): Dag {
  for (;;) {
    const dag = world.dag(10, 1_000)
    if (world.walk(dag)[0] === name) return dag
  }
}

test('accepted bytes fit the capacity, and a fetch is postponed only while space may become free', async () => {
  const bytes = fc.nat({ max: 100 })
  const situation = fc.record({
    needBytes: bytes,
    capacity: bytes,
    usedBytes: bytes,
    comingBytes: bytes,
    isExact: fc.boolean(),
  })
  await fc.assert(
    fc.property(situation, (one) => {
      const verdict = verdictOn(one)
      const fits = one.usedBytes + one.comingBytes + one.needBytes <= one.capacity
      assert.equal(verdict === 'fits', fits)
      if (verdict === 'later') assert.ok(one.comingBytes > 0 || !one.isExact)
    }),
  )
})

test('versions of the same content need space only for their new blocks', async () => {
  await using world = await pair(20_000)
  const versions = [world.dag(10, 1_000)]
  for (let edit = 0; edit < 4; edit++) versions.push(versionOf(versions[edit]!))
  for (const dag of versions) {
    await world.pin('A', dag, { copies: 1 })
    await world.rest(minuteMs)
  }
  for (const dag of versions) assert.equal(await heldBy(world, dag), 1)
  const { heldBytes } = world.peer('B').pins.summary()
  const blocks = new Map(versions.flatMap(({ blocks }) => blocks).map((block) => [block.cid.toString(), block]))
  assert.equal(
    heldBytes,
    [...blocks.values()].reduce((sum, { bytes }) => sum + bytes.byteLength, 0),
  )
})

test('versions that are pinned at the same moment share their room too', async () => {
  await using world = await pair(20_000)
  const first = world.dag(10, 1_000)
  const versions = [first, versionOf(first), versionOf(first)]
  await Promise.all(versions.map((dag) => world.pin('A', dag, { copies: 1 })))
  await world.rest(2 * minuteMs)
  for (const dag of versions) assert.equal(await heldBy(world, dag), 1)
})

test('a version that does not fit is given up: nothing of it stays, and others are untouched', async () => {
  await using world = await pair(20_000)
  await world.join('C', { capacity: 20_000 })
  const first = world.dag(10, 1_000)
  const large = versionOf(first, 8)
  await world.pin('A', first, { copies: 2 })
  await world.rest(minuteMs)
  await world.pin('A', large, { copies: 2 })
  await world.rest(3 * minuteMs)
  const status = await world.status(large)
  assert.deepEqual([status?.held, status?.state], [0, 'waiting'])
  assert.match(status?.why ?? '', /2 members have no room for it/)
  assert.equal(await heldBy(world, first), 2)
  for (const name of ['B', 'C']) {
    const { pins, store } = world.peer(name)
    assert.deepEqual([pins.summary().pins, pins.summary().heldBytes], [1, first.bytes])
    assert.equal(large.leaves.filter(({ cid }) => store.has(cid)).length, 9, 'only what is in both')
  }
})

test('a full member refuses all requests after one garbage collection, not one for each', async () => {
  await using world = await pair(20_000)
  const held = world.dag(10, 1_000)
  await world.pin('A', held, { copies: 1 })
  await world.rest(minuteMs)
  const others = Array.from({ length: 12 }, () => world.dag(12, 1_000))
  for (const dag of others) await world.pin('A', dag, { copies: 1 })
  await world.rest(2 * times.collectSoonMs)
  const { pins, store } = world.peer('B')
  assert.equal(pins.summary().pins, 1)
  await world.rest(2 * times.collectSoonMs)
  assert.equal(store.stats().blocks, held.blocks.length, 'what came to look at has gone')
})

test('unpinning one of two versions gives back what only it had', async () => {
  await using world = await pair(20_000)
  const first = world.dag(10, 1_000)
  const second = versionOf(first, 4)
  for (const dag of [first, second]) await world.pin('A', dag, { copies: 1 })
  await world.rest(2 * minuteMs)
  assert.equal(await heldBy(world, second), 1)
  await world.run(world.peer('A').pins.unpin(first.root))
  await world.rest(2 * minuteMs)
  assert.equal(world.peer('B').pins.summary().heldBytes, second.bytes)
  assert.equal(await heldBy(world, second), 1)
})

test('a member that has just released content waits for the space instead of refusing', async () => {
  await using world = await pair(12_000)
  const [old, next] = [world.dag(10, 1_000), world.dag(10, 1_000)]
  await world.pin('A', old, { copies: 1 })
  await world.rest(minuteMs)
  await world.run(world.peer('A').pins.unpin(old.root))
  await world.rest(2_000)
  await world.pin('A', next, { copies: 1 })
  await world.rest(minuteMs)
  assert.equal(await heldBy(world, next), 1)
})

test('a wait for copies outlasts a member that does not know yet whether it has room', async () => {
  await using world = await pair(12_000)
  const [old, next] = [world.dag(10, 1_000), world.dag(10, 1_000)]
  await world.pin('A', old, { copies: 1 })
  await world.rest(minuteMs)
  await world.run(world.peer('A').pins.unpin(old.root))
  await world.rest(2_000)

  await world.pin('A', next, { copies: 1 })
  await world.rest(2_000)
  assert.equal(pinReasons(await world.status(next))[0].kind, 'copying')
  assert.equal((await world.run(world.peer('A').pins.wait(next.root, 1))).held, 1)
})

test('a wait for copies fails once the member knows that it has no room, even if its report is lost', async () => {
  await using world = await pair(12_000)
  await world.pin('A', world.dag(10, 1_000), { copies: 1 })
  await world.rest(minuteMs)

  world.reportsSlowly = () => Promise.reject(new Error('lost'))
  const next = world.dag(10, 1_000)
  await world.pin('A', next, { copies: 1 })
  await world.rest(minuteMs)
  assert.equal(pinReasons(await world.status(next))[0].kind, 'room')
  await assert.rejects(world.run(world.peer('A').pins.wait(next.root, 1)), { code: 'COPIES_UNAVAILABLE' })
})

test('a fetch that waits for garbage collection still gets its space after a long sleep', async () => {
  await using world = await pair(12_000)
  const [old, next] = [world.dag(10, 1_000), world.dag(10, 1_000)]
  await world.pin('A', old, { copies: 1 })
  await world.rest(minuteMs)
  await world.run(world.peer('A').pins.unpin(old.root))
  await world.rest(2_000)
  await world.pin('A', next, { copies: 1 })
  await world.rest(2_000)
  world.wake('B', 60 * minuteMs)
  await world.rest(minuteMs)
  assert.equal(await heldBy(world, next), 1)
})

test('a member that waits for space to hold its own pin is not treated as surplus', async () => {
  await using world = await pair(12_000)
  await world.join('C')
  const old = dagOwnedBy(world, 'B')
  await world.pin('A', old, { copies: 2 })
  await world.rest(minuteMs)
  await world.run(world.peer('A').pins.unpin(old.root))
  await world.rest(2_000)
  const next = dagOwnedBy(world, 'C')
  await world.pin('B', next, { copies: 2 })
  await world.rest(2_000)
  assert.equal(await heldBy(world, next), 1)
  // Just now it compares all that it keeps with the pins.
  world.wake('B', pinTimes.pinsReconcileEveryMs)
  for (const loop of world.peer('B').loops) loop.wake()
  await world.rest(minuteMs)
  assert.equal(await heldBy(world, next), 2)
})

test('the space of an unused reservation becomes available again', () => {
  const store = { heldBytes: 0, lostBytes: 0, heldSizeOf: () => 0, countHeld: () => () => {} }
  const holdings = { all: () => [], heldBytes: 0, brokenBytes: 0, isRechecking: false }
  const room = new HolderSpace({ store, holdings, onReleased: () => {} }, { capacity: 10 })
  const reservation = room.reserve(8, { reason: 'test', newBytes: 0, [Symbol.dispose]: () => {} })
  const { changes } = room
  assert.equal(room.verdict(5), 'later')
  reservation[Symbol.dispose]()
  assert.equal(room.verdict(5), 'fits')
  assert.ok(room.changes > changes)
})

test('a pin that did not fit beside a running fetch can be requested again after it', () => {
  const holdings = { all: () => [], heldBytes: 0, brokenBytes: 0, isRechecking: false }
  const store = { heldBytes: 0, lostBytes: 0, heldSizeOf: () => 0, countHeld: () => () => {} }
  const room = new HolderSpace({ store, holdings, onReleased: () => {} }, { capacity: 10 })
  const reservation = room.reserve(8, { reason: 'test', newBytes: 0, [Symbol.dispose]: () => {} })
  assert.equal(room.verdict(5), 'later')
  const { changes } = room
  // All of it was here already.
  reservation.keep()
  reservation[Symbol.dispose]()
  assert.ok(room.changes > changes)
  assert.equal(room.verdict(5), 'fits')
})

test('lost blocks that returned another way do not raise the used space above the capacity', () => {
  const store = { heldBytes: 9, lostBytes: 0, heldSizeOf: () => 0, countHeld: () => () => {} }
  const holdings = { all: () => [], heldBytes: 9, brokenBytes: 0, isRechecking: false }
  const room = new HolderSpace({ store, holdings, onReleased: () => {} }, { capacity: 10 })
  Object.assign(store, { heldBytes: 4, lostBytes: 5 })
  assert.equal(room.usedBytes, 9)
  store.heldBytes = 9
  assert.equal(room.usedBytes, 10)
  room.isRepairing = false
  assert.equal(room.usedBytes, 9)
})

test('the used space is the same after a restart', async () => {
  await using world = await pair(20_000)
  const first = world.dag(10, 1_000)
  const second = versionOf(first)
  for (const dag of [first, second]) await world.pin('A', dag, { copies: 1 })
  await world.rest(2 * minuteMs)
  const before = world.peer('B').pins.summary()
  await world.restart('B')
  await world.rest(minuteMs)
  assert.deepEqual(world.peer('B').pins.summary(), before)
  assert.equal(before.heldBytes, first.bytes + 1_000 + second.blocks.at(-1)!.bytes.byteLength)
})

test('a new pin that no member has space for is reported at once to its author, and later to all', async () => {
  await using world = await pair(12_000)
  const [first, second] = [world.dag(10, 1_000), world.dag(10, 1_000)]
  const { pins } = world.peer('A')
  await world.pin('A', first, { copies: 1 })
  assert.equal((await world.run(pins.initialStatus(first.root)))?.why, undefined)
  await world.rest(minuteMs)
  await world.pin('A', second, { copies: 1 })
  const startedMs = world.clock.monotonicMs()
  assert.match((await world.run(pins.initialStatus(second.root)))?.why ?? '', /^1 member has no room for it/)
  assert.ok(world.clock.monotonicMs() - startedMs < 5_000)
  await world.rest(minuteMs)
  for (const name of ['A', 'B']) {
    const { pins, reasons } = await world.run(world.peer(name).pins.shortage())
    assert.deepEqual([pins, reasons.length, reasons[0]?.pins], [1, 1, 1])
    assert.match(reasons[0]!.why, /^1 member has no room for it/)
  }
})

test('a new pin that is too large for the other members is reported to its author', async () => {
  await using world = await World.of(['A'])
  for (const name of ['B', 'C']) await world.join(name, { capacity: 5_000 })
  await world.rest(minuteMs)
  const dag = world.dag(10, 1_000)
  await world.pin('A', dag, { copies: 3 })
  assert.match(
    (await world.run(world.peer('A').pins.initialStatus(dag.root)))?.why ?? '',
    /2 members have no room for it/,
  )
})

test('pinning does not wait for answers if there is plenty of space', async () => {
  await using world = await World.of(['A', 'B', 'C'])
  const dag = world.dag()
  await world.pin('A', dag)
  const startedMs = world.clock.monotonicMs()
  assert.equal(await world.run(world.peer('A').pins.initialStatus(dag.root)), undefined)
  assert.ok(world.clock.monotonicMs() - startedMs < 100)
})

test('pinning does not wait for answers while all other members are offline', async () => {
  await using world = await World.of(['A', 'B'])
  world.away('B')
  await world.rest(minuteMs)
  const dag = world.dag()
  await world.pin('A', dag, { copies: 2 })
  const startedMs = world.clock.monotonicMs()
  assert.match((await world.run(world.peer('A').pins.initialStatus(dag.root)))?.why ?? '', /1 of 2 machines/)
  assert.ok(world.clock.monotonicMs() - startedMs < 100)
})

test('a copy that has lost blocks is repaired even if the capacity has been lowered', async () => {
  await using world = new World()
  // So slow that some of it is there long before the rest.
  await world.join('A', { capacity: 0, bytesPerSecond: 2_000 })
  await world.join('B', { capacity: 20_000 })
  const dag = world.dag(10, 1_000)
  await world.pin('A', dag, { copies: 1 })
  await world.rest(5 * minuteMs)
  assert.equal(await heldBy(world, dag), 1)
  world.set('B', { capacity: 5_000 })
  await world.restart('B')
  await world.run(world.empty('B'))
  world.peer('B').pins.repair()
  await world.rest(10 * minuteMs)
  assert.deepEqual(await world.holders(dag), ['A', 'B'])
})

test('new replicas leave space for lost blocks that await repair', async () => {
  await using world = await pair(20_000)
  await world.join('C', { capacity: 0 })
  const [old, next, late] = [world.dag(10, 1_000), world.dag(8, 1_000), world.dag(5, 1_000)]
  await world.pin('A', old, { copies: 1 })
  await world.rest(minuteMs)
  world.away('A')
  const { store, pins } = world.peer('B')
  for (const leaf of old.leaves.slice(0, 6)) {
    world.rot('B', leaf)
    await assert.rejects(store.get(leaf.cid), { code: 'CORRUPT' })
  }
  assert.equal(pins.summary().heldBytes, old.bytes, 'its room is kept')
  for (const dag of [next, late]) {
    await world.pin('C', dag, { copies: 1 })
    await world.rest(3 * minuteMs)
  }
  assert.deepEqual([await heldBy(world, next), await heldBy(world, late)], [1, 0])
  world.back('A')
  await world.rest(10 * minuteMs)
  assert.deepEqual(await world.holders(old), ['A', 'B'])
  assert.equal(pins.summary().heldBytes, old.bytes + next.bytes)
})
