// A machine that is the only owner of a small pin's record. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CID } from 'multiformats/cid'
import { sleep } from '../../../src/base/clock.ts'
import { CommitQueue } from '../../../src/content/store/commit-queue.ts'
import { contentOf, simulatedCluster, textOf } from '../../peer/silence/cluster.ts'

const minute = 60_000
const texts = (count) => Array.from({ length: count }, (_, at) => `small pin ${at}`)

async function started(size = 1, settings = undefined) {
  const machines = await simulatedCluster(size, settings)
  const { call, cluster } = machines

  return Object.assign(machines, {
    add: async (text, options = {}) => (await call(machines[0].peer.add(contentOf(text), options))).cid,
    pins: (options = {}) => call(Array.fromAsync(machines[0].peer.pinList(options))),
    store: () => machines[0].peer.rpc.deps.store,
    async cutPower() {
      cluster.crash(machines[0].sim, { power: true })
      await cluster.startAll([machines[0].sim])
      await machines.run(minute)
    },
    /** The commits for each item, including those of the next seconds. */
    async commitsOf(items, act) {
      const before = CommitQueue.commits
      for (const item of items) await act(item)
      await machines.run(10_000)
      return Math.round((10 * (CommitQueue.commits - before)) / items.length) / 10
    },
  })
}

test('adding, pinning, removing and pinning again take one commit each', async () => {
  using machines = await started()
  const { call, commitsOf } = machines
  const [{ peer }] = machines
  const cids = await Array.fromAsync(texts(100), (text) => machines.add(`loose ${text}`, { pin: false }))

  const commits = {
    add: await commitsOf(texts(100), (text) => machines.add(text)),
    pin: await commitsOf(cids, (cid) => call(peer.pinAdd(cid))),
    remove: await commitsOf(cids, (cid) => call(peer.pinRemove(cid))),
    pinAgain: await commitsOf(cids, (cid) => call(peer.pinAdd(cid))),
  }

  assert.deepEqual(commits, { add: 1, pin: 1, remove: 1, pinAgain: 1 })
  assert.deepEqual(new Set((await machines.pins()).map(({ held }) => held)), new Set([1]))
})

test('each call leaves a proven copy, which survives a power cut and counts against the capacity', async () => {
  using machines = await started()
  const [machine] = machines
  const loose = await machines.add('pinned later', { pin: false })

  const added = await machines.call(machine.peer.add(contentOf('added')))
  const pinned = await machines.call(machine.peer.pinAdd(loose))
  assert.deepEqual([added.held, pinned.held], [1, 1])
  assert.equal(machines.store().heldBytes, 'added'.length + 'pinned later'.length)

  await machines.cutPower()
  await machines.call(machine.peer.gc())
  assert.deepEqual(
    (await machines.pins()).map(({ held }) => held),
    [1, 1],
  )
  assert.equal(await machines.call(textOf(machine.peer.cat(added.cid))), 'added')
})

test('a removal survives a power cut, in the trash or for good', async () => {
  using machines = await started()
  const [machine] = machines
  const [trashed, ended] = [await machines.add('trashed'), await machines.add('ended')]

  await machines.call(machine.peer.pinRemove(ended, { now: true }))
  await machines.call(machine.peer.pinRemove(trashed))
  await machines.cutPower()
  await machines.call(machine.peer.gc())

  assert.deepEqual(await machines.pins(), [])
  assert.equal(machines.store().has(CID.parse(ended)), false)
  assert.equal((await machines.call(machine.peer.pinRestore(trashed))).cid, trashed)
  assert.equal(await machines.call(textOf(machine.peer.cat(trashed))), 'trashed')
})

test('a member that joins copies every pin', async () => {
  using machines = await started()
  for (const text of texts(30)) await machines.add(text)

  await machines.join()
  await machines.run(5 * minute)
  assert.deepEqual(
    (await machines.pins()).map(({ held }) => held),
    Array(30).fill(2),
  )
})

test('the same content can be added, and removed, by many calls at once', async () => {
  using machines = await started()
  const [{ peer }] = machines
  const addAll = () => Promise.all(texts(100).map(() => peer.add(contentOf('the same'))))

  const [{ cid }] = await machines.call(addAll())
  await machines.call(Promise.all([peer.pinRemove(cid, { now: true }), addAll()]))
  await machines.add('the same')
  await machines.run(minute)
  await machines.call(peer.gc())

  assert.deepEqual(
    (await machines.pins()).map(({ held }) => held),
    [1],
  )
  assert.equal(await machines.call(textOf(peer.cat(cid))), 'the same')
})

for (const size of [1, 2])
  test(`${size} members: a removal after racing adds and removals ends the pin`, async () => {
    using machines = await started(size)
    const [{ peer }] = machines
    const { clock } = peer.rpc.deps

    for (const [at, text] of texts(48).entries()) {
      const cid = await machines.add(text)
      const addAfter = (delayMs) => sleep(clock, delayMs).then(() => peer.add(contentOf(text)))
      await machines.call(Promise.allSettled([peer.pinRemove(cid), addAfter(at % 6), addAfter(at % 8)]))
      await machines.call(peer.pinRemove(cid))
    }

    await machines.run(5 * minute)
    assert.deepEqual(await machines.pins(), [])
  })

test('with one copy among several members, each pin has one holder', async () => {
  using machines = await started(3, () => ({ copies: 1 }))
  for (const text of texts(30)) await machines.add(text)
  await machines.run(minute)

  const holders = (await machines.pins()).map(({ holders }) => holders)
  assert.deepEqual(
    holders.map(({ length }) => length),
    Array(30).fill(1),
  )
  assert.equal(new Set(holders.flat()).size, 3)
})

test('a pin that does not fit the capacity is kept, but is no copy', async () => {
  using machines = await started()
  await machines.call(machines[0].peer.config('capacity', '1000'))
  await machines.add('a'.repeat(800))
  const cid = await machines.add('b'.repeat(800))
  await machines.run(minute)

  assert.equal((await machines.call(machines[0].peer.status(cid))).held, 0)
  assert.equal(machines.store().heldBytes, 800)
  assert.equal(await machines.call(textOf(machines[0].peer.cat(cid))), 'b'.repeat(800))
})
