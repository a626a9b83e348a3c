// Folders in full clusters and with rotten file lists, in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contentOf, fileOf, hourMs, worldOf } from './world.ts'

const [secret, first, second] = ['secret', 'first', 'second'].map((name) => fileOf(name))
const write = ({ disk }, path, { text }) => disk.write(path, text, { isPrivate: false })
const filesOf = ({ disk }) => [...disk.tree.keys()].sort()
const restart = async (world, { peer }) => {
  await world.call(world.cluster.stop(peer))
  await world.cluster.startAll([peer])
}

test('a purged file leaves a machine without a directory while the folder lacks copies', async () => {
  using world = await worldOf([{ role: 'whole' }, { role: 'bare', capacity: 0 }, {}, { capacity: 45_000 }])
  const [anna, ben] = world
  write(anna, 'first', first)
  write(anna, 'second', second)
  await world.pass()
  await world.call(ben.program.put('secret', secret.bytes))
  await world.pass()
  await restart(world, ben)
  await world.pass()
  assert.ok(ben.holds(secret.cid))
  anna.disk.remove('secret')
  await world.pass()
  await world.call(anna.program.purge('secret'))
  await world.pass(hourMs, 3)
  assert.equal(world.holders(secret.cid), 0)
  assert.equal(world.holders(first.cid) + world.holders(second.cid), 5)
})

test('a purged file leaves a holder that has no room for the rest of its group', async () => {
  using world = await worldOf([{ role: 'bare', capacity: 0 }, { capacity: 40_000 }])
  const [anna, holder] = world
  await world.call(anna.program.pin(contentOf(10_000, 20_000), { copies: 2, elsewhere: false }))
  const purged = fileOf('purged', 5_000)
  await world.call(anna.program.put('purged', purged.bytes))
  await world.pass()
  assert.ok(holder.holds(purged.cid))
  await world.call(anna.program.put('first', first.bytes))
  await world.call(anna.program.delete('purged'))
  await world.pass()
  await world.call(anna.program.purge('purged'))
  await world.pass(hourMs, 3)
  assert.deepEqual([world.holders(purged.cid), world.holders(first.cid)], [0, 1])
})

for (const [when, restarts] of [
  ['while it runs', false],
  ['before it starts', true],
])
  test(`a machine whose only copy of its file list rots ${when} keeps its files and syncs again`, async () => {
    using world = await worldOf([{ role: 'whole' }, { role: 'whole' }, {}])
    const [anna, ben] = world
    write(anna, 'first', first)
    await world.pass()
    ben.cutOff()
    write(ben, 'd/second', second)
    await world.pass()
    const { cid, state } = ben.program.folder.state
    const rows = new Map(await ben.program.folder.state.nodes.rows(state.top.names))
    ben.rot([cid, rows.get('d').below.names])
    if (restarts) await restart(world, ben)
    else await world.call(ben.program.scrub())
    write(anna, 'secret', secret)
    world.reconnect()
    await world.pass(0, 2)
    await world.pass(hourMs, 2)
    for (const machine of [anna, ben]) assert.deepEqual(filesOf(machine), ['d', 'd/second', 'first', 'keep', 'secret'])
    assert.equal(ben.program.folder.state.root, anna.program.folder.state.root)
    assert.equal((await world.call(ben.program.folder.replication.status())).state, 'safe')
  })

test('a damaged file list is not given up while an absent member may have the rest', async () => {
  using world = await worldOf([{ role: 'whole' }, {}], { copies: 2 })
  const [anna, holder] = world
  write(anna, 'first', first)
  await world.pass()
  holder.cutOff()
  await world.pass()
  const { options, state } = anna.program.folder
  anna.rot([state.state.top.names])
  await world.call(anna.program.scrub())
  await world.pass(hourMs, 2)
  world.reconnect()
  await world.pass(hourMs, 2)
  assert.equal(anna.program.folder.options.writer, options.writer)
  assert.ok(anna.holds(state.state.top.names))
})

test('a folder without a directory is not set back to an older state because of one lost node', async () => {
  using world = await worldOf([{ role: 'bare' }, { role: 'bare' }])
  const [anna, ben] = world
  await world.call(ben.program.put('old', secret.bytes))
  await world.pass()
  await world.call(anna.program.put('first', first.bytes))
  await world.call(anna.program.put('d/second', second.bytes))
  await world.cluster.time.run(5_000)
  const { nodes, state } = anna.program.folder.state
  const rows = new Map(await nodes.rows(state.top.names))
  for (const machine of world) machine.rot([rows.get('d').below.names])
  for (const { program } of world) await world.call(program.scrub())
  await world.pass(0, 2)
  for (const { program } of world) assert.equal(program.folder.state.state.top.files, 3)
})

test('a folder is not safe while a block that was missing has only just turned up', async () => {
  using world = await worldOf([{ role: 'bare' }, {}, {}])
  const [anna, ben] = world
  const status = () => world.call(anna.program.folder.replication.status())
  await world.call(anna.program.put('a', first.bytes))
  await world.call(anna.program.put('a', second.bytes))
  await world.pass()
  for (const machine of world) machine.rot([first.cid])
  for (const { program } of world) await world.call(program.scrub())
  await world.pass(0, 3)
  assert.equal((await status()).lost.versions, 1)
  await world.cluster.time.run(6_000)
  const dag = { name: 'found', root: first.cid, blocks: [first.block], sizeBytes: first.bytes.length }
  await world.call(ben.program.pin(dag, { copies: 1, elsewhere: false, endsAfterMs: undefined }))
  const { state, lost } = await status()
  assert.deepEqual([state, lost, world.holders(first.cid) < 3], ['copying', undefined, true])
  await world.pass(0, 3)
  assert.deepEqual([(await status()).state, world.holders(first.cid)], ['safe', 3])
})
