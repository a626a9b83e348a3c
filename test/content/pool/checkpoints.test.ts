// What a save and a PUT cost, and what holds between a push and its checkpoint. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CallClient } from '../../../src/core/calls/client.ts'
import { Rehash } from '../../../src/folders/disk/scan/rehash.ts'
import { folderLimits } from '../../../src/folders/limits.ts'
import { Pushes } from '../../../src/folders/replication/pushes.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { client } from '../../peer/buckets/buckets.ts'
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

function plainAndPrivate(name, check) {
  for (const isPrivate of [false, true])
    test(`${name} (${isPrivate ? 'private' : 'plain'})`, async () => {
      using world = await restedWorld(undefined, { isPrivate })
      await check(world)
    })
}

/** The result gives the sums over all machines since this call. */
function meter(t, world) {
  const commits = world.map(({ peer }) => t.mock.method(peer.run.disk, 'commit').mock)
  const requests = t.mock.method(CallClient.prototype, 'call').mock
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

plainAndPrivate('status, risk and wait bring the checkpoint forward, on any machine', async (world) => {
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

plainAndPrivate('a pushed edit survives the loss of its author and a power cut everywhere else', async (world) => {
  const has = ({ program }, { cid }) => program.folder.store.has(cid)
  const { cluster } = world
  const [author, ...rest] = world
  const files = [await save(world, author, 'earlier'), await save(world, author, 'later', 0)]
  assert.ok(await cluster.time.run(500, () => world.every((machine) => has(machine, files[1]))))
  assert.ok(!world.some(isGrouped))
  cluster.wipe(author.peer)
  for (const { peer } of rest) cluster.crash(peer, { power: true })
  await cluster.startAll(rest.map(({ peer }) => peer))
  await world.pass(0, 2)
  for (const machine of rest) {
    assert.ok(isGrouped(machine) && files.every((file) => has(machine, file)))
    assert.deepEqual(
      [...machine.disk.tree].filter(([path]) => path !== 'keep'),
      [['letter', `${files[1].cid}`]],
    )
    assert.equal((await statusAt(world, machine)).replication.copies, 2)
  }
})

plainAndPrivate(
  'the others take the checkpoint of an author that has gone silent, and are not safe before',
  async (world) => {
    await save(world, world[0], 'last')
    world[0].cutOff()
    assert.notEqual((await statusAt(world, world[1])).replication.state, 'safe')
    assert.ok(await world.cluster.time.run(40_000, () => world.slice(1).every(isGrouped)))
  },
)

for (const isPrivate of [false, true])
  test(`the others prove a ${isPrivate ? 'private' : 'plain'} edit whose author dies during its checkpoint`, async () => {
    for (const afterMs of [8, 20, 29]) {
      using world = await restedWorld(undefined, { isPrivate })
      await save(world, world[0], 'last')
      void world[0].program.folder.replication.pushes.checkpoint()
      await world.cluster.time.run(afterMs)
      world.cluster.crash(world[0].peer, { power: false })
      await world.cluster.time.run(180_000)
      assert.equal((await statusAt(world, world[1])).replication.copies, 2, `after ${afterMs} ms`)
    }
  })

plainAndPrivate('an author takes its checkpoint when it stops', async (world) => {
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

test('a holder without a directory gets an edit at once', async () => {
  using world = await restedWorld([whole, whole, {}])
  const { cid } = await save(world, world[0], 'last')
  assert.ok(isGrouped(world[0]) && world.holders(cid) === 3)
})

test('a lean author keeps every pushed version until the checkpoint, and none afterwards', async () => {
  using world = await restedWorld([{ role: 'lean' }, whole, whole])
  const files = [await save(world, world[0], 'earlier'), await save(world, world[0], 'later')]
  await world.call(world[0].program.collect())
  assert.ok(!isGrouped(world[0]) && files.every(({ cid }) => world.holders(cid) === 3))
  await world.call(world[0].program.peer.wait())
  await world.pass(0, 2)
  assert.ok(files.every(({ cid }) => world.holders(cid) === 2 && !world[0].holds(cid)))
})

test('a private edit is pushed only between writers, which store it once', async (t) => {
  using world = await restedWorld(undefined, { isPrivate: true, copies: 2 })
  const [author, writer, former] = world
  const storedBytes = () => writer.program.store.stats().inlineBytes
  const before = storedBytes()
  await save(world, author, 'pushed')
  assert.ok(!isGrouped(author))
  await world.call(author.program.peer.wait())
  assert.ok(storedBytes() - before < 30_000)
  const { mock } = t.mock.method(Pushes.prototype, 'receive')
  await world.call(author.program.peer.folders.revoke(poolFolder.name, former.peer.peer))
  await world.pass(0, 4)
  const { cid } = await save(world, author, 'secret', 2_000)
  assert.equal(writer.disk.tree.get('letter'), `${cid}`)
  assert.ok(mock.calls.every((call) => call.this === writer.program.folder.replication.pushes))
  const { state, replication } = writer.program.folder
  const request = { edit: { base: state.cid, state: state.cid }, blocks: [], contentBytes: 0 }
  const receiptFor = ({ peer }) => world.call(replication.pushes.receive(request, peer.peer, {}))
  assert.deepEqual([await receiptFor(author), await receiptFor(former)], [state.cid, undefined])
})

test('a reader of a private folder that gets no push has the edit at once', async () => {
  using world = await restedWorld([whole, whole, { role: 'lean' }], { isPrivate: true, copies: 2 })
  const { cid } = await save(world, world[0], 'last')
  assert.equal(world[2].disk.tree.get('letter'), `${cid}`)
})

test('saves cause no second rehash within a batch of checks', async (t) => {
  using world = await restedWorld([whole])
  const { mock } = t.mock.method(Rehash.prototype, 'slice')
  for (let count = 0; count < 45; count++) await save(world, world[0], `${count}`, 60_000)
  assert.equal(mock.callCount(), 1)
})

test('a machine that gets no push is notified of the edit at once', async () => {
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

plainAndPrivate('a purge frees the content on the machine that shared the folder', async (world) => {
  const [{ program, disk }, other] = world
  const { cid } = await save(world, world[0], 'purged')
  await save(world, other, 'later')
  disk.remove('letter')
  await world.pass()
  await world.call(program.purge('letter'))
  await world.pass(0, 4)
  assert.ok(!program.folder.store.has(cid))
})

for (const [what, act] of Object.entries({
  'does nothing': async () => {},
  'closes the folder': ([, { program }]) => program.peer.folders.close(poolFolder.name),
  'is revoked': ([, { peer }, { program }]) => program.peer.folders.revoke(poolFolder.name, peer.peer),
}))
  test(`a new reader has the private edit of a lost author after 'wait', if its receiver ${what}`, async () => {
    using world = await restedWorld([whole, whole, {}], { isPrivate: true, copies: 2 })
    const [author, , reader] = world
    await world.call(author.program.peer.folders.grant(poolFolder.name, reader.peer.peer))
    await world.cluster.time.run(5_000)
    const { cid } = await save(world, author, 'last')
    assert.ok(!isGrouped(author))
    world.cluster.wipe(author.peer)
    await world.call(act(world))
    await world.call(reader.program.open(poolFolder, 'whole'))
    await world.call(reader.program.peer.wait({ folder: poolFolder.name }))
    assert.equal(reader.disk.tree.get('letter'), `${cid}`)
  })

test('a recovery key brings back an edit that was only pushed', async () => {
  using world = await restedWorld(undefined, { isPrivate: true })
  const { cluster } = world
  const { key } = await world.call(world[0].program.peer.folders.key(poolFolder.name))
  const fresh = Object.assign(cluster.add(), { invitedBy: [] })
  cluster.fabric.unplugged.add(fresh.machine)
  await cluster.startAll([fresh])
  await world.pass()
  const { cid } = await save(world, world[0], 'last')
  assert.ok(!world.some(isGrouped))
  const { program } = fresh.run
  await world.call(program.peer.folders.recover(key, poolFolder.root, { from: world[1].peer.machine.address }))
  assert.ok(program.folder.store.has(cid))
})
