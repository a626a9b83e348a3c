// Versions and the trash on machines with wrong clocks. Whole peers in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { LiveSet } from '../../../src/content/pins/groups/live-set.ts'
import { poolFolder } from '../../../src/lab/sim/pool/workload.ts'
import { contentOf, dayMs, fileOf, hourMs, worldOf } from './world.ts'

const { name } = poolFolder
const yearMs = 365 * dayMs
const [old, letter] = [fileOf('old'), fileOf('letter')]

/** The machines have run for long, and a version has expired already. The file `letter` is 80 days old. */
async function household(machines) {
  const world = await worldOf(machines, { copies: 2 })
  const { program } = world[0]
  for (const [path, file] of Object.entries({ old, letter, other: letter }))
    await world.call(program.put(path, file.bytes))
  await world.call(program.delete('old'))
  await world.pass(40 * dayMs, 2)
  assert.deepEqual(await versionsAt(world, world[0], 'old'), [])
  return world
}

async function versionsAt(world, { program }, path) {
  const { nodes, state } = program.folder.state
  return (await world.call(nodes.row(state.top.names, path)))?.past.map(({ untilMs }) => untilMs) ?? []
}

async function undo(world, { program }, file) {
  const { files } = await world.call(program.peer.folders.restore(name, Date.UTC(2040), { file, undo: true }))
  assert.equal(files, 1)
}

const households = {
  alone: [{ role: 'bare' }],
  'beside a holder': [{ role: 'bare' }, {}],
  'beside a machine with the folder': [{ role: 'bare' }, { role: 'bare' }],
}

for (const [company, machines] of Object.entries(households))
  test(`${company}, a clock that jumps by years in either direction takes no version, and the version expires in time`, async () => {
    using world = await household(machines)
    const [anna] = world
    for (const [path, errorMs] of [
      ['letter', 2 * yearMs],
      ['other', -2 * yearMs],
    ]) {
      if (errorMs > 0) await world.call(anna.program.delete(path))
      world.cluster.skew(anna.peer, errorMs)
      if (errorMs < 0) await world.call(anna.program.delete(path))
      await world.pass(hourMs, 2)
      world.cluster.skew(anna.peer, -errorMs)
      await world.pass(60_000)
    }
    await world.pass(9 * dayMs, 3)
    for (const machine of world.filter(({ program }) => program.folder))
      for (const path of ['letter', 'other']) assert.equal((await versionsAt(world, machine, path)).length, 1, path)
    await undo(world, anna, 'other')
    await world.pass(3 * dayMs, 3)
    assert.deepEqual(await versionsAt(world, anna, 'letter'), [])
    assert.equal(new Set(world.flatMap(({ program }) => program.folder?.state.root ?? [])).size, 1)
  })

test('a version that was dated years ahead goes after its period, and not before', async () => {
  using world = await household(households['beside a machine with the folder'])
  const [anna, ben] = world
  world.cluster.skew(anna.peer, 70 * yearMs)
  await world.call(anna.program.delete('letter'))
  world.cluster.skew(anna.peer, -70 * yearMs)
  await world.pass(0, 2)
  await world.pass(14 * dayMs, 2)
  assert.equal((await versionsAt(world, ben, 'letter')).length, 1)
  await world.pass(2 * dayMs, 3)
  assert.deepEqual(await versionsAt(world, ben, 'letter'), [])
})

test('the expiry of an earlier release whose clock is ahead is not followed', async () => {
  using world = await household(households['beside a machine with the folder'])
  const [anna, ben] = world
  await world.call(anna.program.delete('letter'))
  await world.pass(hourMs)
  world.cluster.skew(anna.peer, yearMs)
  await world.call(anna.program.folder.state.forget(Math.round(anna.peer.run.clock.nowMs()) - 30 * dayMs))
  await world.pass()
  assert.equal((await versionsAt(world, ben, 'letter')).length, 1)
  await undo(world, ben, 'letter')
})

test('the trash of a machine that is alone outlasts a clock that jumps ahead', async () => {
  using world = await worldOf([{}], { copies: 1 })
  const [{ program, peer }] = world
  const dag = contentOf(1, 1e9)
  await world.call(program.pin(dag, { copies: 1 }))
  await world.pass(dayMs)
  await world.call(program.pins.unpin(dag.root))
  world.cluster.skew(peer, yearMs)
  await world.pass()
  assert.equal(await world.call(program.pins.restore(dag.root)), true)
})

test('a compaction waits for the state of an append for four days, whatever the clock says', async (t) => {
  using world = await worldOf([{ role: 'bare' }, {}], { copies: 2 })
  const [{ program, peer }] = world
  await world.pass(5 * dayMs, 2)
  for (const [path, file] of Object.entries({ old, letter })) await world.call(program.put(path, file.bytes))
  await world.pass()
  t.mock.method(LiveSet.prototype, 'basisOf', async () => undefined)
  await world.call(program.delete('old'))
  await world.call(program.purge('old'))
  await world.pass()
  world.cluster.skew(peer, yearMs)
  await world.pass(hourMs, 4)
  assert.equal(world.holders(old.cid), 2)
  world.cluster.skew(peer, -yearMs)
  await world.pass(3 * dayMs, 6)
  assert.equal(world.holders(old.cid), 0)
})

test('undoing deletions brings back a misdated one and no renamed file, and returns when they are on the disk', async () => {
  using world = await worldOf([{ role: 'whole' }], { copies: 1 })
  const [{ program, peer, disk }] = world
  for (const path of ['d/moved', 'gone', 'misdated']) await world.call(program.put(path, fileOf(path).bytes))
  await world.pass(hourMs)
  const atMs = Math.floor(peer.run.clock.nowMs())
  await world.pass(hourMs)
  await world.call(program.peer.folders.move(name, 'd', 'e'))
  await world.call(program.delete('gone'))
  world.cluster.skew(peer, -yearMs)
  await world.call(program.delete('misdated'))
  world.cluster.skew(peer, yearMs)
  await world.pass()
  assert.equal((await world.call(program.peer.folders.restore(name, atMs, { deletedOnly: true }))).files, 2)
  assert.deepEqual([...disk.tree.keys()].filter((path) => path !== 'e').sort(), ['e/moved', 'gone', 'keep', 'misdated'])
})
