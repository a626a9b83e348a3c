// A machine, or only its home, returns to a snapshot and writes before it meets the others. No write is lost.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Block, codecs } from '../../../src/core/block.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { privateFolder } from '../../../src/lab/sim/rights/workload.ts'
import { fileOf, worldOf } from '../../content/pool/world.ts'
import { worldOf as privateWorldOf } from './rights-world.ts'

const save = ({ disk }, path, text = path) => disk.write(path, text, { isPrivate: false })
const cidOf = (text) => `${Block.of(codecs.raw, Buffer.from(text)).cid}`
const namesOn = ({ disk }) => [...disk.tree.keys()].sort()

async function restart({ cluster, call }, { peer }, meanwhile = () => {}) {
  await call(cluster.stop(peer))
  meanwhile()
  await cluster.startAll([peer])
}

/** Takes a snapshot of the stopped machine. The returned function goes back to it while the machine is cut off. */
async function snapshotOf(world, machine, { withFiles = true } = {}) {
  let restores = []
  await restart(world, machine, () => {
    restores = [machine.peer.disk.snapshot(), ...(withFiles ? [machine.disk.snapshot()] : [])]
  })
  await world.cluster.time.run(15_000)
  return (meanwhile = () => {}) =>
    restart(world, machine, () => {
      for (const restore of restores) restore()
      world.cluster.fabric.unplugged.add(machine.peer.machine)
      meanwhile()
    })
}

async function reconnect({ cluster }) {
  await cluster.time.run(10_000)
  cluster.fabric.unplugged.clear()
  cluster.fabric.changed()
  await cluster.time.run(90_000)
}

for (const withFiles of [true, false])
  test(`every write survives the rollback of ${withFiles ? 'a machine' : 'a home'}, also after the versions have expired`, async () => {
    using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
    const [anna, ben] = world
    save(anna, 'edited', 'first')
    await world.cluster.time.run(5_000)
    const rollBack = await snapshotOf(world, anna, { withFiles })
    for (const path of ['later1', 'later2', 'edited']) {
      save(anna, path)
      await world.cluster.time.run(3_000)
    }
    await world.pass(20 * 86_400_000, 2)
    await rollBack(() => save(anna, 'fresh'))
    await reconnect(world)
    for (const machine of world) assert.deepEqual(namesOn(machine), ['edited', 'fresh', 'keep', 'later1', 'later2'])
    assert.equal(anna.disk.tree.get('edited'), cidOf('edited'))
    assert.deepEqual(anna.disk.tree, ben.disk.tree)
  })

test('a file that was edited before and after a rollback is in conflict', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
  const [anna, ben] = world
  save(anna, 'file', 'first')
  await world.cluster.time.run(5_000)
  const rollBack = await snapshotOf(world, anna)
  save(anna, 'file', 'before')
  await world.cluster.time.run(5_000)
  await rollBack()
  await world.cluster.time.run(5_000)
  // The edit is found only when the lost one has been merged again.
  const { state } = anna.program.folder
  const edit = state.edit.bind(state)
  const merged = Promise.withResolvers()
  state.onChange(merged.resolve)
  state.edit = (...given) => merged.promise.then(() => edit(...given))
  save(anna, 'file', 'after')
  await reconnect(world)
  for (const text of ['before', 'after']) assert.ok([...ben.disk.tree.values()].includes(cidOf(text)), text)
})

test('writes that only a holder has survive the rollback of their writer', async () => {
  using world = await worldOf([{ role: 'bare' }, {}])
  const [anna] = world
  const put = (path) => world.call(anna.program.put(path, fileOf(path).bytes))
  await put('base')
  await world.cluster.time.run(5_000)
  const rollBack = await snapshotOf(world, anna)
  await put('later')
  await world.cluster.time.run(10_000)
  await rollBack()
  for (const path of ['fresh1', 'fresh2', 'fresh3']) {
    await put(path)
    await world.cluster.time.run(5_000)
  }
  await reconnect(world)
  await world.pass(3_600_000, 2)
  assert.equal(anna.program.folder.state.state.top.files, 5)
  for (const path of ['later', 'fresh1']) assert.ok(world.holders(fileOf(path).cid) > 0, path)
})

test('a private folder gets back a write that no other reader had, and keeps syncing although the clock went back', async () => {
  using world = await privateWorldOf(['write', 'none'])
  const [anna, ben] = world.machines
  const rollBack = await snapshotOf(world, anna)
  await world.call(ben.program.peer.folders.pause(privateFolder.name))
  await world.call(world.cluster.stop(ben.peer))
  world.cluster.skew(anna.peer, 3_600_000)
  save(anna, 'later')
  // After a jump of its clock, a machine takes longer to give up on a stopped one.
  await world.cluster.time.run(90_000)
  assert.equal((await world.call(anna.folder.replication.status())).copies, 2)
  await rollBack(() => world.cluster.skew(anna.peer, -3_600_000))
  save(anna, 'fresh')
  await reconnect(world)
  await world.cluster.startAll([ben.peer])
  await world.call(ben.program.peer.folders.resume(privateFolder.name))
  await world.cluster.time.run(70_000)
  for (const machine of [anna, ben]) assert.deepEqual(namesOn(machine), ['fresh', 'keep', 'later'])
})

test('a record keeps the values of before and after a rollback', async () => {
  using world = await worldOf([{}, {}])
  const [anna, ben] = world
  const put = (text) => world.call(anna.program.components.records.put('key', Buffer.from(text)))
  await put('first')
  const rollBack = await snapshotOf(world, anna)
  for (const text of ['second', 'before']) await put(text)
  await rollBack()
  await put('after')
  await reconnect(world)
  const { siblings } = await world.call(ben.program.components.records.get('key', { r: 'all' }))
  assert.deepEqual(siblings.map(({ value }) => `${Buffer.from(value)}`).sort(), ['after', 'before'])
})

test('restarts add no writers and no groups while all members are present', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }])
  const [anna] = world
  const counts = []
  for (let run = 0; run < 3; run++) {
    await restart(world, anna)
    await world.cluster.time.run(70_000)
    save(anna, `file${run}`)
    await world.cluster.time.run(5_000)
    const { state } = anna.program.folder
    counts.push([state.state.vector.size, anna.program.recordVersions.length])
  }
  assert.deepEqual(counts[2], counts[0])
})

test('a home directory that is rolled back to before a deselection deletes nothing', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'whole' }], { copies: 1 })
  const [anna] = world
  for (const path of ['d/selected', 'e/other']) save(anna, path)
  await world.cluster.time.run(5_000)
  const all = namesOn(anna)
  const rollBack = await snapshotOf(world, anna, { withFiles: false })
  await world.call(anna.program.configure(poolFolder, 'partial'))
  await world.cluster.time.run(60_000)
  assert.deepEqual(namesOn(anna), ['d', 'd/selected'])
  await rollBack()
  await reconnect(world)
  for (const machine of world) assert.deepEqual(namesOn(machine), all)
})
