// What a flood of small pins costs in requests and commits, and what a power cut in its middle leaves. Whole peers in
// virtual time.
import assert from 'node:assert/strict'
import { text } from 'node:stream/consumers'
import { test } from 'node:test'
import { eachOf } from '../../../src/base/parallel.ts'
import { seededRandom } from '../../../src/base/random.ts'
import { Coordinator } from '../../../src/content/pins/coordinator/coordinator.ts'
import { Holder } from '../../../src/content/pins/holder/holder.ts'
import { PinClient } from '../../../src/content/pins/peers.ts'
import { Reconciler } from '../../../src/content/pins/reconcile/reconciler.ts'
import { Records } from '../../../src/content/records/records.ts'
import { CommitQueue } from '../../../src/content/store/commit-queue.ts'
import { worldOf } from './world.ts'

const contentOf = (number) => `record ${number} `.padEnd(1024, '.')
const numbers = (count) => Array.from({ length: count }, (_, at) => at)

async function* streamOf(number) {
  yield Buffer.from(contentOf(number))
}

/** Without the stack that a mock records for every call. */
function counting(t, { prototype }, name, counts = () => true) {
  const [real, counter] = [prototype[name], { calls: 0 }]
  prototype[name] = function (...given) {
    counter.calls += Number(counts(...given))
    return real.apply(this, given)
  }
  t.after(() => Object.assign(prototype, { [name]: real }))
  return counter
}

async function replicated(world, count) {
  const isDone = ({ program }) => program.pins.summary().pins >= count && program.pins.summary().underReplicated === 0
  for (let seconds = 0; !world.every(isDone); seconds += 5) {
    assert.ok(seconds < 900, 'all have their copies')
    await world.cluster.time.run(5_000)
  }
}

for (const count of [10, 5_000])
  test(`a backlog of ${count} pins costs a bounded number of steps for each`, async (t) => {
    using world = await worldOf([{}, {}, {}])
    const holds = counting(t, Holder, 'hold')
    const messages = counting(t, PinClient, 'ask', (_, { kind }) => kind === 'hold' || kind === 'report')
    const writes = counting(t, Records, 'put')
    // One holder takes a quarter of a minute or more for them.
    world[2].program.components.exchange.change({ backgroundRate: count * 64 })
    const before = CommitQueue.commits
    await world.call(eachOf(numbers(count), 64, (number) => world[0].program.peer.add(streamOf(number))))
    await replicated(world, count)
    const each = {
      holds: holds.calls / 3,
      messages: messages.calls,
      writes: writes.calls,
      commits: CommitQueue.commits - before,
    }
    t.diagnostic(JSON.stringify(each))
    const most = { holds: 2, writes: 4, ...(count > 10 ? { messages: 1, commits: 2 } : { messages: 5, commits: 10 }) }
    for (const name of Object.keys(most)) assert.ok(each[name] <= most[name] * count, `${each[name]} ${name}`)

    // After a restart all are due, and no step may block the process for long.
    let inStep = 0
    const steps = counting(t, Coordinator, 'step', () => {
      inStep = 0
      return true
    })
    const excess = counting(t, Coordinator, 'coordinates', () => ++inStep > 3_000)
    for (const { peer } of world) world.cluster.crash(peer, { power: true })
    t.mock.method(Reconciler.prototype, 'step', async () => ({ next: 'never' }))
    await world.cluster.startAll([world[0].peer])
    await world.cluster.time.run(1_000)
    assert.ok(steps.calls > 0)
    assert.equal(excess.calls, 0)
  })

test('a pin whose reports are lost is asked about again, although later reports arrive', async (t) => {
  using world = await worldOf([{}, {}, {}])
  const [{ time }, { peer }] = [world.cluster, world[0].program]
  const deaf = t.mock.method(Coordinator.prototype, 'reported', () => {})
  const { cid } = await world.call(peer.add(streamOf(0)))
  await time.run(3_000)
  deaf.mock.restore()
  assert.ok((await world.call(peer.status(cid))).held < 3)
  for (let number = 1; number <= 60; number++) {
    await world.call(peer.add(streamOf(number)))
    await time.run(250)
  }
  assert.equal((await world.call(peer.status(cid))).held, 3)
})

test('an add in a series takes three commits at most', async (t) => {
  using world = await worldOf([{}])
  const before = CommitQueue.commits
  await world.call(eachOf(numbers(100), 1, (number) => world[0].program.peer.add(streamOf(number))))
  await world.cluster.time.run(15_000)
  t.diagnostic(`${CommitQueue.commits - before} commits`)
  assert.ok(CommitQueue.commits - before <= 300)
})

for (const seed of numbers(8))
  test(`acknowledged adds survive a power cut in a flood, and then the loss of their machine (seed ${seed})`, async () => {
    using world = await worldOf([{}, {}, {}])
    const [{ cluster, call }, random, added] = [world, seededRandom(seed + 1), new Map()]
    const { peer } = world[0].program
    const add = async (number) => added.set((await peer.add(streamOf(number))).cid, number)
    eachOf(numbers(200), 16, add).catch(() => {})
    const cutAt = 1 + Math.floor(random.unit() * 100)
    await cluster.time.run(600_000, () => added.size >= cutAt)
    const cut = world.filter((_, at) => at === seed % 3 || random.unit() < 0.5).map((machine) => machine.peer)
    for (const one of cut) cluster.crash(one, { power: true })
    await cluster.startAll(cut)
    await call(Promise.all(world.map(({ program }) => program.collect())))
    await cluster.time.run(60_000)
    await replicated(world, added.size)
    for (const machine of world.slice(0, 2)) cluster.crash(machine.peer, { power: true })
    await call(world[2].program.collect())
    for (const [cid, number] of added) assert.equal(await call(text(world[2].program.peer.cat(cid))), contentOf(number))
  })

test('a pin that is added again exists before its coordinator has learned of that', async (t) => {
  using world = await worldOf([{}, {}, {}])
  const { peer } = world[0].program
  const { cid } = await world.call(peer.add(streamOf(0), { wait: 3 }))
  await world.call(peer.pinRemove(cid, { now: true }))
  await world.cluster.time.run(3_000)
  t.mock.method(Coordinator.prototype, 'follow', () => {})
  await world.call(peer.add(streamOf(0)))
  assert.equal((await world.call(peer.status(cid))).state, 'copying')
})
