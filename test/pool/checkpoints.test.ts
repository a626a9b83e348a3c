// What a save and a PUT cost, and what holds between a push and its checkpoint. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CallLine } from '../../src/core/calls/line.ts'
import { folderLimits } from '../../src/folders/limits.ts'
import { poolFolder } from '../../src/sim/pool/workload.ts'
import { client } from '../objects/buckets.ts'
import { fileOf, worldOf } from './world.ts'

const whole = { role: 'whole' }
const isGrouped = ({ program: { folder } }) => folder.replication.set.covered.equals(folder.state.cid)
const statusAt = async ({ call }, { program }) =>
  (await call(Array.fromAsync(program.peer.folders.status(poolFolder.name))))[0]

async function save({ cluster }, { disk }, name, waitMs = 500) {
  const file = fileOf(name, 20_000)
  disk.write('letter', file.text, { isPrivate: false })
  await cluster.time.run(waitMs)
  return file
}

async function restedWorld(machines = [whole, whole, whole], options = {}) {
  const world = await worldOf(machines, { groupBytes: 1e8, ...options })
  await save(world, world[0], 'first', 2 * folderLimits.checkpointMs)
  return world
}

/** The result gives the sums over all machines since this call. */
function meter(t, world) {
  const commits = world.map(({ peer }) => t.mock.method(peer.run.disk, 'commit').mock)
  const requests = t.mock.method(CallLine.prototype, 'call').mock
  const sent = () => world.reduce((sum, { peer }) => sum + peer.machine.sentBytes, 0)
  const before = sent()
  return (count) => ({
    commits: commits.reduce((sum, mock) => sum + mock.callCount(), 0) / count,
    requests: requests.callCount() / count,
    bytes: (sent() - before) / count,
  })
}

function assertWithin(cost, bounds) {
  for (const [name, most] of Object.entries(bounds))
    assert.ok(cost[name] > 0 && cost[name] <= most, `too many ${name}: ${JSON.stringify(cost)}`)
}

test('each of 20 saves costs at most 12 commits, 12 requests and 70 kB, until the copies are proven', async (t) => {
  using world = await restedWorld()
  const costOf = meter(t, world)
  for (let count = 0; count < 20; count++) {
    const { cid } = await save(world, world[0], `${count}`, 200)
    assert.equal(world.holders(cid), 3)
    for (const { disk } of world) assert.equal(disk.tree.get('letter'), `${cid}`)
    await world.cluster.time.run(5_800)
  }
  await world.call(world[0].program.peer.wait())
  assertWithin(costOf(20), { commits: 12, requests: 12, bytes: 70_000 })
})

test('a save that is grouped at once searches for no providers, and stays within its bounds', async (t) => {
  using world = await restedWorld([whole, whole, {}])
  const searches = world.map(({ program }) => t.mock.method(program.pins, 'holders').mock)
  const costOf = meter(t, world)
  for (let count = 0; count < 10; count++) await save(world, world[0], `${count}`, 6_000)
  assertWithin(costOf(10), { commits: 36, requests: 44, bytes: 120_000 })
  assert.deepEqual(
    searches.map((mock) => mock.callCount()),
    [0, 0, 0],
  )
})

test('a small PUT is answered after two commits in sequence', async (t) => {
  using world = await restedWorld()
  const { time } = world.cluster
  const bucket = client(world[0].program, poolFolder.name)
  const put = (key) => world.call(bucket.put(key, fileOf(key, 4_096).bytes))
  await put('first')
  const costOf = meter(t, world)
  for (let count = 0; count < 20; count++) await put(`${count}`)
  assertWithin(costOf(20), { commits: 12, requests: 10, bytes: 40_000 })
  await time.run(200)
  const commitMs = 100
  for (const { peer } of world)
    peer.run.disk.commit.mock.mockImplementation(() => new Promise((resolve) => time.schedule(commitMs, resolve)))
  const beganMs = time.nowMs
  await put('last')
  assert.equal(Math.floor((time.nowMs - beganMs) / commitMs), 2)
  assert.ok(world.holders(fileOf('last', 4_096).cid) >= 2)
})

test('status, risk and wait bring the checkpoint forward, on any machine', async () => {
  using world = await restedWorld()
  const questions = [
    async (machine) => {
      const { state, replication } = await statusAt(world, machine)
      assert.deepEqual([state, replication.state, replication.copies], ['in step', 'safe', 3])
    },
    async ({ program }) => assert.equal((await world.call(program.peer.overview.risk())).verdict, 'nothing'),
    ({ program }) => world.call(program.peer.wait()),
  ]
  for (const machine of world.slice(0, 2))
    for (const ask of questions) {
      await save(world, world[0], `${world.cluster.time.nowMs}`, 2_000)
      assert.ok(!world.some(isGrouped))
      const beganMs = world.cluster.time.nowMs
      await ask(machine)
      assert.ok(world.every(isGrouped) && world.cluster.time.nowMs - beganMs < 1_500)
    }
})

test('a pushed edit survives the loss of its author and a power cut everywhere else', async () => {
  using world = await restedWorld()
  const { cluster } = world
  const [author, ...rest] = world
  const files = [await save(world, author, 'earlier'), await save(world, author, 'later', 0)]
  assert.ok(await cluster.time.run(500, () => world.holders(files[1].cid) === 3))
  assert.ok(!world.some(isGrouped))
  cluster.wipe(author.peer)
  for (const { peer } of rest) cluster.crash(peer, { power: true })
  await cluster.startAll(rest.map(({ peer }) => peer))
  await world.pass(0, 2)
  for (const machine of rest) {
    assert.ok(isGrouped(machine) && files.every(({ cid }) => machine.holds(cid)))
    assert.deepEqual(
      [...machine.disk.tree].filter(([path]) => path !== 'keep'),
      [['letter', `${files[1].cid}`]],
    )
    assert.equal((await statusAt(world, machine)).replication.copies, 2)
  }
})

test('the others take the checkpoint of an author that has gone silent, and are not safe before', async () => {
  using world = await restedWorld()
  await save(world, world[0], 'last')
  world[0].cutOff()
  assert.notEqual((await statusAt(world, world[1])).replication.state, 'safe')
  assert.ok(await world.cluster.time.run(40_000, () => world.slice(1).every(isGrouped)))
})

test('an author takes its checkpoint when it stops', async () => {
  using world = await restedWorld()
  await save(world, world[0], 'last')
  assert.ok(!world.some(isGrouped))
  await world.call(world.cluster.stop(world[0].peer))
  assert.ok(await world.cluster.time.run(500, () => world.slice(1).every(isGrouped)))
})

test('an edit is grouped at once if a receipt is missing', async (t) => {
  using world = await restedWorld()
  t.mock.method(world[2].program.folder.replication.pushes, 'receive', async () => undefined)
  const { cid } = await save(world, world[0], 'last')
  assert.ok(isGrouped(world[0]))
  assert.equal(world[2].disk.tree.get('letter'), `${cid}`)
})

test('a holder without a directory, and the holders of a lean file, get an edit at once', async () => {
  for (const machines of [
    [whole, whole, {}],
    [{ role: 'lean' }, whole, whole],
  ]) {
    using world = await restedWorld(machines)
    const { cid } = await save(world, world[0], 'last')
    assert.ok(isGrouped(world[0]) && world.slice(1).every((machine) => machine.holds(cid)))
  }
})

test('a machine that gets no push hears of the edit at once', async () => {
  using world = await restedWorld([whole, whole, { role: 'lean' }], { copies: 2 })
  const { cid } = await save(world, world[0], 'last')
  assert.ok(!isGrouped(world[0]))
  assert.equal(world[2].disk.tree.get('letter'), `${cid}`)
})

test('a machine that goes away soon after a save is not called behind', async () => {
  for (const [at, afterMs] of [
    [0, 500],
    [2, folderLimits.headQuietMs + 2_000],
  ]) {
    using world = await restedWorld()
    await save(world, world[0], 'last', afterMs)
    world[at].cutOff()
    await world.pass(0, 2)
    assert.equal((await statusAt(world, world[1])).state, 'in step')
  }
})

test('a listing makes no head for a machine that only reads the folder', async () => {
  using world = await restedWorld([whole, whole, {}])
  await world.call(world[2].program.peer.wait({ folder: poolFolder.name }))
  await world.call(world[0].program.peer.wait())
  assert.deepEqual(
    world[0].program.folder.others.map(({ peer }) => peer),
    [world[1].peer.peer],
  )
})
